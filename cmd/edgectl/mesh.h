/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/mesh.h - what edgectl does on this machine itself, as root: a node's files, its device, its daemons. */
#ifndef CMD_EDGECTL_MESH_H
#define CMD_EDGECTL_MESH_H

#include "cmd/edgectl/edgectl.h"
#include "cmd/mesh/token.h"

#define MESH_DEVICE "edge0"
#define MESH_WG_PORT 51820
#define MESH_PORT 7946

/* The options of `mesh init` and `mesh join`. A text that was not given is NULL. */
struct mesh_node_options {
	const char *region, *name, *endpoint;
	const char *cluster; /* init only */
	const char *token;   /* join only */
	struct ectl_texts public_if, vip_prefix, uplink, bridge;
	bool is_no_start;
};
struct mesh_leave_options {
	bool is_confirmed;
};

/* ---- mesh.c */
/* What was done: a line, or {text}. */
void mesh_say(const struct ectl_line *l, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

/* ---- mesh_leave.c */
int mesh_leave(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
	       struct err *e);

/* ---- mesh_setup.c */
struct mesh_setup { /* of a node that is to be */
	char name[MODEL_NAME_MAX], region[MODEL_NAME_MAX], cluster[MODEL_NAME_MAX];
	char uplink[32]; /* where its default route leads; "" = none */
	struct ip_addr endpoint, addr;
	uint16_t endpoint_port;
	uint8_t secret[MESH_KEY_BYTES], pub[MESH_KEY_BYTES], cluster_key[MESH_KEY_BYTES];
	const struct mesh_node_options *options;
	const struct mesh_token *token; /* NULL: it is the first */
};
/* What the command line says, and what this machine is asked. towards: whom it must be reached from, NULL = anybody. */
int mesh_setup_begin(const struct mesh_node_options *o, const struct ip_addr *towards,
		     struct mesh_setup *ret_setup, struct err *e);
/* Configuration and keys into /etc/edge: all of them, or none. */
int mesh_setup_write(const struct mesh_setup *s, struct err *e);
/* A new file of root's, for the daemons' group too if mode has bits for it; whole, or not there. */
int mesh_write_file(const char *name, mode_t mode, const char *text, struct err *e);

/* ---- mesh_join.c: this node's place, through the tunnel that the token makes. */
int mesh_ask(const struct mesh_token *t, const struct mesh_question *q,
	     struct mesh_answer *ret_answer, struct err *e);

/* ---- mesh_tunnels.c */
#define MESH_DUMP_BYTES (4u << 20)
struct mesh_tunnel { /* of `wg show all dump` */
	char key[MESH_KEY_TEXT], endpoint[IP_TEXT_MAX], allowed[1024];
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
