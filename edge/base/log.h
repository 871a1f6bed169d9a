/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/log.h - one line per event on stderr, for journald: `level module event key=value`.
 *
 * level: "debug", "info", "warn", "error". Events and keys: docs/reference/log-events.md. fmt may be "". Each function stands for a module.
 * Values    are escaped as edge/base/log_format.h describes, so keys and quotes belong in fmt, never in an argument
 * Limits    a line is cut at LOG_LINE_MAX bytes; of the agent's, LOG_LINES_PER_S a second are written and the rest counted, for
 *           what it says may depend on what others send
 * Threads   the agent's from one thread alone
 */
#ifndef EDGE_BASE_LOG_H
#define EDGE_BASE_LOG_H

#include "edge/base/log_format.h"

#define LOG_LINES_PER_S 200

#define LOG_FORMAT __attribute__((format(printf, 3, 4)))
void agent_log(const char *level, const char *event, const char *fmt, ...) LOG_FORMAT;
__attribute__((format(printf, 4, 5))) void module_log(const char *module, const char *level,
						      const char *event, const char *fmt, ...);
#define keeper_log(...) module_log("edgefwd", __VA_ARGS__)
#define ctl_log(...) module_log("ctl", __VA_ARGS__)
#define edged_log(...) module_log("edged", __VA_ARGS__)
#define monitor_log(...) module_log("monitor", __VA_ARGS__)
#define labels_log(...) module_log("edgelabels", __VA_ARGS__)
#define kube_log(...) module_log("edgekube", __VA_ARGS__)
/* For a library that passes its events to a callback. */
__attribute__((format(printf, 4, 0))) void
module_vlog(const char *level, const char *module, const char *event, const char *fmt, va_list ap);
/* Writes "program: text", for an error in the configuration or on the command line. */
void log_startup_error(const char *program, const char *text);

#endif
