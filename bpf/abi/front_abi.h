/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/front_abi.h - what bpf/front.bpf.c counts, for edge/forwarder/loader/front.c. */
#ifndef FRONT_ABI_H
#define FRONT_ABI_H

enum dp_front_what { DP_FRONT_ALL, DP_FRONT_IP, DP_FRONT_VIP, DP_FRONT_WHATS };

#endif
