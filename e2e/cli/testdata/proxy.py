"""Forwards GET requests from the task's port http to its private port app."""

import http.client
import http.server
import os


class Proxy(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        upstream = http.client.HTTPConnection("127.0.0.1", int(os.environ["PORT_APP"]))
        upstream.request("GET", self.path)
        response = upstream.getresponse()
        self.send_response(response.status)
        self.end_headers()
        self.wfile.write(response.read())


http.server.HTTPServer(("", int(os.environ["PORT_HTTP"])), Proxy).serve_forever()
