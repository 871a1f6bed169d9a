#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""provider.py DIR SERVER=GATEWAY... - the API of packaging/floating-hook.example.

It runs on a lab's router, and moves an address by changing its route. It appends each
request to DIR/requests. It answers 503 to the clients that DIR/broken lists.
"""

import http.server
import pathlib
import socketserver
import subprocess
import sys

DIR = pathlib.Path(sys.argv[1])
GATEWAYS = dict(word.split("=") for word in sys.argv[2:])
owners = {}


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, server=None):
        address = self.path.rsplit("/", 1)[1]
        with open(DIR / "requests", "a") as log:
            print(self.command, address, self.client_address[0], file=log)
        if self.headers["Authorization"] != "Bearer secret":
            return self.send_error(401)
        if self.client_address[0] in (DIR / "broken").read_text().split():
            return self.send_error(503)
        if server:
            route = ["ip", "route", "replace", address, "via", GATEWAYS[server]]
            subprocess.run(route, check=True)
            owners[address] = server
        self.send_response(200)
        self.end_headers()
        self.wfile.write(owners.get(address, "none").encode())

    def do_GET(self):
        self.answer()

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.answer(body.removeprefix("server="))


socketserver.ThreadingTCPServer(("", 80), Handler).serve_forever()
