#!/usr/bin/env python3
"""url_server.py PORT: answers HEAD requests on the loopback address, for tests of query-url-metadata."""
import http.server
import sys

RESPONSES = {
    "/cloud.img": (200, {"Content-Length": "4096", "Content-Type": "application/octet-stream; charset=binary"}),
    "/latest": (302, {"Location": "/named", "Content-Length": "7", "Content-Type": "text/html"}),
    "/named": (200, {"content-disposition": 'attachment; filename="../disk 1.qcow2"'}),
    "/": (200, {}),
}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_HEAD(self):
        status, headers = RESPONSES.get(self.path.split("?")[0], (404, {}))
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()


http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
