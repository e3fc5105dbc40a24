"""Stand-ins for the services that a scheduler calls."""

import http.server
import json
import threading


class Peers(http.server.ThreadingHTTPServer):
    """A load balancer's API at /balancer, and a proxy with webhook consumers, of which /down always fails."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/balancer/request":
            self.confirm(body["loadBalancerRequestId"])
        else:
            self.respond(500 if self.path.endswith("/down") else 200, {})

    def do_GET(self):
        if self.path.startswith("/balancer/request/"):
            self.confirm(self.path.rpartition("/")[2])
        else:
            self.respond(404, {})

    def confirm(self, request):
        self.respond(200, {"loadBalancerRequestId": request, "loadBalancerState": "SUCCESS"})

    def respond(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        """Keeps requests out of the script's output."""
