/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/config/conf.h"

#include <errno.h>
#include <sodium.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/config/conf_keys.h"
#include "edge/base/value.h"
#include "cmd/files/reader.h"
#include "cmd/config/floating_hook.h"
#include "edge/base/duration.h"
#include "edge/model/share.h"

static void *field(struct conf *c, size_t at)
{
	return (char *)c + at;
}

/* ---- values */

static int copy_text(char *to, size_t cap, const char *value)
{
	size_t len = strlen(value);

	if (len == 0 || len >= cap)
		return -EINVAL;
	memcpy(to, value, len + 1);
	return 0;
}

static int parse_text(struct conf *c, const struct key *k, const char *value)
{
	return strpbrk(value, " \t") ? -EINVAL : copy_text(field(c, k->at), k->max, value);
}

static int parse_name(struct conf *c, const struct key *k, const char *value)
{
	return model_name_check(value) ? -EINVAL
				       : copy_text(field(c, k->at), MODEL_NAME_MAX, value);
}

static int parse_segment(struct conf *c, const struct key *k, const char *value)
{
	c->is_routed = strcmp(value, "none") == 0;
	return c->is_routed ? 0 : parse_name(c, k, value);
}

static int parse_site_device(struct conf *c, const struct key *k, const char *value)
{
	return strcmp(value, "none") ? parse_text(c, k, value) : 0;
}

static int parse_seconds(struct conf *c, const struct key *k, const char *value)
{
	uint64_t seconds;

	if (duration_parse_s(value, k->max, &seconds) || !seconds)
		return -EINVAL;
	*(uint32_t *)field(c, k->at) = (uint32_t)seconds;
	return 0;
}

static int parse_path(struct conf *c, const struct key *k, const char *value)
{
	return value[0] == '/' ? copy_text(field(c, k->at), CONF_TEXT_MAX, value) : -EINVAL;
}

static int parse_bgp_socket(struct conf *c, const struct key *k, const char *value)
{
	c->bgp_socket[0] = 0;
	c->ignores_bgp = !strcmp(value, "none");
	return c->ignores_bgp || !strcmp(value, "auto") ? 0 : parse_path(c, k, value);
}

static int read_number(const char *value, uint32_t min, uint32_t max, uint32_t *ret)
{
	unsigned long long n;
	char *end;

	if (value[0] < '0' || value[0] > '9')
		return -EINVAL;
	errno = 0;
	n = strtoull(value, &end, 10);
	if (errno || *end || n < min || n > max)
		return -EINVAL;
	*ret = (uint32_t)n;
	return 0;
}

static int parse_number(struct conf *c, const struct key *k, const char *value)
{
	uint64_t n;

	if (value_parse_number(value, VALUE_COUNT, k->max, &n) || n < k->min)
		return read_number(value, k->min, k->max, field(c, k->at)); /* it may be 0 */
	*(uint32_t *)field(c, k->at) = (uint32_t)n;
	return 0;
}

/* "512", "512M" or "1G" */
static int parse_mib(struct conf *c, const struct key *k, const char *value)
{
	const char *unit = value + strspn(value, "0123456789");
	uint64_t n = strtoull(value, NULL, 10), factor = strcmp(unit, "G") ? 1 : 1024;

	if ((unit[0] && factor == 1 && strcmp(unit, "M") != 0) || n > k->max / factor ||
	    n * factor < k->min)
		return -EINVAL;
	*(uint32_t *)field(c, k->at) = (uint32_t)(n * factor);
	return 0;
}

static int parse_port(struct conf *c, const struct key *k, const char *value)
{
	return ip_parse_port(value, field(c, k->at));
}

static int parse_xdp(struct conf *c, const struct key *k, const char *value)
{
	static const char *const mode[] = {[CONF_XDP_AUTO] = "auto",
					   [CONF_XDP_NATIVE] = "native",
					   [CONF_XDP_GENERIC] = "generic",
					   [CONF_XDP_OFF] = "off"};

	(void)k;
	for (uint8_t i = 0; i < sizeof(mode) / sizeof(mode[0]); i++) {
		if (strcmp(value, mode[i]) == 0) {
			c->xdp_mode = i;
			return 0;
		}
	}
	return -EINVAL;
}

/* The value is the default, or the word that sets the flag. */
static int parse_switch(struct conf *c, const struct key *k, const char *value)
{
	bool *is_on = field(c, k->at);

	*is_on = strcmp(value, k->on) == 0;
	return *is_on || strcmp(value, k->def) == 0 ? 0 : -EINVAL;
}

static int read_wg_pub(const char *text, size_t text_len, uint8_t ret_pub[32])
{
	uint8_t pub[32];
	size_t len;

	if (sodium_base642bin(pub, sizeof(pub), text, text_len, NULL, &len, NULL,
			      sodium_base64_VARIANT_ORIGINAL) ||
	    len != sizeof(pub) || sodium_is_zero(pub, sizeof(pub)))
		return -EINVAL;
	memcpy(ret_pub, pub, sizeof(pub));
	return 0;
}

static int parse_wireguard_pub(struct conf *c, const struct key *k, const char *value)
{
	(void)k;
	return read_wg_pub(value, strlen(value), c->wg_pub);
}

static int parse_endpoint(struct conf *c, const struct key *k, const char *value)
{
	struct endpoint p;

	(void)k;
	c->is_behind_nat = strcmp(value, "none") == 0;
	if (c->is_behind_nat)
		return 0;
	if (endpoint_parse(value, 0, &p))
		return -EINVAL;
	c->wg_endpoint = p.addr;
	c->wg_endpoint_port = p.port;
	memcpy(c->wg_endpoint_name, p.name, sizeof(p.name));
	return 0;
}

static int parse_listen(struct conf *c, const struct key *k, const char *value)
{
	struct ip_addr a;
	uint16_t port;
	char text[IP_TEXT_MAX];

	(void)k;
	value = value_expand_localhost(value, text, sizeof(text));
	if (strcmp(value, "off") == 0) {
		c->monitor_port = 0;
		return 0;
	}
	if (ip_parse_addr_port(value, &a, &port) || ip_is_multicast(&a))
		return -EINVAL;
	c->monitor_addr = a;
	c->monitor_port = port;
	return 0;
}

/* ---- lists */

/* Append one item of `size` bytes, unless it is there or there is no room. Items are zeroed before they are filled. */
static int append(struct conf *c, const struct key *k, size_t cap, const void *item, size_t size)
{
	size_t *count = field(c, k->count_at);
	char *list = field(c, k->at);

	for (size_t i = 0; i < *count; i++)
		if (memcmp(list + i * size, item, size) == 0)
			return PARSE_TWICE;
	if (*count == cap)
		return PARSE_MANY;
	memcpy(list + *count * size, item, size);
	(*count)++;
	return 0;
}

static int parse_pattern(struct conf *c, const struct key *k, const char *value)
{
	char item[32] = {0};

	if (strpbrk(value, " \t/") || copy_text(item, sizeof(item), value))
		return -EINVAL;
	return append(c, k, CONF_PATTERNS_MAX, item, sizeof(item));
}

static int parse_prefix(struct conf *c, const struct key *k, const char *value)
{
	struct ip_prefix item;

	memset(&item, 0, sizeof(item));
	if (ip_parse_prefix(value, &item))
		return -EINVAL;
	return append(c, k, CONF_PATTERNS_MAX, &item, sizeof(item));
}

static int parse_seed(struct conf *c, const struct key *k, const char *value)
{
	struct gossip_addr item;
	struct ip_addr a;

	memset(&item, 0, sizeof(item));
	if (ip_parse_addr_port(value, &a, &item.port) || ip_is_zero(&a) || ip_is_multicast(&a))
		return -EINVAL;
	memcpy(item.ip, a.b, sizeof(item.ip));
	return append(c, k, sizeof(c->seed) / sizeof(c->seed[0]), &item, sizeof(item));
}

/* KEY ENDPOINT MESH-ADDRESS */
static int parse_peer(struct conf *c, const struct key *k, const char *value)
{
	char copy[FILES_LINE_MAX + 1], *save = NULL, *word[4] = {0};
	struct endpoint p = {0};
	struct mesh_peer item;

	memset(&item, 0, sizeof(item));
	if (copy_text(copy, sizeof(copy), value))
		return -EINVAL;
	for (size_t i = 0; i < 4; i++)
		word[i] = strtok_r(i ? NULL : copy, " \t", &save);
	if (!word[2] || word[3] || read_wg_pub(word[0], strlen(word[0]), item.wg_pub) ||
	    (strcmp(word[1], "none") != 0 && endpoint_parse(word[1], 0, &p)) ||
	    ip_is_loopback(&p.addr) || ip_parse(word[2], &item.addr) || !ip_is_unicast(&item.addr))
		return -EINVAL;
	item.endpoint = p.addr;
	item.endpoint_port = p.port;
	if (c->peer_count < MESH_PEERS_MAX)
		c->peer_endpoint[c->peer_count] = p;
	return append(c, k, MESH_PEERS_MAX, &item, sizeof(item));
}

static int parse_address(struct conf *c, const struct key *k, const char *value)
{
	struct ip_addr a;

	if (ip_parse(value, &a) || !ip_is_unicast(&a))
		return -EINVAL;
	if (*(size_t *)field(c, k->count_at) == 1 && ip_is_v4(&a) == ip_is_v4(field(c, k->at)))
		return -EINVAL;
	return append(c, k, sizeof(c->mesh_addr) / sizeof(c->mesh_addr[0]), &a, sizeof(a));
}

static int parse_share(struct conf *c, const struct key *k, const char *value)
{
	struct ip_addr a;

	if (ip_parse(value, &a) || !ip_is_unicast(&a) || model_is_placeholder(&a) ||
	    (c->share_count == 1 && ip_is_v4(&a) == ip_is_v4(&c->share[0])))
		return -EINVAL;
	return append(c, k, MODEL_SHARE_ADDRS_MAX, &a, sizeof(a));
}

static int parse_regions(struct conf *c, const struct key *k, const char *value)
{
	char copy[FILES_LINE_MAX + 1], *save = NULL;

	if (copy_text(copy, sizeof(copy), value))
		return -EINVAL;
	for (char *w = strtok_r(copy, " \t", &save); w; w = strtok_r(NULL, " \t", &save)) {
		char item[MODEL_NAME_MAX] = {0};
		int rc;

		if (model_name_check(w) || copy_text(item, sizeof(item), w))
			return -EINVAL;
		rc = append(c, k, ROUTE_REGIONS_MAX, item, sizeof(item));
		if (rc)
			return rc;
	}
	return 0;
}

/* Returns false for a word that is not a service name in which * may stand for any characters. */
static bool read_allowed(const char *word, char ret_item[MODEL_NAME_MAX])
{
	char name[MODEL_NAME_MAX];

	if (copy_text(name, sizeof(name), word))
		return false;
	memcpy(ret_item, name, strlen(name));
	for (char *star = name; (star = strchr(star, '*'));)
		*star = 'x';
	return !model_name_check(name);
}

static int parse_allow(struct conf *c, const struct key *k, const char *value)
{
	char copy[FILES_LINE_MAX + 1], *save = NULL;
	int rc = -EINVAL;

	if (copy_text(copy, sizeof(copy), value))
		return -EINVAL;
	for (char *w = strtok_r(copy, " \t,", &save); w; w = strtok_r(NULL, " \t,", &save)) {
		char item[MODEL_NAME_MAX] = {0};

		if (!read_allowed(w, item))
			return -EINVAL;
		rc = c ? append(c, k, CONF_ALLOW_MAX, item, sizeof(item)) : 0;
		if (rc)
			return rc;
	}
	return rc;
}

bool conf_may_announce(const struct ip_prefix *p)
{
	return p->bits >= (ip_is_v4(&p->addr) ? 96 + 8 : 16);
}

bool conf_allow_is_valid(const char *value)
{
	return !parse_allow(NULL, NULL, value);
}

static int parse_pairs(struct conf *c, const struct key *k, const char *value)
{
	char copy[FILES_LINE_MAX + 1], *save = NULL;
	int rc = -EINVAL;

	if (copy_text(copy, sizeof(copy), value))
		return -EINVAL;
	for (char *w = strtok_r(copy, " \t,", &save); w; w = strtok_r(NULL, " \t,", &save)) {
		size_t len = strspn(w, "abcdefghijklmnopqrstuvwxyz0123456789-*");
		char item[CONF_TEXT_MAX] = {0}, service[MODEL_NAME_MAX];

		if (!len || w[len] != '/' || !read_allowed(w + len + 1, service) ||
		    copy_text(item, sizeof(item), w))
			return -EINVAL;
		rc = append(c, k, CONF_ALLOW_MAX, item, sizeof(item));
		if (rc)
			return rc;
	}
	return rc;
}

static int parse_https(struct conf *c, const struct key *k, const char *value)
{
	return strncmp(value, "https://", strlen("https://")) ? -EINVAL : parse_text(c, k, value);
}

static int parse_engine(struct conf *c, const struct key *k, const char *value)
{
	char item[CONF_TEXT_MAX] = {0};

	if (value[0] != '/' || copy_text(item, sizeof(item), value))
		return -EINVAL;
	return append(c, k, CONF_ENGINES_MAX, item, sizeof(item));
}

static int parse_writers(struct conf *c, const struct key *k, const char *value)
{
	char copy[FILES_LINE_MAX + 1], *save = NULL;

	if (strcmp(value, "all") == 0)
		return c->writer_count ? -EINVAL : 0;
	if (copy_text(copy, sizeof(copy), value))
		return -EINVAL;
	for (char *w = strtok_r(copy, " \t", &save); w; w = strtok_r(NULL, " \t", &save)) {
		struct node_id id;
		size_t len;
		int rc;

		if (strlen(w) != 2 * NODE_ID_BYTES ||
		    sodium_hex2bin(id.b, sizeof(id.b), w, strlen(w), NULL, &len, NULL) ||
		    len != sizeof(id.b))
			return -EINVAL;
		rc = append(c, k, WRITERS_MAX, &id, sizeof(id));
		if (rc)
			return rc;
	}
	return 0;
}

/* ---- the table */

#define WANT_NAME "a name of 1 to 31 characters (a-z, 0-9 and inner hyphens)"
#define SERVICE_ACCOUNT "/var/run/secrets/kubernetes.io/serviceaccount/"
#define WANT_PATH "an absolute path of at most 107 bytes"
#define WANT_PATTERN "an interface name or pattern (eth0, br*) of at most 31 bytes"
#define WANT_ENDPOINT "ADDRESS:PORT, or [ADDRESS]:PORT for IPv6"
#define AT(f) offsetof(struct conf, f)
#define LIST(f, count) .at = AT(f), .count_at = AT(count), .flags = KEY_REPEAT
#define NUMBER(f, lo, hi, text)                                                                    \
	.parse = parse_number, .at = AT(f), .min = lo, .max = hi, .want = text

/* clang-format off */
const struct key conf_keys[] = {
	{"node", "name", KEY_REQUIRED, parse_name, AT(name), .want = WANT_NAME},
	{"node", "region", KEY_REQUIRED, parse_name, AT(region), .want = WANT_NAME},
	{"node", "state_dir", 0, parse_path, AT(state_dir), .want = WANT_PATH, .def = "/var/lib/edge"},
	{"node", "control", 0, parse_path, AT(control), .want = WANT_PATH, .def = "/run/edge/edged.sock"},
	{"node", "group", 0, parse_text, AT(group), .max = 32, .want = "a group name", .def = "edge"},
	{"node", "read_group", 0, parse_text, AT(read_group), .max = 32, .want = "a group name"},
	{"node", "ephemeral", 0, parse_seconds, AT(ephemeral_s), .max = MODEL_EPHEMERAL_S_MAX, .want = "a duration from 1s to 1d"},
	{"mesh", "device", KEY_REQUIRED, parse_text, AT(mesh_device), .max = 16,
	 .want = "an interface name of at most 15 bytes"},
	{"mesh", "address", LIST(mesh_addr, mesh_addr_count) | KEY_REQUIRED, .parse = parse_address,
	 .want = "an IPv4 or IPv6 address that other nodes can reach (at most one per family)"},
	{"mesh", "port", 0, parse_port, AT(mesh_port), .want = "a port from 1 to 65535", .def = "7946"},
	{"mesh", "cluster", KEY_REQUIRED, parse_name, AT(cluster), .want = WANT_NAME},
	{"mesh", "key_file", KEY_REQUIRED, parse_path, AT(key_file), .want = WANT_PATH},
	{"mesh", "seed", LIST(seed, seed_count), .parse = parse_seed, .want = WANT_ENDPOINT},
	{"mesh", "service_writers", LIST(writer, writer_count), .parse = parse_writers,
	 .want = "all, or node ids (32 hex digits each) separated by spaces"},
	{"mesh", "transport", 0, parse_switch, AT(mesh_fabric), .on = "fabric", .want = "wireguard or fabric", .def = "wireguard"},
	{"mesh", "site_device", 0, parse_site_device, AT(site_device), .max = 16,
	 .want = "an interface name of at most 15 bytes"},
	{"mesh", "wireguard", 0, parse_switch, AT(wireguard_managed), .on = "managed", .want = "manual or managed", .def = "manual"},
	{"mesh", "wireguard_pub", 0, parse_wireguard_pub, .want = "a WireGuard public key in base64"},
	{"mesh", "endpoint", 0, parse_endpoint, .want = WANT_ENDPOINT "; or DNS.NAME:PORT; or none"},
	{"mesh", "wireguard_key", 0, parse_path, AT(wg_key_file), .want = WANT_PATH},
	{"mesh", "peer", LIST(peer, peer_count), .parse = parse_peer,
	 .want = "a public key, its endpoint (HOST:PORT or none) and its mesh address, separated by spaces"},
	{"mesh", "mtu", 0, NUMBER(mesh_mtu, MESH_MTU_MIN, MESH_MTU_MAX, "a number from 1280 to 9000")},
	{"edge", "public", LIST(public_if, public_count), .parse = parse_pattern, .want = WANT_PATTERN},
	{"edge", "vip_prefix", LIST(vip_prefix, vip_prefix_count), .parse = parse_prefix,
	 .want = "ADDRESS/LENGTH without host bits"},
	{"edge", "announce", 0, parse_switch, AT(announces_prefix), .on = "prefix", .want = "vips or prefix", .def = "vips"},
	{"edge", "share", LIST(share, share_count), .parse = parse_share,
	 .want = "an IPv4 or IPv6 address of this machine (at most one per family)"},
	{"edge", "segment", 0, parse_segment, AT(segment), .want = "none, or " WANT_NAME},
	{"edge", "floating_hook", 0, parse_path, AT(floating_hook), .want = WANT_PATH},
	{"edge", "floating_user", 0, parse_text, AT(floating_user), .max = 32, .want = "a user name",
	 .def = FLOATING_USER},
	{"edge", "floating_timeout", 0, parse_seconds, AT(floating_timeout_s), .max = 3600, .want = "a duration from 1s to 1h",
	 .def = "90"},
	{"edge", "bgp_socket", 0, parse_bgp_socket, AT(bgp_socket), .want = "auto, none, or " WANT_PATH, .def = "auto"},
	{"worker", "uplink", LIST(uplink, uplink_count), .parse = parse_pattern, .want = WANT_PATTERN},
	{"worker", "bridge", LIST(bridge, bridge_count), .parse = parse_pattern, .want = WANT_PATTERN},
	{"worker", "check_dir", 0, parse_path, AT(check_dir), .want = WANT_PATH},
	{"worker", "check_ca", 0, parse_path, AT(check_ca), .want = WANT_PATH},
	{"worker", "services_dir", 0, parse_path, AT(services_dir), .want = WANT_PATH, .def = "/etc/edge/services.d"},
	{"containers", "allow", LIST(container_allow, container_allow_count), .parse = parse_allow,
	 .want = "service names separated by spaces or commas, in which * matches any characters"},
	{"containers", "engine", LIST(container_socket, container_socket_count), .parse = parse_engine, .want = WANT_PATH},
	{"kubernetes", "allow", LIST(kube.allow, kube.allow_count), .parse = parse_pairs,
	 .want = "NAMESPACE/SERVICE pairs separated by spaces or commas, in which * matches any characters"},
	{"kubernetes", "class", 0, parse_text, AT(kube.class), .max = CONF_TEXT_MAX, .want = "a loadBalancerClass", .def = "edge"},
	{"kubernetes", "node", 0, parse_text, AT(kube.node), .max = 254, .want = "this node's name in Kubernetes"},
	{"kubernetes", "address", LIST(kube.address, kube.address_count), .parse = parse_address,
	 .want = "an address of this node that has node ports (at most one per family)"},
	{"kubernetes", "api", 0, parse_https, AT(kube.api), .max = 256, .want = "a URL such as https://10.0.0.1:6443"},
	{"kubernetes", "token_file", 0, parse_path, AT(kube.token_file), .want = WANT_PATH, .def = SERVICE_ACCOUNT "token"},
	{"kubernetes", "ca_file", 0, parse_path, AT(kube.ca_file), .want = WANT_PATH, .def = SERVICE_ACCOUNT "ca.crt"},
	{"regions", "mode", KEY_LAST_COUNTS, parse_switch, AT(has_summaries), .on = "summaries", .want = "flat or summaries", .def = "flat"},
	{"regions", "order", LIST(order, order_count), .parse = parse_regions,
	 .want = "region names separated by spaces, nearest first"},
	{"monitor", "listen", 0, parse_listen, .want = "off, or the ADDRESS:PORT to listen on",
	 .def = "127.0.0.1:7947"},
	{"forwarder", "socket", 0, parse_path, AT(fwd_socket), .want = WANT_PATH, .def = "/run/edge/edgefwd.sock"},
	{"forwarder", "pin_dir", 0, parse_path, AT(pin_dir), .want = WANT_PATH, .def = "/sys/fs/bpf/edge"},
	{"forwarder", "user", 0, parse_text, AT(fwd_user), .max = 32, .want = "a user name", .def = "edge"},
	{"forwarder", "memory", 0, .parse = parse_mib, .at = AT(sizes.memory_mib), .min = 32, .max = 1u << 20, .want = "a number of MiB from 32 to 1048576"},
	{"forwarder", "rows", 0, NUMBER(sizes.rows, 1024, DP_ROWS_MAX, "a number from 1024 to 67108864")},
	{"forwarder", "services", 0, NUMBER(sizes.svcs, 16, DP_SVC_MAX, "a number from 16 to 16384")},
	{"forwarder", "backends", 0, NUMBER(sizes.backends, 16, DP_BACKEND_MAX, "a number from 16 to 262144")},
	{"forwarder", "nodes", 0, NUMBER(sizes.nodes, 16, DP_NODE_MAX, "a number from 16 to 8192")},
	{"forwarder", "pages", 0, NUMBER(sizes.pages, 16, 65536, "a number from 16 to 65536")},
	{"forwarder", "flows", 0, NUMBER(sizes.flows, 1024, 1u << 26, "a number from 1024 to 67108864")},
	{"forwarder", "flows_new", 0, NUMBER(sizes.flows_new, 1024, 1u << 26, "a number from 1024 to 67108864")},
	{"forwarder", "clients", 0, NUMBER(sizes.clients, 1024, 1u << 26, "a number from 1024 to 67108864")},
	{"forwarder", "xdp", 0, parse_xdp, .want = "auto, native, generic or off", .def = "auto"},
};
/* clang-format on */
#define KEY_COUNT (sizeof(conf_keys) / sizeof(conf_keys[0]))
const size_t conf_key_count = KEY_COUNT;
_Static_assert(KEY_COUNT <= CONF_KEYS_MAX, "conf_load.c has room for every key");
_Static_assert(sizeof(((struct conf *)0)->public_if[0]) == 32, "parse_pattern");

bool conf_describe(size_t i, struct conf_doc *ret_doc)
{
	if (i >= KEY_COUNT)
		return false;
	*ret_doc = (struct conf_doc){.section = conf_keys[i].section,
				     .name = conf_keys[i].name,
				     .want = conf_keys[i].want,
				     .def = conf_keys[i].def,
				     .is_required = conf_keys[i].flags & KEY_REQUIRED,
				     .is_list = conf_keys[i].flags & KEY_REPEAT};
	return true;
}

struct mesh_device conf_mesh_device(const struct conf *c)
{
	return (struct mesh_device){.name = c->mesh_device,
				    .key_file = c->wg_key_file,
				    .endpoint = c->wg_endpoint,
				    .port = c->wg_endpoint_port,
				    .mtu = c->mesh_mtu,
				    .addr = {c->mesh_addr[0], c->mesh_addr[1]},
				    .addr_count = c->mesh_addr_count,
				    .peer = c->peer,
				    .peer_count = c->peer_count};
}

bool conf_has_backup_dir(const struct conf *c)
{
	return !strcmp(c->wg_key_file, "/etc/edge/wireguard.key");
}
