#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What does end a flow. The client of a connection whose backend is gone gets a reset, and UDP flows leave a failing backend.
. tests/net/deploys.sh

deploys_lab fra-1 fra-2 fra-3
deploys_start
scenario 'UDP flows leave a failing backend at once and do not return' udp_leaves
scenario 'they do not return either if the table has changed again meanwhile' udp_stays_away
scenario 'the process is killed: a reset' reset kill
scenario 'the backend is removed: a reset (IPv6)' reset remove ipv6
scenario 'the only process is killed: a reset (IPv6)' reset kill alone ipv6
scenario 'the only backend is removed: a reset' reset remove alone
scenario 'on_failure=reset and the check fails: a reset' reset policy
# Last, because the node stays dead.
scenario 'the node dies: a reset' reset machine
tap_end
