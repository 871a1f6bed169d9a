/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/exposition.h - writes Prometheus's text format. For the metrics files of this folder. */
#ifndef CMD_MONITOR_EXPOSITION_H
#define CMD_MONITOR_EXPOSITION_H

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include "cmd/rpc/json.h"

#define GAUGE "gauge"
#define COUNTER "counter"

struct out {
	FILE *f;
	const char *name; /* of the family that is being written */
};

static inline void family(struct out *o, const char *name, const char *type, const char *help)
{
	o->name = name;
	fprintf(o->f, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static inline void put_escaped(FILE *f, const char *text)
{
	for (; *text; text++) {
		if (*text == '\n')
			fputs("\\n", f);
		else if (*text == '"' || *text == '\\')
			fprintf(f, "\\%c", *text);
		else
			fputc(*text, f);
	}
}

/* Pairs of label and value, NULL ends. */
static inline void sample(struct out *o, double value, ...) __attribute__((sentinel));
static inline void sample(struct out *o, double value, ...)
{
	const char *label;
	char sep = '{';
	va_list ap;

	fputs(o->name, o->f);
	va_start(ap, value);
	while ((label = va_arg(ap, const char *))) {
		fprintf(o->f, "%c%s=\"", sep, label);
		put_escaped(o->f, va_arg(ap, const char *));
		fputc('"', o->f);
		sep = ',';
	}
	va_end(ap);
	if (sep == ',')
		fputc('}', o->f);
	/* All digits of a counter; of a time, what was measured. */
	fprintf(o->f,
		value >= 1 && value < 1e17 && value == (double)(uint64_t)value ? " %.0f\n"
									       : " %.9g\n",
		value);
}

static inline double number(const json_t *j, const char *key)
{
	const json_t *v = json_object_get(j, key);

	return json_is_true(v) ? 1 : json_number_value(v);
}

/* "NODE/SERVICE/ADDR:PORT" is one label each. */
static inline void put_backend(struct out *o, const json_t *b, double value)
{
	sample(o, value, "service", ctl_text_of(b, "service"), "node", ctl_text_of(b, "node"),
	       "address", ctl_text_of(b, "addr"), NULL);
}

/* `services` maps the names of the exported services to their objects. */
void metrics_put_outcomes(struct out *o, const json_t *status, const json_t *services);

#endif
