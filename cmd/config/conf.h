/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/config/conf.h - the one configuration file (INI, by inih) of edged and edgefwd, described by one table of keys.
 *
 * All or nothing: the first fault ends it with "FILE:LINE: KEY: got 'X', want Y" (-EINVAL), and ret_conf is untouched.
 * Unknown sections and keys, doubled keys and values, and missing required keys are faults. Keys marked * may repeat, one
 * value a line. cmd/files/reader.h says what a line may look like, man edge.conf says more.
 *
 * [node]       name, region, state_dir (/var/lib/edge), control (/run/edge/edged.sock), group (edge), read_group, ephemeral (duration)
 * [mesh]       device, site_device, address *, port (7946), cluster, key_file, seed * (ADDR:PORT), transport (wireguard | fabric), wireguard (manual | managed),
 *              endpoint (ADDR:PORT | none) and wireguard_pub (base64): this node's, for managed; wireguard_key (its private key's file: edgefwd makes
 *              the device), peer * (KEY ADDR:PORT MESH-ADDRESS: set on it), mtu;
 *              service_writers * (all, or node ids, blanks between)
 * [edge]       public * (interface pattern), vip_prefix *, announce (vips | prefix), share * (address), segment (name | none), floating_hook (path),
 *              floating_user (edge-hook), floating_timeout (90), bgp_socket (auto)
 * [worker]     uplink * (interface pattern), bridge * (interface pattern), check_dir, check_ca (of checks; none),
 *              services_dir (/etc/edge/services.d)
 * [containers] allow * (service names or patterns, blanks or commas between), engine * (a socket)
 * [regions]    mode (flat | summaries), order * (names, blanks between)
 * [monitor]    listen (127.0.0.1:7947; off)
 * [forwarder]  socket (/run/edge/edgefwd.sock), pin_dir (/sys/fs/bpf/edge), user (edge), rows, services, backends,
 *              nodes, pages, flows, flows_new, clients, xdp (auto | native | generic | off)
 */
#ifndef CMD_CONFIG_CONF_H
#define CMD_CONFIG_CONF_H

#include <stdio.h>

#include "edge/forwarder/loader/loader.h"
#include "edge/forwarder/wireguard/mesh_device.h"
#include "edge/route/route.h"
#include "gossip/crypto/writers.h"

#define CONF_TEXT_MAX 108 /* fits sun_path */
#define CONF_PATTERNS_MAX 16
#define CONF_ALLOW_MAX 256
#define CONF_ENGINES_MAX 4

struct conf {
	char name[MODEL_NAME_MAX], region[MODEL_NAME_MAX];
	char state_dir[CONF_TEXT_MAX], control[CONF_TEXT_MAX], group[32];
	char read_group[32];  /* "": none */
	uint32_t ephemeral_s; /* 0: the node is permanent */
	char mesh_device[16];
	struct ip_addr mesh_addr[2];
	size_t mesh_addr_count;
	uint16_t mesh_port;
	char cluster[MODEL_NAME_MAX], key_file[CONF_TEXT_MAX];
	struct gossip_addr seed[16];
	size_t seed_count;
	struct node_id writer[WRITERS_MAX]; /* none: all */
	size_t writer_count;
	bool wireguard_managed;
	bool mesh_fabric; /* transport = fabric */
	char site_device[16];
	struct ip_addr wg_endpoint;
	uint16_t wg_endpoint_port;
	char wg_endpoint_name[ENDPOINT_NAME_MAX]; /* if it is set, wg_endpoint is zero */
	bool is_behind_nat;			  /* endpoint = none */
	uint32_t mesh_mtu;			  /* 0: automatic */
	uint8_t wg_pub[32];
	char wg_key_file[CONF_TEXT_MAX]; /* "": the device is made by somebody else */
	struct mesh_peer peer[MESH_PEERS_MAX];
	struct endpoint
		peer_endpoint[MESH_PEERS_MAX]; /* with the names, which only edged resolves */
	size_t peer_count;
	char public_if[CONF_PATTERNS_MAX][32];
	size_t public_count;
	struct ip_prefix vip_prefix[CONF_PATTERNS_MAX];
	size_t vip_prefix_count;
	bool announces_prefix;
	char segment[MODEL_NAME_MAX]; /* "": not set, or none */
	bool is_routed;		      /* segment = none */
	char floating_hook[CONF_TEXT_MAX], floating_user[32];
	uint32_t floating_timeout_s;
	char bgp_socket[CONF_TEXT_MAX]; /* "" = auto or none */
	bool ignores_bgp;		/* bgp_socket = none */
	struct ip_addr share[MODEL_SHARE_ADDRS_MAX];
	size_t share_count;
	char uplink[CONF_PATTERNS_MAX][32];
	size_t uplink_count;
	char bridge[CONF_PATTERNS_MAX][32];
	size_t bridge_count;
	char check_dir[CONF_TEXT_MAX], check_ca[CONF_TEXT_MAX], services_dir[CONF_TEXT_MAX];
	char container_allow[CONF_ALLOW_MAX][MODEL_NAME_MAX]; /* none: discovery is off */
	size_t container_allow_count;
	char container_socket[CONF_ENGINES_MAX][CONF_TEXT_MAX]; /* none: Docker's and Podman's */
	size_t container_socket_count;
	struct conf_kubernetes {
		char allow[CONF_ALLOW_MAX]
			  [CONF_TEXT_MAX]; /* NAMESPACE/SERVICE; none: discovery is off */
		size_t allow_count;
		char class[CONF_TEXT_MAX], node[256]; /* node: "" = the host name */
		struct ip_addr address[2];	      /* none: the main addresses */
		size_t address_count;
		char api[256]; /* "" = that of the pod */
		char token_file[CONF_TEXT_MAX], ca_file[CONF_TEXT_MAX];
	} kube;
	char order[ROUTE_REGIONS_MAX][MODEL_NAME_MAX];
	size_t order_count;
	bool has_summaries; /* [regions] mode */
	struct ip_addr monitor_addr;
	uint16_t monitor_port; /* 0: off */
	char fwd_socket[CONF_TEXT_MAX], pin_dir[CONF_TEXT_MAX], fwd_user[32];
	struct dp_sizes sizes;
	uint8_t xdp_mode;  /* enum conf_xdp */
	char warning[400]; /* about the first line that was read leniently, or "" */
};
enum conf_xdp { CONF_XDP_AUTO, CONF_XDP_NATIVE, CONF_XDP_GENERIC, CONF_XDP_OFF };

int conf_load(const char *path, struct conf *ret_conf, struct err *e);
/* Prints each value that the file gives the key `name`, such as "mesh.device", on a line. Faults in other lines are ignored. */
int conf_print(const char *path, const char *name, FILE *out, struct err *e);
/* The result points into c. */
struct mesh_device conf_mesh_device(const struct conf *c);

/* On a node that `edgectl mesh` has set up, edged keeps a copy of its list of peers here. */
#define CONF_BACKUP_DIR "/etc/edge/mesh"
bool conf_has_backup_dir(const struct conf *c);

/* Is this a valid value of [containers] allow? */
bool conf_allow_is_valid(const char *value);
/* May this vip_prefix be announced as a whole? A shorter one would act like a default route. */
bool conf_may_announce(const struct ip_prefix *p);
#define CONF_ANNOUNCE_WANT "prefixes of at least /8, or /16 for IPv6"

/* The table of keys, for documents and their tests; false past the end. */
struct conf_doc {
	const char *section, *name, *want, *def; /* def NULL: none */
	bool is_required, is_list;
};
bool conf_describe(size_t i, struct conf_doc *ret_doc);

#endif
