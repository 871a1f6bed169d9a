/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* STATE_DIR/peers: who holds which key and address, and which peers the device may have. It is replaced by renaming. Without it, a
 * start loses only the order in which conflicting claims arrived.
 * A copy lies with the configuration, because a node that is restored from a backup must know the keys of its peers behind NAT.
 *
 * file     [1, [holder, ...], [setting, ...]]
 * holder   [bin: node id, is_guest, is_dormant, setting]
 * setting  [bin: key, bin: first address, bin: second address, bin: endpoint, port] */
#include <errno.h>
#include <msgpack.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/link/peers.h"
#include "edge/base/log.h"
#include "gossip/base/mp.h"
#include "gossip/base/hash_table.h"

#define FORMAT 1
#define ENTRY_BYTES_MAX 128
#define ENTRIES_MAX (1u << 20)

/* ---- the tables */

struct peer_sent *agent_peer_sent(struct agent_peers *f, const struct peer_setting *setting)
{
	struct peer_sent *p;

	HASH_FIND(hh, f->sent, setting->key, PEER_KEY_BYTES, p);
	if (p)
		return p;
	p = calloc(1, sizeof(*p));
	if (!p)
		return NULL;
	p->setting = *setting;
	p->is_due = true;
	HASH_ADD(hh, f->sent, setting.key, PEER_KEY_BYTES, p);
	f->is_stored = false;
	return p;
}

void agent_peers_forget(struct agent_peers *f)
{
	for (struct peer_holder *h = f->holders; h; h = h->hh.next)
		agent_endpoint_rest(&h->search);
	HASH_FREE_ALL(f->holders, free);
	HASH_FREE_ALL(f->sent, free);
}

/* ---- writing */

static void pack_setting(msgpack_packer *pk, const struct peer_setting *s)
{
	msgpack_pack_array(pk, 5);
	msgpack_pack_bin_with_body(pk, s->key, sizeof(s->key));
	msgpack_pack_bin_with_body(pk, &s->addr[0], sizeof(s->addr[0]));
	msgpack_pack_bin_with_body(pk, &s->addr[1], sizeof(s->addr[1]));
	msgpack_pack_bin_with_body(pk, &s->endpoint, sizeof(s->endpoint));
	msgpack_pack_uint16(pk, s->port);
}

static void pack(const struct agent_peers *f, struct mp_buf *b)
{
	msgpack_packer pk;

	msgpack_packer_init(&pk, b, mp_buf_write);
	msgpack_pack_array(&pk, 3);
	msgpack_pack_uint8(&pk, FORMAT);
	msgpack_pack_array(&pk, HASH_COUNT(f->holders));
	for (const struct peer_holder *h = f->holders; h; h = h->hh.next) {
		msgpack_pack_array(&pk, 4);
		msgpack_pack_bin_with_body(&pk, &h->id, sizeof(h->id));
		(h->is_guest ? msgpack_pack_true : msgpack_pack_false)(&pk);
		(h->is_dormant ? msgpack_pack_true : msgpack_pack_false)(&pk);
		pack_setting(&pk, &h->held);
	}
	msgpack_pack_array(&pk, HASH_COUNT(f->sent));
	for (const struct peer_sent *p = f->sent; p; p = p->hh.next)
		pack_setting(&pk, &p->setting);
}

void agent_peers_store(struct agent *a)
{
	struct agent_peers *f = a->link->peers;
	struct mp_buf b = {0};
	int err = -ENOMEM;

	/* The file tells edgefwd to leave the `peer` lines to edged, which cannot set them without a forwarder. */
	if (f->is_stored || !f->claim || !a->cfg.state_dir || !a->cfg.fwd_socket)
		return;
	b.cap = (1 + (size_t)HASH_COUNT(f->holders) + HASH_COUNT(f->sent)) * ENTRY_BYTES_MAX;
	b.p = malloc(b.cap);
	if (b.p)
		pack(f, &b);
	if (b.p && !b.is_full)
		err = agent_file_replace(a->cfg.state_dir, FWD_PEERS_FILE, b.p, b.len);
	if (!err && a->cfg.backup_dir)
		err = agent_file_replace(a->cfg.backup_dir, FWD_PEERS_FILE, b.p, b.len);
	free(b.p);
	if (err && err != f->store_err)
		agent_log("warn", "peers_not_stored", "error=\"%s\"", strerror(-err));
	store_note_file(a->store, FWD_PEERS_FILE, err);
	f->store_err = err;
	f->is_stored = !err;
}

/* ---- reading */

static bool read_array(struct mp_reader *r, size_t want)
{
	size_t count;

	return !mp_read_array(r, want, &count) && count == want;
}

static bool read_setting(struct mp_reader *r, struct peer_setting *s)
{
	uint64_t port;

	if (!read_array(r, 5) || mp_read_bytes(r, s->key, sizeof(s->key)) ||
	    mp_read_bytes(r, s->addr[0].b, sizeof(s->addr[0])) ||
	    mp_read_bytes(r, s->addr[1].b, sizeof(s->addr[1])) ||
	    mp_read_bytes(r, s->endpoint.b, sizeof(s->endpoint)) ||
	    mp_read_uint(r, UINT16_MAX, &port))
		return false;
	s->port = (uint16_t)port;
	return true;
}

static int unpack(struct agent_peers *f, const uint8_t *buf, size_t len)
{
	struct peer_setting setting;
	struct mp_reader r;
	uint64_t format;
	size_t count;

	mp_reader_init(&r, buf, len);
	if (!read_array(&r, 3) || mp_read_uint(&r, FORMAT, &format) || format != FORMAT ||
	    mp_read_array(&r, ENTRIES_MAX, &count))
		return -EBADMSG;
	while (count--) {
		struct peer_holder *h;
		struct node_id id;

		if (!read_array(&r, 4) || mp_read_bytes(&r, id.b, sizeof(id.b)))
			return -EBADMSG;
		h = agent_peer_holder(f, &id);
		if (!h)
			return -ENOMEM;
		h->is_loaded = true;
		if (mp_read_bool(&r, &h->is_guest) || mp_read_bool(&r, &h->is_dormant) ||
		    !read_setting(&r, &h->held))
			return -EBADMSG;
	}
	if (mp_read_array(&r, ENTRIES_MAX, &count))
		return -EBADMSG;
	while (count--) {
		if (!read_setting(&r, &setting) || !peer_is_complete(&setting))
			return -EBADMSG;
		if (!agent_peer_sent(f, &setting))
			return -ENOMEM;
	}
	return mp_at_end(&r) ? 0 : -EBADMSG;
}

/* After a failure the tables are empty. */
static int load(const char *state_dir, struct agent_peers *f)
{
	uint8_t *buf = NULL;
	ssize_t len = agent_file_read(state_dir, FWD_PEERS_FILE,
				      (size_t)ENTRIES_MAX * ENTRY_BYTES_MAX, &buf);
	int err = len < 0 ? (int)len : unpack(f, buf, (size_t)len);

	free(buf);
	if (err)
		agent_peers_forget(f);
	return err;
}

void agent_peers_load(struct agent *a)
{
	int err = a->cfg.state_dir ? load(a->cfg.state_dir, a->link->peers) : -ENOENT;

	if (err == -ENOENT && a->cfg.backup_dir)
		err = load(a->cfg.backup_dir, a->link->peers);
	a->link->peers->is_file_lost = err && a->cfg.is_restored && !a->cfg.has_seeds;
	a->link->peers->is_stored = !err && !a->cfg.backup_dir;
	if (err && err != -ENOENT)
		agent_log("warn", "peers_not_loaded", "error=\"%s\"", strerror(-err));
}

int agent_peers_check(const char *state_dir, const struct model_node *self, struct err *e)
{
	const struct ip_addr *addr[] = {&self->mesh_addr, &self->mesh_addr2};
	struct agent_peers *f = calloc(1, sizeof(*f));
	char id[AGENT_ID_TEXT], text[IP_TEXT_MAX];
	int err = 0;

	if (!f)
		return err_set(e, -ENOMEM, "out of memory");
	(void)load(state_dir, f); /* without the file there is nothing to compare with */
	for (const struct peer_holder *h = f->holders; h && !err; h = h->hh.next) {
		if (h->is_guest || h->is_dormant)
			continue;
		agent_id_text(&h->id, id);
		for (size_t i = 0; i < 2 && !err; i++)
			if (peer_has_addr(&h->held, addr[i]))
				err = err_set(e, -EEXIST,
					      "[mesh] address: %s belongs to the node with id %s; "
					      "choose another address",
					      ip_text(addr[i], text), id);
		if (!err && !memcmp(h->held.key, self->wg_pub, PEER_KEY_BYTES))
			err = err_set(
				e, -EEXIST,
				"[mesh] wireguard_pub: the key belongs to the node with id %s; "
				"enter this machine's own public key",
				id);
	}
	agent_peers_forget(f);
	free(f);
	return err;
}
