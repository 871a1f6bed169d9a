/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/privacy.h - which values the status page may show. The page needs no login, and also shows all problems. Pure. */
#ifndef EDGE_MODEL_PRIVACY_H
#define EDGE_MODEL_PRIVACY_H

#include <stdbool.h>
#include <stdint.h>

/* `name` is a field of edge/model/object.h. A new field is private, unless it belongs to a service. */
bool model_field_is_public(uint8_t kind, const char *name);

#endif
