/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/config/machine.h"

#include <fcntl.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/ethernet.h>
#include <sodium.h>
#include <string.h>

#include "edge/os/interface_of.h"
#include "edge/os/snapshot.h"
#include "edge/os/udp_connect.h"
#include "gossip/os/file.h"

#define PATH_BYTES (CONF_TEXT_MAX + 32)
#define LINE_BYTES 80
#define HARDWARE_ADDR_MAX 32 /* MAX_ADDR_LEN of the kernel */

/* ---- lines */

static void add_fact(struct machine_facts *f, const char *kind, const char *value)
{
	size_t used = strlen(f->text);
	char line[LINE_BYTES];
	size_t len = (size_t)snprintf(line, sizeof(line), "\n%s %s\n", kind, value);

	if (!strstr(f->text, line) && used + len <= sizeof(f->text))
		memcpy(f->text + used, line + 1, len);
}

/* `start` is a newline and the first word of a line. */
static bool shares(const struct machine_facts *recorded, const struct machine_facts *now,
		   const char *start)
{
	for (const char *p = strstr(now->text, start); p; p = strstr(p + 1, start))
		if (memmem(recorded->text, strlen(recorded->text), p, strcspn(p + 1, "\n") + 2))
			return true;
	return false;
}

static bool is_complete(const struct machine_facts *f)
{
	return strstr(f->text, "\nmac ") && strstr(f->text, "\nip ");
}

bool machine_facts_are_copy(const struct machine_facts *recorded, const struct machine_facts *now)
{
	return is_complete(recorded) && shares(recorded, now, "\nkey ") &&
	       !shares(recorded, now, "\nmac ") && !shares(recorded, now, "\nip ");
}

/* ---- the state directory */

/* edgefwd reads as root in a directory of another user: it follows no link and waits for no pipe. */
static ssize_t read_state(const struct conf *c, const char *name, char *buf, size_t cap)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), "%s/%s", c->state_dir, name);
	return file_read(path, O_NOFOLLOW, buf, cap);
}

static void read_recorded(const struct conf *c, struct machine_facts *ret_facts)
{
	*ret_facts = (struct machine_facts){"\n"};
	read_state(c, MACHINE_FILE, ret_facts->text + 1, sizeof(ret_facts->text) - 1);
}

static int write_recorded(const struct conf *c, const struct machine_facts *f)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), "%s/" MACHINE_FILE, c->state_dir);
	return file_create(path, f->text + 1, strlen(f->text + 1),
			   (struct file_options){.flags = FILE_REPLACE});
}

/* ---- this machine */

static void add_key(struct machine_facts *f, const void *key, size_t len)
{
	uint8_t hash[crypto_generichash_BYTES_MIN];
	char text[2 * sizeof(hash) + 1];

	crypto_generichash(hash, sizeof(hash), key, len, NULL, 0);
	add_fact(f, "key", sodium_bin2hex(text, sizeof(text), hash, sizeof(hash)));
}

static void add_keys(struct machine_facts *f, const struct conf *c)
{
	char seed[64 + 1]; /* the hex digits, without the newline */

	if (read_state(c, "node.key", seed, sizeof(seed)) == sizeof(seed) - 1)
		add_key(f, seed, sizeof(seed) - 1);
	sodium_memzero(seed, sizeof(seed));
	if (c->wireguard_managed)
		add_key(f, c->wg_pub, sizeof(c->wg_pub));
}

static void add_mac(struct machine_facts *f, const uint8_t mac[ETH_ALEN])
{
	char text[3 * ETH_ALEN];

	snprintf(text, sizeof(text), "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2],
		 mac[3], mac[4], mac[5]);
	if (!sodium_is_zero(mac, ETH_ALEN))
		add_fact(f, "mac", text);
}

/* Bridges and bonds have no permanent address. systemd derives theirs from the disk, so a copy has the same. */
static void add_card(struct machine_facts *f, const char *name)
{
	union {
		struct ethtool_perm_addr addr;
		uint8_t room[sizeof(struct ethtool_perm_addr) + HARDWARE_ADDR_MAX];
	} u = {.addr = {.cmd = ETHTOOL_GPERMADDR, .size = HARDWARE_ADDR_MAX}};
	struct ifreq request = {.ifr_data = (void *)&u};

	if (!interface_ioctl(name, SIOCETHTOOL, &request) && u.addr.size == ETH_ALEN)
		add_mac(f, u.room + sizeof(u.addr));
}

/* false: the kernel did not list the interfaces. */
static bool read_now(const struct conf *c, bool counts_down_cards, struct machine_facts *f)
{
	struct ip_addr addr[] = {[2] = c->wg_endpoint};
	char text[IP_TEXT_MAX];
	struct snapshot s = {};
	bool has_card;

	if (sodium_init() < 0 || SNAPSHOT_READ(NULL, &s, .links = true, .addrs = true))
		return false;
	for (size_t i = 0; i < 2; i++)
		(void)udp_source_towards(&ip_anywhere[i], &addr[i]); /* zero without a route */
	*f = (struct machine_facts){"\n"};
	add_keys(f, c);
	for (size_t i = 0; i < s.link_count; i++)
		if (s.link[i].has_mac && (s.link[i].is_up || counts_down_cards))
			add_card(f, s.link[i].name);
	has_card = strstr(f->text, "\nmac ");
	for (size_t i = 0; i < sizeof(addr) / sizeof(addr[0]); i++) {
		const struct nl_link *link = snapshot_holder(&s, &addr[i]);

		if (link && link->has_mac)
			add_fact(f, "ip", ip_text(&addr[i], text));
		if (link && link->has_mac && !has_card)
			add_mac(f, link->mac);
	}
	/* The default route may have moved to another interface since the facts were recorded. */
	for (size_t i = 0; i < s.link_count && !has_card && counts_down_cards; i++)
		if (s.link[i].has_mac)
			add_mac(f, s.link[i].mac);
	snapshot_done(&s);
	return true;
}

bool machine_is_copy(const struct conf *c, char ret_text[MACHINE_TEXT_MAX])
{
	struct machine_facts recorded, now;

	read_recorded(c, &recorded);
	/* Cards that are down count here: the daemons may start before the network does. */
	if (!read_now(c, true, &now) || !machine_facts_are_copy(&recorded, &now))
		return false;
	snprintf(
		ret_text, MACHINE_TEXT_MAX,
		"this machine looks like a copy of node %s: it has that node's keys, but other "
		"MAC and IP addresses. It stays out of the mesh. To make it a new node, %s. If "
		"the original machine is gone for good, delete %s/" MACHINE_FILE,
		c->name,
		c->wg_key_file[0]
			? "run edgectl mesh leave --yes, then edgectl mesh join with another --name"
			: "give it its own name, mesh address and WireGuard key, and delete "
			  "node.key in its state directory",
		c->state_dir);
	return true;
}

int machine_record(const struct conf *c)
{
	struct machine_facts recorded, now;

	read_recorded(c, &recorded);
	/* Unused cards do not count here: the USB link to a BMC has one address in many servers. */
	if (!read_now(c, false, &now) || !is_complete(&now) || !strcmp(recorded.text, now.text))
		return 0;
	return write_recorded(c, &now);
}
