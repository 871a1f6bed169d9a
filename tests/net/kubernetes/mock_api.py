#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""mock_api.py FOLDER [SERVICES ENDPOINTS]: an API server that fails on request.

It serves HTTPS on port 6443 with FOLDER/api.pem, and accepts the token in FOLDER/token.
Each Service joins the edge service "web" and has ENDPOINTS endpoints. Every second
Service has one of them on the node "here". Changes of FOLDER/fault take effect at
once, and end the watches. Each write is a line of FOLDER/writes.

Without the numbers, the objects come from FOLDER/services and FOLDER/endpointslices.
Each of their lines is an event of a watch. The server then ignores tokens and faults,
and returns no written status.
"""

import http.server
import json
import pathlib
import ssl
import sys
import time
import urllib.parse

FOLDER = pathlib.Path(sys.argv[1])
SERVICES, ENDPOINTS = map(int, sys.argv[2:] or (0, 0))
statuses = {}
patched = []  # The names of the Services. A version is a position in this list.


def fault():
    return (FOLDER / "fault").read_text().strip()


def service(i, version=0):
    return {
        "metadata": {
            "namespace": "default",
            "name": f"s{i}",
            "uid": f"u{i}",
            "resourceVersion": str(version),
            "annotations": {"edge.service": "web"},
        },
        "spec": {
            "type": "LoadBalancer",
            "loadBalancerClass": "edge",
            "ports": [{"port": 80, "protocol": "TCP", "nodePort": 20000 + i}],
        },
        "status": statuses.get(f"s{i}", {}),
    }


def endpoint_slice(i):
    endpoints = [
        {
            "addresses": [f"10.{100 + k}.{i // 256}.{i % 256}"],
            "nodeName": "here" if k == 0 and i % 2 == 0 else f"node-{k}",
            "conditions": {"ready": True, "serving": True, "terminating": False},
            "targetRef": {"kind": "Pod", "namespace": "default", "name": f"p{i}-{k}"},
        }
        for k in range(ENDPOINTS)
    ]
    labels = {"kubernetes.io/service-name": f"s{i}"}
    return {
        "metadata": {"namespace": "default", "name": f"s{i}-a", "labels": labels},
        "endpoints": endpoints,
    }


def page(is_services, first, limit):
    count = SERVICES // 2 if fault() == "halved" else SERVICES
    end = min(first + limit, count)
    metadata = {
        "resourceVersion": str(len(patched)),
        "continue": str(end) * (end < count),
    }
    make = service if is_services else endpoint_slice
    items = [make(i) for i in range(first, end)]
    if fault() == "padded":
        for item in items:
            item["padding"] = "x" * 50_000
    return {
        "kind": "ServiceList" if is_services else "EndpointSliceList",
        "metadata": metadata,
        "items": items,
    }


BAD_LISTS = {
    "huge": lambda: b'{"items": ["' + b"x" * 50_000_000 + b'"]}',
    "dense": lambda: b'{"items": [' + b"{}," * 1_000_000 + b"{}]}",
    "html": lambda: b"<html>Please log in</html>",
    "status": lambda: b'{"kind": "Status", "metadata": {"resourceVersion": "1"}}',
}
EXPIRED = {"type": "ERROR", "object": {"code": 410, "message": "too old"}}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def reply(self, status, body):
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def send_event(self, event):
        self.wfile.write(json.dumps(event).encode() + b"\n")

    def watch(self, is_services, version):
        began = fault()
        self.send_response(200)
        self.end_headers()
        self.close_connection = True
        while fault() == began:
            for name in patched[version:] if is_services else ():
                version += 1
                changed = service(int(name[1:]), version)
                self.send_event({"type": "MODIFIED", "object": changed})
            time.sleep(0.1)
        self.send_event(EXPIRED)

    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        is_services = url.path.endswith("/services")
        first = int(query.get("continue", 0))
        token = (FOLDER / "token").read_text().strip()
        if self.headers["Authorization"] != f"Bearer {token}":
            self.reply(401, {"message": "Unauthorized"})
        elif "watch" in query:
            self.watch(is_services, int(query["resourceVersion"]))
        elif fault() in BAD_LISTS:
            self.reply(200, BAD_LISTS[fault()]())
        elif fault() == "partial" and first:
            self.reply(500, {"message": "etcd has no leader"})
        else:
            self.reply(200, page(is_services, first, int(query["limit"])))

    def do_PATCH(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.command == "PATCH":
            name = self.path.split("/")[-2]
            statuses[name] = body["status"]
            patched.append(name)
        with open(FOLDER / "writes", "a", encoding="utf-8") as writes:
            print(self.command, self.path, file=writes)
        self.reply(200, {})

    do_POST = do_PATCH


def events_after(path, version):
    """Yield the complete events of a file. A version is a position in that file."""
    with open(FOLDER / path.split("/")[-1], "rb") as file:
        file.seek(version)
        while (line := file.readline()).endswith(b"\n"):
            event = json.loads(line)
            event["object"]["metadata"]["resourceVersion"] = str(file.tell())
            yield event, file.tell()


class FileHandler(Handler):
    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        if "watch" in query:
            self.follow(
                url.path, int(query["resourceVersion"]), int(query["timeoutSeconds"])
            )
        else:
            self.list_objects(url.path)

    def follow(self, path, version, seconds):
        deadline = time.monotonic() + seconds
        self.send_response(200)
        self.end_headers()
        self.close_connection = True
        while time.monotonic() < deadline:
            for event, version in events_after(path, version):
                self.send_event(event)
            time.sleep(0.1)

    def list_objects(self, path):
        latest, version = {}, 0
        for event, version in events_after(path, 0):
            latest[event["object"]["metadata"]["name"]] = event
        items = [e["object"] for e in latest.values() if e["type"] != "DELETED"]
        kind = "ServiceList" if path.endswith("/services") else "EndpointSliceList"
        metadata = {"resourceVersion": str(version)}
        self.reply(200, {"kind": kind, "metadata": metadata, "items": items})


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, *_):
        pass  # edgekube hangs up on a reply that is too large


def main():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(FOLDER / "api.pem")
    server = Server(("127.0.0.1", 6443), Handler if sys.argv[2:] else FileHandler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
