/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/kube/follow.h - the main loop of edgekube. */
#ifndef CMD_KUBE_FOLLOW_H
#define CMD_KUBE_FOLLOW_H

#include "cmd/config/conf.h"

/* `conf` names the node and the API server. ready_file may be NULL. Returns only if it cannot begin. */
int kube_follow(const struct conf *conf, const char *ready_file, struct err *e);

#endif
