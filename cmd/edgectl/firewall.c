/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Writes the command that opens a port in this machine's firewall. port_test.c decides whether the port is blocked. */
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/port_test.h"
#include "edge/os/run.h"
#include "edge/os/udp_connect.h"

#define RULESET_BYTES (4u << 20)
#define ASK_S 30 /* firewall-cmd starts slowly */

static void add_command(char buf[ECTL_TEXT_MAX], const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));
static void add_command(char buf[ECTL_TEXT_MAX], const char *fmt, ...)
{
	char command[ECTL_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(command, sizeof(command), fmt, ap);
	va_end(ap);
	if (strlen(buf) + strlen(command) + sizeof(" && ") <= ECTL_TEXT_MAX)
		stpcpy(stpcpy(buf + strlen(buf), buf[0] ? " && " : ""), command);
}

static bool has_line(const char *path, const char *pattern)
{
	return !run_quietly(ASK_S, (const char *const[]){"grep", "-qiE", pattern, path, NULL}, NULL,
			    0);
}

/* The result is valid until the next call. */
static const char *ports_text(const struct port_result *r, char separator)
{
	static char text[sizeof("65535-65535")];

	if (r->range.lo == r->range.hi)
		snprintf(text, sizeof(text), "%u", r->port);
	else
		snprintf(text, sizeof(text), "%u%c%u", r->range.lo, separator, r->range.hi);
	return text;
}

/* The rule is prepended, because an earlier rule may deny the port. */
static void add_ufw(const struct port_result *r, char buf[ECTL_TEXT_MAX])
{
	char rule[64], existing[64];

	if (!has_line("/etc/ufw/ufw.conf", "^ENABLED=.?yes"))
		return;
	/* With this setting, ufw drops all IPv6 packets. */
	if (!ip_is_v4(&r->addr) && has_line("/etc/default/ufw", "^IPV6=.?no"))
		add_command(buf, "sed -i 's/^IPV6=.*/IPV6=yes/' /etc/default/ufw && ufw reload");
	if (r->is_gossip)
		snprintf(rule, sizeof(rule), "allow in on %s to any port %u", r->interface,
			 r->port);
	else
		snprintf(rule, sizeof(rule), "allow %s/%s", ports_text(r, ':'), r->proto);
	/* ufw prepends no rule that it has already, even with another action. Adding the rule first replaces such a one. */
	snprintf(existing, sizeof(existing), "^### tuple ### [^ ]+ [^ ]+ %s ", ports_text(r, ':'));
	if (has_line("/etc/ufw/user.rules", existing))
		add_command(buf, "ufw %s && ufw delete %s", rule, rule);
	add_command(buf, "ufw prepend %s", rule);
}

/* Returns "" if firewalld is not running. The last answer is cached. */
static const char *zone_of(const char *interface)
{
	const char *const bound[] = {"firewall-cmd", "--get-zone-of-interface", interface, NULL};
	const char *const unbound[] = {"firewall-cmd", "--get-default-zone", NULL};
	static char asked[IFNAMSIZ] = "/", zone[128];

	if (strcmp(asked, interface) != 0 && run_quietly(ASK_S, bound, zone, sizeof(zone)) &&
	    run_quietly(ASK_S, unbound, zone, sizeof(zone)))
		zone[0] = 0;
	snprintf(asked, sizeof(asked), "%s", interface);
	zone[strcspn(zone, "\n")] = 0;
	return zone;
}

bool firewalld_allows(const struct port_result *r)
{
	char port[16];
	const char *zone = zone_of(r->interface);
	const char *const query[] = {"firewall-cmd", "--zone", zone, "--query-port", port, NULL};

	snprintf(port, sizeof(port), "%u/%s", r->port, r->proto);
	return !strcmp(zone, "trusted") || (zone[0] && !run_quietly(ASK_S, query, NULL, 0));
}

static void add_firewalld(const struct port_result *r, char buf[ECTL_TEXT_MAX])
{
	const char *zone = zone_of(r->interface);
	struct ip_addr source;
	char ports[64];

	if (!zone[0])
		return;
	if (r->backend && !ip_is_v4(&r->addr) && udp_source_towards(&ip_anywhere[1], &source))
		add_command(buf, "sed -i 's/^IPv6_rpfilter=.*/IPv6_rpfilter=no/' "
				 "/etc/firewalld/firewalld.conf && firewall-cmd --reload");
	if (r->is_gossip)
		snprintf(ports, sizeof(ports), "%u/udp --add-port=%u/tcp", r->port, r->port);
	else
		snprintf(ports, sizeof(ports), "%s/%s", ports_text(r, '-'), r->proto);
	add_command(buf, "firewall-cmd --zone=%s --add-port=%s", zone, ports);
	add_command(buf, "firewall-cmd --permanent --zone=%s --add-port=%s", zone, ports);
}

static const char *ruleset(void)
{
	const char *const list[] = {"nft", "--terse", "list", "ruleset", NULL};
	static char text[RULESET_BYTES];

	if (!text[0] && run_quietly(ASK_S, list, text, sizeof(text)))
		text[0] = 0;
	return text;
}

bool firewall_has_dnat(void)
{
	return strcasestr(ruleset(), "dnat");
}

struct chain {
	char family[8], table[64], name[64];
};

/* The rule is inserted, because a chain may end with a rule that rejects everything. */
static void add_chain(const struct port_result *r, const struct chain *c, char buf[ECTL_TEXT_MAX])
{
	if (!strcmp(c->table, "firewalld") ||
	    (strcmp(c->family, "inet") != 0 &&
	     strcmp(c->family, ip_is_v4(&r->addr) ? "ip" : "ip6") != 0))
		return;
	if (strcmp(c->family, "inet") != 0 && !strcmp(c->table, "filter") &&
	    !strcmp(c->name, "INPUT")) {
		if (!buf[0]) /* otherwise ufw or firewalld manages this chain of iptables */
			add_command(buf, "%stables -I INPUT -i %s -p %s --dport %s -j ACCEPT",
				    c->family, r->interface, r->proto, ports_text(r, ':'));
	} else if (r->is_gossip) {
		add_command(buf,
			    "nft insert rule %s %s %s iifname %s meta l4proto '{ tcp, udp }' th "
			    "dport %u accept",
			    c->family, c->table, c->name, r->interface, r->port);
	} else {
		add_command(buf, "nft insert rule %s %s %s %s dport %s accept", c->family, c->table,
			    c->name, r->proto, ports_text(r, '-'));
	}
}

/* A packet must pass every input chain. A chain that only bans certain sources needs no rule. */
static void add_nftables(const struct port_result *r, char buf[ECTL_TEXT_MAX])
{
	const char *text = ruleset();
	char line[ECTL_TEXT_MAX];
	bool is_input = false;
	struct chain c = {0};

	for (size_t len; *text; text += len + (text[len] == '\n')) {
		len = strcspn(text, "\n");
		snprintf(line, sizeof(line), "%.*s", (int)len, text);
		if (sscanf(line, "table %7s %63s", c.family, c.table) == 2 ||
		    sscanf(line, " chain %63s", c.name) == 1)
			is_input = false;
		is_input |= strstr(line, "type filter hook input") != NULL;
		if (!is_input || (strstr(line, "saddr") && !strstr(line, "saddr !=")))
			continue;
		if (strstr(line, "drop") || strcasestr(line, "reject") || strstr(line, "jump ") ||
		    strstr(line, "goto ")) {
			add_chain(r, &c, buf);
			is_input = false;
		}
	}
}

const char *firewall_rule(const struct port_result *r, char buf[ECTL_TEXT_MAX])
{
	size_t managed_len, len;

	buf[0] = 0;
	add_ufw(r, buf);
	add_firewalld(r, buf);
	managed_len = strlen(buf);
	add_nftables(r, buf);
	len = strlen(buf);
	if (len > managed_len)
		snprintf(buf + len, ECTL_TEXT_MAX - len, "  # also add it to the saved rules");
	return buf[0] ? buf : NULL;
}
