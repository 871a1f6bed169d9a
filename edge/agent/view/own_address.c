/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Keeps the endpoint and the shared addresses in this node's record up to date.
 *
 * A configured address that was a primary address of the machine stands for its successor once it is gone.
 * STATE_DIR/followed lists these addresses, because the change may happen at a reboot. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/base/log.h"
#include "edge/os/interface_of.h"

#define FILE_NAME "followed"
#define RESOLVE_MS 60000

bool agent_address_is_followed(const char *state_dir, const struct ip_addr *addr)
{
	uint8_t *list = NULL;
	ssize_t len = state_dir ? agent_file_read(state_dir, FILE_NAME, BUFSIZ, &list) : 0;
	bool is_listed =
		len > 0 && ip_is_among(addr, (const void *)list, (size_t)len / sizeof(*addr));

	free(list);
	return is_listed;
}

static bool is_on_public(const struct agent *a, const struct ip_addr *addr)
{
	char name[IFNAMSIZ] = "";

	(void)interface_of_address("", addr, name, NULL); /* the name stays empty */
	for (size_t i = 0; i < a->cfg.public_count; i++)
		if (!fnmatch(a->cfg.public_if[i], name, 0))
			return true;
	return !a->cfg.public_count;
}

struct ip_addr agent_primary_like(const struct agent *a, const struct ip_addr *like)
{
	struct ip_addr found = {0};

	(void)host_main_address(&a->view->host, ip_is_v4(like), &found); /* zero if there is none */
	return found;
}

static bool move(struct ip_addr *addr, const struct ip_addr *to, const char *key)
{
	char text[IP_TEXT_MAX];

	if (ip_is_zero(to) || ip_equal(addr, to))
		return false;
	agent_log("info", "own_address", "key=%s address=%s", key, ip_text(to, text));
	*addr = *to;
	return true;
}

static bool follow(struct agent *a, size_t i, struct ip_addr *addr, const char *key)
{
	struct own_addresses *o = &a->view->own;
	struct ip_addr to = o->configured[i];

	if (agent_host_has(a, &to)) {
		if (ip_is_zero(&o->followed[i]) &&
		    ip_is_among(&to, a->cfg.self.primary, MODEL_PRIMARIES_MAX)) {
			o->followed[i] = to;
			o->is_unsaved = true;
		}
		return move(addr, &to, key);
	}
	if (ip_is_zero(&o->followed[i]))
		return false;
	to = agent_primary_like(a, &to);
	return is_on_public(a, &to) && move(addr, &to, key);
}

bool agent_own_addresses_follow(struct agent *a)
{
	struct model_node *self = &a->cfg.self;
	bool has_moved = follow(a, OWN_ENDPOINT, &self->wg_addr, "endpoint");

	for (size_t i = 0; i < self->share.addr_count; i++)
		has_moved |= follow(a, i, &self->share.addr[i], "share");
	return has_moved;
}

/* Chooses among the name's addresses of the preferred family. An address of this machine comes first, then the published one.
 * Returns zero if no lookup has succeeded. */
static struct ip_addr choose_resolved(const struct agent *a, const struct resolved *found)
{
	struct ip_addr best = {0};
	int best_rank = -1;

	for (const struct ip_addr *i = found->addr; i < found->addr + found->count; i++) {
		int rank = 2 * agent_host_has(a, i) + ip_equal(i, &a->cfg.self.wg_addr);

		if (ip_is_v4(i) == ip_is_v4(&found->addr[0]) && rank > best_rank) {
			best = *i;
			best_rank = rank;
		}
	}
	return best;
}

/* Older releases and region summaries need an address. A machine's own name often resolves to loopback, so a primary address
 * stands in. */
static bool follow_name(struct agent *a)
{
	const struct own_addresses *o = &a->view->own;
	struct model_node *self = &a->cfg.self;
	struct ip_addr to = choose_resolved(a, &o->resolver.found);

	for (size_t i = 0; i < 2 && ip_is_zero(&to); i++)
		if (o->resolver.has_failed || ip_is_zero(&self->wg_addr))
			to = agent_primary_like(a, &ip_anywhere[i]);
	bool has_moved = move(&self->wg_addr, &to, "endpoint");

	self->wg_port = ip_is_zero(&self->wg_addr) ? 0 : o->port;
	return has_moved;
}

bool agent_own_addresses_open(struct agent *a, const struct model_node *stored)
{
	struct own_addresses *o = &a->view->own;
	struct model_node *self = &a->cfg.self;
	bool is_same = self->share.addr_count == stored->share.addr_count;

	memcpy(o->configured, self->share.addr, sizeof(self->share.addr));
	o->configured[OWN_ENDPOINT] = self->wg_addr;
	o->port = self->wg_port;
	for (size_t i = 0; i <= OWN_ENDPOINT; i++)
		if (agent_address_is_followed(a->cfg.state_dir, &o->configured[i]))
			o->followed[i] = o->configured[i];
	for (size_t i = 0; i < self->share.addr_count; i++)
		is_same &= !ip_is_zero(&o->followed[i]) ||
			   ip_equal(&o->configured[i], &stored->share.addr[i]);
	(void)agent_own_addresses_follow(a); /* the caller writes the record */
	if (self->wg_name[0]) {
		self->wg_addr = stored->wg_addr;
		(void)follow_name(a);
	}
	return is_same;
}

void agent_own_addresses_tick(struct agent *a)
{
	struct own_addresses *o = &a->view->own;

	if (o->is_unsaved && a->cfg.state_dir) {
		int err = agent_file_replace(a->cfg.state_dir, FILE_NAME, (const void *)o->followed,
					     sizeof(o->followed));

		store_note_file(a->store, FILE_NAME, err);
		o->is_unsaved = err != 0;
	}
	resolver_poll(&o->resolver, a->cfg.self.wg_name, agent_now_ms(a), RESOLVE_MS);
	if (a->cfg.self.wg_name[0] && follow_name(a))
		agent_publish_node(a);
}
