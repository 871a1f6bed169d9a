#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Prints what a table of figures must name: the processor, the kernel, the commit, and the load from other work.
set -u
processor=$(LC_ALL=C lscpu | sed -n 's/^Model name: *//p' | head -n 1)
commit=$(git describe --always --dirty 2>/dev/null)
read -r load _ </proc/loadavg
echo "machine: $(nproc) x ${processor:-unknown processor}, kernel $(uname -r), commit ${commit:-unknown}, load $load"
