/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Parses, prints and encodes the policies of edge/model/policy_table.h. */
#include <errno.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_abi.h"
#include "edge/base/duration.h"
#include "edge/base/suggest.h"
#include "edge/base/value.h"
#include "edge/model/dial.h"
#include "edge/model/fields.h"
#include "edge/model/share.h"

#define WORDS_MAX 4

static const struct policy {
	uint8_t l4_proto;
	uint32_t flags;
	const char *name, *form, *want;
	enum { NUMBER, SECONDS, ROWS, WORD, DIALS, CHECK_SPEC } kind;
	uint32_t max;
	enum value_unit unit;
	const char *word[WORDS_MAX]; /* by value */
} policies[] = {
#define X(name, field, values, by_default, l4_proto, flags, ...) {l4_proto, flags, name, values},
	POLICY_TABLE(X)
#undef X
};
static const struct policy *const hash = policies, *const first_in_map = policies + 3;
static const struct policy *const table_end = policies + MODEL_POLICIES_MAX;
_Static_assert(MODEL_POLICIES_MAX <= MODEL_MAP_PAIRS_MAX, "every release refuses a larger map");

/* The fields of struct model_policy have the order of the rows. */
static uint32_t get(const struct model_policy *p, const struct policy *k)
{
	return ((const uint32_t *)p)[k - first_in_map];
}

static void put(struct model_policy *p, const struct policy *k, uint32_t value)
{
	((uint32_t *)p)[k - first_in_map] = value;
}

static bool is_rows(uint64_t n)
{
	static const uint32_t size[] = DP_SIZE_CLASS_LIST;

	for (size_t i = 0; i < DP_SIZE_CLASSES; i++)
		if (size[i] == n)
			return n >
			       1; /* the one row is for a backend that is alone: routes see to that */
	return false;
}

/* 0 is what absence means, everywhere. */
static bool is_value(const struct policy *k, uint64_t n)
{
	return k->kind == ROWS ? n == 0 || is_rows(n) : n <= k->max;
}

bool model_policy_is_default(const struct model_policy *p)
{
	static const struct model_policy none;

	return memcmp(p, &none, sizeof(none)) == 0;
}

int model_policy_rules(const struct model_policy *p)
{
	for (const struct policy *k = first_in_map; k < table_end; k++)
		if (!is_value(k, get(p, k)))
			return -EBADMSG;
	return 0;
}

uint32_t model_policy_flags(const struct model_policy *p)
{
	uint32_t flags = 0;

	for (const struct policy *k = first_in_map; k < table_end; k++)
		if (get(p, k))
			flags |= k->flags;
	return flags;
}

/* ---- the record's map: name -> number */

void model_policy_pack(struct model_packer *p, const struct model_policy *policy)
{
	size_t count = 0;

	for (const struct policy *k = first_in_map; k < table_end; k++)
		count += get(policy, k) != 0;
	msgpack_pack_map(&p->pk, count);
	for (const struct policy *k = first_in_map; k < table_end; k++)
		if (get(policy, k))
			model_pack_key_uint(p, k->name, get(policy, k));
}

int model_policy_read(struct mp_reader *r, void *ret_policy)
{
	struct model_policy *p = ret_policy;
#define X(name, field, ...) MODEL_UINT(name, p->field, UINT32_MAX),
	const struct model_field fields[] = {POLICIES_IN_MAP(X){0}};
#undef X

	return model_read_fields(r, fields) ? -EBADMSG : model_policy_rules(p);
}

/* ---- what operators type and see */

static int unknown(struct err *e, const char *text)
{
	struct suggestion s = {.typed = text, .typed_len = strcspn(text, "=")};
	int len = (int)(s.typed_len < 40 ? s.typed_len : 40);

	if (!len || !text[s.typed_len])
		return err_set(e, -EINVAL,
			       "policy: got '%.40s', expected KEY=VALUE, such as hash=source",
			       text);
	for (size_t i = 0; i < MODEL_POLICIES_MAX; i++)
		suggestion_offer(&s, policies[i].name);
	if (s.best)
		return err_set(e, -EINVAL, "unknown policy '%.*s'; did you mean '%s'?", len, text,
			       s.best);
	return err_set(e, -EINVAL,
		       "unknown policy '%.*s'; edgectl service set --help lists the policies", len,
		       text);
}

static int read_number(const struct policy *k, const char *text, uint32_t *ret_value)
{
	uint64_t n = 0;

	if (k->kind == SECONDS)
		(void)duration_parse_s(text, k->max, &n); /* leaves 0, which is refused below */
	else
		(void)value_parse_number(text, k->unit, UINT32_MAX, &n); /* likewise */
	if (n ? !is_value(k, n) : !value_is_off(text))
		return -EINVAL;
	*ret_value = (uint32_t)n;
	return 0;
}

static int read_word(const struct policy *k, const char *text, uint32_t *ret_value)
{
	bool is_on;

	if (value_is_off(k->word[0]) && !value_parse_bool(text, &is_on))
		text = k->word[is_on];
	for (uint32_t i = 0; i < WORDS_MAX && k->word[i]; i++) {
		if (!strcmp(text, k->word[i])) {
			*ret_value = i;
			return 0;
		}
	}
	return -EINVAL;
}

/* A check program belongs to one machine, and only its root may choose what runs there. */
static int set_check(struct model_service *s, const char *spec, struct err *e)
{
	char text[MODEL_CHECK_TEXT_MAX];
	struct model_check c;

	if (!strncmp(spec, "exec", strlen("exec")))
		return err_set(e, -EINVAL,
			       "policy check: got '%.40s', expected another type: a service cannot "
			       "run a program, so set an exec check on each backend",
			       spec);
	if (model_check_parse(value_is_off(spec) ? "none" : spec, &c, e))
		return -EINVAL;
	if (strlen(model_check_text(&c, text)) >= sizeof(s->check))
		return err_set(
			e, -EINVAL,
			"policy check: got %zu characters, expected at most %zu; set a longer "
			"check on each backend",
			strlen(text), sizeof(s->check) - 1);
	memset(s->check, 0, sizeof(s->check));
	if (c.kind != MODEL_CHECK_NONE)
		memcpy(s->check, text, strlen(text));
	return 0;
}

int model_policy_set(struct model_service *s, const char *text, struct err *e)
{
	const char *equals = strchr(text, '=');
	const struct policy *k = NULL;
	uint32_t value = 0;
	int rc;

	for (size_t i = 0; equals && i < MODEL_POLICIES_MAX && !k; i++)
		if (strlen(policies[i].name) == (size_t)(equals - text) &&
		    !memcmp(policies[i].name, text, (size_t)(equals - text)))
			k = &policies[i];
	if (!k)
		return unknown(e, text);
	if (k->kind == CHECK_SPEC)
		return set_check(s, equals + 1, e);
	if (k->kind == DIALS)
		rc = model_dials_set(s, equals + 1);
	else
		rc = (k->word[0] ? read_word : read_number)(k, equals + 1, &value);
	if (rc == -E2BIG)
		return err_set(e, -EINVAL,
			       "policy dial: the dials of a service may have at most %d characters",
			       MODEL_DIALS_TEXT_MAX - 1);
	if (rc)
		return err_set(e, -EINVAL, "policy %s: got '%.40s', want %s", k->name, equals + 1,
			       k->want);
	if (k == hash)
		s->hash = (uint8_t)value;
	else if (k->kind != DIALS)
		put(&s->policy, k, value);
	return 0;
}

bool model_service_has_proto(const struct model_service *s, uint8_t l4_proto)
{
	for (size_t i = 0; i < s->port_count; i++)
		if (s->port[i].l4_proto == l4_proto)
			return true;
	return false;
}

int model_policy_check(const struct model_service *s, struct err *e)
{
	const struct model_policy *p = &s->policy;

	if (s->hash == DP_HASH_PACKET && model_service_has_proto(s, IPPROTO_TCP))
		return err_set(
			e, -EINVAL,
			"policy hash=packet: the service has a TCP port, and the packets of a "
			"connection must reach one backend; use hash=5tuple or hash=source");
	for (const struct policy *k = first_in_map; k < table_end; k++)
		if (k->l4_proto && get(p, k) && !model_service_has_proto(s, k->l4_proto))
			return err_set(e, -EINVAL, "policy %s%s%s: the service has no %s port",
				       k->name, k->kind == WORD ? "=" : "",
				       k->kind == WORD ? k->word[get(p, k)] : "",
				       k->l4_proto == IPPROTO_TCP ? "TCP" : "UDP");
	if (p->takes_host_ports && !model_service_is_shared(s))
		return err_set(e, -EINVAL,
			       "policy host_ports=take: the service has neither the VIP shared nor "
			       "shared6");
	if (p->is_direct && model_service_is_shared(s))
		return err_set(e, -EINVAL,
			       "policy return=direct: replies from a shared address must leave "
			       "through the edge that has it; use return=edge");
	if ((p->prefix4 || p->prefix6) && !p->source_pps)
		return err_set(e, -EINVAL,
			       "policy prefix%d: it only affects source_pps; set source_pps too",
			       p->prefix4 ? 4 : 6);
	return 0;
}

const char *model_policy_name(size_t i)
{
	return i < MODEL_POLICIES_MAX ? policies[i].name : NULL;
}

bool model_policy_next(const struct model_service *s, size_t *cursor,
		       struct model_policy_item *ret_item)
{
	while (*cursor < MODEL_POLICIES_MAX) {
		const struct policy *k = &policies[(*cursor)++];
		uint32_t n;

		if (k->kind == DIALS || k->kind == CHECK_SPEC) {
			const char *text = k->kind == DIALS ? s->dials : s->check;

			if (!text[0])
				continue;
			*ret_item = (struct model_policy_item){.name = k->name, .word = text};
			return true;
		}
		n = k == hash ? s->hash : get(&s->policy, k);
		if (!n && k != hash)
			continue;
		*ret_item = (struct model_policy_item){
			.name = k->name, .word = k->word[0] ? "?" : NULL, .number = n};
		if (k->word[0] && n < WORDS_MAX && k->word[n])
			ret_item->word = k->word[n];
		return true;
	}
	return false;
}

const char *model_policy_text(const struct model_service *s, char buf[MODEL_POLICY_TEXT_MAX])
{
	struct model_policy_item item;
	size_t cursor = 0, len = 0;

	buf[0] = 0;
	while (model_policy_next(s, &cursor, &item) && len < MODEL_POLICY_TEXT_MAX) {
		char number[16];

		snprintf(number, sizeof(number), "%u", item.number);
		len += (size_t)snprintf(buf + len, MODEL_POLICY_TEXT_MAX - len, "%s%s=%s",
					len ? " " : "", item.name, item.word ? item.word : number);
	}
	return buf;
}
