#!/usr/bin/python3 -S
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Both ends of outbound traffic.

serve                          answers on port 9000 with the sender's address and port
tcp|udp HOST [BYTES [PORT]]    sends so many bytes from that port, and prints the answer
given HOST CGROUP              opens sockets, joins the cgroup, and prints their sources
steady HOST                    sends to port 9001 every millisecond
closed HOST                    succeeds if a datagram to port 9001 is refused
many HOST COUNT                sends from so many UDP sockets to port 9001
files                          serves one file by TFTP and by active FTP
"""
import resource
import socket
import sys
import threading
import time

TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM


def bound(kind, port=0):
    s = socket.socket(socket.AF_INET6, kind)
    if port:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(("::", port))
    return s


def connected(kind, host, port, own_port=0):
    s = bound(kind, own_port)
    s.settimeout(5)
    s.connect((host if ":" in host else "::ffff:" + host, port))
    return s


def listen(udp_port, on_datagram, tcp_port, on_connection):
    udp, tcp = bound(UDP, udp_port), bound(TCP, tcp_port)

    def datagrams():
        while True:
            on_datagram(udp, *udp.recvfrom(65535))

    tcp.listen()
    threading.Thread(target=datagrams).start()
    while True:
        threading.Thread(target=on_connection, args=tcp.accept()).start()


def answer(data, peer):
    return f"{peer[0].removeprefix('::ffff:')} {peer[1]}\n".encode() + data


def echo_udp(s, data, peer):
    s.sendto(answer(data, peer), peer)


def echo_tcp(s, peer):
    with s:
        s.sendall(answer(s.makefile("rb").read(), peer))


def tftp(_, request, peer):
    with connected(UDP, *peer[:2]) as s:
        s.send(b"\0\3\0\1" + b"\n" * 512)
        s.recv(4)
        s.send(b"\0\3\0\2file")
        s.recv(4)


def ftp(s, peer):
    s.send(b"220 \r\n")
    for line in s.makefile():
        if line.startswith("EPRT"):
            port = int(line.split("|")[3])
        if line.startswith("RETR"):
            s.send(b"150 \r\n")
            with connected(TCP, peer[0], port, 20) as data:
                data.send(b"file")
        s.send(b"226 \r\n")


def ask(kind, host, size=1, own_port=0):
    s, data = connected(kind, host, 9000, own_port), b"x" * size
    s.sendall(data)
    if kind == TCP:
        s.shutdown(socket.SHUT_WR)
    response = s.makefile("rb").read() if kind == TCP else s.recv(65535)
    seen, echo = response.split(b"\n")
    assert echo == data
    print(seen.decode())


def ask_with_given_sockets(host, cgroup):
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    udp, tcp = socket.socket(family, UDP), socket.socket(family, TCP)
    with open(cgroup + "/cgroup.procs", "w") as procs:
        procs.write("0")
    for s in udp, tcp:
        s.settimeout(5)
    tcp.connect((host, 9000))
    tcp.shutdown(socket.SHUT_WR)
    udp.sendto(b"x", (host, 9000))
    print(*(s.recv(100).split()[0].decode() for s in (udp, tcp)))


def main(verb, host=None, *arguments):
    if verb == "serve":
        listen(9000, echo_udp, 9000, echo_tcp)
    elif verb == "files":
        listen(69, tftp, 21, ftp)
    elif verb == "given":
        ask_with_given_sockets(host, *arguments)
    elif verb == "steady":
        s = socket.socket(type=UDP)
        while True:
            s.sendto(b"x", (host, 9001))
            time.sleep(0.001)
    elif verb == "closed":
        s = connected(UDP, host, 9001)
        s.send(b"x")
        try:
            s.recv(1)
        except ConnectionRefusedError:
            return
        sys.exit("the port is open")
    elif verb == "many":
        resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
        for s in [connected(UDP, host, 9001) for _ in range(int(arguments[0]))]:
            s.send(b"x")
    else:
        ask(TCP if verb == "tcp" else UDP, host, *map(int, arguments))


try:
    main(*sys.argv[1:])
except OSError as e:
    sys.exit(str(e))
