#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Returns each IPv4 packet of a TUN device after a delay. Some kernels lack netem.

usage: distance.py DEVICE
The second byte of an address is the number of its region.
"""

import fcntl
import heapq
import os
import select
import struct
import sys
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
ROUND_TRIP_MS = {(1, 2): 80, (1, 3): 20, (2, 3): 90, (1, 4): 150}
OTHER_MS = 120
WAITING_MAX = 20000


def delay_s(packet):
    regions = tuple(sorted((packet[13], packet[17])))
    return ROUND_TRIP_MS.get(regions, OTHER_MS) / 2000


def main():
    device = os.open("/dev/net/tun", os.O_RDWR)
    request = struct.pack("16sH22x", sys.argv[1].encode(), IFF_TUN | IFF_NO_PI)
    fcntl.ioctl(device, TUNSETIFF, request)
    waiting = []
    while True:
        timeout_s = max(0, waiting[0][0] - time.monotonic()) if waiting else None
        if select.select([device], [], [], timeout_s)[0]:
            packet = os.read(device, 65535)
            if packet[0] >> 4 == 4 and len(waiting) < WAITING_MAX:
                heapq.heappush(waiting, (time.monotonic() + delay_s(packet), packet))
        while waiting and waiting[0][0] <= time.monotonic():
            os.write(device, heapq.heappop(waiting)[1])


main()
