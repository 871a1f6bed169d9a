/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* For --if-needed: compares the configuration of this node with the one that the command would write. */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/config/conf.h"

#define SEPARATORS " ,\t\n"

static bool has_word(const char *list, const char *word, size_t len)
{
	for (const char *at = list; *(at += strspn(at, SEPARATORS)); at += strcspn(at, SEPARATORS))
		if (strcspn(at, SEPARATORS) == len && !memcmp(at, word, len))
			return true;
	return false;
}

static bool has_all_words(const char *list, const char *words)
{
	for (const char *at = words; *(at += strspn(at, SEPARATORS)); at += strcspn(at, SEPARATORS))
		if (!has_word(list, at, strcspn(at, SEPARATORS)))
			return false;
	return true;
}

/* Returns the values of a key, separated by spaces. The caller frees them. */
static char *read_values(const char *path, const char *key, struct err *e)
{
	char *text = NULL;
	size_t len;
	FILE *f = ectl_need(open_memstream(&text, &len));

	(void)conf_print(path, key, f, e); /* the caller checks e */
	ectl_need(fclose(f) ? NULL : text);
	for (char *end; (end = strchr(text, '\n'));)
		*end = end[1] ? ' ' : 0;
	return text;
}

struct compared_key {
	const char *key, *option;
	bool is_given;
	bool is_detected; /* without the option, any value will do */
};

static void name_difference(const struct compared_key *c, const char *has, const char *wanted,
			    struct err *e)
{
	char cause[100];

	if (c->is_given)
		snprintf(cause, sizeof(cause), "%s makes it '%.50s'", c->option, wanted);
	else
		snprintf(cause, sizeof(cause), "%s was not given", c->option);
	(void)err_set(e, -EEXIST,
		      "this machine is set up differently: %s is '%.50s' in " MESH_CONF ", but %s",
		      strchr(c->key, '.') + 1, has, cause);
}

int mesh_compare_conf(const struct mesh_node_options *o, const char *wanted_path, struct err *e)
{
	const struct compared_key compared[] = {
		{"node.name", "--name", o->name || o->replace, false},
		{"node.region", "--region", true, false},
		{"node.ephemeral", "--ephemeral", o->ephemeral_s > 0, false},
		{"mesh.cluster", o->token ? "the token" : "--cluster", o->token || o->cluster,
		 false},
		{"mesh.endpoint", "--endpoint", o->endpoint, true},
		{"mesh.mtu", "--mtu", o->mtu > 0, true},
		{"edge.public", "--public", o->public_if.count > 0, false},
		{"edge.vip_prefix", "--vip-prefix", o->vip_prefix.count > 0, false},
		{"edge.announce", "--announce", o->announce, false},
		{"edge.share", "--share", o->share.count > 0, false},
		{"edge.segment", "--segment", o->segment, false},
		{"edge.floating_hook", "--floating-hook", o->floating_hook, false},
		{"worker.uplink", "--uplink", o->uplink.count > 0, true},
		{"worker.bridge", "--bridge", o->bridge.count > 0, false},
		{"containers.allow", "--containers", o->containers.count > 0, false},
	};

	*e = (struct err){0};
	for (size_t i = 0; i < sizeof(compared) / sizeof(compared[0]) && !e->code; i++) {
		const struct compared_key *c = &compared[i];
		char *has = read_values(MESH_CONF, c->key, e);
		char *wanted = read_values(wanted_path, c->key, e);

		if (!e->code && (c->is_given || !c->is_detected) &&
		    !(has_all_words(has, wanted) && has_all_words(wanted, has)))
			name_difference(c, has, wanted, e);
		free(has);
		free(wanted);
	}
	return e->code;
}
