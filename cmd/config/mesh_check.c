/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/config/mesh_check.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "edge/health/host_addresses.h"
#include "gossip/os/file.h"

#define READ_TRIES 5 /* the kernel breaks a dump off when its lists change */

/* If the kernel cannot be asked, the result is empty and only the configuration is compared with itself. */
static struct underlay read_underlay(const struct conf *c)
{
	struct underlay u = {0};

	for (int i = 0; i < READ_TRIES && host_underlay_read(c->mesh_device, &u) == -EINTR; i++)
		;
	return u;
}

static const char *other_use(const struct conf *c, const struct underlay *u, size_t index)
{
	const struct ip_addr *addr = &c->mesh_addr[index];
	unsigned int uses = underlay_uses(u, addr);

	if (uses & UNDERLAY_GATEWAY)
		return underlay_use_text(uses);
	/* If no interface has a first address that equals the endpoint, the endpoint is the mistake, and the node can still call out. */
	if (ip_equal(addr, &c->wg_endpoint) && (index || (uses & UNDERLAY_OWN)))
		return "this node's WireGuard endpoint";
	if ((uses & UNDERLAY_LAN) && (index || (uses & UNDERLAY_OWN)))
		return underlay_use_text(uses);
	for (size_t i = 0; i < c->peer_count; i++) {
		if (ip_equal(addr, &c->peer[i].endpoint))
			return "the endpoint of a peer";
		if (index && ip_equal(addr, &c->peer[i].addr))
			return "the mesh address of a peer";
	}
	return NULL;
}

/* Would this mesh address cut the machine off from its gateway, its LAN or a peer? */
static int check_address(const struct conf *c, const struct underlay *u, size_t index,
			 struct err *e)
{
	const char *use = other_use(c, u, index);
	char text[IP_TEXT_MAX];

	if (!use)
		return 0;
	return err_set(e, -EINVAL,
		       "[mesh] address: %s is %s; choose an address that only the mesh uses",
		       ip_text(&c->mesh_addr[index], text), use);
}

int mesh_check_start(struct conf *c, struct err *ret_warning, struct err *e)
{
	struct underlay u;
	int rc;

	*ret_warning = (struct err){0};
	if (!c->wireguard_managed)
		return 0;
	u = read_underlay(c);
	rc = c->wg_key_file[0] ? check_address(c, &u, 0, e) : 0;
	if (!rc && c->mesh_addr_count > 1 && check_address(c, &u, 1, ret_warning)) {
		c->mesh_addr[1] = (struct ip_addr){0};
		c->mesh_addr_count = 1;
	}
	underlay_done(&u);
	return rc;
}

static bool is_mesh_address(const struct conf *c, const struct ip_addr *addr)
{
	if (ip_is_among(addr, c->mesh_addr, c->mesh_addr_count))
		return true;
	for (size_t i = 0; i < c->peer_count; i++)
		if (ip_equal(addr, &c->peer[i].addr))
			return true;
	return false;
}

static int check_peer(const struct conf *c, const struct underlay *u, const struct mesh_peer *p,
		      struct err *e)
{
	unsigned int uses = underlay_uses(u, &p->addr);
	char text[IP_TEXT_MAX];

	/* A `peer` line that names this node itself is harmless: all nodes may share one list. */
	if (!memcmp(p->wg_pub, c->wg_pub, sizeof(c->wg_pub))) {
		if (ip_equal(&p->addr, &c->mesh_addr[0]) || ip_equal(&p->addr, &c->mesh_addr[1]))
			return 0;
		return err_set(e, -EINVAL,
			       "[mesh] wireguard_pub: the key is also that of peer %s; enter this "
			       "machine's own public key",
			       ip_text(&p->addr, text));
	}
	if (ip_equal(&p->addr, &c->mesh_addr[0]))
		uses |= UNDERLAY_MESH;
	if (uses & ~(unsigned int)UNDERLAY_LAN)
		return err_set(e, -EINVAL, "[mesh] peer: %s is %s; enter the peer's mesh address",
			       ip_text(&p->addr, text), underlay_use_text(uses));
	if (is_mesh_address(c, &p->endpoint))
		return err_set(e, -EINVAL,
			       "[mesh] peer: the endpoint %s is a mesh address; enter the peer's "
			       "address outside the mesh",
			       ip_text(&p->endpoint, text));
	return 0;
}

/* Only root can read the private key, and edgefwd reports a file that is missing or malformed. */
static int check_key(const struct conf *c, struct err *e)
{
	char text[sodium_base64_ENCODED_LEN(32, sodium_base64_VARIANT_ORIGINAL) + 3];
	uint8_t secret[crypto_scalarmult_SCALARBYTES], pub[crypto_scalarmult_BYTES];
	ssize_t len = file_read(c->wg_key_file, 0, text, sizeof(text));
	size_t bytes = 0;
	bool has_key = len > 0 &&
		       !sodium_base642bin(secret, sizeof(secret), text, (size_t)len, "\r\n", &bytes,
					  NULL, sodium_base64_VARIANT_ORIGINAL) &&
		       bytes == sizeof(secret) && sodium_init() >= 0 &&
		       !crypto_scalarmult_base(pub, secret);

	sodium_memzero(secret, sizeof(secret));
	sodium_memzero(text, sizeof(text));
	if (!has_key || !memcmp(pub, c->wg_pub, sizeof(pub)))
		return 0;
	sodium_bin2base64(text, sizeof(text), pub, sizeof(pub), sodium_base64_VARIANT_ORIGINAL);
	return err_set(e, -EINVAL,
		       "[mesh] wireguard_pub does not match wireguard_key, whose public key is %s",
		       text);
}

int mesh_check_all(const struct conf *c, struct err *e)
{
	char text[IP_TEXT_MAX];
	struct underlay u;
	int rc = 0;

	if (!c->wireguard_managed)
		return 0;
	u = read_underlay(c);
	for (size_t i = 0; i < c->mesh_addr_count && !rc; i++)
		rc = check_address(c, &u, i, e);
	if (!rc && is_mesh_address(c, &c->wg_endpoint))
		rc = err_set(e, -EINVAL,
			     "[mesh] endpoint: %s is a mesh address; enter this machine's address "
			     "outside the mesh",
			     ip_text(&c->wg_endpoint, text));
	for (size_t i = 0; i < c->peer_count && !rc; i++)
		rc = check_peer(c, &u, &c->peer[i], e);
	underlay_done(&u);
	return rc || !c->wg_key_file[0] ? rc : check_key(c, e);
}
