/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Summaries over a restart: one file for each other region in the state directory, `summary-REGION`, exchanged by renaming. A
 * cache: what is not whole is not believed, since its version has its hash, and what is newer comes from others.
 *
 * [1, region, removals, lives, marks, bin 8: hash, bin: value] */
#include <dirent.h>
#include <errno.h>
#include <msgpack.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/regions/regions.h"
#include "edge/base/log.h"
#include "gossip/base/mp.h"

#define PREFIX "summary-"
#define FORMAT 1
#define HEAD_MAX 128
#define FILE_MAX (GOSSIP_SUMMARY_MAX + HEAD_MAX)
#define STORE_EVERY_MS 5000 /* of one region: a cache may be a little old */

/* ---- out */

static size_t pack(const struct gossip_region *g, uint8_t *buf)
{
	struct mp_buf b = {.p = buf, .cap = FILE_MAX};
	msgpack_packer pk;

	msgpack_packer_init(&pk, &b, mp_buf_write);
	msgpack_pack_array(&pk, 7);
	msgpack_pack_uint8(&pk, FORMAT);
	msgpack_pack_str_with_body(&pk, g->name, strlen(g->name));
	msgpack_pack_uint64(&pk, g->version.removals);
	msgpack_pack_uint64(&pk, g->version.lives);
	msgpack_pack_uint64(&pk, g->version.marks);
	msgpack_pack_bin_with_body(&pk, g->version.hash, sizeof(g->version.hash));
	msgpack_pack_bin_with_body(&pk, g->value, g->len);
	return b.is_full ? 0 : b.len;
}

static void store(struct agent *a, struct agent_region *r, const struct gossip_region *g)
{
	uint8_t *buf = malloc(FILE_MAX);
	size_t len = buf ? pack(g, buf) : 0;
	char name[sizeof(PREFIX) + sizeof(r->name)];
	int err;

	snprintf(name, sizeof(name), PREFIX "%s", r->name);
	err = len ? agent_file_replace(a->cfg.state_dir, name, buf, len) : -ENOMEM;
	free(buf);
	r->is_unstored = err != 0;
	r->stored_ms = agent_now_ms(a);
	if (err && err != r->store_err)
		agent_log("warn", "summary_not_stored", "region=%s error=\"%s\"", r->name,
			  strerror(-err));
	r->store_err = err;
}

/* Only what a computation has gone through with: a restart must not find what ends it. */
void agent_regions_store(struct agent *a, bool is_last)
{
	struct agent_regions *t = a->regions;

	if (!t || !a->cfg.state_dir || agent_is_invalid(a, AGENT_ROUTES))
		return;
	for (size_t i = 0; i < gossip_core_region_count(a->core); i++) {
		struct gossip_region g;

		gossip_core_region_at(a->core, i, &g);
		for (size_t k = 0; k < t->count && g.has_value && !g.is_own; k++) {
			struct agent_region *r = t->r[k];

			if (!strcmp(r->name, g.name) && r->is_unstored &&
			    !memcmp(r->version.hash, g.version.hash, sizeof(g.version.hash)) &&
			    (is_last || !r->stored_ms ||
			     agent_now_ms(a) >= r->stored_ms + STORE_EVERY_MS))
				store(a, r, &g);
		}
	}
}

/* ---- in */

static int unpack(const uint8_t *buf, size_t len, struct gossip_summary *ret_summary)
{
	struct gossip_summary s = {0};
	struct mp_reader r;
	uint64_t format;
	size_t count;

	mp_reader_init(&r, buf, len);
	if (mp_read_array(&r, 7, &count) || count != 7 || mp_read_uint(&r, FORMAT, &format) ||
	    format != FORMAT || mp_read_text(&r, s.region, sizeof(s.region)) ||
	    mp_read_uint(&r, UINT64_MAX, &s.version.removals) ||
	    mp_read_uint(&r, UINT64_MAX, &s.version.lives) ||
	    mp_read_uint(&r, UINT64_MAX, &s.version.marks) ||
	    mp_read_bytes(&r, s.version.hash, sizeof(s.version.hash)) ||
	    mp_read_bin(&r, GOSSIP_SUMMARY_MAX, &s.value, &s.len) || !mp_at_end(&r))
		return -EBADMSG;
	*ret_summary = s;
	return 0;
}

static void load(struct agent *a, const char *name)
{
	uint8_t *buf = NULL;
	ssize_t len = agent_file_read(a->cfg.state_dir, name, FILE_MAX, &buf);
	struct gossip_summary s;
	int err = len < 0 ? (int)len : unpack(buf, (size_t)len, &s);

	if (!err)
		err = gossip_core_load_summary(a->core, &s);
	if (err)
		agent_log("warn", "summary_not_loaded", "file=%s error=\"%s\"", name,
			  strerror(-err));
	else
		agent_regions_summary(a, &s);
	free(buf);
}

void agent_regions_load(struct agent *a)
{
	DIR *d = a->regions && a->cfg.state_dir ? opendir(a->cfg.state_dir) : NULL;
	const struct dirent *e;

	while (d && (e = readdir(d)))
		if (!strncmp(e->d_name, PREFIX, strlen(PREFIX)) &&
		    !model_name_check(e->d_name + strlen(PREFIX)))
			load(a, e->d_name);
	if (d)
		closedir(d);
	/* What is on disk need not be written again. */
	for (size_t i = 0; a->regions && i < a->regions->count; i++)
		a->regions->r[i]->is_unstored = false;
}
