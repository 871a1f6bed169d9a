/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A damaged apply journal. The input is a list of changes to an empty journal: three bytes of offset and one of value each.
 * The journal must open, and its entries must be within their bounds. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "edge/agent/journal/apply_journal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char dir[] = "/tmp/edge-journal-XXXXXX", path[64];

static void remove_dir(void)
{
	(void)rmdir(dir);
}

static void check_entry(const struct poison_entry *e)
{
	if (e->key_len > sizeof(e->key) || e->value_len > sizeof(e->value) ||
	    e->former_len > sizeof(e->former))
		abort();
}

static void open_and_check(void)
{
	struct poison *p;

	if (poison_open(dir, &p, NULL) || poison_count(p) > POISON_HELD_MAX ||
	    poison_suspect_count(p) > POISON_FRESH_MAX)
		abort();
	for (size_t i = 0; i < poison_count(p); i++)
		check_entry(poison_at(p, i));
	for (size_t i = 0; i < poison_suspect_count(p); i++)
		check_entry(poison_suspect_at(p, i));
	poison_close(p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	off_t bytes;
	int fd;

	if (!path[0] && (!mkdtemp(dir) || atexit(remove_dir)))
		abort();
	snprintf(path, sizeof(path), "%s/applying", dir);
	open_and_check();
	fd = open(path, O_WRONLY | O_CLOEXEC);
	bytes = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
	if (bytes <= 0)
		abort();
	for (; size >= 4; data += 4, size -= 4)
		if (pwrite(fd, data + 3, 1, (data[0] << 16 | data[1] << 8 | data[2]) % bytes) != 1)
			abort();
	close(fd);
	open_and_check();
	unlink(path);
	return 0;
}
