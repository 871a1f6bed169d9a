#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""mock_engine.py SOCKET MIN MAX: the part of Docker's API that edgelabels uses.

It speaks versions 1.MIN to 1.MAX, and prints the path of each GET request.
A test changes it with POST /mock and a JSON object, whose keys are all optional:
  put     containers: {name, ip, ip6, pid, labels, state, health, stop_signal, hangs,
          inspect_s}
  rm      names of containers to remove
  events  [NAME, ACTION] or [NAME, "kill", SIGNAL, AGE_S = 0], sent after the change
  fault   how listings fail from now on: "status", "truncated", "long", "dense",
          "odd" (the first container has no Id), or "" for not at all
"""
import hashlib
import http.server
import json
import queue
import re
import select
import socketserver
import sys
import time

API = range(int(sys.argv[2]), int(sys.argv[3]) + 1)
containers = {}
subscribers = []
settings = {"fault": ""}


def id_of(name):
    return hashlib.sha256(name.encode()).hexdigest()


def listed(box):
    """An element of a listing, with as many fields as Docker sends."""
    digest = id_of(box["name"])
    network = dict.fromkeys(["IPAMConfig", "Links", "Aliases", "DriverOpts"])
    network.update(
        NetworkID=digest,
        EndpointID=digest,
        Gateway="10.88.1.1",
        IPAddress=box["ip"],
        IPPrefixLen=16,
        IPv6Gateway="",
        GlobalIPv6Address=box.get("ip6", ""),
        GlobalIPv6PrefixLen=0,
        MacAddress="02:42:ac:11:00:02",
    )
    health = f" ({box['health']})" if "health" in box else ""
    return {
        "Id": digest,
        "Names": ["/" + box["name"]],
        "Image": "registry.example/team/application:1.2.3",
        "ImageID": "sha256:" + digest,
        "Command": "/docker-entrypoint.sh nginx -g 'daemon off;'",
        "Created": 1700000000,
        "Ports": [{"PrivatePort": 80, "Type": "tcp"}],
        "Labels": {
            "com.docker.compose.config-hash": digest,
            "com.docker.compose.project": "shop",
            "com.docker.compose.service": "application",
            **box["labels"],
        },
        "State": box.get("state", "running"),
        "Status": "Up 2 seconds" + health,
        "HostConfig": {"NetworkMode": "default"},
        "NetworkSettings": {"Networks": {"bridge": network}},
        "Mounts": [],
    }


def inspected(box):
    # time.sleep() fails under libfaketime.
    select.select([], [], [], box.get("inspect_s", 0))
    return {
        "State": {"Pid": box["pid"]},
        "Config": {"StopSignal": box.get("stop_signal", "")},
    }


def event(name, action, signal=None, age_s=0):
    actor = {"ID": id_of(name), "Attributes": {"name": name, "signal": str(signal)}}
    line = {"Type": "container", "Action": action, "Actor": actor}
    line["timeNano"] = time.time_ns() - age_s * 10**9
    return json.dumps(line).encode() + b"\n"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *args):
        pass

    def reply(self, status, value, cut=None):
        body = json.dumps(value).encode()[:cut]
        self.send_response(status)
        self.send_header("Api-Version", f"1.{API[-1]}")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def stream(self):
        lines = queue.Queue()
        subscribers.append(lines)
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        try:
            while True:
                line = lines.get()
                for part in line[:20], line[20:]:  # a line may span chunks
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))
        except OSError:
            subscribers.remove(lines)
            self.close_connection = True

    def do_GET(self):
        print(self.path, flush=True)
        match = re.fullmatch(
            r"/v1\.(\d+)/(events|networks|containers/(\w+/)?json)", self.path
        )
        if self.path == "/_ping":
            self.reply(200, "OK")
        elif not match or int(match[1]) not in API:
            self.reply(400, {"message": "this API version is not supported"})
        elif match[2] == "events":
            self.stream()
        elif match[2] == "networks":
            self.reply(200, [{"Name": "bridge", "Internal": False}])
        elif match[3]:
            box = containers.get(match[3][:-1])
            if box and box.get("hangs"):
                self.close_connection = True
                self.rfile.read()  # until the client gives up
                return
            self.reply(200 if box else 404, inspected(box) if box else {})
        elif settings["fault"] == "status":
            self.reply(500, {"message": "the mock fails"})
        elif settings["fault"] == "long":
            self.reply(200, ["x" * (30 << 20)])
        elif settings["fault"] == "dense":
            self.reply(200, [{}] * 10**6)
        else:
            cut = -1 if settings["fault"] == "truncated" else None
            listing = [listed(box) for box in list(containers.values())]
            if settings["fault"] == "odd":
                del listing[0]["Id"]
            self.reply(200, listing, cut)

    def do_POST(self):
        change = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        for name in change.get("rm", []):
            del containers[id_of(name)]
        containers.update({id_of(box["name"]): box for box in change.get("put", [])})
        settings["fault"] = change.get("fault", settings["fault"])
        for lines in list(subscribers):
            for words in change.get("events", []):
                lines.put(event(*words))
        self.reply(200, {})


class Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True


Server(sys.argv[1], Handler).serve_forever()
