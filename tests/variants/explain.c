/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Linked with --wrap=verdict_examine, this file makes edged log the facts of each examination if LAB_EXPLAIN is set.
 * The fleet trial prints these lines for a failed case. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#include "edge/model/share.h"
#include "edge/verdict/exam.h"

struct verdict_finding real_examine(const struct verdict_port *p, const struct verdict_exam *x,
				    uint64_t now_ms) __asm__("__real_verdict_examine");
struct verdict_finding wrap_examine(const struct verdict_port *p, const struct verdict_exam *x,
				    uint64_t now_ms) __asm__("__wrap_verdict_examine");

/* Prints the name of a member and its value, unless that is zero. */
#define PUT(from, member) put(out, #member, (double)(from)->member)

static void put(FILE *out, const char *name, double value)
{
	if (value)
		fprintf(out, " %s=%.3g", name, value);
}

static void put_exam(FILE *out, const struct verdict_port *p, const struct verdict_exam *x)
{
	fputs(" | signs", out);
	for (size_t i = 0; i < DP_SIGNS; i++)
		fprintf(out, " %u", p->round.sign[i]);
	PUT(x, socket);
	PUT(x, route);
	PUT(x, has_arrived);
	PUT(x, is_selective);
	PUT(x, admits_no_client);
	PUT(x, is_busy);
	PUT(x, queued_before);
	PUT(x, queued);
	PUT(x, drops);
	PUT(x, filtered);
	PUT(x, udp_received);
	PUT(x, udp_sent);
	PUT(x, send_errors);
}

static void put_share(FILE *out, const struct verdict_share *s)
{
	fputs(" | share", out);
	PUT(s, shortfall);
	PUT(s, asked);
	PUT(s, served);
	PUT(s, expected);
	PUT(s, is_lasting);
	PUT(s, is_loss);
	PUT(s, is_witnessed);
	PUT(s, has_one_client);
}

/* Prints how many seconds ago an event was, unless it never was. */
#define PUT_AGE(name, at_ms) put(out, name, (at_ms) ? (double)(now_ms - (at_ms) + 1) / 1000 : 0)

/* These times decide which hop a shortfall of TCP flows is blamed on. */
static void put_ages(FILE *out, const struct verdict_port *p, uint64_t now_ms)
{
	fputs(" | ages", out);
	PUT_AGE("shortfall", p->share.since_ms);
	PUT_AGE("prompt", p->history->prompt_ms);
	PUT_AGE("requested", p->past.requested_ms);
	PUT_AGE("acked", p->past.acked_ms);
	PUT_AGE("unacked", p->past.unacked_ms);
	PUT_AGE("lost_reply", p->past.lost_reply_ms[0]);
	PUT_AGE("lost_reply", p->past.lost_reply_ms[1]);
	PUT_AGE("unsent", p->past.unsent_ms);
	PUT_AGE("lost_request", p->past.lost_request_ms[0]);
	PUT(&p->past, repeats);
}

struct verdict_finding wrap_examine(const struct verdict_port *p, const struct verdict_exam *x,
				    uint64_t now_ms)
{
	struct verdict_finding found = real_examine(p, x, now_ms);
	char line[1024] = "";
	FILE *out = getenv("LAB_EXPLAIN") ? fmemopen(line, sizeof(line) - 1, "w") : NULL;

	if (!out)
		return found;
	PUT(p, fault);
	fputs(" | found", out);
	PUT(&found, fault);
	PUT(&found, is_undecided);
	PUT(&found, needs_clients);
	PUT(&found, is_shortfall);
	put_exam(out, p, x);
	put_share(out, &p->share);
	if (found.is_shortfall && p->l4_proto == IPPROTO_TCP)
		put_ages(out, p, now_ms);
	fputs(" | siblings", out);
	PUT(&p->sibling, count);
	PUT(&p->sibling, share_count);
	PUT(&p->sibling, share_max);
	PUT(&p->sibling, is_serving);
	(void)fclose(out); /* a longer line is cut */
	fprintf(stderr, "examined %u %lu %s%s\n", p->range.lo, now_ms,
		model_proto_text(p->l4_proto), line);
	return found;
}
