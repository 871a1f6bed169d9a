/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/config/machine.h - recognises a machine that was started from a copy of another node's disk.
 *
 * A copy has the original's WireGuard key, so its first handshake takes a tunnel from the original. The check
 * therefore uses local facts only, and both daemons run it before they touch the network.
 *
 * File     STATE_DIR/machine, written by edged; one fact per line:
 *            key HEX        a hash of node.key, or of the WireGuard public key of a managed mesh
 *            mac ADDRESS    the permanent address of a network card that is up; on a machine without such a
 *                           card, the address of the interface that has an `ip` below
 *            ip ADDRESS     the source address of a default route, or the endpoint, on an Ethernet interface
 * Rule     A machine is a copy if it has a key of the file, but no mac and no ip of the file.
 *          Without the file (first start, upgrade, restored keys) no machine is a copy.
 * Threads  re-entrant; the calls block on the disk, and send no packet
 */
#ifndef CMD_CONFIG_MACHINE_H
#define CMD_CONFIG_MACHINE_H

#include "cmd/config/conf.h"

#define MACHINE_FILE "machine"
#define MACHINE_FACTS_MAX 4096 /* bytes; further network cards are left out */
#define MACHINE_TEXT_MAX 480

/* The lines of the file. The text starts with a newline, so that every line stands between two. */
struct machine_facts {
	char text[MACHINE_FACTS_MAX];
};

/* The rule above. */
bool machine_facts_are_copy(const struct machine_facts *recorded, const struct machine_facts *now);

/* Applies the rule to this machine. For a copy, ret_text says why it stays out and what to do. */
bool machine_is_copy(const struct conf *c, char ret_text[MACHINE_TEXT_MAX]);

/* Writes the file if the facts have changed. Keeps the file while the machine has no address.
 * 0 | a negative errno of the write, which leaves the old file */
int machine_record(const struct conf *c);

#endif
