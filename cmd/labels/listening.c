/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/listening.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/ip.h"

#define WORD_DIGITS 8

/* The kernel prints an address as 32-bit words in host order. */
static bool is_loopback(const char *hex)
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
	return ip_is_loopback(&addr);
}

/* A line is "N: ADDRESS:PORT ADDRESS:PORT STATE ...". */
static bool table_has(int pid, const char *table, unsigned long state, uint16_t port)
{
	char path[64], line[256], addr[33], local_port[5], got_state[3];
	bool has = false;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/net/%s", pid, table);
	f = fopen(path, "re");
	if (!f)
		return false;
	while (!has && fgets(line, sizeof(line), f)) {
		if (sscanf(line, "%*s %32[0-9A-F]:%4s %*s %2s", addr, local_port, got_state) != 3)
			continue;
		if (strtoul(got_state, NULL, 16) == state)
			has = (!port || strtoul(local_port, NULL, 16) == port) &&
			      !is_loopback(addr);
		else if (state == TCP_LISTEN) /* listeners come before all connections */
			break;
	}
	(void)fclose(f); /* it was only read */
	return has;
}

bool listening_on(int pid, uint16_t port)
{
	return table_has(pid, "udp", TCP_CLOSE, port) || table_has(pid, "udp6", TCP_CLOSE, port) ||
	       table_has(pid, "tcp", TCP_LISTEN, port) || table_has(pid, "tcp6", TCP_LISTEN, port);
}
