#!/usr/bin/python3 -IS
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Tries operations on a lab machine of test_parties.sh, with the rights of the caller.

Without arguments, it prints "NAME allowed" or "NAME refused: WHY" for each operation.
With REQUEST ADDRESS, it sends a request to edgefwd as edged does, and prints the reply.
"""
import ctypes
import ipaddress
import json
import os
import socket
import struct
import subprocess
import sys

# Root writes this file, because most callers cannot list the directories.
with open("/etc/attempt.json") as facts_file:
    FACTS = json.load(facts_file)
LIBBPF = ctypes.CDLL("libbpf.so.1", use_errno=True)

# struct fwd_msg of edge/ipc/protocol.h.
# The fields are kind, version, seq, abi, status, verb, addr and text.
MESSAGE = struct.Struct("=HHIIiB3x16s52x120s260x")
VERSION, HELLO, VIP, HOLD = 2, 1, 4, 9
REQUESTS = {"route": (VIP, 1), "answer": (HOLD, 1), "hook": (HOLD, 7)}
SCHED_CLS = 3
RETURN_ZERO = struct.pack("=B7xB7x", 0xB7, 0x95)


def read(path):
    with open(path, "rb") as file:
        file.read(1)


def may_write(path):
    if not os.access(path, os.W_OK):
        raise PermissionError(f"{path} is not writable")


def on_any(operation, paths):
    """Succeeds if the operation works on at least one path."""
    for path in paths[:-1]:
        try:
            return operation(path)
        except OSError:
            pass
    return operation(paths[-1])


def run(*command):
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode:
        raise PermissionError(" ".join(result.stderr.split()))


def bpf(function, *arguments):
    if function(*arguments) < 0:
        raise OSError(os.strerror(ctypes.get_errno()))


def message(kind, verb=0, address=b""):
    return MESSAGE.pack(kind, VERSION, 1, FACTS["abi"], 0, verb, address, b"")


def get_maps():
    """Returns the connection to edgefwd, once edgefwd has sent the maps."""
    peer = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    peer.connect("/run/edge/edgefwd.sock")
    peer.send(message(HELLO))
    if not socket.recv_fds(peer, MESSAGE.size, 253)[1]:
        raise PermissionError("edgefwd sent no maps")
    return peer


def ask(request, address):
    mapped = ipaddress.IPv6Address("::ffff:" + address).packed
    peer = get_maps()
    peer.send(message(*REQUESTS[request], mapped))
    *_, status, _, _, text = MESSAGE.unpack(peer.recv(MESSAGE.size))
    print(status, text.rstrip(b"\0").decode())


OPERATIONS = {
    "cluster-key": lambda: read("/etc/edge/cluster.key"),
    "node-key": lambda: read("/var/lib/edge/node.key"),
    "state": lambda: on_any(read, FACTS["state"]),
    "wireguard-file": lambda: read("/etc/edge/wireguard.key"),
    "wireguard-device": lambda: run("wg", "show", "edge0", "private-key"),
    "control": lambda: run("edgectl", "node", "list"),
    "replace-socket": lambda: may_write("/run/edge"),
    "configure": lambda: on_any(may_write, ["/etc/edge", "/etc/edge/edge.conf"]),
    "relay-socket": lambda: may_write("/run/edge/edgeproxy.sock"),
    "maps-by-socket": get_maps,
    "map-by-pin": lambda: bpf(LIBBPF.bpf_obj_get, FACTS["pin"].encode()),
    "map-by-id": lambda: bpf(LIBBPF.bpf_map_get_fd_by_id, FACTS["id"]),
    "load": lambda: bpf(
        LIBBPF.bpf_prog_load, SCHED_CLS, None, b"GPL", RETURN_ZERO, 2, None
    ),
    "route": lambda: run("ip", "route", "replace", "blackhole", "192.0.2.99"),
    "listen": lambda: socket.create_server(("127.0.0.1", 0)),
    "setuid": lambda: os.setuid(0),
}


def attempt_all():
    for name, operation in OPERATIONS.items():
        try:
            operation()
            print(name, "allowed")
        except OSError as error:
            print(name, "refused:", error)


if len(sys.argv) > 1:
    ask(*sys.argv[1:])
else:
    attempt_all()
