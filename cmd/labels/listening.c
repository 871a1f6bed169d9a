/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/listening.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/ip.h"

#define WORD_DIGITS 8

/* The kernel prints an address as 32-bit words in host order. */
static unsigned int families_of(const char *hex)
{
	struct ip_addr addr = {.b = {[10] = 0xff, [11] = 0xff}};
	size_t words = strlen(hex) / WORD_DIGITS;

	for (size_t i = 0; i < words; i++) {
		char digits[WORD_DIGITS + 1] = "";
		uint32_t word;

		memcpy(digits, hex + i * WORD_DIGITS, WORD_DIGITS);
		word = (uint32_t)strtoul(digits, NULL, 16);
		memcpy(addr.b + sizeof(addr.b) - (words - i) * sizeof(word), &word, sizeof(word));
	}
	if (ip_is_loopback(&addr))
		return 0;
	if (ip_is_v4(&addr))
		return LISTENING_V4;
	return ip_is_zero(&addr) ? LISTENING_V4 | LISTENING_V6 : LISTENING_V6;
}

/* A line is "N: ADDRESS:PORT ADDRESS:PORT STATE ...". */
static unsigned int read_table(int pid, const char *table, uint16_t port, unsigned int wanted)
{
	char path[64], line[256], addr[33], local_port[5], got_state[3];
	unsigned long state = table[0] == 't' ? TCP_LISTEN : TCP_CLOSE;
	unsigned int found = 0;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/net/%s", pid, table);
	f = wanted ? fopen(path, "re") : NULL;
	if (!f)
		return 0;
	while (found != wanted && fgets(line, sizeof(line), f)) {
		if (sscanf(line, "%*s %32[0-9A-F]:%4s %*s %2s", addr, local_port, got_state) != 3)
			continue;
		if (strtoul(got_state, NULL, 16) != state && state == TCP_LISTEN)
			break; /* listeners come before all connections */
		if (strtoul(got_state, NULL, 16) == state &&
		    (!port || strtoul(local_port, NULL, 16) == port))
			found |= families_of(addr) & wanted;
	}
	(void)fclose(f); /* it was only read */
	return found;
}

unsigned int listening_on(int pid, uint16_t port, unsigned int wanted)
{
	unsigned int found = read_table(pid, "udp", port, wanted & LISTENING_V4);

	found |= read_table(pid, "udp6", port, wanted & ~found);
	found |= read_table(pid, "tcp", port, wanted & ~found & LISTENING_V4);
	return found | read_table(pid, "tcp6", port, wanted & ~found);
}
