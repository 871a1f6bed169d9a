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

int mesh_compare_conf(const struct mesh_node_options *o, const char *wanted_path, struct err *e)
{
	const struct {
		const char *key, *option;
		bool is_detected; /* the command has not asked for any value */
	} compared[] = {
		{"node.name", "--name", false},
		{"node.region", "--region", false},
		{"node.ephemeral", "--ephemeral", false},
		{"mesh.cluster", o->token ? "the token" : "--cluster", false},
		{"mesh.endpoint", "--endpoint", !o->endpoint},
		{"mesh.mtu", "--mtu", !o->mtu},
		{"edge.public", "--public", false},
		{"edge.vip_prefix", "--vip-prefix", false},
		{"edge.announce", "--announce", false},
		{"edge.share", "--share", false},
		{"edge.segment", "--segment", false},
		{"edge.floating_hook", "--floating-hook", false},
		{"worker.uplink", "--uplink", !o->uplink.count},
		{"worker.bridge", "--bridge", false},
		{"containers.allow", "--containers", false},
	};

	*e = (struct err){0};
	for (size_t i = 0; i < sizeof(compared) / sizeof(compared[0]) && !e->code; i++) {
		char *has = read_values(MESH_CONF, compared[i].key, e);
		char *wanted = read_values(wanted_path, compared[i].key, e);

		if (!e->code && !compared[i].is_detected &&
		    !(has_all_words(has, wanted) && has_all_words(wanted, has)))
			(void)err_set(
				e, -EEXIST,
				"this machine is set up differently: %s is '%.50s' in " MESH_CONF
				", but %s makes it '%.50s'",
				strchr(compared[i].key, '.') + 1, has, compared[i].option, wanted);
		free(has);
		free(wanted);
	}
	return e->code;
}
