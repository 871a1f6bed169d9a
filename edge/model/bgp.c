/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/bgp.h"

#include <errno.h>

#include "edge/model/fields.h"

#define RUN_BYTES_MAX (2 * (1 + 16) + 1)

/* An address is written as the end in which it differs from the previous one, after that end's length. */
static void put_addr(struct model_bgp *b, const struct ip_addr *previous,
		     const struct ip_addr *addr)
{
	uint8_t len = 16;

	while (len && addr->b[16 - len] == previous->b[16 - len])
		len--;
	b->runs[b->runs_bytes++] = len;
	memcpy(b->runs + b->runs_bytes, addr->b + 16 - len, len);
	b->runs_bytes += len;
}

void model_bgp_append(struct model_bgp *b, struct model_bgp_run *at,
		      const struct model_bgp_run *run)
{
	if (run->result == EXPORT_UNKNOWN || b->runs_bytes + RUN_BYTES_MAX > sizeof(b->runs))
		return;
	put_addr(b, &at->last, &run->first);
	put_addr(b, &run->first, &run->last);
	b->runs[b->runs_bytes++] = run->result;
	*at = *run;
}

/* Reads into at->last. At least one byte must follow. */
static bool take_addr(const struct model_bgp *b, struct model_bgp_run *at)
{
	size_t len = at->end < b->runs_bytes ? b->runs[at->end] : SIZE_MAX;

	if (len > 16 || at->end + 1 + len >= b->runs_bytes)
		return false;
	memcpy(at->last.b + 16 - len, b->runs + at->end + 1, len);
	at->end += 1 + len;
	return true;
}

uint8_t model_bgp_result(const struct model_bgp *b, struct model_bgp_run *at,
			 const struct ip_addr *vip)
{
	while (memcmp(&at->last, vip, sizeof(*vip)) < 0) {
		at->result = EXPORT_UNKNOWN;
		if (!take_addr(b, at))
			break;
		at->first = at->last;
		if (take_addr(b, at))
			at->result = b->runs[at->end++];
	}
	return memcmp(&at->first, vip, sizeof(*vip)) <= 0 && at->result <= 128 ? at->result
									       : EXPORT_UNKNOWN;
}

int model_bgp_encode(const struct model_bgp *b, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 9);
	model_pack_key_free_text(&p, "v", b->version, sizeof(b->version));
	model_pack_key_uint(&p, "d", b->daemon.state);
	model_pack_key_bin(&p, "c", b->daemon.count, sizeof(b->daemon.count));
	model_pack_key_array(&p, "s", BGP_NAMED_MAX);
	for (size_t i = 0; i < BGP_NAMED_MAX; i++)
		model_pack_free_text(&p, b->daemon.name[i], sizeof(b->daemon.name[i]));
	model_pack_key_bool(&p, "u", b->is_used);
	model_pack_key_bool(&p, "l", b->has_lost_session);
	model_pack_key_uint(&p, "m", b->missing_count);
	model_pack_key_addr(&p, "a", &b->first_missing);
	model_pack_key_bin(&p, "r", b->runs, b->runs_bytes);
	return model_pack_end(&p);
}

static int read_names(struct mp_reader *r, void *to)
{
	struct bgp_daemon *d = to;
	size_t count;
	int rc = mp_read_array(r, BGP_NAMED_MAX, &count);

	for (size_t i = 0; !rc && i < count; i++)
		rc = model_read_free_text(r, d->name[i], sizeof(d->name[i]));
	return rc;
}

static int read_runs(struct mp_reader *r, void *to)
{
	struct model_bgp *b = to;
	const uint8_t *runs;
	int rc = mp_read_bin(r, sizeof(b->runs), &runs, &b->runs_bytes);

	if (!rc)
		memcpy(b->runs, runs, b->runs_bytes);
	return rc;
}

int model_bgp_decode(const uint8_t *buf, size_t len, struct model_bgp *ret_bgp)
{
	struct model_bgp b = {0};
	const struct model_field fields[] = {
		MODEL_FREE_TEXT("v", b.version, MODEL_REQUIRED),
		MODEL_UINT("d", b.daemon.state, BGP_FRR),
		MODEL_BYTES("c", b.daemon.count),
		MODEL_OTHER("s", b.daemon, read_names),
		MODEL_BOOL("u", b.is_used),
		MODEL_BOOL("l", b.has_lost_session),
		MODEL_UINT("m", b.missing_count, UINT32_MAX),
		MODEL_ADDR("a", b.first_missing),
		MODEL_OTHER("r", b, read_runs),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	*ret_bgp = b;
	return 0;
}
