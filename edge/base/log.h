/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/log.h - one line per event on stderr, for journald: `level module event key=value`.
 *
 * level: "debug", "info", "warn", "error". Events and keys: docs/reference/log-events.md. fmt may be "". Each function stands for a module.
 * Limits    a line is cut at LOG_LINE_MAX bytes; of the agent's, LOG_LINES_PER_S a second are written and the rest counted, for
 *           what it says may depend on what others send
 * Threads   the agent's from one thread alone
 */
#ifndef EDGE_BASE_LOG_H
#define EDGE_BASE_LOG_H

#define LOG_LINE_MAX 2048
#define LOG_LINES_PER_S 200

#define LOG_FORMAT __attribute__((format(printf, 3, 4)))
void agent_log(const char *level, const char *event, const char *fmt, ...) LOG_FORMAT;
void keeper_log(const char *level, const char *event, const char *fmt, ...) LOG_FORMAT;
void ctl_log(const char *level, const char *event, const char *fmt, ...) LOG_FORMAT;
void edged_log(const char *level, const char *event, const char *fmt, ...) LOG_FORMAT;
void monitor_log(const char *level, const char *event, const char *fmt, ...) LOG_FORMAT;

#endif
