/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/pages.h - what is behind each path, made from what edged says. Blocking: PAGES_ANSWER_S at most for each question.
 *
 * Memory    the text is the caller's to free
 * Errors    negative errno with a sentence in e
 */
#ifndef CMD_MONITOR_PAGES_H
#define CMD_MONITOR_PAGES_H

#include <stddef.h>

#include "cmd/rpc/client.h"

#define PAGES_ANSWER_S 5
#define PAGES_EVENTS 300

struct pages_source {
	struct ctl_client
		*client; /* a lasting connection to edged; NULL: connect to `path` for each page */
	const char *path;
};

int pages_metrics(const struct pages_source *source, char **ret_text, size_t *ret_len,
		  struct err *e);
int pages_status(const struct pages_source *source, char **ret_text, size_t *ret_len,
		 struct err *e);
int pages_events(const struct pages_source *source, char **ret_text, size_t *ret_len,
		 struct err *e);
int pages_history(const struct pages_source *source, char **ret_text, size_t *ret_len,
		  struct err *e);
int pages_changes(const struct pages_source *source, char **ret_text, size_t *ret_len,
		  struct err *e);

#endif
