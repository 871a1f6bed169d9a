# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Sends a SYN and a datagram to every port of the given addresses of a lab."""
import socket
import struct
import sys

for address in sys.argv[1:]:
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    udp = socket.socket(family, socket.SOCK_DGRAM)
    tcp = socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_TCP)
    tcp.connect((address, 0))
    ends = b"".join(
        socket.inet_pton(family, a) for a in (tcp.getsockname()[0], address)
    )
    # The window makes up for the port, so all SYNs have the same checksum.
    check = -(int.from_bytes(ends, "big") + 6 + 20 + 20000 + 0x5002) % 0xFFFF
    for port in range(1, 65536):
        tcp.send(struct.pack("!HH8xHHH2x", 20000, port, 0x5002, 0xFFFF - port, check))
        udp.sendto(b"x", (address, port))
