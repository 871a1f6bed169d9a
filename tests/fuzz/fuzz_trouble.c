/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What another node says is wrong with it. What is decoded must encode, and decode to the same again. */
#include <stdlib.h>
#include <string.h>

#include "edge/model/bgp.h"
#include "edge/model/trouble.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct model_trouble t, again;
	uint8_t buf[RECORD_VALUE_MAX];
	struct problem_entry e, e_again;
	char fix[PROBLEM_FIX_MAX];
	uint32_t limit[DP_TABLES] = {0}, limit_again[DP_TABLES] = {0};
	uint64_t nonce;
	int len;
	struct model_bgp bgp;

	if (!model_bgp_decode(data, size, &bgp) &&
	    (model_bgp_encode(&bgp, buf, sizeof(buf)) < 0 ||
	     model_bgp_result(&bgp, &(struct model_bgp_run){0}, &ip_anywhere[1]) > 128))
		abort();
	if (!model_problem_decode(data, size, &e, &nonce)) {
		problem_fix(&e, fix);
		len = model_problem_encode(&e, nonce, buf, sizeof(buf));
		if (len < 0 || model_problem_decode(buf, (size_t)len, &e_again, &nonce) ||
		    problem_key(&e) != problem_key(&e_again))
			abort();
	}
	if (!model_limits_decode(data, size, limit)) {
		len = model_limits_encode(limit, buf, sizeof(buf));
		if (len < 0 || model_limits_decode(buf, (size_t)len, limit_again) ||
		    memcmp(limit, limit_again, sizeof(limit)) != 0)
			abort();
	}
	if (model_trouble_decode(data, size, &t))
		return 0;
	len = model_trouble_encode(&t, buf, sizeof(buf));
	if (len < 0 || model_trouble_decode(buf, (size_t)len, &again) ||
	    t.boot_nonce != again.boot_nonce || t.count != again.count ||
	    t.left_out != again.left_out || t.slots != again.slots ||
	    memcmp(t.text, again.text, sizeof(t.text)) != 0 ||
	    memcmp(t.problem, again.problem, sizeof(t.problem)) != 0)
		abort();
	return 0;
}
