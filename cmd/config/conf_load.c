/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reads edge.conf, and checks that its keys fit together. */
#include "cmd/config/conf_keys.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/files/reader.h"
#include "edge/model/share.h"

/* "node, mesh, edge or worker": the sections (section NULL), or the keys of one. */
static const char *list_text(const char *section, char *buf, size_t cap)
{
	const char *word[CONF_KEYS_MAX];
	size_t count = 0, len = 0;

	buf[0] = 0;
	for (size_t i = 0; i < conf_key_count; i++) {
		if (section && strcmp(conf_keys[i].section, section) == 0)
			word[count++] = conf_keys[i].name;
		else if (!section &&
			 (i == 0 || strcmp(conf_keys[i].section, conf_keys[i - 1].section) != 0))
			word[count++] = conf_keys[i].section;
	}
	for (size_t i = 0; i < count && len < cap; i++)
		len += (size_t)snprintf(buf + len, cap - len, "%s%s",
					i == 0		 ? ""
					: i + 1 == count ? " or "
							 : ", ",
					word[i]);
	return buf;
}

struct load {
	const char *path;
	struct conf conf;
	bool seen[CONF_KEYS_MAX];
	struct err *e;
	int rc; /* of the first fault */
};

static void on_fault(int line, const char *text, void *arg)
{
	struct load *l = arg;

	if (!l->rc)
		l->rc = err_set(l->e, -EINVAL, "%s:%d: %s", l->path, line, text);
}

static void fail(struct load *l, int line, const char *key, const char *got, const char *want)
{
	char text[sizeof(l->e->text)];

	snprintf(text, sizeof(text), "%s: got '%.60s', want %s", key, got, want);
	on_fault(line, text, l);
}

static bool is_section(const char *name)
{
	for (size_t i = 0; i < conf_key_count; i++)
		if (strcmp(conf_keys[i].section, name) == 0)
			return true;
	return false;
}

static void read_key(struct load *l, const struct files_item *it, size_t i)
{
	const char *want = conf_keys[i].want;
	int rc;

	if (l->seen[i] && !(conf_keys[i].flags & (KEY_REPEAT | KEY_LAST_COUNTS))) {
		fail(l, it->line, it->key, it->value, "this key only once");
		return;
	}
	l->seen[i] = true;
	rc = conf_keys[i].parse(&l->conf, &conf_keys[i], it->value);
	if (rc == PARSE_TWICE)
		want = "each value only once";
	else if (rc == PARSE_MANY)
		want = "fewer values: this key's list is full";
	if (rc)
		fail(l, it->line, it->key, it->value, want);
}

static void read_item(struct load *l, const struct files_item *it)
{
	char want[160];

	if (!it->key) {
		if (!is_section(it->section))
			fail(l, it->line, "section", it->section,
			     list_text(NULL, want, sizeof(want)));
		return;
	}
	if (!it->section[0]) {
		fail(l, it->line, it->key, it->value, "a [section] before the first key");
		return;
	}
	for (size_t i = 0; i < conf_key_count; i++) {
		if (!strcmp(conf_keys[i].section, it->section) &&
		    !strcmp(conf_keys[i].name, it->key)) {
			read_key(l, it, i);
			return;
		}
	}
	fail(l, it->line, "key", it->key, list_text(it->section, want, sizeof(want)));
}

/* A flawed line counts if its key accepts it. Otherwise the flaw is the better explanation. */
static void on_item(const struct files_item *it, void *arg)
{
	struct load *l = arg;
	char *warning = l->conf.warning;

	if (l->rc)
		return;
	read_item(l, it);
	if (!it->flaw)
		return;
	if (l->rc) {
		l->rc = 0;
		on_fault(it->line, it->flaw, l);
	} else if (!warning[0]) {
		snprintf(warning, sizeof(l->conf.warning), "%s:%d: %s; %s", l->path, it->line,
			 it->flaw,
			 it->key ? "the value is used exactly as written" : "that text is ignored");
		files_escape(warning, sizeof(l->conf.warning));
	}
}

static void set_defaults(struct conf *c)
{
	memset(c, 0, sizeof(*c));
	for (size_t i = 0; i < conf_key_count; i++)
		if (conf_keys[i].def && conf_keys[i].parse(c, &conf_keys[i], conf_keys[i].def))
			abort(); /* a default that its own key refuses */
}

static int check_share(const struct load *l, const struct ip_addr *addr)
{
	const struct conf *c = &l->conf;
	const char *why = NULL;
	char text[IP_TEXT_MAX];

	_Static_assert(MODEL_SHARE_PREFIXES_MAX == 4, "the message has this number");
	for (size_t i = 0; i < c->vip_prefix_count; i++)
		if (ip_in_prefix(addr, &c->vip_prefix[i]))
			why = "the address is in vip_prefix; share an address outside it";
	if (ip_equal(addr, &c->mesh_addr[0]) || ip_equal(addr, &c->mesh_addr[1]))
		why = "this is a mesh address; share the address that clients reach";
	else if (!c->public_count)
		why = "[edge] public is missing; name the interface that has the address";
	else if (!c->mesh_fabric && !c->wg_endpoint_port)
		why = "set [mesh] endpoint to ADDRESS:PORT, so that no service takes WireGuard's "
		      "port";
	else if (c->vip_prefix_count > MODEL_SHARE_PREFIXES_MAX)
		why = "a node that shares an address can have at most 4 lines of vip_prefix";
	return why ? err_set(l->e, -EINVAL, "%s: [edge] share = %s: %s", l->path,
			     ip_text(addr, text), why)
		   : 0;
}

/* What no single line can tell. */
static int check_whole(struct load *l)
{
	struct conf *c = &l->conf;

	for (size_t i = 0; i < conf_key_count; i++)
		if ((conf_keys[i].flags & KEY_REQUIRED) && !l->seen[i])
			return err_set(l->e, -EINVAL, "%s: [%s] %s is missing; set it to %s",
				       l->path, conf_keys[i].section, conf_keys[i].name,
				       conf_keys[i].want);
	if (c->container_socket_count && !c->container_allow_count)
		return err_set(l->e, -EINVAL, "%s: [containers] engine requires the key allow",
			       l->path);
	if (c->vip_prefix_count && !c->public_count)
		return err_set(
			l->e, -EINVAL,
			"%s: [edge] public is missing; vip_prefix requires a public interface",
			l->path);
	if (c->segment[0] && !c->vip_prefix_count)
		return err_set(l->e, -EINVAL, "%s: [edge] segment requires the key vip_prefix",
			       l->path);
	if (c->announces_prefix && (c->segment[0] || !c->vip_prefix_count))
		return err_set(l->e, -EINVAL,
			       "%s: [edge] announce = prefix requires vip_prefix, and cannot be "
			       "used with a segment",
			       l->path);
	for (size_t i = 0; c->announces_prefix && i < c->vip_prefix_count; i++)
		if (!conf_may_announce(&c->vip_prefix[i]))
			return err_set(l->e, -EINVAL,
				       "%s: [edge] announce = prefix requires " CONF_ANNOUNCE_WANT,
				       l->path);
	if (c->floating_hook[0] && !c->segment[0])
		return err_set(l->e, -EINVAL, "%s: [edge] floating_hook requires segment = NAME",
			       l->path);
	if (c->wireguard_managed && c->mesh_fabric)
		return err_set(
			l->e, -EINVAL,
			"%s: [mesh] wireguard = managed cannot be used with transport = fabric",
			l->path);
	for (size_t i = 0; i < c->share_count; i++)
		if (check_share(l, &c->share[i]))
			return -EINVAL;
	if (c->is_behind_nat && (c->has_summaries || c->mesh_fabric))
		return err_set(l->e, -EINVAL, "%s: [mesh] endpoint = none cannot be used with %s",
			       l->path, c->mesh_fabric ? "transport = fabric" : "mode = summaries");
	if (c->wireguard_managed && ((!c->wg_endpoint_port && !c->is_behind_nat) ||
				     sodium_is_zero(c->wg_pub, sizeof(c->wg_pub))))
		return err_set(l->e, -EINVAL,
			       "%s: [mesh] wireguard = managed requires the keys endpoint and "
			       "wireguard_pub",
			       l->path);
	if (!c->wireguard_managed && (c->wg_key_file[0] || c->peer_count))
		return err_set(l->e, -EINVAL, "%s: [mesh] %s requires wireguard = managed", l->path,
			       c->wg_key_file[0] ? "wireguard_key" : "peer");
	if ((c->peer_count || c->mesh_mtu) && !c->wg_key_file[0])
		return err_set(l->e, -EINVAL, "%s: [mesh] %s requires the key wireguard_key",
			       l->path, c->peer_count ? "peer" : "mtu");
	return 0;
}

int conf_load(const char *path, struct conf *ret_conf, struct err *e)
{
	struct load *l = calloc(1, sizeof(*l));
	const struct files_sink sink = {
		.item_cb = on_item, .fault_cb = on_fault, .arg = l, .is_lenient = true};
	int rc;

	if (!l)
		return err_set(e, -ENOMEM, "%s: out of memory", path);
	l->path = path;
	l->e = e;
	set_defaults(&l->conf);
	rc = files_read(path, &sink, e);
	if (!rc)
		rc = l->rc ? l->rc : check_whole(l);
	if (!rc)
		*ret_conf = l->conf;
	else if (e)
		files_escape(e->text, sizeof(e->text));
	free(l);
	return rc;
}

struct lookup {
	const struct key *key;
	FILE *out;
};

static void print_item(const struct files_item *it, void *arg)
{
	const struct lookup *l = arg;

	if (it->key && !strcmp(it->section, l->key->section) && !strcmp(it->key, l->key->name))
		fprintf(l->out, "%s\n", it->value);
}

static void ignore_fault(int line, const char *text, void *arg)
{
	(void)line, (void)text, (void)arg;
}

int conf_print(const char *path, const char *name, FILE *out, struct err *e)
{
	struct lookup l = {.out = out};
	const struct files_sink sink = {
		.item_cb = print_item, .fault_cb = ignore_fault, .arg = &l, .is_lenient = true};
	char full_name[64];

	for (l.key = conf_keys; l.key < conf_keys + conf_key_count; l.key++) {
		snprintf(full_name, sizeof(full_name), "%s.%s", l.key->section, l.key->name);
		if (!strcmp(full_name, name))
			return files_read(path, &sink, e);
	}
	return err_set(e, -EINVAL, "--get: got '%.60s', expected a key such as mesh.device", name);
}
