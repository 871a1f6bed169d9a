#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An upgrade stops nothing.
set -e
. packaging/lifecycle.sh

if [ "$1" = remove ] && has_systemd; then leave_and_detach deb-systemd-invoke; fi
