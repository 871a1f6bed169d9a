/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_stage_abi.h - the programs that the TC hooks share. A hook reaches them by a tail call through the map dp_stages. */
#ifndef DP_STAGE_ABI_H
#define DP_STAGE_ABI_H

enum dp_stage {
	DP_STAGE_REQUEST,
	DP_STAGE_REPLY,
	DP_STAGE_CALLER,
	DP_STAGE_PROBE,
	DP_STAGE_DIRECT,
	DP_STAGES
};

#endif
