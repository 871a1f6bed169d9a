#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A client reuses a port for a service's second VIP while the server holds the first connection in TIME_WAIT. The worker must
# still know that connection, so that the server sees another port. The programs run on the fast clock,
# which a scenario with a slow UDP client needs too.
. tests/net/deploys.sh

deploys_lab fra-1 fra-2
# With this setting a reset does not end TIME_WAIT.
lab_in fra-2 sysctl -qw net.ipv4.tcp_rfc1337=1
deploys_start lab/fast/
scenario 'the other VIP at once' time_wait other 0
scenario 'the same VIP after 60 s' time_wait same 60
scenario 'the other VIP after 60 s' time_wait other 60
scenario 'a UDP flow whose first queries are 3 s apart stays after a table change' udp_slow_client
tap_end
