"""A program with the flags that the jobs in examples/worker-template pass to their workers."""

import argparse
import http.server
import os
import signal


class Health(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path == "/healthz" else 404)
        self.end_headers()


def main():
    parser = argparse.ArgumentParser()
    for flag in ("--topic", "--group", "--bucket"):
        parser.add_argument(flag)
    parser.add_argument("--metrics", type=int)
    parser.add_argument("--fetch-geoip", action="store_true")
    args = parser.parse_args()
    if args.fetch_geoip:
        open("geoip.db", "w").close()
        return
    print("topic={} group={} bucket={} geoip={}".format(args.topic, args.group, args.bucket, os.path.exists("geoip.db")), flush=True)
    if args.metrics:
        http.server.HTTPServer(("", args.metrics), Health).serve_forever()
    signal.pause()


if __name__ == "__main__":
    main()
