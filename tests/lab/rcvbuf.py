# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""rcvbuf.py BYTES: set the receive buffer of each socket in the output of `ss -p`.

The output of ss comes on standard input. wireguard-go has no option for its buffers,
and net.core.rmem_default would apply to the whole machine.
Every node runs this script, so it avoids the slow imports of re and socket.
"""

import ctypes
import os
import sys

SYS_PIDFD_GETFD = 438
SOL_SOCKET = 1
SO_RCVBUFFORCE = 33


def main():
    libc = ctypes.CDLL(None, use_errno=True)
    size = bytes(ctypes.c_int(int(sys.argv[1])))
    for user in sys.stdin.read().split("pid=")[1:]:
        pid, fd = user.split(")")[0].split(",fd=")
        copy = libc.syscall(SYS_PIDFD_GETFD, os.pidfd_open(int(pid)), int(fd), 0)
        if copy < 0 or libc.setsockopt(
            copy, SOL_SOCKET, SO_RCVBUFFORCE, size, len(size)
        ):
            sys.exit(f"rcvbuf: socket {fd} of {pid}: {os.strerror(ctypes.get_errno())}")


if __name__ == "__main__":
    main()
