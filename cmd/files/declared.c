/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/files/declared.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_abi.h"
#include "cmd/files/reader.h"
#include "edge/base/array.h"
#include "edge/model/share.h"
#include "cmd/rpc/args.h"
#include "gossip/base/hash_table.h"

#define LIST " \t,"

struct declared_index {
	char name[MODEL_DECLARED_NAME_MAX];
	struct declared_at at;
	UT_hash_handle hh;
};

/* One file at work. */
struct read {
	struct declared *d;
	struct declared_at at; /* of the section */
	struct model_declared now;
	char why[sizeof(((struct model_filter *)0)->why)];
	size_t first;  /* thing of the section, of filters */
	int line;      /* of the item at hand */
	uint64_t seen; /* keys of a backend or filter, policies of a service: once each */
	bool is_in,
		has_fault; /* a section that is known; it has one, so as a whole it says nothing */
	int rc;		   /* memory is short */
};

/* ---- faults */

__attribute__((format(printf, 4, 5))) static void tell(struct declared *d, size_t file, int line,
						       const char *fmt, ...)
{
	char text[512];
	size_t len;
	va_list ap;
	char *grown;

	if (d->fault_count++ >= DECLARED_FAULTS_MAX)
		return;
	len = (size_t)snprintf(text, sizeof(text), "%.250s:%d: ", d->path[file], line);
	va_start(ap, fmt);
	vsnprintf(text + len, sizeof(text) - len - 1, fmt, ap);
	va_end(ap);
	files_escape(text, sizeof(text) - 1);
	len = strlen(text);
	text[len++] = '\n';
	grown = realloc(d->faults, d->faults_bytes + len + 1);
	if (!grown)
		return; /* it is counted */
	d->faults = grown;
	memcpy(grown + d->faults_bytes, text, len);
	d->faults_bytes += len;
	grown[d->faults_bytes] = 0;
}

void declared_fault(struct declared *d, size_t i, const char *text)
{
	char name[MODEL_DECLARED_NAME_MAX];

	tell(d, d->at[i].file, d->at[i].line, "%s: %s", model_declared_name(&d->thing[i], name),
	     text);
}

static void wrong(struct read *r, const char *key, const char *got, const char *want)
{
	r->has_fault = true;
	tell(r->d, r->at.file, r->line, "%s: got '%.60s', want %s", key, got, want);
}

/* Somebody else's sentence. */
static void said(struct read *r, const char *text)
{
	r->has_fault = true;
	tell(r->d, r->at.file, r->line, "%s", text);
}

/* ---- things */

static void add(struct read *r)
{
	struct declared *d = r->d;
	struct declared_index *x;
	char name[MODEL_DECLARED_NAME_MAX];
	int line = r->now.kind == MODEL_KIND_FILTER ? r->line : r->at.line;

	model_declared_name(&r->now, name);
	HASH_FIND_STR(d->index, name, x);
	if (x) {
		tell(d, r->at.file, line, "%s: already declared at %s:%d", name,
		     d->path[x->at.file], x->at.line);
		return;
	}
	if (d->count == DECLARED_MAX) {
		tell(d, r->at.file, line,
		     "%s: the files may declare at most %d services, backends and filters in total",
		     name, DECLARED_MAX);
		return;
	}
	if (ARRAY_GROW(&d->thing, d->count, &d->room) && ARRAY_GROW(&d->at, d->count, &d->at_room))
		x = calloc(1, sizeof(*x));
	if (!x) {
		r->rc = -ENOMEM;
		return;
	}
	x->at = (struct declared_at){r->at.file, line};
	memcpy(x->name, name, sizeof(name));
	HASH_ADD_STR(d->index, name, x);
	d->thing[d->count] = r->now;
	d->at[d->count++] = x->at;
}

/* What a section says as a whole. */
static void finish(struct read *r)
{
	struct model_service *s = &r->now.service;
	struct err e = {0};

	if (!r->is_in)
		return;
	r->is_in = false;
	r->line = r->at.line;
	if (r->now.kind == MODEL_KIND_FILTER) {
		for (size_t i = r->first; i < r->d->count; i++)
			memcpy(r->d->thing[i].filter.why, r->why, sizeof(r->why));
		return;
	}
	if (r->now.kind == MODEL_KIND_SERVICE && !r->has_fault) {
		if (!s->vip_count || !s->port_count)
			said(r,
			     s->vip_count
				     ? "the service has no port; add a line such as 'port = tcp/80'"
				     : "the service has no VIP; add a line 'vip = ADDRESS'");
		else if (model_policy_check(s, &e))
			said(r, e.text);
	}
	if (!r->has_fault)
		add(r);
}

/* ---- sections */

#define WANT_ONCE "this key only once"
#define WANT_SECTION "[service NAME], [backend SERVICE ADDRESS:PORT], [filter] or [filter SERVICE]"
#define WANT_NAME "a name of 1 to 31 characters (a-z, 0-9 and inner hyphens)"

static void begin_backend(struct read *r, const char *name, const char *addr)
{
	struct model_backend *b = &r->now.backend;

	*b = model_backend_default();
	if (model_name_check(name))
		wrong(r, "backend", name, WANT_NAME);
	else if (model_backend_addr_parse(addr, b))
		wrong(r, "backend", addr,
		      "ADDRESS:PORT, or [ADDRESS]:PORT for IPv6; the port is optional");
	else if (!ip_is_unicast(&b->addr))
		wrong(r, "backend", addr,
		      "an address that other hosts can reach; give loopback as the key proxy");
	else
		memcpy(b->service, name, strlen(name) + 1);
}

static void begin(struct read *r, const struct files_item *it)
{
	char text[3][128] = {"", "", ""}, rest[2] = "";
	int words;

	finish(r);
	r->line = it->line;
	r->at.line = it->line;
	r->first = r->d->count;
	r->seen = 0;
	r->has_fault = false;
	r->is_in = true;
	memset(&r->now, 0, sizeof(r->now));
	memset(r->why, 0, sizeof(r->why));
	words = sscanf(it->section, "%127s %127s %127s %1s", text[0], text[1], text[2], rest);
	if (words == 2 && !strcmp(text[0], "service")) {
		r->now.kind = MODEL_KIND_SERVICE;
		if (model_name_check(text[1]))
			wrong(r, "service", text[1], WANT_NAME);
		else
			memcpy(r->now.service.name, text[1], strlen(text[1]) + 1);
	} else if (words == 3 && !strcmp(text[0], "backend")) {
		r->now.kind = MODEL_KIND_BACKEND;
		begin_backend(r, text[1], text[2]);
	} else if ((words == 1 || words == 2) && !strcmp(text[0], "filter")) {
		r->now.kind = MODEL_KIND_FILTER;
		if (words == 2 && strcmp(text[1], "*") != 0 && model_name_check(text[1]))
			wrong(r, "filter", text[1], WANT_NAME);
		else if (words == 2 && strcmp(text[1], "*") != 0)
			memcpy(r->now.filter.service, text[1], strlen(text[1]) + 1);
	} else {
		r->is_in = false;
		wrong(r, "section", it->section, WANT_SECTION);
	}
}

/* ---- keys */

static void add_vip(struct read *r, const char *text)
{
	struct model_service *s = &r->now.service;
	struct ip_addr a;

	if (model_vip_parse(text, &a) || !ip_is_unicast(&a)) {
		wrong(r, "vip", text, "shared, shared6, or an address other than loopback");
		return;
	}
	if (ip_is_among(&a, s->vip, s->vip_count)) {
		wrong(r, "vip", text, "each VIP only once");
		return;
	}
	if (s->vip_count == MODEL_VIPS_MAX)
		wrong(r, "vip", text, "at most 8 VIPs");
	else
		s->vip[s->vip_count++] = a;
}

static void add_port(struct read *r, const char *text)
{
	struct model_service *s = &r->now.service;
	struct model_port p;

	if (ctl_port_parse(text, &p)) {
		wrong(r, "port", text,
		      "udp/PORT, tcp/PORT or a range like udp/5000-5999 (at most 16384 ports)");
		return;
	}
	for (size_t i = 0; i < s->port_count; i++) {
		if (s->port[i].l4_proto == p.l4_proto && s->port[i].ports.lo <= p.ports.hi &&
		    p.ports.lo <= s->port[i].ports.hi) {
			wrong(r, "port", text, "each port only once");
			return;
		}
	}
	if (s->port_count == MODEL_PORTS_MAX)
		wrong(r, "port", text, "at most 16 ports or port ranges");
	else
		s->port[s->port_count++] = p;
}

static void add_filter(struct read *r, const char *key, const char *text)
{
	struct model_filter *f = &r->now.filter;
	struct ip_addr addr;

	if (!ip_parse(text, &addr)) {
		f->prefix = (struct ip_prefix){addr, 128};
	} else if (ip_parse_prefix(text, &f->prefix)) {
		wrong(r, key, text, "an address, or a prefix like 192.0.2.0/24 without host bits");
		return;
	}
	f->verb = key[0] == 'd' ? DP_FILTER_DENY : DP_FILTER_ALLOW;
	if (!r->has_fault)
		add(r);
}

/* Each of several values. */
static void each(struct read *r, const struct files_item *it)
{
	char copy[FILES_LINE_MAX + 1], *save = NULL, *word;

	snprintf(copy, sizeof(copy), "%s", it->value);
	word = strtok_r(copy, LIST, &save);
	if (!word)
		wrong(r, it->key, "", "a value");
	for (; word; word = strtok_r(NULL, LIST, &save)) {
		if (r->now.kind == MODEL_KIND_FILTER)
			add_filter(r, it->key, word);
		else if (it->key[0] == 'v')
			add_vip(r, word);
		else if (it->key[0] == 'p')
			add_port(r, word);
		else if (model_service_add_edge(&r->now.service, word))
			wrong(r, "edge", word, "at most 8 names of nodes");
	}
}

static bool is_second(struct read *r, const struct files_item *it, size_t bit, const char *want)
{
	bool is_seen = r->seen & 1ull << bit;

	if (is_seen)
		wrong(r, it->key, it->value, want);
	r->seen |= 1ull << bit;
	return is_seen;
}

static void service_key(struct read *r, const struct files_item *it)
{
	char text[FILES_LINE_MAX + 32];
	const char *name;
	struct err e = {0};

	if (!strcmp(it->key, "vip") || !strcmp(it->key, "port") || !strcmp(it->key, "edge")) {
		each(r, it);
		return;
	}
	for (size_t i = 0; (name = model_policy_name(i)); i++) {
		if (strcmp(name, it->key) != 0)
			continue;
		snprintf(text, sizeof(text), "%s=%s", it->key, it->value);
		if (!is_second(r, it, i, WANT_ONCE) && model_policy_set(&r->now.service, text, &e))
			said(r, e.text);
		return;
	}
	wrong(r, "key", it->key,
	      "vip, port, edge or a policy such as hash or pps (see edgectl service set --help)");
}

static void unknown_backend_key(struct read *r, const char *key)
{
	char want[400] = "pid, pidfile, unit, cgroup";

	for (const struct model_setting *s = model_settings; s->key; s++)
		if (s->is_in_files)
			snprintf(want + strlen(want), sizeof(want) - strlen(want),
				 s[1].key ? ", %s" : " or %s", s->key);
	wrong(r, "key", key, want);
}

static void backend_key(struct read *r, const struct files_item *it)
{
	/* "unit = NAME" is short for "watch = unit:NAME". */
	bool is_short = !strcmp(it->key, "pid") || !strcmp(it->key, "pidfile") ||
			!strcmp(it->key, "unit") || !strcmp(it->key, "cgroup");
	const struct model_setting *s = model_setting_find(is_short ? "watch" : it->key);
	char watch[FILES_LINE_MAX + 32];
	struct err e;
	int rc;

	if (!s || !s->is_in_files) {
		unknown_backend_key(r, it->key);
		return;
	}
	if (is_second(r, it, (size_t)(s - model_settings),
		      s->kind == SETTING_WATCH ? "only one of watch, pid, pidfile, unit and cgroup"
					       : WANT_ONCE))
		return;
	snprintf(watch, sizeof(watch), "%s:%s", it->key, it->value);
	rc = ctl_setting_parse(&r->now.backend, s, is_short ? watch : it->value, &e);
	if (rc == -EINVAL)
		wrong(r, it->key, it->value, e.text);
	else if (rc)
		said(r, e.text);
}

static void filter_key(struct read *r, const struct files_item *it)
{
	if (!strcmp(it->key, "deny") || !strcmp(it->key, "allow"))
		each(r, it);
	else if (strcmp(it->key, "why") != 0)
		wrong(r, "key", it->key, "deny, allow or why");
	else if (strlen(it->value) >= sizeof(r->why))
		wrong(r, it->key, it->value, "at most 63 bytes");
	else if (!is_second(r, it, 0, WANT_ONCE))
		model_clean_text(memcpy(r->why, it->value, strlen(it->value)), strlen(it->value));
}

static void on_item(const struct files_item *it, void *arg)
{
	struct read *r = arg;

	r->line = it->line;
	if (!it->key)
		begin(r, it);
	else if (!it->section[0])
		wrong(r, it->key, it->value, "a [section] before the first key");
	else if (!r->is_in)
		return; /* of a section that nobody knows: that is told */
	else if (r->now.kind == MODEL_KIND_SERVICE)
		service_key(r, it);
	else if (r->now.kind == MODEL_KIND_BACKEND)
		backend_key(r, it);
	else
		filter_key(r, it);
}

static void on_fault(int line, const char *text, void *arg)
{
	struct read *r = arg;

	r->line = line;
	said(r, text);
}

int declared_read(struct declared *d, const char *path, struct err *e)
{
	struct read r = {.d = d, .at.file = d->path_count};
	const struct files_sink sink = {.item_cb = on_item, .fault_cb = on_fault, .arg = &r};
	int rc;

	if (d->path_count == DECLARED_FILES_MAX)
		return err_set(e, -E2BIG, "%s: too many files; the limit is %d", path,
			       DECLARED_FILES_MAX);
	d->path[d->path_count++] = path;
	rc = files_read(path, &sink, e);
	if (!rc)
		finish(&r);
	return rc ? rc : r.rc ? err_set(e, r.rc, "%s: out of memory", path) : 0;
}

void declared_free(struct declared *d)
{
	HASH_FREE_ALL(d->index, free);
	free(d->thing);
	free(d->at);
	free(d->faults);
	memset(d, 0, sizeof(*d));
}

/* ---- writing */

static bool needs_quotes(const char *value)
{
	size_t len = strlen(value);

	if (!len)
		return false;
	if (strchr(" \t#;\"'", value[0]) || value[len - 1] == ' ')
		return true;
	for (const char *p = value; *p; p++)
		if ((unsigned char)*p >= 0x80 || *p == '\t' ||
		    (*p == ' ' && (p[1] == '#' || p[1] == ';')))
			return true;
	return false;
}

void declared_write_line(FILE *f, const char *key, const char *value)
{
	bool is_quoted = needs_quotes(value);

	fprintf(f, is_quoted ? "%s = \"" : "%s = ", key);
	for (; *value; value++) {
		if (is_quoted && *value == '"')
			fputc('"', f);
		fputc(*value, f);
	}
	fputs(is_quoted ? "\"\n" : "\n", f);
}

static bool is_same_section(const struct model_declared *a, const struct model_declared *b)
{
	return a->kind == MODEL_KIND_FILTER && b->kind == MODEL_KIND_FILTER &&
	       !strcmp(a->filter.service, b->filter.service) &&
	       !strcmp(a->filter.why, b->filter.why);
}

void declared_write(FILE *f, const struct model_declared *thing, size_t count)
{
	char name[MODEL_DECLARED_NAME_MAX];

	for (size_t i = 0; i < count; i++) {
		const struct model_declared *d = &thing[i];
		bool is_more = i && is_same_section(d, d - 1);
		struct model_line l;
		size_t cursor = 0;

		if (i && !is_more)
			fputc('\n', f);
		if (!is_more && d->kind != MODEL_KIND_FILTER)
			fprintf(f, "[%s]\n", model_declared_name(d, name));
		else if (!is_more)
			fprintf(f, d->filter.service[0] ? "[filter %s]\n" : "[filter]\n",
				d->filter.service);
		if (!is_more && d->kind == MODEL_KIND_FILTER && d->filter.why[0])
			declared_write_line(f, "why", d->filter.why);
		/* It comes first, so that no truncated file is valid without it. */
		if (d->kind == MODEL_KIND_SERVICE && d->service.policy.is_protected)
			declared_write_line(f, "protect", "on");
		while (model_declared_next(d, &cursor, &l))
			if (strcmp(l.key, "why") != 0 && strcmp(l.key, "protect") != 0)
				declared_write_line(f, l.key, l.value);
	}
}
