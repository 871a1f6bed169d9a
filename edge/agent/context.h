/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/context.h - what every part of the agent uses. For edge/agent/ alone. */
#ifndef EDGE_AGENT_CONTEXT_H
#define EDGE_AGENT_CONTEXT_H

#include "edge/agent/internal.h"

uint64_t agent_now_ms(const struct agent *a);
uint64_t agent_unix_ms(void);
#define AGENT_ID_TEXT (2 * NODE_ID_BYTES + 1)
void agent_id_text(const struct node_id *id, char text[AGENT_ID_TEXT]);
const char *agent_node_name(const struct agent *a, const struct node_id *id,
			    char buf[MODEL_NAME_MAX]);
/* NULL: it is not in there, or w is NULL. */
struct route_node *agent_world_node(const struct world *w, const struct node_id *id);
int agent_node_cmp(const void *x, const void *y); /* for qsort(): the order of world.node */

/* Compute soon: at once if urgent, else within AGENT_COALESCE_MS. */
void agent_kick(struct agent *a, bool is_urgent);
/* Send what direct calls into the core queued, hear what happened. Harmless inside an event. */
void agent_pump(struct agent *a);
int agent_put_node(struct agent *a, bool is_urgent);

/* An event for `edgectl events`. who NULL: nobody in particular. kind is a static text. Returns the event, so that more can be
 * filled in; NULL: there is no loop yet, and what the store remembers is no news. */
__attribute__((format(printf, 5, 6))) struct report_event *
agent_say(struct agent *a, const char *kind, const struct node_id *who, const char *what,
	  const char *fmt, ...);

/* Replaces DIR/NAME by renaming, without waiting for the disk. 0 or a negative errno. */
int agent_file_replace(const char *dir, const char *name, const uint8_t *buf, size_t len);

/* One of a->open_handles is closed. With the last one the agent ends. */
void agent_handle_closed(struct agent *a);

#endif
