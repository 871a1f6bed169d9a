/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/model.h - the nouns that records carry: node, service, backend, health, override, filter; to and from values.
 *
 * Values are MessagePack maps with short text keys (docs/design/wire-format.md §records). Unknown keys are skipped when read.
 * Whole objects only: a value that lacks a required key or breaks a rule is -EBADMSG and nothing is written.
 * Free text (why, reason, author, version) is printable UTF-8 when read; encoding puts ? for what is not.
 * Encoding refuses what decoding would refuse.
 * Memory    fixed-size structs, copied; no allocation
 * Errors    0 | -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_MODEL_H
#define EDGE_MODEL_MODEL_H

#include "edge/base/endpoint.h"
#include "edge/base/version.h"
#include "edge/model/comparison.h"
#include "edge/model/load.h"
#include "edge/model/policy_table.h"
#include "gossip/base/err.h"
#include "gossip/base/record.h"

/* Record kinds (gossip/base/record.h has the ranges). */
enum model_kind {
	MODEL_KIND_NODE = 1,	  /* own; key "node" */
	MODEL_KIND_BACKEND = 2,	  /* own; key "SERVICE/ADDR:PORT" */
	MODEL_KIND_HEALTH = 3,	  /* own; key as the backend's */
	MODEL_KIND_TROUBLE = 6,	  /* own; keys "trouble" and "trouble/SLOT": edge/model/trouble.h */
	MODEL_KIND_SEGMENT = 7,	  /* own; key "segment": edge/model/segment.h */
	MODEL_KIND_CLAIM = 8,	  /* own; key VIP: likewise */
	MODEL_KIND_SERVICE = 65,  /* shared; key NAME */
	MODEL_KIND_OVERRIDE = 66, /* shared; key "backend/NODE/SERVICE/ADDR:PORT" */
	MODEL_KIND_SEED = 67,	  /* shared; key "flow": the data path's hash seed, made once */
	MODEL_KIND_FILTER =
		68, /* shared; key "filter/SERVICE/PREFIX", SERVICE * for every service */
	MODEL_KIND_COUNTDOWN = 70,   /* shared; key as the override's */
	MODEL_KIND_WEIGHT = 71,	     /* likewise */
	MODEL_KIND_CLOCK = 73,	     /* shared; key: its id in hex */
	MODEL_KIND_HISTORY = 74,     /* shared; a random key: edge/history/entry.h */
	MODEL_KIND_FLEET_TOKEN = 75, /* shared; key: its id; edge/model/fleet_token.h */
	MODEL_KIND_LEASE = RECORD_KIND_SLOT,
};

#define MODEL_NAME_MAX 32 /* service, node, region: [a-z0-9]([a-z0-9-]*[a-z0-9])?, with the NUL */
#define MODEL_KEY_MAX 128
#define MODEL_VIPS_MAX 8      /* per service */
#define MODEL_PORTS_MAX 16    /* protocol and port (range) entries per service */
#define MODEL_RANGE_MAX 16384 /* ports in one range */
#define MODEL_EDGES_MAX 8     /* to which a shared service can be limited */
#define MODEL_WEIGHT_MAX 1000
#define MODEL_WATCH_MAX 128
#define MODEL_PROXY_MAX 128

#define MODEL_PREFIXES_MAX 16
struct model_prefixes { /* what is not used is zero: lists are compared as bytes */
	struct ip_prefix prefix[MODEL_PREFIXES_MAX];
	uint8_t count;
	bool is_told; /* older builds don't tell theirs */
};
bool model_prefixes_have(const struct model_prefixes *l, const struct ip_addr *addr);

#define MODEL_SHARE_ADDRS_MAX 2 /* one per family */
#define MODEL_HOST_PORTS_MAX 48
struct model_host_port {
	uint16_t l4_proto, port;
};
struct model_share { /* edge/model/share.h; unused entries are zero */
	struct ip_addr addr[MODEL_SHARE_ADDRS_MAX];
	struct model_host_port port[MODEL_HOST_PORTS_MAX]; /* that the host keeps; ascending */
	uint16_t wg_port;				   /* 0 = the mesh has no WireGuard */
	uint8_t addr_count, port_count;
};

/* The flags of the node record are used up. Readers ignore the capabilities that they do not know. */
enum model_capability {
	MODEL_KNOWS_HISTORY = 1, /* and the policy protect */
	MODEL_KNOWS_FLEET = 2,	 /* fleet tokens, ephemeral nodes, default checks and flow ages */
};
#define MODEL_EPHEMERAL_S 120 /* the default of model_node.ephemeral_s */
#define MODEL_EPHEMERAL_S_MAX 86400

#define MODEL_PRIMARIES_MAX 8
#define MODEL_SETUP_MAX 128
struct model_node {
	char name[MODEL_NAME_MAX];
	char region[MODEL_NAME_MAX];
	struct ip_addr mesh_addr;
	struct ip_addr mesh_addr2; /* of the other family, zero = none */
	bool is_edge;		   /* takes client traffic */
	bool is_worker;
	bool has_forwarder;
	bool has_segment;	/* its segment record counts: edge/model/segment.h */
	uint8_t wg_pub[32];	/* zero = operator manages WireGuard by hand */
	struct ip_addr wg_addr; /* endpoint, zero = none */
	uint16_t wg_port;
	char wg_name[ENDPOINT_NAME_MAX]; /* the DNS name of the endpoint, "" = none */
	char version[EDGE_VERSION_BYTES];
	/* "SEGMENT;BRIDGE BRIDGE;SERVICE,SERVICE" from edge.conf, for the machine that replaces it; "" = unknown */
	char setup[MODEL_SETUP_MAX];
	struct model_prefixes vips; /* an edge announces VIPs within these */
	/* The addresses by which the machine is reached outside the mesh; the first zero ends the list. */
	struct ip_addr primary[MODEL_PRIMARIES_MAX];
	struct node_id relay; /* of a node without an endpoint (edge/route/relays.h); zero = none */
	struct model_share share;
	uint32_t ephemeral_s; /* other nodes forget it after it has been down so long; 0 = never */
	bool knows_shares;    /* its version can deliver packets that came to a shared address */
	bool knows_edges;     /* its version obeys model_service.edge and weight orders */
	bool knows_blocks; /* it forwards replies to model_backend.block; never set by a summary */
	bool knows_load; /* it obeys struct model_intake and the policies balance, overflow and dial */
	uint64_t capabilities; /* enum model_capability; never set by a summary */
	bool knows_refining;   /* it can compute maglev_refine(); never set by a summary */
};

struct model_port {
	uint8_t l4_proto; /* IPPROTO_TCP, IPPROTO_UDP */
	struct ip_port_range ports;
	uint16_t to; /* the backend port of ports.lo, 0 = the same port; edge/model/ports.h */
};
struct model_port_map { /* the first zero ends the list */
	struct model_port_pair {
		uint16_t from, to;
		uint16_t l4_proto; /* of a Kubernetes node port; a label's pair has 0, for both */
	} pair[MODEL_PORTS_MAX];
};

/* What an operator may ask of a service beyond addresses and ports; all zero is how it is by default. */
struct model_policy {
#define X(name, field, ...) uint32_t field;
	POLICIES_IN_MAP(X)
#undef X
};
#define MODEL_EJECT_PCT 50	/* the default of eject_pct */
#define MODEL_RESET_AFTER_S 10u /* the default of reset_after_s */
#define MODEL_PPS_MAX 1000000000u
#define MODEL_POLICIES_MAX                                                                         \
	(3 + sizeof(struct model_policy) / sizeof(uint32_t)) /* hash, dial, check */
#define MODEL_DIALS_TEXT_MAX 128
#define MODEL_DEFAULT_CHECK_MAX 160

struct model_service {
	char name[MODEL_NAME_MAX];
	struct ip_addr vip[MODEL_VIPS_MAX];
	size_t vip_count;
	struct model_port port[MODEL_PORTS_MAX];
	size_t port_count;
	/* The nodes whose shared addresses offer the service; none = all. */
	char edge[MODEL_EDGES_MAX][MODEL_NAME_MAX];
	size_t edge_count;
	uint8_t hash; /* enum dp_hash_policy; a policy too, spelled hash= */
	struct model_policy policy;
	char dials[MODEL_DIALS_TEXT_MAX]; /* the policy dial: edge/model/dial.h */
	char check
		[MODEL_DEFAULT_CHECK_MAX]; /* the policy check, as model_check_text() writes it, or "" */
	uint64_t
		created; /* counter at creation: on a clash of (VIP, protocol, port) the lower (created, name) wins */
	uint64_t revision; /* history_version() of its last recorded change; 0 = none */
};
/* The lowest port: a backend's port stands for it, others keep their distance. */
uint16_t model_service_port_lo(const struct model_service *s);
bool model_service_has_family(const struct model_service *s, uint8_t family); /* 4, 6 */
bool model_service_has_proto(const struct model_service *s, uint8_t l4_proto);

/* "pps=1000", "hash=source", "quic=on": sets one policy; "off" takes a number away. e says what is wanted. -EINVAL. */
int model_policy_set(struct model_service *s, const char *text, struct err *e);
/* Do the service's policies make sense together, and with its ports? For operators: a record that is in force already is
 * not refused for it. -EINVAL. */
int model_policy_check(const struct model_service *s, struct err *e);
/* The DP_SVC_ flags of the policies that are set. */
uint32_t model_policy_flags(const struct model_policy *p);
/* The i-th policy's name, NULL behind the last. */
const char *model_policy_name(size_t i);
struct model_policy_item {
	const char *name, *word; /* word NULL: a number */
	uint32_t number;
};
/* One after another, those that are as by default left out (hash, which every service has, excepted). *cursor starts
 * at 0. */
bool model_policy_next(const struct model_service *s, size_t *cursor,
		       struct model_policy_item *ret_item);
#define MODEL_POLICY_TEXT_MAX                                                                      \
	(MODEL_POLICIES_MAX * 24 + MODEL_DIALS_TEXT_MAX + MODEL_DEFAULT_CHECK_MAX)
const char *model_policy_text(const struct model_service *s, char buf[MODEL_POLICY_TEXT_MAX]);

enum model_check_kind {
	MODEL_CHECK_NONE,
	MODEL_CHECK_TCP,
	MODEL_CHECK_UDP,
	MODEL_CHECK_HTTP,
	MODEL_CHECK_HTTPS,
	MODEL_CHECK_DNS,
	MODEL_CHECK_EXEC,
	MODEL_CHECK_KINDS
};
#define MODEL_CHECK_TARGET_MAX 128
#define MODEL_CHECK_MATCH_MAX 96
#define MODEL_CHECK_HOST_MAX 64
#define MODEL_CHECK_REPEAT_MAX 32 /* in a pattern's {n,m}; there may be one of them */
/* What one kind does not know is zero. */
struct model_check {
	uint8_t kind;	      /* enum model_check_kind */
	uint16_t port;	      /* 0 = the backend's */
	uint32_t interval_ms; /* default 1000 */
	uint32_t timeout_ms;  /* default 500 */
	uint8_t rise, fall;   /* results in a row that change the state; default 2, 2 */
	uint8_t send_len, expect_len;
	union {
		struct {
			uint8_t send[64];   /* udp: payload, default one zero byte */
			uint8_t expect[64]; /* udp: prefix of the reply; empty = any reply */
		};
		/* http: path; dns: the name asked for; exec: program, arguments, one blank between */
		char target[MODEL_CHECK_TARGET_MAX];
	};
	char match[MODEL_CHECK_MATCH_MAX]; /* extended regular expression for the reply (udp) or
					     * the body (http), "" = any */
	char host[MODEL_CHECK_HOST_MAX];   /* http: Host header, "" = the address */
	char sni[MODEL_CHECK_HOST_MAX];	   /* https: the name in TLS, "" = that of host */
	uint16_t status_lo, status_hi;	   /* http: default 200 to 399 */
	bool is_head, is_insecure;	   /* http: HEAD, not GET; https: any certificate will do */
	bool is_dns_tcp;
	uint8_t dns_rcode;
	uint16_t dns_type, dns_class; /* default A, IN */
	struct ip_addr answer;	      /* dns: an address among the answers, zero = any */
};
#define MODEL_CHECK_TEXT_MAX 768
/* "none", "tcp", "tcp:interval=500ms,timeout=200ms,rise=1,fall=2,port=8080", "udp:send=hex:00ff,expect=text:ok",
 * "https:path=/health,status=200-299,match=^ok,host=a.example", "dns:name=a.example,type=SOA", "exec:run=disk /var 90".
 * In values \, is a comma. e names what is wrong. */
int model_check_parse(const char *text, struct model_check *ret_check, struct err *e);
const char *model_check_text(const struct model_check *c, char buf[MODEL_CHECK_TEXT_MAX]);
/* "SERVFAIL", "SOA"; a number, where it has no name. */
#define MODEL_DNS_TEXT_MAX 12
const char *model_dns_rcode_text(uint8_t rcode, char buf[MODEL_DNS_TEXT_MAX]);

#define MODEL_CONTAINER_NAME_MAX 64
enum model_container_health {
	MODEL_CONTAINER_HEALTHY, /* also without a health check of the engine */
	MODEL_CONTAINER_UNHEALTHY,
	MODEL_CONTAINER_PAUSED,
	MODEL_CONTAINER_STARTING, /* no result yet; in reports only, never in a record */
};
/* The container whose labels declare a backend. All zero for any other backend. */
struct model_container {
	char name[MODEL_CONTAINER_NAME_MAX];
	uint32_t engine;  /* a hash of the path of the engine's socket */
	uint8_t health;	  /* enum model_container_health */
	bool is_stopping; /* it has received its stop signal */
};

#define MODEL_BLOCK_PORTS 1024u
#define MODEL_BLOCKS (65536 / MODEL_BLOCK_PORTS)
struct ip_port_range model_block(uint32_t number); /* block 0 is none, and has the zero range */

#define MODEL_CONNS_MAX 10000000u
/* When a usable backend takes new flows. All zero: always. */
struct model_intake {
	uint32_t max_conns;	   /* open at once; 0 = no limit */
	uint32_t max_client_conns; /* likewise, from one client address */
	bool is_standby;	   /* only while no ordinary backend of its region is usable */
	bool is_terminating; /* it is draining, but gets new flows if no other backend is usable */
};

struct model_backend {
	char service[MODEL_NAME_MAX];
	struct ip_addr addr;
	uint16_t port;
	bool is_portless; /* it gets the service's ports, and `port` only names it; 0 = not named yet */
	struct model_port_map
		port_map;      /* of a portless container; overrides the service's mapping */
	uint16_t label_weight; /* of a container whose weight an operator has set; otherwise 0 */
	uint32_t weight_order; /* the id of the last weight order that it obeyed */
	uint16_t weight;       /* 1..MODEL_WEIGHT_MAX, default 100 */
	struct ip_port_range
		ports; /* the part of the service's ports that it takes; its own port stands for the
				     * part's lowest. Zero = all that nobody takes a part of */
	uint32_t token;	  /* 24 bits, DP_TOKEN(); bit 31.. zero */
	bool is_draining; /* by its own node */
	uint32_t
		quic_id; /* server id in connection ids that its operator chose, 0 = edge/route/quic_id.h makes one */
	bool is_from_file; /* of its node's services.d */
	struct model_container container;
	bool follows_host;     /* if its machine loses the address, it moves to the new one */
	bool is_any_container; /* whichever container has the address serves */
	bool is_outbound;      /* its own connections leave from the VIP: edge/route/outbound.h */
	struct ip_port_range block; /* their source ports; zero = none yet */
	uint64_t
		container_id; /* the only container that may serve (edge/health/containers.h), 0 = none was seen */
	uint64_t container_start_ticks; /* of that container when the backend was tied to it */
	struct model_check check;	/* the one that runs */
	bool inherits_check;		/* it is the service's default */
	bool declines_check; /* it was declared with the check none, so no default applies */
	char watch
		[MODEL_WATCH_MAX]; /* edge/health/process_watch.h: what it stands on, "" = nothing that is watched */
	char proxy
		[MODEL_PROXY_MAX]; /* "ADDR:PORT,LO-HI,...", to which edgeproxy relays; "" = none */
	bool has_proxy_protocol;
	struct model_intake intake;
};
/* The fields of a backend that routes need. A node keeps no others decoded for the backends of the mesh. */
struct model_brief {
	char service[MODEL_NAME_MAX];
	struct ip_addr addr;
	uint16_t port, weight;
	struct ip_port_range ports, block;
	uint32_t token, quic_id;
	bool is_portless, is_draining, is_checked, is_outbound;
	struct model_intake intake;
};
struct model_brief model_brief_of(const struct model_backend *b);
/* "SERVICE/ADDR:PORT" */
int model_backend_key(const struct model_backend *b, char buf[MODEL_KEY_MAX]);
/* The reverse; service, addr and port alone are written. -EINVAL. */
int model_backend_key_parse(const char *key, struct model_backend *ret_backend);

static inline bool model_policy_measures_load(const struct model_policy *p)
{
	return p->is_by_load || p->overflow_pct;
}

enum model_health_state { MODEL_HEALTH_UNKNOWN, MODEL_HEALTH_PASSING, MODEL_HEALTH_FAILING };
enum model_health_cause {
	MODEL_CAUSE_CHECK,  /* a check's result */
	MODEL_CAUSE_SIGNAL, /* a passive signal, and no check has said so yet */
	MODEL_CAUSE_GONE,   /* its process, its address or the way to it is gone */
	MODEL_CAUSE_SILENT, /* it answers no client; also of PASSING, when it stays in use */
	MODEL_CAUSES,
	/* What a node thinks of another's word, and never writes: */
	MODEL_CAUSE_OTHERS = MODEL_CAUSES, /* of a headless node; two others say so */
	MODEL_CAUSE_STALE, /* of a headless node; nobody else can tell: its last word stands */
};
enum model_health_was { MODEL_WAS_SAME, MODEL_WAS_USED, MODEL_WAS_UNUSED, MODEL_WAS_COUNT };
struct model_health {
	uint8_t state;	 /* enum model_health_state */
	uint8_t cause;	 /* enum model_health_cause, of FAILING */
	bool is_warning; /* of PASSING: its check says so, and it is used all the same */
	bool is_exact; /* of a peer's verdict: its probes can reach no other socket than the backend's */
	uint8_t share_pct; /* of PASSING: of its weight, while it starts slowly; 0 = all of it */
	uint8_t was; /* enum model_health_was: before its last change, for as long as rows remember that */
	uint8_t fault;		/* enum fault; release 0.1 writes none */
	uint8_t fault_port_idx; /* among the service's ports, in the order of dp_local.range_lo */
	struct model_comparison comparison;
	struct model_load load;
	char why[64];		  /* last check output, short */
	uint64_t changed_unix_ms; /* for people only */
};

/* Usable by its own account: passing, or never checked (kind none) and not said to fail. */
bool model_health_is_good(bool is_checked, enum model_health_state state);

/* What the drain of a node or region covers. The numbers are on the wire. */
enum model_drain_part { MODEL_DRAIN_ALL, MODEL_DRAIN_EDGE, MODEL_DRAIN_BACKENDS };

struct model_override {
	bool is_drained; /* the backends are; false with MODEL_DRAIN_EDGE */
	uint8_t part;	 /* enum model_drain_part */
	char author[MODEL_NAME_MAX];
	char reason[64];
	uint64_t expires_unix_s; /* 0 = never; by the writer's clock */
};

bool model_override_drains_edge(const struct model_override *o);

struct model_countdown {
	uint64_t drain_id; /* the expires_unix_s of its drain */
	uint64_t left_ms;
};

/* Asks a backend's node to change the weight once. */
struct model_weight_order {
	uint32_t id, token;
	uint16_t weight;
	uint16_t seen_weight; /* that the ordering node knew; 0 = unknown */
	uint32_t seen_change; /* the id of the last local change of the weight that it knew */
};

struct model_seed {
	uint8_t key[16];
};

#define MODEL_OWNER_MAX 64
#define MODEL_LEASE_S_MAX (3650 * 86400)
/* The part of a filter that has an owner or a duration (edge/agent/view/leases.c). It is zero in any other filter. */
struct model_lease {
	char owner[MODEL_OWNER_MAX];
	uint64_t duration_ms;	     /* 0 = no limit */
	uint64_t clock_id, start_ms; /* the duration begins at this time of that clock */
	uint64_t slot;		     /* its record: gossip/base/sweep.h */
	struct node_id node;	     /* on which it was added */
	uint32_t id;		     /* random; each renewal has a new one */
	uint32_t first_id;	     /* of a renewal: the id before the first renewal */
	bool is_lifted;		     /* a command has removed it */
};

/* Times the leases that one run of edged adds. */
struct model_clock {
	struct node_id node;
	uint64_t time_ms;
};

struct model_filter {
	char service[MODEL_NAME_MAX]; /* "" = every service */
	struct ip_prefix prefix;
	uint8_t verb; /* enum dp_filter_verb */
	char why[64];
	char author[MODEL_NAME_MAX];
	struct model_lease lease;
};
static inline bool model_filter_is_lease(const struct model_filter *f)
{
	return f->lease.owner[0] || f->lease.duration_ms;
}
/* In place, as records have it: unprintable bytes become '?'. Joiners are removed, and zeros fill the end. */
void model_clean_text(char *text, size_t len);
/* "filter/SERVICE/PREFIX", * for every service. A lease has the key of its slot. */
const char *model_filter_key(const struct model_filter *f, char buf[MODEL_KEY_MAX]);

/* Defaults of the kind; timeout_ms is never above interval_ms. */
void model_check_default(enum model_check_kind kind, struct model_check *ret_check);

int model_name_check(const char *name); /* 0 | -EINVAL */

/* Encode into buf, return the length or a negative errno. Same struct, same bytes. */
int model_node_encode(const struct model_node *n, uint8_t *buf, size_t cap);
int model_node_decode(const uint8_t *buf, size_t len, struct model_node *ret_node);
int model_service_encode(const struct model_service *s, uint8_t *buf, size_t cap);
int model_service_decode(const uint8_t *buf, size_t len, struct model_service *ret_service);
int model_backend_encode(const struct model_backend *b, uint8_t *buf, size_t cap);
int model_backend_decode(const uint8_t *buf, size_t len, struct model_backend *ret_backend);
int model_health_encode(const struct model_health *h, uint8_t *buf, size_t cap);
int model_health_decode(const uint8_t *buf, size_t len, struct model_health *ret_health);
int model_override_encode(const struct model_override *o, uint8_t *buf, size_t cap);
int model_override_decode(const uint8_t *buf, size_t len, struct model_override *ret_override);
int model_countdown_encode(const struct model_countdown *c, uint8_t *buf, size_t cap);
int model_countdown_decode(const uint8_t *buf, size_t len, struct model_countdown *ret_countdown);
int model_weight_order_encode(const struct model_weight_order *o, uint8_t *buf, size_t cap);
int model_weight_order_decode(const uint8_t *buf, size_t len, struct model_weight_order *ret_order);
int model_seed_encode(const struct model_seed *s, uint8_t *buf, size_t cap);
int model_seed_decode(const uint8_t *buf, size_t len, struct model_seed *ret_seed);
int model_filter_encode(const struct model_filter *f, uint8_t *buf, size_t cap);
int model_filter_decode(const uint8_t *buf, size_t len, struct model_filter *ret_filter);
int model_clock_encode(const struct model_clock *c, uint8_t *buf, size_t cap);
int model_clock_decode(const uint8_t *buf, size_t len, struct model_clock *ret_clock);

#endif
