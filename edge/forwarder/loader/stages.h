/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/stages.h - connects the hooks of a loaded object to its stages (bpf/prog/dp_stages.h). */
#ifndef EDGE_FORWARDER_LOADER_STAGES_H
#define EDGE_FORWARDER_LOADER_STAGES_H

#include <bpf/libbpf.h>

bool dp_is_stage(const char *prog);
int dp_stages_connect(const struct bpf_object *obj); /* 0 or a negative errno */

#endif
