# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""mock_health.py PORT [once]: one of kube-proxy's health ports, for the Service web.

It prints "read" when a client has read an answer and closed its connection.
With `once`, it then exits.
"""

import http.server
import json
import os
import sys

BODY = json.dumps(dict(service=dict(namespace="default", name="web"))).encode()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", str(len(BODY)))
        self.end_headers()
        self.wfile.write(BODY)
        self.rfile.read()
        print("read", flush=True)
        if sys.argv[2:] == ["once"]:
            os._exit(0)


http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
