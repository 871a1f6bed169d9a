/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A file that declares things. Faults come with sentences; what is good, written down, is read as the same. */
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cmd/files/declared.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_fd(int fd, struct declared *d, char path[64])
{
	struct err e = {0};

	snprintf(path, 64, "/proc/self/fd/%d", fd);
	if (declared_read(d, path, &e) && !e.text[0])
		abort();
	if (d->fault_count && !d->faults)
		abort();
	for (const char *p = d->faults; p && *p; p++)
		if ((unsigned char)*p < ' ' && *p != '\n')
			abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct declared first = {0}, second = {0};
	char path[2][64];
	int fd = memfd_create("declared", MFD_CLOEXEC), again;
	FILE *f;

	if (fd < 0 || write(fd, data, size) != (ssize_t)size)
		abort();
	read_fd(fd, &first, path[0]);
	again = memfd_create("again", MFD_CLOEXEC);
	f = fdopen(again, "w");
	if (!f)
		abort();
	declared_write(f, first.thing, first.count);
	if (fflush(f))
		abort();
	read_fd(again, &second, path[1]);
	if (second.fault_count || second.count != first.count)
		abort();
	for (size_t i = 0; i < first.count; i++)
		if (!model_declared_same(&first.thing[i], &second.thing[i]))
			abort();
	declared_free(&first);
	declared_free(&second);
	fclose(f);
	close(fd);
	return 0;
}
