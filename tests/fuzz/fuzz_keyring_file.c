/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The key ring's file. A refusal must have a message, and an accepted file must leave a key to encrypt with. */
#include <sodium.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "gossip/crypto/keyring.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_log(void *arg, const char *level, const char *event, const char *fmt, va_list ap)
{
	char text[300];

	(void)arg;
	(void)level;
	(void)event;
	(void)vsnprintf(text, sizeof(text), fmt, ap);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint8_t key[SEAL_KEY_BYTES] = {7};
	static struct node_key *self;
	char path[64];
	struct keyring_config cfg = {.path = path, .cluster = "fuzz", .say = on_log};
	int fd = memfd_create("keyring", MFD_CLOEXEC);
	struct keyring *ring = NULL;
	struct err e = {0};

	if (!self && (sodium_init() < 0 || node_key_from_seed(key, &self) < 0))
		abort();
	if (fd < 0 || fchmod(fd, 0600) || write(fd, data, size) != (ssize_t)size ||
	    seal_new(key, cfg.cluster, self, 1, &cfg.seal) < 0)
		abort();
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	cfg.self = self;
	if (keyring_open(&cfg, &ring, &e) ? !e.text[0] : seal_key_count(cfg.seal) == 0)
		abort();
	keyring_close(ring);
	seal_free(cfg.seal);
	close(fd);
	return 0;
}
