/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/options.h - how a command declares its options and positional arguments.
 *
 * Each row names the place where its value is stored:
 *
 *   ECTL_PARAM(weight)               a parameter of the request to edged (cmd/rpc/args.h)
 *   ECTL_OWN(struct my_options, f)   a field of the command's own struct, which ectl_line.options points to
 *   ECTL_COMMON(is_wide)             a field of struct ectl_line, for options that code outside the command reads
 *
 * The type of a field determines what the option accepts. A field whose option was not given is zero.
 *
 *   bool                a switch: --name or --name=yes, and no other value
 *   const char *        one text, which points into argv
 *   struct ectl_texts   a text that may be repeated up to .max times
 *   uint64_t            a number from 1 to .max, or a duration if the row has a .unit
 */
#ifndef CMD_EDGECTL_OPTIONS_H
#define CMD_EDGECTL_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cmd/rpc/args.h"

#define ECTL_TEXTS_MAX 256
struct ectl_texts {
	const char *text[ECTL_TEXTS_MAX];
	size_t count;
};

enum ectl_place { ECTL_IN_PARAMS, ECTL_IN_OWN, ECTL_IN_LINE };
enum ectl_kind { ECTL_TEXT, ECTL_TEXTS, ECTL_NUMBER, ECTL_SWITCH };
/* The unit in which a duration is stored. The user may type any unit. */
enum ectl_unit { ECTL_NO_DURATION, ECTL_SECONDS, ECTL_MILLISECONDS };
#define ECTL_FOREVER UINT64_MAX /* the value of a duration whose .implied is "forever" */

struct ectl_option {
	const char *name;  /* "weight" for --weight; for a positional argument, its placeholder */
	const char *value; /* the placeholder of the value, such as "N"; NULL for a switch */
	const char *help;
	const char *implied; /* the value if "=VALUE" is left out; NULL if a value is required */
	enum ectl_place place;
	enum ctl_arg arg;    /* ECTL_IN_PARAMS */
	enum ectl_kind kind; /* the other places */
	size_t offset;
	uint64_t max; /* of a number or a count; parameters have theirs in CTL_ARGS */
	enum ectl_unit unit;
	bool has_opposite;  /* a switch whose value "no" sets the next parameter, no_NAME */
	bool is_required;   /* options only */
	bool is_optional;   /* positional arguments only */
	bool is_repeatable; /* a positional argument then takes all remaining words */
	bool is_path; /* a positional parameter "A/ADDR:PORT" that may also be typed as two words */
};

/* clang-format off */
#define ECTL_FIELD(type, field)                                                                    \
	.offset = offsetof(type, field),                                                           \
	.kind = _Generic(((type *)0)->field, bool: ECTL_SWITCH, const char *: ECTL_TEXT,           \
			 struct ectl_texts: ECTL_TEXTS, uint64_t: ECTL_NUMBER)
/* clang-format on */
#define ECTL_PARAM(name) .place = ECTL_IN_PARAMS, .arg = CTL_A_##name
#define ECTL_FLAG(name) ECTL_PARAM(name), .kind = ECTL_SWITCH /* sets the parameter to 1 */
#define ECTL_OWN(type, field) .place = ECTL_IN_OWN, ECTL_FIELD(type, field)
#define ECTL_COMMON(field) .place = ECTL_IN_LINE, ECTL_FIELD(struct ectl_line, field)

/* clang-format off */
/* The options for the backend settings of ADD, SET or PUBLISH, followed by the command's other options. */
#define ECTL_SETTINGS(command, ...) {SETTING_TABLE(ECTL_SETTING, command) __VA_ARGS__}
#define ECTL_SETTING(command, key, param, kind, ...) \
	SETTING_IN_##command(ECTL_OPTION_, __VA_ARGS__)(command, param, kind, __VA_ARGS__)
#define ECTL_OPTION_NO(...)
#define ECTL_OPTION_RPC(...)
#define ECTL_OPTION_YES(command, param, kind, field, max, record, is_label, add, set, publish, option, text) \
	ECTL_ROW_##kind(command, param, option, text, ECTL_PARAM(param))
#define ECTL_ROW_LIMIT(command, param, option, ...) {option, "N", __VA_ARGS__},
#define ECTL_ROW_WEIGHT ECTL_ROW_LIMIT
#define ECTL_ROW_RANGE(command, param, option, ...) {option, "LO-HI", __VA_ARGS__},
#define ECTL_ROW_CHECK(command, param, option, ...) {option, "SPEC", __VA_ARGS__},
#define ECTL_ROW_QUIC_ID(command, param, option, ...) {option, "HEX", __VA_ARGS__},
#define ECTL_ROW_TARGET(command, param, option, ...) {option, "ADDR:PORTS", __VA_ARGS__},
#define ECTL_ROW_FLAG(command, param, option, ...) {option, NULL, __VA_ARGS__, .kind = ECTL_SWITCH},
#define ECTL_ROW_SWITCH(command, param, option, ...) \
	ECTL_ROW_FLAG(command, param, option, __VA_ARGS__, .has_opposite = true) ECTL_OPPOSITE_##command(param, option)
#define ECTL_OPPOSITE_ADD(...)
#define ECTL_OPPOSITE_PUBLISH(...)
#define ECTL_OPPOSITE_SET(param, option) {"no-" option, NULL, "turn --" option " off", ECTL_FLAG(no_##param)},
/* clang-format on */

#endif
