# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""rcvbuf.py BYTES: set the receive buffer of each socket in the output of `ss -p`.

The output of ss comes on standard input. wireguard-go has no option for its buffers,
and net.core.rmem_default would apply to the whole machine.
"""

import ctypes
import os
import re
import socket
import sys

SYS_PIDFD_GETFD = 438
SO_RCVBUFFORCE = 33


def main():
    libc = ctypes.CDLL(None, use_errno=True)
    for pid, fd in re.findall(r"pid=(\d+),fd=(\d+)", sys.stdin.read()):
        copy = libc.syscall(SYS_PIDFD_GETFD, os.pidfd_open(int(pid)), int(fd), 0)
        if copy < 0:
            sys.exit(f"rcvbuf: socket {fd} of {pid}: {os.strerror(ctypes.get_errno())}")
        with socket.socket(fileno=copy) as sock:
            sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, int(sys.argv[1]))


if __name__ == "__main__":
    main()
