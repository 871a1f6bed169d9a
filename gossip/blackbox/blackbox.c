/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/base/hash.h"
#include "gossip/blackbox/blackbox.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "gossip/blackbox/format.h"
#include "gossip/os/mapped_file.h"

struct blackbox {
	struct box_head *head;
	struct mapped_file file;
	char path[PATH_MAX];
	bool has_moved_former; /* the box of the process before this one is out of the way */
	struct gossip_signer inner;
	unsigned int at; /* the half that is written */
	unsigned int since_digest;
	uint64_t number;
	size_t kept; /* in the half at `at`, what was written before this is not kept mapped */
};

#define KEEP_BYTES (128u << 10) /* more of what was written than this is given back at once */
/* The release that introduced this format. A different text makes replay refuse all older files. */
#define FORMAT_SINCE "0.1.0"

uint64_t box_layout(void)
{
	const size_t sizes[] = {sizeof(struct gossip_config), sizeof(struct gossip_sender),
				sizeof(struct record),	      sizeof(struct gossip_member),
				sizeof(struct gossip_origin), sizeof(struct gossip_summary)};

	return hash_add(hash_add(HASH_INIT, sizes, sizeof(sizes)), FORMAT_SINCE,
			sizeof(FORMAT_SINCE));
}

uint64_t box_packet_hash(const struct gossip_packet *p)
{
	uint64_t h = HASH_INIT + (uint64_t)p->via;

	for (size_t i = 0; i < p->to_count; i++) {
		h = hash_add(h, p->to[i].ip, sizeof(p->to[i].ip));
		h = hash_add(h, &p->to[i].port, sizeof(p->to[i].port));
	}
	h = hash_add(h, p->buf, p->len);
	return (h ^ h >> 32) & UINT32_MAX; /* room in the file */
}

/* ---- writing */

static uint8_t *base(const struct blackbox *b)
{
	return (uint8_t *)b->head + BOX_HEAD_BYTES + (size_t)b->at * b->head->half_bytes;
}

/* What was written stays in the file (in the page cache), only its place in this process's memory is given back. */
static void give_back(struct blackbox *b)
{
	size_t used = b->head->half[b->at].used, page = (size_t)sysconf(_SC_PAGESIZE);
	uintptr_t from = ((uintptr_t)base(b) + b->kept) & ~(page - 1);
	uintptr_t to = ((uintptr_t)base(b) + used) & ~(page - 1);

	/* Refused: then it takes more memory, and nothing else. */
	if (to > from && mapped_file_is_saved(&b->file))
		(void)madvise((void *)from, to - from, MADV_DONTNEED);
	b->kept = used;
}

static void begin_half(struct blackbox *b, enum box_start start)
{
	struct box_half *h;

	give_back(b);
	b->at = b->number ? 1 - b->at : 0;
	b->kept = 0;
	h = &b->head->half[b->at];
	__atomic_store_n(&h->number, 0, __ATOMIC_SEQ_CST);
	h->used = h->is_cut = 0;
	h->start = start;
	b->since_digest = 0;
	__atomic_store_n(&h->number, ++b->number, __ATOMIC_SEQ_CST);
}

static uint8_t *put_number(uint8_t *p, uint64_t v)
{
	for (; v >= 0x80; v >>= 7)
		*p++ = (uint8_t)(v | 0x80);
	*p++ = (uint8_t)v;
	return p;
}

static uint8_t *put_bytes(uint8_t *p, const void *from, size_t len)
{
	if (len)
		memcpy(p, from, len);
	return p + len;
}

static void put(struct blackbox *b, const struct box_entry *e, const void *what,
		const struct gossip_addr *addr, const char *key, const void *buf)
{
	struct box_half *h = &b->head->half[b->at];
	uint8_t flags = (uint8_t)(e->flags | (e->now_ms ? BOX_NOW : 0) |
				  (e->number ? BOX_NUMBER : 0) | (addr ? BOX_ADDR : 0));
	size_t most =
		2 + 5 * BOX_NUMBER_MAX + e->what_len + sizeof(*addr) + e->key_len + e->buf_len;
	uint8_t *start = base(b) + h->used, *p = start;

	if (h->is_cut || h->used + most > b->head->half_bytes) {
		h->is_cut = 1;
		return;
	}
	*p++ = e->op;
	*p++ = flags;
	if (flags & BOX_NOW)
		p = put_number(p, e->now_ms);
	if (flags & BOX_NUMBER)
		p = put_number(p, e->number);
	if (flags & BOX_WHAT)
		p = put_number(p, e->what_len);
	if (flags & BOX_KEY)
		p = put_number(p, e->key_len);
	if (flags & BOX_BUF)
		p = put_number(p, e->buf_len);
	p = put_bytes(p, what, e->what_len);
	p = put_bytes(p, addr, addr ? sizeof(*addr) : 0);
	p = put_bytes(p, key, e->key_len);
	p = put_bytes(p, buf, e->buf_len);
	__atomic_store_n(&h->used, h->used + (uint64_t)(p - start), __ATOMIC_RELEASE);
	if (h->used - b->kept >= KEEP_BYTES)
		give_back(b);
}

static void put_digest(struct blackbox *b, const struct gossip_core *c)
{
	struct box_entry e = {.op = BOX_DIGEST, .flags = BOX_BUF, .buf_len = 16};
	uint8_t digest[16];

	gossip_core_digest(c, digest);
	put(b, &e, NULL, NULL, NULL, digest);
}

/* Fixed-size things as they are; a record with what it points at. */
static void put_input(struct blackbox *b, const struct gossip_input *in)
{
	struct box_entry e = {.op = (uint8_t)in->kind,
			      .flags = in->is_urgent ? BOX_URGENT : 0,
			      .now_ms = in->now_ms,
			      .number = in->number};
	struct gossip_config cfg;
	const void *what = in->what, *buf = in->buf;
	const char *key = in->key;
	const struct record *r = in->what;

	switch (in->kind) {
	case GOSSIP_IN_NEW:
		cfg = *(const struct gossip_config *)in->what;
		memset(&cfg.signer, 0, sizeof(cfg.signer)); /* no pointer to a key */
		memset(&cfg.tap, 0, sizeof(cfg.tap));
		what = &cfg;
		e.what_len = sizeof(cfg);
		break;
	case GOSSIP_IN_RECV:
		e.what_len = what ? sizeof(struct gossip_sender) : 0;
		break;
	case GOSSIP_IN_JOIN:
		e.what_len = (uint32_t)(in->number * sizeof(struct gossip_addr));
		break;
	case GOSSIP_IN_LOAD_RECORD:
		e.what_len = sizeof(*r);
		key = (const char *)r->key;
		e.key_len = (uint32_t)r->key_len;
		buf = r->value;
		e.buf_len = (uint32_t)r->value_len;
		e.flags |= BOX_BUF;
		break;
	case GOSSIP_IN_LOAD_ORIGIN:
		e.what_len = sizeof(struct gossip_origin);
		break;
	case GOSSIP_IN_LOAD_MEMBER:
		e.what_len = sizeof(struct gossip_member);
		break;
	case GOSSIP_IN_LOAD_SUMMARY:
		e.what_len = sizeof(struct gossip_summary);
		break;
	case GOSSIP_IN_SET_PATH:
		e.what_len = sizeof(struct gossip_path);
		break;
	case GOSSIP_IN_PACKET: /* its hash is enough */
		e.number = what ? box_packet_hash(what) : 0;
		e.flags |= what ? BOX_BUF : 0;
		what = buf = NULL;
		break;
	case GOSSIP_IN_EVENT:
		e.flags |= what ? BOX_BUF : 0;
		what = buf = NULL;
		break;
	case GOSSIP_IN_PUT:
	case GOSSIP_IN_DEL:
	case GOSSIP_IN_SET_REGION_GONE:
		e.key_len = (uint32_t)strnlen(key, RECORD_KEY_MAX + 1);
		break;
	case GOSSIP_IN_PUT_SUMMARY:
	case GOSSIP_IN_SEND_FAILED:
	case GOSSIP_IN_TICK:
	case GOSSIP_IN_LEAVE:
	case GOSSIP_IN_SET_GENERATION:
	case GOSSIP_IN_SET_FORWARDER:
	case GOSSIP_IN_SET_UNSAVED:
	case GOSSIP_IN_SET_TENURE:
		break;
	}
	if (buf && in->kind != GOSSIP_IN_LOAD_RECORD) {
		e.buf_len = (uint32_t)in->len;
		e.flags |= BOX_BUF;
	}
	e.flags |= (uint8_t)((e.what_len ? BOX_WHAT : 0) | (key ? BOX_KEY : 0));
	put(b, &e, what, in->addr, key, buf);
}

static void on_input(void *arg, const struct gossip_core *c, const struct gossip_input *in)
{
	struct blackbox *b = arg;
	const struct box_half *h = &b->head->half[b->at];

	/* These are reported after the core has acted, so they stay in the half of that input. */
	if (in->kind != GOSSIP_IN_PACKET && in->kind != GOSSIP_IN_EVENT) {
		if (!c || h->is_cut || h->used + BOX_RESERVE + in->len > b->head->half_bytes)
			begin_half(b, c ? BOX_NOTHING : BOX_BIRTH);
		if (c && ++b->since_digest >= BOX_CHECK_EVERY) {
			b->since_digest = 0;
			put_digest(b, c);
		}
	}
	put_input(b, in);
}

/* ---- signatures: what they gave stands in the box, so that nobody needs a key to play it */

static int box_sign(void *arg, const uint8_t *msg, size_t len, uint8_t sig[NODE_SIG_BYTES])
{
	struct blackbox *b = arg;
	int rc = b->inner.sign(b->inner.arg, msg, len, sig);
	struct box_entry e = {.op = BOX_SIGNED,
			      .flags = BOX_BUF,
			      .number = (uint64_t)-rc,
			      .buf_len = rc ? 0 : NODE_SIG_BYTES};

	put(b, &e, NULL, NULL, NULL, sig);
	return rc;
}

static int box_verify(void *arg, const uint8_t pub[NODE_PUB_BYTES], const uint8_t *msg, size_t len,
		      const uint8_t sig[NODE_SIG_BYTES])
{
	struct blackbox *b = arg;
	int rc = b->inner.verify(b->inner.arg, pub, msg, len, sig);
	struct box_entry e = {.op = BOX_VERIFIED, .number = (uint64_t)-rc};

	put(b, &e, NULL, NULL, NULL, NULL);
	return rc;
}

static void box_id_of(void *arg, const uint8_t pub[NODE_PUB_BYTES], struct node_id *ret_id)
{
	const struct blackbox *b = arg;

	b->inner.id_of(b->inner.arg, pub, ret_id);
}

static void box_hash16(void *arg, const uint8_t *msg, size_t len, uint8_t ret[16])
{
	const struct blackbox *b = arg;

	b->inner.hash(b->inner.arg, msg, len, ret);
}

void blackbox_attach(struct blackbox *b, struct gossip_config *cfg)
{
	b->inner = cfg->signer;
	cfg->signer = (struct gossip_signer){.arg = b,
					     .sign = box_sign,
					     .verify = box_verify,
					     .id_of = box_id_of,
					     .hash = box_hash16};
	cfg->tap = (struct gossip_tap){.arg = b, .input = on_input};
}

/* ---- the file */

/* An empty file is that of a process that found the disk full. */
static int move_former(struct blackbox *b)
{
	char old[sizeof(b->path) + sizeof(".old")];
	struct stat st;

	snprintf(old, sizeof(old), "%s.old", b->path);
	if (!b->has_moved_former && !lstat(b->path, &st) && st.st_size && rename(b->path, old))
		return -errno;
	b->has_moved_former = true;
	return 0;
}

static void write_head(struct blackbox *b)
{
	b->head->half_bytes = (uint32_t)((b->file.bytes - BOX_HEAD_BYTES) / 2 & ~15ul);
	b->head->layout = box_layout();
	b->head->magic = BOX_MAGIC;
}

int blackbox_open(const char *path, size_t bytes, struct blackbox **ret_box, struct err *e)
{
	struct blackbox *b = calloc(1, sizeof(*b));
	int move_rc, rc;

	if (!b)
		return err_set(e, -ENOMEM, "out of memory");
	snprintf(b->path, sizeof(b->path), "%s", path);
	bytes = bytes ? bytes : BLACKBOX_BYTES;
	move_rc = move_former(b);
	rc = mapped_file_open(&b->file, move_rc ? NULL : path,
			      bytes < BLACKBOX_BYTES_MIN ? BLACKBOX_BYTES_MIN : bytes);
	if (!b->file.at) {
		free(b);
		return err_set(e, -ENOMEM, "out of memory");
	}
	b->head = b->file.at;
	write_head(b);
	*ret_box = b;
	rc = move_rc ? move_rc : rc;
	return rc ? err_set(e, rc, "%s: %s", path, strerror(-rc)) : 0;
}

int blackbox_save(struct blackbox *b)
{
	int rc;

	if (mapped_file_is_saved(&b->file))
		return 0;
	write_head(b); /* it is lost if the file was truncated */
	rc = move_former(b);
	return rc ? rc : mapped_file_save(&b->file, b->path);
}

void blackbox_close(struct blackbox *b)
{
	if (!b)
		return;
	mapped_file_close(&b->file);
	free(b);
}
