# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""proxy_limits.py EDGEPROXY SOCKET: tests the relay with few file descriptors."""
import errno
import os
import select
import socket
import struct
import subprocess
import sys
import time

TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
FRONT, TARGET = "127.0.0.2", "127.0.0.1"
FRONT6 = "fd00::2"  # The caller adds it to lo.


def rule(proto, port, front="::ffff:" + FRONT):
    front, target = (
        socket.inet_pton(socket.AF_INET6, a) for a in (front, "::ffff:" + TARGET)
    )
    return struct.pack(
        "II16sHH16sHH16xI8x", 1, proto, front, port, port, target, port, 0, 300
    )


def client(kind, port):
    s = socket.socket(type=kind)
    s.connect_ex((FRONT, port))
    return s


def wait(condition):
    end = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


def is_reset(s):
    try:
        s.recv(1)
    except ConnectionResetError:
        return True
    return False


def ask(s, server, data=b"x"):
    """Returns the address that the server sees."""
    s.send(data)
    got, sender = server.recvfrom(65535)
    server.sendto(got, sender)
    assert s.recv(65535) == data
    return sender


def await_result(control, error):
    """Waits until the relay reports this errno for the target of the last rule."""
    wait(lambda: struct.unpack("i", control.recv(4096)[-4:]) == (-error,))


def check_ipv6_port_reopens(control):
    control.send(rule(17, 54, FRONT6))
    wait(lambda: len(control.recv(4096)) == len(rule(17, 54)))
    talker = socket.socket(socket.AF_INET6, UDP)
    talker.bind(("::1", 0))
    talker.connect((FRONT6, 54))
    talker.send(b"lost")
    await_result(control, errno.ECONNREFUSED)
    with socket.socket(type=UDP) as server:
        server.bind((TARGET, 54))
        control.recv(4096)
        ask(talker, server)


def check_port_is_untried_until_target_takes_datagram(control):
    control.send(rule(17, 55))
    await_result(control, errno.ENODATA)
    talker = client(UDP, 55)
    talker.send(b"lost")
    await_result(control, errno.ECONNREFUSED)
    with socket.socket(type=UDP) as server:
        server.bind((TARGET, 55))
        await_result(control, errno.ENODATA)
        talker.send(b"one-way")
        await_result(control, 0)


def check(pid):
    control = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    wait(lambda: control.connect_ex(sys.argv[2]) == 0)
    busy, quiet = (
        socket.create_server((TARGET, port), backlog=500) for port in (80, 81)
    )
    udp = socket.socket(type=UDP)
    udp.bind((TARGET, 53))
    control.send(rule(6, 80) + rule(6, 81) + rule(17, 53))
    control.recv(4096)
    for server in busy, quiet:
        assert server.accept()[0].recv(1) == b"", "the probe sends nothing"
    with_three_ports = len(os.listdir(f"/proc/{pid}/fd"))

    talker = client(UDP, 53)
    seen = ask(talker, udp, b"")
    assert ask(talker, udp, os.urandom(65507)) == seen
    for _ in range(300):
        ask(client(UDP, 53), udp)
    assert ask(talker, udp) == seen, "a flood ended a conversation"

    udp.close()
    talker.send(b"lost")
    wait(lambda: any(control.recv(4096)[-4:]))
    udp = socket.socket(type=UDP)
    udp.bind((TARGET, 53))
    assert select.select([control], [], [], 4)[0], "loopback waited for the timer"
    assert not select.select([udp], [], [], 0)[0], "the relay invented a datagram"
    ask(talker, udp)

    flood = [client(TCP, 80) for _ in range(200)]
    for side in 0, 1:
        pair = [client(TCP, 81), quiet.accept()[0]]
        pair[side].send(b"x")
        assert pair[1 - side].recv(1) == b"x"
        pair[side].setsockopt(
            socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
        )
        pair[side].close()
        assert is_reset(pair[1 - side]), "a reset became a FIN"
    flood[0].send(b"x")
    assert busy.accept()[0].recv(1) == b"x", "a flood ended a connection"

    # The reader starts only when all buffers are full.
    writer, reader = client(TCP, 81), quiet.accept()[0]
    sent = bytearray()
    while select.select([], [writer], [], 0.3)[1]:
        data = os.urandom(100000)
        sent += data[: writer.send(data)]
    writer.close()
    assert reader.makefile("rb").read() == sent

    check_ipv6_port_reopens(control)
    check_port_is_untried_until_target_takes_datagram(control)
    for message in rule(6, 80) * 2, rule(99, 0) + b"rest", b"\0":
        control.send(message)
    wait(lambda: len(os.listdir(f"/proc/{pid}/fd")) == with_three_ports - 3)


socket.setdefaulttimeout(30)
with subprocess.Popen(["prlimit", "--nofile=100", *sys.argv[1:]]) as relay:
    try:
        check(relay.pid)
    finally:
        relay.kill()
