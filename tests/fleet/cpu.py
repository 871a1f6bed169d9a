# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Tells whether the machine has CPU time left for further cases."""

import time

PERIOD_S = 0.5
SPARE_SHARE = 0.15


def _ticks():
    """Return the spare and the total time. Tests at idle priority count as spare."""
    with open("/proc/stat") as file:
        ticks = [int(word) for word in file.readline().split()[1:9]]
    _, nice, _, idle, iowait, *_ = ticks
    return nice + idle + iowait, sum(ticks)


class Cpu:
    def __init__(self):
        self._read, self._last, self._is_spare = time.monotonic(), _ticks(), True

    def has_spare_time(self):
        if time.monotonic() >= self._read + PERIOD_S:
            now = _ticks()
            spare, total = (new - old for new, old in zip(now, self._last))
            self._read, self._last = time.monotonic(), now
            self._is_spare = spare >= SPARE_SHARE * total
        return self._is_spare
