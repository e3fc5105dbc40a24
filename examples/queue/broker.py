"""A queue that only counts its items, with metrics for Prometheus. Usage: broker.py [PORT]"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

counts = {"added": 0, "taken": 0, "done": 0}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        # Items in progress count, so the last worker is not stopped while it has one.
        self.respond(f"queue_depth {counts['added'] - counts['done']}\nqueue_done_total {counts['done']}\n")

    def do_POST(self) -> None:
        item = ""
        if self.path.startswith("/add/"):
            counts["added"] += int(self.path[len("/add/") :])
        elif self.path == "/take" and counts["taken"] < counts["added"]:
            counts["taken"] += 1
            item = str(counts["taken"])
        elif self.path == "/done":
            counts["done"] += 1
        self.respond(item)

    def respond(self, body: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


HTTPServer.request_queue_size = 64
server = HTTPServer(("127.0.0.1", int(sys.argv[1]) if sys.argv[1:] else 7400), Handler)
print("listening on port", server.server_port, flush=True)
server.serve_forever()
