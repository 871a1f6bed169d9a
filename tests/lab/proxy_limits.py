# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""proxy_limits.py EDGEPROXY SOCKET: tests the relay with few file descriptors."""
import errno
import os
import pathlib
import resource
import select
import socket
import struct
import subprocess
import sys
import time

TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
FRONT, TARGET = "127.0.0.2", "127.0.0.1"
FRONT6 = "fd00::2"  # The caller adds it to lo.
FAR = "192.0.2.9"  # The caller routes it to lo with another source, like another host.


def rule(proto, port, front="::ffff:" + FRONT, target=TARGET):
    front, target = (
        socket.inet_pton(socket.AF_INET6, a) for a in (front, "::ffff:" + target)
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


def check_far_target_is_retested_soon(control):
    control.send(rule(17, 56, target=FAR))
    await_result(control, errno.ENODATA)
    client(UDP, 56).send(b"lost")
    await_result(control, errno.ECONNREFUSED)
    assert select.select([control], [], [], 4)[0], "the first pause is long"
    # The next check would take this report for the answer to its own rule.
    await_result(control, errno.ENODATA)


def check_seen_target_is_not_retested(control):
    with socket.socket(type=UDP) as server:
        server.bind((TARGET, 57))
        control.send(rule(17, 57))
        await_result(control, errno.ENODATA)
        client(UDP, 57).send(b"one-way")
        await_result(control, 0)
    client(UDP, 57).send(b"lost")
    await_result(control, errno.ECONNREFUSED)
    assert not select.select([control], [], [], 5.5)[0], "the port opened"


def exchange(control, rules, tag=0, is_early=0):
    """Returns the tag in force, the two counts of refusals, their token and error."""
    while select.select([control], [], [], 0)[0]:
        control.recv(4096)
    control.send(rules + struct.pack("IBB26x", tag, 1, is_early))
    return struct.unpack("I4xQQIi", control.recv(4096)[len(rules) :])


def connects(address, ttl):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family) as s:
        s.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, ttl)
        if family == socket.AF_INET6:
            s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS, ttl)
        s.settimeout(0.3)  # on loopback, the handshake ends within the call
        return s.connect_ex((address, 81)) == 0


def check_tag_comes_and_goes(control):
    rules = rule(6, 81) + rule(6, 81, FRONT6)
    for tag, is_early, wanted in (7, 1, 0), (7, 0, 7), (8, 1, 7), (0, 0, 0):
        assert exchange(control, rules, tag, is_early)[0] == wanted
        for address in FRONT, FRONT6:
            for ttl in 1, 64:
                assert connects(address, ttl) == (not wanted)


def check_refusals_are_counted(control):
    _, files, ports, token, error = exchange(control, rule(17, 53))
    assert files > 100 and (ports, token, error) == (0, 1, -errno.EMFILE)
    talker = client(UDP, 53)
    setting = pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range")
    before = setting.read_text()
    setting.write_text("{0} {0}".format(talker.getsockname()[1]))
    talker.send(b"lost")
    wait(lambda: exchange(control, rule(17, 53))[2:] == (1, 1, -errno.EADDRNOTAVAIL))
    setting.write_text(before)


def check_flood_spares_poll(server):
    poller = client(UDP, 53)
    poller.send(b"poll")
    sender = server.recvfrom(99)[1]
    for host in range(1, 100):
        with socket.socket(type=UDP) as stranger:
            stranger.bind((f"127.0.1.{host}", 0))
            stranger.sendto(b"junk", (FRONT, 53))
            server.recv(99)
    server.sendto(b"late", sender)
    assert poller.recv(99) == b"late"


def check_late_reply_reaches_no_other_client(server):
    """Among so many random ports, about 18 would repeat."""
    ports = set()
    for host in range(1000):
        with socket.socket(type=UDP) as poller:
            poller.bind((f"127.1.{host // 250}.{host % 250 + 1}", 0))
            poller.sendto(b"poll", (FRONT, 53))
            ports.add(server.recvfrom(99)[1])
    assert len(ports) == 1000, f"{1000 - len(ports)} unanswered ports were reused"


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
    with_five_listeners = len(os.listdir(f"/proc/{pid}/fd"))
    assert resource.prlimit(pid, resource.RLIMIT_NOFILE) == (100, 100)

    check_flood_spares_poll(udp)  # of the first client
    talker = client(UDP, 53)
    seen = ask(talker, udp, b"")
    assert ask(talker, udp, os.urandom(65507)) == seen
    for _ in range(300):
        ask(client(UDP, 53), udp)
    assert ask(talker, udp) == seen, "a flood ended a conversation"
    check_flood_spares_poll(udp)  # of a known client, during the flood
    check_late_reply_reaches_no_other_client(udp)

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

    check_refusals_are_counted(control)
    check_tag_comes_and_goes(control)
    check_ipv6_port_reopens(control)
    check_far_target_is_retested_soon(control)
    check_seen_target_is_not_retested(control)
    check_port_is_untried_until_target_takes_datagram(control)
    for message in rule(6, 80) * 2, rule(99, 0) + b"rest", b"\0":
        control.send(message)
    wait(lambda: len(os.listdir(f"/proc/{pid}/fd")) == with_five_listeners - 5)


socket.setdefaulttimeout(30)
with subprocess.Popen(["prlimit", "--nofile=50:100", *sys.argv[1:]]) as relay:
    try:
        check(relay.pid)
    finally:
        relay.kill()
