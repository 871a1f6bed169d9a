/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/rpc/args.h - what the methods take, once: edgectl packs by this table, edged decodes by it, both check by it. PURE.
 *
 * Errors    -EINVAL with "METHOD: PARAM: got 'X', expected Y" in e, and nothing else written
 * Memory    fixed-size struct, copied; no allocation but in the sbuffer of ctl_args_pack()
 */
#ifndef CMD_RPC_ARGS_H
#define CMD_RPC_ARGS_H

#include <msgpack.h>
#include <sys/types.h>

#include "edge/history/entry.h"
#include "edge/model/ports.h"
#include "edge/model/settings.h"

#define CTL_METHOD_MAX 32
#define CTL_REASONS_MAX MODEL_PORTS_MAX /* named in one capture */
#define CTL_SPEC_MAX 192		/* NODE/SERVICE/ADDR:PORT */

/* The parameters of each kind of backend setting. */
#define CTL_SETTING_ARGS(X, key, param, kind, ...) CTL_ARGS_OF_##kind(X, param)
#define CTL_ARGS_OF_LIMIT(X, name) X(name, TEXT, 24)
#define CTL_ARGS_OF_SWITCH(X, name) X(name, NUMBER, 1) X(no_##name, NUMBER, 1)
#define CTL_ARGS_OF_FLAG(X, name) X(name, NUMBER, 1)
#define CTL_ARGS_OF_RANGE(X, name) X(name, TEXTS, MODEL_PORTS_MAX) /* also a service's ports */
#define CTL_ARGS_OF_WEIGHT(X, name) X(name, NUMBER, MODEL_WEIGHT_MAX)
#define CTL_ARGS_OF_CHECK(X, name) X(name, TEXT, MODEL_CHECK_TEXT_MAX)
#define CTL_ARGS_OF_QUIC_ID(X, name) X(name, TEXT, 16)
#define CTL_ARGS_OF_WATCH(X, name) X(name, TEXT, MODEL_WATCH_MAX)
#define CTL_ARGS_OF_TARGET(X, name) X(name, TEXT, MODEL_PROXY_MAX)

/* X(name, kind, bytes, largest number (from 1), or items): a field of struct ctl_args and a key of the params map. A VALUE is
 * any one, as it is packed. */
#define CTL_ARGS(X)                                                                                \
	X(name, TEXT, 64)                                                                          \
	X(service, TEXT, 64)                                                                       \
	X(addr, TEXT, 80)                                                                          \
	X(spec, TEXT, CTL_SPEC_MAX)                                                                \
	SETTING_TABLE(CTL_SETTING_ARGS, X)                                                         \
	X(verb, TEXT, 16)                                                                          \
	X(prefix, TEXT, IP_TEXT_MAX)                                                               \
	X(author, TEXT, MODEL_NAME_MAX)                                                            \
	X(reason, TEXT, 64)                                                                        \
	X(owner, TEXT, MODEL_OWNER_MAX)                                                            \
	X(lifetime, NUMBER, MODEL_LEASE_S_MAX)                                                     \
	X(policy, TEXTS, MODEL_POLICIES_MAX)                                                       \
	X(vips, TEXTS, MODEL_VIPS_MAX)                                                             \
	X(add_ports, TEXTS, MODEL_PORTS_MAX)                                                       \
	X(rm_ports, TEXTS, MODEL_PORTS_MAX)                                                        \
	X(edges, TEXTS, MODEL_EDGES_MAX)                                                           \
	X(proto, TEXT, 8)                                                                          \
	X(src, TEXT, 80)                                                                           \
	X(dst, TEXT, 80)                                                                           \
	X(cid, TEXT, 41)                                                                           \
	X(node, TEXT, MODEL_NAME_MAX)                                                              \
	X(every, NUMBER, 1000000000)                                                               \
	X(reasons, TEXTS, CTL_REASONS_MAX)                                                         \
	X(count, NUMBER, 1000000000)                                                               \
	X(limit, NUMBER, 1000000000)                                                               \
	X(seconds, NUMBER, 86400)                                                                  \
	X(after, NUMBER, 1000000000000)                                                            \
	X(kill, TEXTS, MODEL_PORTS_MAX)                                                            \
	X(load, NUMBER, 10000)                                                                     \
	X(prune, NUMBER, 1)                                                                        \
	X(edge_only, NUMBER, 1)                                                                    \
	X(backends_only, NUMBER, 1)                                                                \
	X(change, TEXT, 64)                                                                        \
	X(message, TEXT, HISTORY_MESSAGE_MAX)                                                      \
	X(guard, NUMBER, HISTORY_GUARD_S_MAX)                                                      \
	X(force, NUMBER, 1)                                                                        \
	X(confirm, NUMBER, 1)                                                                      \
	X(confirmed, NUMBER, 1)                                                                    \
	X(if_needed, NUMBER, 1)                                                                    \
	X(items, VALUE, 0)

/* clang-format off */
enum ctl_arg {
#define CTL_ARG_ENUM(name, kind, max) CTL_A_##name,
	CTL_ARGS(CTL_ARG_ENUM)
#undef CTL_ARG_ENUM
	CTL_ARG_COUNT
};
/* clang-format on */
/* Only parameters of requests need a bit. Options that edgectl handles itself are in cmd/edgectl/options.h. */
#define CTL_ARG_BIT(which) (UINT64_C(1) << (which))
#define CTL_BIT(name) CTL_ARG_BIT(CTL_A_##name)

/* The bits of the backend settings that each command takes, and of all settings. */
#define CTL_OR_BIT(name, ...) | CTL_BIT(name)
#define CTL_OR_SETTING(in, key, param, kind, ...)                                                  \
	| (in(SETTING_, __VA_ARGS__) == SETTING_NO ? 0 : 0 CTL_ARGS_OF_##kind(CTL_OR_BIT, param))
#define CTL_ADD_SETTINGS (0 SETTING_TABLE(CTL_OR_SETTING, SETTING_IN_ADD))
#define CTL_SET_SETTINGS (0 SETTING_TABLE(CTL_OR_SETTING, SETTING_IN_SET))
#define CTL_PUBLISH_SETTINGS (0 SETTING_TABLE(CTL_OR_SETTING, SETTING_IN_PUBLISH))
#define CTL_SETTINGS (0 SETTING_TABLE(CTL_SETTING_ARGS, CTL_OR_BIT))

#define CTL_TEXT_BYTES (CTL_SPEC_MAX + 8) /* of one text in a list: "backend:SPEC" */
struct ctl_texts {
	char text[MODEL_POLICIES_MAX][CTL_TEXT_BYTES];
	size_t count;
};
struct ctl_value { /* borrowed */
	const uint8_t *bytes;
	size_t len;
};
#define CTL_MEMBER(name, kind, max) CTL_MEMBER_##kind(name, max);
#define CTL_MEMBER_TEXT(name, max) char name[max]
#define CTL_MEMBER_NUMBER(name, max) uint64_t name
#define CTL_MEMBER_TEXTS(name, max) struct ctl_texts name
#define CTL_MEMBER_VALUE(name, max) struct ctl_value name
struct ctl_args {
	uint64_t has; /* CTL_BIT() of what is given */
	bool is_root; /* the caller; the server sets it */
	CTL_ARGS(CTL_MEMBER)
};

struct ctl_signature {
	const char *method;
	uint64_t takes, needs; /* CTL_BIT()s */
};
extern const struct ctl_signature ctl_signatures[];
extern const size_t ctl_signature_count;
const struct ctl_signature *ctl_signature_find(const char *method); /* NULL = no such method */

/* Sets one argument, or adds to it if it is a list. Errors call it by label, which is what the user typed ("--why"). */
int ctl_args_set(struct ctl_args *a, enum ctl_arg which, const char *text, const char *label,
		 struct err *e);
/* Appends a slash and the text to a TEXT argument. */
int ctl_args_append(struct ctl_args *a, enum ctl_arg which, const char *text, const char *label,
		    struct err *e);
/* The value of a TEXT argument. */
const char *ctl_args_text(const struct ctl_args *a, enum ctl_arg which);
/* The limit that CTL_ARGS gives for the argument. */
uint64_t ctl_arg_max(enum ctl_arg which);
/* Reads a count from 1 to max, such as 500 or 10k. */
int ctl_number_parse(const char *text, uint64_t max, const char *label, uint64_t *ret_n,
		     struct err *e);
/* The params map: pack what is given, read what came. */
void ctl_args_pack(const struct ctl_args *a, msgpack_sbuffer *out);
int ctl_args_read(const uint8_t *params, size_t len, const struct ctl_signature *s,
		  struct ctl_args *ret_args, struct err *e);

/* What they are about, for the log: printable, without quotes. */
#define CTL_OBJECT_TEXT (CTL_SPEC_MAX + 160)
const char *ctl_args_object(const struct ctl_args *a, char buf[CTL_OBJECT_TEXT]);
/* Whose change it is: "NAME (uid N)"; the name is the client's word, the number the kernel's. */
void ctl_args_author(struct ctl_args *a, const struct ctl_signature *s, uid_t uid);

/* Sets `watched` to "KIND:VALUE" for the option --KIND. Does nothing if value is NULL. expected describes a valid value. */
int ctl_args_watch(struct ctl_args *a, const char *kind, const char *value, const char *expected,
		   struct err *e);

/* A backend's settings (settings.c). */
/* Reads a value from a request, file or label. -EINVAL: e has only what was expected, such as "yes or no". -EBADMSG: e has a whole
 * message. */
int ctl_setting_parse(struct model_backend *b, const struct model_setting *s, const char *text,
		      struct err *e);
/* Applies the given settings to *b. A new proxy target also resets proxy_protocol. */
int ctl_args_backend_edit(const struct ctl_args *a, struct model_backend *b, struct err *e);
/* The reverse: adds the settings of a valid backend, as backend.add takes them. */
void ctl_args_put_settings(struct ctl_args *a, const struct model_backend *b);

/* What the arguments mean (args_model.c). */
int ctl_args_service(const struct ctl_args *a, struct model_service *ret_service, struct err *e);
int ctl_args_backend(const struct ctl_args *a, struct model_backend *ret_backend, struct err *e);
#define CTL_PROXY (CTL_BIT(proxy) | CTL_BIT(proxy_protocol))
/* The parameters of a change that the history records, and of one that can harm a service. */
#define CTL_RECORDED (CTL_BIT(author) | CTL_BIT(message))
#define CTL_CHANGE                                                                                 \
	(CTL_RECORDED | CTL_BIT(guard) | CTL_BIT(force) | CTL_BIT(confirm) | CTL_BIT(confirmed))
/* Of a change that adds or removes one object. */
#define CTL_SETUP (CTL_CHANGE | CTL_BIT(if_needed))
/* The parameters of service.set other than policies. */
#define CTL_SERVICE_LISTS                                                                          \
	(CTL_BIT(vips) | CTL_BIT(ports) | CTL_BIT(add_ports) | CTL_BIT(rm_ports) | CTL_BIT(edges))
/* Applies service.set to *s. If s is NULL, only checks the syntax. */
int ctl_args_service_set(const struct ctl_args *a, struct model_service *s, struct err *e);
/* Checks backend.set. */
int ctl_args_backend_set(const struct ctl_args *a, struct err *e);
/* Verb too if there is one; "*" is every service. */
int ctl_args_filter(const struct ctl_args *a, struct model_filter *ret_filter, struct err *e);
/* "udp/53", "tcp/5000-5999", "80/tcp", "tcp/80:8080" or "80:8080/tcp". */
int ctl_port_parse(const char *text, struct model_port *ret_port);
const char *ctl_hash_text(uint8_t hash);

#endif
