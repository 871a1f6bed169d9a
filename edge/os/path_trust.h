/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/path_trust.h - whether only root and this process's user can change a program that it is asked to run. */
#ifndef EDGE_OS_PATH_TRUST_H
#define EDGE_OS_PATH_TRUST_H

#include <limits.h>
#include <stdbool.h>
#include <sys/stat.h>

#include "gossip/base/err.h"

/* may_be_sticky: a directory such as /tmp counts, because others cannot replace what is in it. */
bool path_is_trusted(const struct stat *st, bool may_be_sticky);
/* Checks each directory above an absolute path, and cuts the path down to the first one that fails.
 * -EPERM: others may write there, and ret_st describes it | stat's errno */
int path_trust_parents(char *path, struct stat *ret_st);
/* Resolves an absolute path, and checks the executable file and every directory above it. `key` starts the error's text. */
int path_trust_program(const char *key, const char *path, char ret_real[PATH_MAX], struct err *e);

#endif
