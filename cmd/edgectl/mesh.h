/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/mesh.h - what edgectl does on this machine itself, as root: a node's files, its device, its daemons. */
#ifndef CMD_EDGECTL_MESH_H
#define CMD_EDGECTL_MESH_H

#include <net/if.h>
#include <signal.h>
#include <stdlib.h>

#include "cmd/config/conf.h"
#include "cmd/edgectl/edgectl.h"
#include "cmd/mesh/token.h"
#include "edge/forwarder/wireguard/mesh_device.h"

#define MESH_PORT 7946
#define MESH_DIR "/etc/edge"
#define MESH_CONF MESH_DIR "/edge.conf"
#define MESH_TOKEN_FILE MESH_DIR "/join.token" /* with which an ephemeral node returns */
#define MESH_STATE_DIR "/var/lib/edge"
#define MESH_USER "edge" /* edged's user, and its group */
#define MESH_JOIN_COMMAND "edgectl mesh join "

/* The image of packaging/image sets this variable. It has no systemd. */
static inline bool mesh_is_in_image(void)
{
	return getenv("EDGE_IMAGE");
}

/* The options of `mesh init` and `mesh join`. A text that was not given is NULL. */
struct mesh_node_options {
	const char *region, *name, *endpoint;
	const char *announce, *segment, *floating_hook;
	const char *append;	     /* a file with further lines for MESH_CONF */
	const char *cluster;	     /* init only */
	const char *token, *replace; /* join only */
	struct ectl_texts public_if, vip_prefix, share, uplink, bridge, containers;
	uint64_t mtu;
	uint64_t ephemeral_s; /* join only */
	uint64_t uses;	      /* init only */
	bool is_ipv4;	      /* init only */
	bool is_no_start, is_if_needed, is_reconfigure;
};
struct mesh_invite_options {
	uint64_t seconds;
	bool is_fleet;
};
struct mesh_leave_options {
	bool is_confirmed;
};

/* ---- mesh_start.c */
int mesh_init(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
	      struct err *e);
int mesh_join(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
	      struct err *e);

/* ---- mesh_return.c */
/* Returns 0, CTL_REFUSED if the mesh refuses this node, or a negative errno if it cannot be asked. */
int mesh_ask_to_return(struct err *e);
int mesh_return(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
		struct err *e);

/* ---- mesh_invite.c */
int mesh_check_invite(struct ectl_line *l, struct err *e);
int mesh_invite(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		struct err *e);
int mesh_print_invitation(const struct ectl_line *l, struct ctl_client *c, const struct ctl_args *a,
			  struct err *e);

/* ---- mesh_replace.c */
/* After the join, takes over the backends of the node that had this name, and removes that node. */
int mesh_replace(struct ctl_client *c, const char *name, bool is_forced, struct err *e);

/* ---- mesh_leave.c */
int mesh_leave(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
	       struct err *e);

/* ---- mesh_setup.c */
#define MESH_CANDIDATES_MAX 32
#define MESH_APPENDED_BYTES 16384
struct mesh_setup { /* of a node that is to be */
	char name[MODEL_NAME_MAX], region[MODEL_NAME_MAX], cluster[MODEL_NAME_MAX];
	char uplink[32]; /* where its default route leads; "" = none */
	struct ip_addr endpoint, addr;
	uint16_t endpoint_port;
	char endpoint_name[ENDPOINT_NAME_MAX];
	char share[MODEL_SHARE_ADDRS_MAX][IP_TEXT_MAX];
	bool is_behind_nat; /* endpoint = none; `endpoint` then only tells this machine from others that join */
	bool has_summaries;
	char share_if[MODEL_SHARE_ADDRS_MAX][IFNAMSIZ];
	struct mesh_node_options completed; /* `options` points here */
	uint8_t secret[MESH_KEY_BYTES], pub[MESH_KEY_BYTES], cluster_key[MESH_KEY_BYTES];
	const struct mesh_node_options *options;
	const struct mesh_token *token; /* NULL: it is the first */
	/* The token's inviters, once for each of their addresses. After mesh_ask(), the first one has admitted the node. */
	struct mesh_inviter inviter[MESH_CANDIDATES_MAX];
	size_t inviter_count;
	char appended[MESH_APPENDED_BYTES]; /* the text of --append */
	bool is_returning;		    /* the node runs, and `addr` is its address */
	bool is_refused; /* after mesh_ask(): a node has responded with a refusal */
};
/* Collects the node's settings and runs all local checks; it writes nothing. token is NULL for the first node. The address and
 * the cluster key are final only for the first node. */
int mesh_setup_begin(const struct mesh_node_options *o, const struct mesh_token *token,
		     struct mesh_setup *ret_setup, struct err *e);
/* Does MESH_CONF have what these options would write? -EEXIST names a difference. token is NULL for `mesh init`. */
int mesh_setup_compare(const struct mesh_node_options *o, const struct mesh_token *token,
		       struct err *e);
/* Rewrites MESH_CONF, which holds `old`, for these options. The node keeps its keys, its address and its first peer.
 * Returns 1 if the file has changed, 0, or a negative errno. */
int mesh_setup_rewrite(const struct mesh_node_options *o, const struct mesh_token *token,
		       const struct conf *old, struct err *e);
/* Configuration and keys into /etc/edge: all of them, or none. */
int mesh_setup_write(const struct mesh_setup *s, struct err *e);
/* Lets the ephemeral node return with this token from now on. Returns 1 if it had another token, 0, or a negative errno. */
int mesh_keep_token(const struct mesh_token *t, struct err *e);
/* Lets only one command set the machine up, until the process exits. */
int mesh_lock_setup(struct err *e);
/* Creates a file that is either complete or absent. */
int mesh_write_file(const char *name, mode_t mode, const char *text, struct err *e);
/* Blocks SIGINT, SIGHUP and SIGTERM. ret_before may be NULL. */
void mesh_hold_signals(sigset_t *ret_before);
/* What was done: a line, or {text}. */
void mesh_say(const struct ectl_line *l, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

/* ---- mesh_compare.c */
/* Compares MESH_CONF with the file that the options lead to. -EEXIST names the first difference. */
int mesh_compare_conf(const struct mesh_node_options *o, const char *wanted_path, struct err *e);

/* ---- mesh_share.c */
int mesh_check_share_options(const struct mesh_node_options *o, struct err *e); /* on any machine */
/* Decides whether the node has an endpoint. Without --public, the interfaces of the shared addresses are the public ones. */
int mesh_setup_reach(struct mesh_setup *s, struct err *e);

/* ---- mesh_checks.c */
int mesh_check_machine(struct err *e); /* what does not depend on the options */
int mesh_check_node(const struct mesh_setup *s, struct err *e);
int mesh_check_settings(const struct mesh_setup *s,
			struct err *e); /* what also suits a running node */
int mesh_check_ipv6(struct err *e);
/* Names the links that XDP interrupts with the settings in MESH_CONF. action: "attaching" or "detaching". */
void mesh_warn_of_resets(const char *action);

/* ---- mesh_join.c */
/* Reads the token from the argument, which it overwrites, or from stdin if the argument is "-". */
int mesh_take_token(const char *argument, struct mesh_token *ret_token, struct err *e);
/* Fills s->inviter from the token. -ETIME: the token has expired. */
int mesh_list_inviters(struct mesh_setup *s, struct err *e);
/* Gets the node's address and the cluster key through the token's tunnel. Gives up when a held signal is pending. */
int mesh_ask(struct mesh_setup *s, struct err *e);
/* Creates and deletes a WireGuard interface. */
int mesh_try_wireguard(struct err *e);

/* ---- mesh_tunnels.c */
#define MESH_DUMP_BYTES (4u << 20)
struct mesh_tunnel { /* of `wg show all dump` */
	char key[MESH_KEY_TEXT], endpoint[IP_TEXT_MAX], allowed[4096], device[16];
	unsigned long long handshake_s, rx, tx; /* unix time; 0 = never */
};
/* The next one of the dump, which it cuts into lines; false: no more. */
bool mesh_next_tunnel(char **at, struct mesh_tunnel *ret_tunnel);
bool mesh_tunnel_leads(const struct mesh_tunnel *t, const struct ip_addr *addr);
int mesh_status(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		struct err *e);

/* ---- mesh_rekey.c */
int mesh_rekey(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e);

#endif
