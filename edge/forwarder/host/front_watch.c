/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/front_watch.c - others' TC programs before ours: looked at, named, and got out of the way where there is one.
 *
 * Who lets packets past is left where he is, with one line in the log. Who takes all: our program is put before his (tcx).
 * Where that can't be, or he comes back again and again, packets to VIPs end in this host, and replies leave it as they are:
 * vip_routes.c then announces nothing.
 */
#include "edge/base/log.h"
#include "edge/forwarder/host/host.h"

#include <string.h>

#define CONTEST_MS 60000 /* without a move: it is over */
#define CONTEST_MOVES 3

static const char *hook_text(const struct dp_front_look *look)
{
	return look->is_ingress ? "ingress" : "egress";
}

/* What he lets nothing of past. */
static const char *packets_text(const struct dp_front_look *look)
{
	return look->takes == DP_FRONT_TAKES_VIPS ? "packet to a VIP" : "packet";
}

static void tell_who(const struct keeper_if *i, const struct dp_front_look *look)
{
	if (look->unwatched)
		keeper_log("warn", "front_unwatched",
			   "if=%s hook=%s who=\"%s\" text=\"it runs before edgefwd's program, and "
			   "the packets that it passes on cannot be counted: %s\"",
			   i->name, hook_text(look), look->who, strerror(-look->unwatched));
	else
		keeper_log("info", "front",
			   "if=%s hook=%s who=\"%s\" text=\"it runs before edgefwd's program; "
			   "edgefwd counts the packets that it passes on\"",
			   i->name, hook_text(look), look->who);
}

static void set_blocked(struct keeper_if *i, const struct dp_front_look *look)
{
	snprintf(i->trouble, sizeof(i->trouble),
		 "%s at TC %s of %s lets no %s past to edgefwd's program", look->who,
		 hook_text(look), i->name, packets_text(look));
	if (!i->is_blocked)
		keeper_log("error", "blocked",
			   "if=%s hook=%s who=\"%s\" text=\"no %s reaches edgefwd's program\"",
			   i->name, hook_text(look), look->who, packets_text(look));
	i->is_blocked = true;
}

static void moved(struct keeper *k, struct keeper_if *i, const struct dp_front_look *look)
{
	uint64_t now_ms = uv_now(k->uv);

	if (now_ms - i->moved_ms > CONTEST_MS)
		i->moves = 0;
	i->moves++;
	i->moved_ms = now_ms;
	keeper_log("warn", "moved_first",
		   "if=%s hook=%s who=\"%s\" text=\"no %s reached edgefwd's program, so it was "
		   "moved to the front\"",
		   i->name, hook_text(look), look->who, packets_text(look));
	if (i->moves >= CONTEST_MOVES)
		set_blocked(i, look);
	else
		snprintf(i->trouble, sizeof(i->trouble),
			 "%s at TC %s of %s let no %s past to edgefwd's program, which now runs "
			 "first",
			 look->who, hook_text(look), i->name, packets_text(look));
}

void keeper_front_look(struct keeper *k, struct keeper_if *i)
{
	uint64_t now_ms = uv_now(k->uv);
	struct dp_front_look look;
	size_t publics = 0;

	for (size_t n = 0; n < k->facts.if_count; n++)
		publics += (k->facts.ifs[n].roles & DP_ROLE_PUBLIC) != 0;
	dp_front_look(k->dp, i->ifindex, i->attached, publics == 1, &look);
	if (strcmp(look.who, i->front) != 0) {
		snprintf(i->front, sizeof(i->front), "%s", look.who);
		if (look.who[0])
			tell_who(i, &look);
	}
	if (look.is_moved || look.takes)
		i->fault = look.is_ingress ? KEEPER_IF_INGRESS_TAKEN : KEEPER_IF_EGRESS_TAKEN;
	if (look.is_moved) {
		moved(k, i, &look);
	} else if (look.takes) {
		set_blocked(i, &look);
	} else if (i->is_blocked && (!i->moves || now_ms - i->moved_ms > CONTEST_MS)) {
		i->is_blocked = false;
		i->fault = KEEPER_IF_WELL;
		keeper_log("info", "unblocked",
			   "if=%s text=\"packets reach edgefwd's programs again\"", i->name);
	}
	if (!i->is_blocked && i->fault != KEEPER_IF_UNATTACHED && now_ms - i->moved_ms > CONTEST_MS)
		i->fault = KEEPER_IF_WELL;
}

void keeper_front_tick(struct keeper *k)
{
	for (size_t n = 0; n < k->facts.if_count; n++)
		if (k->facts.ifs[n].front[0])
			keeper_front_look(k, &k->facts.ifs[n]);
}
