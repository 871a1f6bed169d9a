/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/share.h - the share of a port's new flows that its application serves, compared with the port's past. PURE.
 *
 * These functions look for the moment at which the share fell, and weigh the flows since then against chance.
 */
#ifndef EDGE_VERDICT_SHARE_H
#define EDGE_VERDICT_SHARE_H

#include "edge/verdict/history.h"

enum verdict_shortfall {
	VERDICT_SHARE_USUAL,
	VERDICT_SHARE_LOW,   /* most flows are unserved, as in the port's past */
	VERDICT_SHARE_NEVER, /* the port has never served a flow */
	VERDICT_SHARE_FELL,
};

/* What a history shows. Unless the share is usual, the members describe the flows since the shortfall began. */
struct verdict_share {
	enum verdict_shortfall shortfall;
	float asked, served;
	float expected;	     /* share, by the past */
	float evidence;	     /* against that */
	float loss_evidence; /* that fewer flows are served than before, however many have come */
	uint64_t since_ms;
	bool is_pending;     /* the result can change without further traffic */
	bool is_lasting;     /* it is no short pause or single burst, and it is not over */
	bool is_loss;	     /* fewer flows are served than before, which added junk cannot cause */
	bool is_clear_loss;  /* of many flows, at a port without junk or long polls */
	bool is_slow;	     /* most served flows had to wait */
	bool is_witnessed;   /* the usual clients have sent their usual requests */
	bool has_more_flows; /* far more are opened than before */
	bool may_be_lull; /* no more flows go unserved than before, so the others may not arrive */
	bool may_have_junk; /* added flows explain much of the shortfall */
	bool keeps_pace; /* it replies about as often as before, but some clients have left by then */
	bool has_one_client;
	bool has_brief_past; /* too few flows were served to show whether it has long polls */
	bool is_inherited;   /* the port has the clients of a sibling that has just failed */
	bool may_have_polls; /* so late replies may belong to earlier flows */
	bool has_fallen;     /* also if only one client is unserved, which is no shortfall */
	bool is_restored;    /* of a retry: several flows show the expected share */
};

/* The shortfall that came with a fault. */
struct verdict_proof {
	uint64_t at_ms;	     /* 0 = the fault had none */
	uint64_t stalled_ms; /* of repeated stalls: when the latest was found; otherwise 0 */
	float share, expected;
	bool is_by_past;
	bool is_tentative; /* junk and a lull in clients could explain it */
	bool is_weak;	   /* only strangers have failed, and only a standby has served them */
	bool is_narrow; /* only large segments are lost (narrow.h), so served flows prove nothing */
	float waiting; /* unserved flows whose late replies would show that the port was only slow */
	float late;    /* such replies */
};

/* `legacy` is the former share of a sibling that has just failed, or 0. The port should serve `growth` times its former flows. */
struct verdict_share verdict_history_judge(const struct verdict_history *h, float legacy,
					   float growth, uint64_t now_ms);
/* The same for a port that was idle until it got the clients of a failed sibling, which served the `expected` share of them. */
struct verdict_share verdict_history_inherit(const struct verdict_history *h, float expected,
					     uint64_t now_ms);
/* The same for a port that has a fault. All flows since the restart count, and a few suffice. */
struct verdict_share verdict_history_retry(const struct verdict_history *h, float expected,
					   const struct verdict_proof *proof, uint64_t now_ms);

/* The evidence that the share is well below `expected`: chance explains it once in e^result times. 0: it is not below. */
float verdict_share_evidence(const struct verdict_share *s, float expected);
/* Does the port serve fewer flows than it did itself? The added flows of a failed sibling cannot explain that. */
bool verdict_share_is_own_loss(const struct verdict_share *s);
/* Is the port's own past enough to call the shortfall a fault? `may_be_moderate`: a clear loss need not be a large one. */
bool verdict_share_is_proven(const struct verdict_share *s, bool may_be_moderate);

#endif
