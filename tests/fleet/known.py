# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Faults of the product that are known and not yet fixed. Every run prints them."""

import collections
import re

# A case for which `applies` is true may have errors that begin with the `pattern`.
Known = collections.namedtuple("Known", "text pattern applies")

KNOWN = []


def find(case, error):
    return next(
        (k for k in KNOWN if re.match(k.pattern, error) and k.applies(case)), None
    )
