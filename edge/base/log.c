/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/log.h"

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

void module_vlog(const char *level, const char *module, const char *event, const char *fmt,
		 va_list ap)
{
	char line[LOG_LINE_MAX];

	log_format(line, fmt, ap);
	fprintf(stderr, "%s %s %s%s%s\n", level, module, event, line[0] ? " " : "", line);
}

/* May one more line of this second be written? */
static int is_within_limit(void)
{
	static uint64_t window_s, lines, dropped;
	struct timespec now = {0};

	(void)clock_gettime(CLOCK_MONOTONIC, &now); /* always there */
	if ((uint64_t)now.tv_sec != window_s) {
		if (dropped)
			fprintf(stderr, "warn agent log_suppressed lines=%llu\n",
				(unsigned long long)dropped);
		window_s = (uint64_t)now.tv_sec;
		lines = dropped = 0;
	}
	if (++lines <= LOG_LINES_PER_S)
		return 1;
	dropped++;
	return 0;
}

void agent_log(const char *level, const char *event, const char *fmt, ...)
{
	va_list ap;

	if (!is_within_limit())
		return;
	va_start(ap, fmt);
	module_vlog(level, "agent", event, fmt, ap);
	va_end(ap);
}

void module_log(const char *module, const char *level, const char *event, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	module_vlog(level, module, event, fmt, ap);
	va_end(ap);
}

void log_startup_error(const char *program, const char *text)
{
	char line[LOG_LINE_MAX];

	fprintf(stderr, "%s: %s\n", program, log_printable(text, line));
}
