/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/privacy.h"

#include <string.h>

#include "edge/model/model.h"

bool model_field_is_public(uint8_t kind, const char *name)
{
	static const char *const shown[] = {"ports",	 "weight",	     "standby",	 "outbound",
					    "max_conns", "max_client_conns", "draining", "drained",
					    "until",	 "action",	     "seconds",	 "removed"};

	for (size_t i = 0; i < sizeof(shown) / sizeof(shown[0]); i++)
		if (!strcmp(name, shown[i]))
			return true;
	return kind == MODEL_KIND_SERVICE && strcmp(name, "check") != 0;
}
