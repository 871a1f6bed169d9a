/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/rpc/args.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/value.h"
#include "gossip/base/mp.h"

#define PARAMS_MAX                                                                                 \
	64 /* pairs in a params map: more than there are names means that some are doubled */

enum arg_kind { TEXT, NUMBER, TEXTS, VALUE };

static const struct arg {
	const char *name;
	enum arg_kind kind;
	size_t max, at;
} args[] = {
#define CTL_ARG_ROW(name, kind, max) {#name, kind, max, offsetof(struct ctl_args, name)},
	CTL_ARGS(CTL_ARG_ROW)
#undef CTL_ARG_ROW
};
_Static_assert(MODEL_VIPS_MAX <= MODEL_POLICIES_MAX && MODEL_PORTS_MAX <= MODEL_POLICIES_MAX,
	       "struct ctl_texts holds each");
_Static_assert(CTL_ARG_COUNT <= 64, "one bit each");

static void *at(struct ctl_args *a, const struct arg *g)
{
	return (char *)a + g->at;
}

static const void *at_const(const struct ctl_args *a, const struct arg *g)
{
	return (const char *)a + g->at;
}

/* "service.add" is what the daemon calls it; people type "service add". */
static const char *spoken(const struct ctl_signature *s, char buf[CTL_METHOD_MAX])
{
	snprintf(buf, CTL_METHOD_MAX, "%s", s->method);
	for (char *p = buf; *p; p++)
		if (*p == '.')
			*p = ' ';
	return buf;
}

/* ---- one argument */

static int put_text(char *to, size_t cap, const char *text, size_t len)
{
	if (len >= cap || memchr(text, 0, len))
		return -EINVAL;
	memcpy(to, text, len);
	to[len] = 0;
	return 0;
}

static int too_long(struct err *e, const char *label, size_t len, size_t cap)
{
	return err_set(e, -EINVAL, "%s: got %zu bytes, expected at most %zu", label, len, cap - 1);
}

static int put_arg(struct ctl_args *a, const struct arg *g, const char *text, size_t len,
		   const char *label, struct err *e)
{
	if (g->kind == TEXT)
		return put_text(at(a, g), g->max, text, len) ? too_long(e, label, len, g->max) : 0;

	struct ctl_texts *list = at(a, g);

	if (list->count == g->max)
		return err_set(e, -EINVAL, "%s can be given at most %zu times", label, g->max);
	if (put_text(list->text[list->count], CTL_TEXT_BYTES, text, len))
		return too_long(e, label, len, CTL_TEXT_BYTES);
	list->count++;
	return 0;
}

const char *ctl_args_text(const struct ctl_args *a, enum ctl_arg which)
{
	return at_const(a, &args[which]);
}

uint64_t ctl_arg_max(enum ctl_arg which)
{
	return args[which].max;
}

int ctl_number_parse(const char *text, uint64_t max, const char *label, uint64_t *ret_n,
		     struct err *e)
{
	if (value_parse_number(text, VALUE_COUNT, max, ret_n))
		return err_set(e, -EINVAL, "%s: got '%.60s', expected a number from 1 to %llu",
			       label, text, (unsigned long long)max);
	return 0;
}

int ctl_args_set(struct ctl_args *a, enum ctl_arg which, const char *text, const char *label,
		 struct err *e)
{
	const struct arg *g = &args[which];

	if (g->kind != TEXTS && (a->has & CTL_ARG_BIT(which)))
		return err_set(e, -EINVAL, "%s can be given only once", label);
	if (g->kind == NUMBER ? ctl_number_parse(text, g->max, label, at(a, g), e)
			      : put_arg(a, g, text, strlen(text), label, e))
		return -EINVAL;
	a->has |= CTL_ARG_BIT(which);
	return 0;
}

int ctl_args_append(struct ctl_args *a, enum ctl_arg which, const char *text, const char *label,
		    struct err *e)
{
	const struct arg *g = &args[which];
	char *to = at(a, g);
	size_t used = strlen(to), len = strlen(text);

	if (put_text(to + used + 1, g->max - used - 1, text, len))
		return too_long(e, label, used + 1 + len, g->max);
	to[used] = '/';
	return 0;
}

/* ---- the params map */

static void pack_text(msgpack_packer *pk, const char *text)
{
	msgpack_pack_str_with_body(pk, text, strlen(text));
}

void ctl_args_pack(const struct ctl_args *a, msgpack_sbuffer *out)
{
	msgpack_packer pk;

	msgpack_packer_init(&pk, out, msgpack_sbuffer_write);
	msgpack_pack_map(&pk, (size_t)__builtin_popcountll(a->has));
	for (size_t i = 0; i < CTL_ARG_COUNT; i++) {
		const struct arg *g = &args[i];

		if (!(a->has & CTL_ARG_BIT(i)))
			continue;
		pack_text(&pk, g->name);
		if (g->kind == TEXT) {
			pack_text(&pk, at_const(a, g));
		} else if (g->kind == NUMBER) {
			msgpack_pack_uint64(&pk, *(const uint64_t *)at_const(a, g));
		} else if (g->kind == VALUE) {
			const struct ctl_value *v = at_const(a, g);

			(void)msgpack_sbuffer_write(out, (const char *)v->bytes, v->len);
		} else {
			const struct ctl_texts *list = at_const(a, g);

			msgpack_pack_array(&pk, list->count);
			for (size_t k = 0; k < list->count; k++)
				pack_text(&pk, list->text[k]);
		}
	}
}

static int read_value(struct mp_reader *r, const struct arg *g, const struct ctl_signature *s,
		      struct ctl_args *a, struct err *e)
{
	char method[CTL_METHOD_MAX], label[2 * CTL_METHOD_MAX];
	const char *text;
	size_t len, count = 1;

	snprintf(label, sizeof(label), "%s: %s", spoken(s, method), g->name);
	if (g->kind == NUMBER) {
		uint64_t *n = at(a, g);

		if (mp_read_uint(r, g->max, n) || *n < 1)
			return err_set(e, -EINVAL, "%s: %s: expected a number from 1 to %zu",
				       method, g->name, g->max);
		return 0;
	}
	if (g->kind == VALUE) {
		struct ctl_value *v = at(a, g);

		v->bytes = r->p;
		if (mp_skip(r))
			return err_set(e, -EINVAL, "%s: %s: malformed", method, g->name);
		v->len = (size_t)(r->p - v->bytes);
		return 0;
	}
	if (g->kind == TEXTS && mp_read_array(r, g->max, &count))
		return err_set(e, -EINVAL, "%s: %s: expected a list of at most %zu texts", method,
			       g->name, g->max);
	for (size_t i = 0; i < count; i++) {
		if (mp_read_str(r, SIZE_MAX, &text, &len))
			return err_set(e, -EINVAL, "%s: %s: expected text", method, g->name);
		if (put_arg(a, g, text, len, label, e))
			return -EINVAL;
	}
	return 0;
}

static const struct arg *find_arg(const char *name, size_t len)
{
	for (size_t i = 0; i < CTL_ARG_COUNT; i++)
		if (strlen(args[i].name) == len && memcmp(args[i].name, name, len) == 0)
			return &args[i];
	return NULL;
}

int ctl_args_read(const uint8_t *params, size_t len, const struct ctl_signature *s,
		  struct ctl_args *ret_args, struct err *e)
{
	struct ctl_args a = {0};
	char method[CTL_METHOD_MAX];
	struct mp_reader r;
	const char *key;
	size_t pairs, key_len;

	spoken(s, method);
	mp_reader_init(&r, params, len);
	if (mp_read_map(&r, PARAMS_MAX, &pairs))
		return err_set(e, -EINVAL, "%s: params: expected a map of at most %d pairs", method,
			       PARAMS_MAX);
	for (size_t i = 0; i < pairs; i++) {
		const struct arg *g;
		uint64_t bit;

		if (mp_read_str(&r, CTL_METHOD_MAX, &key, &key_len))
			return err_set(e, -EINVAL, "%s: params: expected short strings as keys",
				       method);
		g = find_arg(key, key_len);
		bit = g ? CTL_ARG_BIT(g - args) : 0;
		if (!(bit & s->takes))
			return err_set(e, -EINVAL, "%s: takes no parameter '%.*s'", method,
				       (int)key_len, key);
		if (bit & a.has)
			return err_set(e, -EINVAL, "%s: %s: given twice", method, g->name);
		if (read_value(&r, g, s, &a, e))
			return -EINVAL;
		a.has |= bit;
	}
	if (!mp_at_end(&r))
		return err_set(e, -EINVAL, "%s: params: bytes follow the map", method);
	for (size_t i = 0; i < CTL_ARG_COUNT; i++)
		if ((s->needs & ~a.has) & CTL_ARG_BIT(i))
			return err_set(e, -EINVAL, "%s: %s: missing", method, args[i].name);
	*ret_args = a;
	return 0;
}

/* ---- for the log */

const char *ctl_args_object(const struct ctl_args *a, char buf[CTL_OBJECT_TEXT])
{
	const char *part[] = {a->spec, a->name, a->service, a->prefix, a->addr, a->owner};
	size_t len = 0;

	buf[0] = 0;
	for (size_t i = 0; i < sizeof(part) / sizeof(part[0]); i++)
		if (part[i][0] && len + 1 < CTL_OBJECT_TEXT)
			len += (size_t)snprintf(buf + len, CTL_OBJECT_TEXT - len, "%s%s",
						len ? " " : "", part[i]);
	for (char *c = buf; *c; c++)
		if ((unsigned char)*c < ' ' || *c == '"' || (unsigned char)*c >= 0x7f)
			*c = '?';
	return buf;
}

void ctl_args_author(struct ctl_args *a, const struct ctl_signature *s, uid_t uid)
{
	char who[24], name[MODEL_NAME_MAX];
	int room;

	if (!(s->takes & CTL_BIT(author)))
		return;
	snprintf(who, sizeof(who), "uid %u", (unsigned int)uid);
	memcpy(name, a->author, sizeof(name));
	room = (int)(sizeof(a->author) - strlen(who) - 4); /* " (", ")", NUL */
	if (name[0] && strcmp(name, who) != 0)
		snprintf(a->author, sizeof(a->author), "%.*s (%s)", room, name, who);
	else
		snprintf(a->author, sizeof(a->author), "%s", who);
	a->has |= CTL_BIT(author);
}
