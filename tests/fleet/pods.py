# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""What Kubernetes does for a backend: its Service, endpoint and kube-proxy's part.

Each backend is a Service with the policy Local, and its container is the only pod.
Names in braces are the backend's words; see service.py.
"""

import contextlib
import json
import socket
import time

from loop import READ
from mesh import WAIT_S, Failure, wait_until

TABLE = "{nft_ip} kube{port}"
# These are kube-proxy's rules. The last one is that of a network plugin.
RULES = """table {nft_ip} kube{port} {{
    chain nodeports {{ }}
    chain prerouting {{
        type nat hook prerouting priority -100; fib daddr type local jump nodeports; }}
    chain output {{
        type nat hook output priority -100; fib daddr type local jump nodeports; }}
    chain forward {{
        type filter hook forward priority 0
        {nft_ip} saddr {addr} ct state invalid drop; }}
    chain postrouting {{
        type nat hook postrouting priority 100
        {nft_ip} daddr {addr} fib saddr type local masquerade
        {nft_ip} saddr {addr} oifname != br0 masquerade; }}
}}"""
NODE_PORTS = "meta l4proto {{ tcp, udp }} th dport {port}-{next_port}"
HEALTH_PORT_OFFSET = 5


class Pod:
    def __init__(self, backend):
        self.backend, self.service = backend, backend.service
        self.name = f"{self.service.name}-{backend.port}"
        self.identity = dict(namespace="default", name=self.name)
        self.health_port = backend.port + HEALTH_PORT_OFFSET
        self.exists = True
        self.service.callback(setattr, self, "exists", False)
        self.service.lab.loop.spawn(self._listen())
        backend.shell("{node}", f"nft '{RULES}'")
        self.service.callback(backend.shell, "{node}", f"nft delete table {TABLE}")
        self.set_rule("dnat to {addr}")

    def set_rule(self, verdict):
        """Decide what happens to new flows. Connection tracking keeps the others."""
        chain = f"{TABLE} nodeports"
        script = f"flush chain {chain}; add rule {chain} {NODE_PORTS} {verdict}"
        self.backend.shell("{node}", f"nft '{script}'")

    def set_ready(self, is_ready):
        endpoint = dict(
            addresses=[self.backend.words["addr"]],
            nodeName="here",
            conditions=dict(ready=is_ready, serving=is_ready, terminating=False),
        )
        metadata = self.identity | dict(
            labels={"kubernetes.io/service-name": self.name}
        )
        fields = dict(endpoints=[endpoint])
        # The lab shares its processes, so only a slice without ports can hide a pod.
        if self.service.has("pods=visible"):
            fields["ports"] = [p | dict(port=p["nodePort"]) for p in self._ports()]
        self._send("endpointslices", "MODIFIED", metadata, **fields)

    def _ports(self):
        offset = self.backend.port - self.service.port
        for protocol, (port,) in map(self.service.parse, self.service.declared):
            yield dict(
                name=f"{protocol}-{port}",
                protocol=protocol.upper(),
                port=port,
                nodePort=port + offset,
            )

    def publish(self, options):
        """The options are those of `backend add`, each as a list of words."""
        annotations = {"edge.service": self.service.name}
        for option, *value in options:
            annotations[f"edge.{option[2:].replace('-', '_')}"] = (*value, "yes")[0]
        spec = dict(
            type="LoadBalancer",
            loadBalancerClass="edge",
            externalTrafficPolicy="Local",
            healthCheckNodePort=self.health_port,
            ipFamilies=[f"IPv{self.service.case['family']}"],
            ports=list(self._ports()),
        )
        metadata = self.identity | dict(uid=self.name, annotations=annotations)
        self._send("services", "ADDED", metadata, spec=spec)
        self.set_ready(True)
        self._await_backend(is_wanted=True)

    def withdraw(self):
        for kind in "endpointslices", "services":
            self._send(kind, "DELETED", self.identity)
        self._await_backend(is_wanted=False)

    def _send(self, kind, verb, metadata, **fields):
        event = dict(type=verb, object=dict(metadata=metadata, **fields))
        path = self.backend.mesh.dir / self.backend.node.name / "api" / kind
        with open(path, "ab", buffering=0) as events:
            events.write(json.dumps(event).encode() + b"\n")

    def _await_backend(self, is_wanted):
        backend = self.backend

        def is_listed():
            listed = backend.mesh.query(backend.node.name, "backend", "list")
            return any(b["spec"] == backend.spec for b in listed["backends"])

        if not wait_until(lambda: is_listed() == is_wanted):
            verb = "added" if is_wanted else "removed"
            raise Failure(f"edgekube has not {verb} {backend.spec}")

    def _listen(self):
        """Serve the healthCheckNodePort, on which kube-proxy names the Service."""
        loop, node = self.service.lab.loop, self.backend.node.name
        with loop.socket(node, socket.AF_INET6, socket.SOCK_STREAM) as listener:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, True)
            listener.bind(("::", self.health_port))
            listener.listen()
            while self.exists:
                if (yield listener, READ, time.monotonic() + 1):
                    loop.spawn(self._answer(listener.accept()[0]))

    def _answer(self, peer):
        body = json.dumps(dict(service=self.identity))
        head = f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n"
        with peer, contextlib.suppress(OSError):
            while not (yield peer, READ, time.monotonic() + WAIT_S):
                pass  # edged holds an idle connection.
            if peer.recv(4096):
                peer.send((head + body).encode())
