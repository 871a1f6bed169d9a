/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/config/share_check.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "edge/agent/agent.h"
#include "edge/os/interface_of.h"

static bool is_public(const struct conf *c, const char *name)
{
	for (size_t i = 0; i < c->public_count; i++)
		if (!fnmatch(c->public_if[i], name, 0))
			return true;
	return false;
}

int share_check(const struct conf *c, struct err *e)
{
	char name[IFNAMSIZ], text[IP_TEXT_MAX];

	for (size_t i = 0; i < c->share_count; i++) {
		int rc = interface_of_address("[edge] share", &c->share[i], name, e);

		if (rc == -EADDRNOTAVAIL && agent_address_is_followed(c->state_dir, &c->share[i]))
			continue;
		if (rc)
			return rc;
		if (strcmp(name, "lo") != 0 && !is_public(c, name))
			return err_set(e, -EINVAL,
				       "[edge] share: %s is on %s, which is not a public "
				       "interface; add 'public = %s'",
				       ip_text(&c->share[i], text), name, name);
	}
	return 0;
}
