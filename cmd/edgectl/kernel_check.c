/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/edgectl/kernel_check.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <zlib.h>

#include "edge/forwarder/loader/kernel.h"
#include "edge/os/kernel_version.h"
#include "edge/os/run.h"

#define CONFIG_LINE_MAX 4096 /* the longest lines hold a kernel command line of 2,048 bytes */
#define ADVICE "Use a kernel that has it. docs/reference/requirements.md lists what edge needs."

/* docs/reference/requirements.md has the same list. */
static const struct option {
	const char *name;
	const char *purpose;	 /* NULL: every node needs the option */
	const char *alternative; /* an option that makes this one unnecessary */
	const char *program;	 /* a program that makes it unnecessary */
} options[] = {
	{.name = "CONFIG_BPF_SYSCALL"},
	{.name = "CONFIG_BPF_JIT"},
	{.name = "CONFIG_DEBUG_INFO_BTF"},
	{.name = "CONFIG_CGROUP_BPF", .alternative = "CONFIG_SOCK_CGROUP_DATA"},
	/* CONFIG_NET_XGRESS provides tcx. */
	{.name = "CONFIG_NET_SCH_INGRESS", .alternative = "CONFIG_NET_XGRESS"},
	{.name = "CONFIG_NET_CLS_BPF", .alternative = "CONFIG_NET_XGRESS"},
	{.name = "CONFIG_WIREGUARD",
	 .purpose = "the tunnels, unless wireguard-go is installed",
	 .program = "wireguard-go"},
	{.name = "CONFIG_TUN", .purpose = "wireguard-go", .alternative = "CONFIG_WIREGUARD"},
	{.name = "CONFIG_LWTUNNEL_BPF", .purpose = "detours, and an edge's calls to its own VIPs"},
	{.name = "CONFIG_IP_MULTIPLE_TABLES", .purpose = "IPv4 detours"},
	{.name = "CONFIG_IPV6_MULTIPLE_TABLES", .purpose = "IPv6 detours"},
	{.name = "CONFIG_INET_DIAG", .purpose = "finding the TCP sockets of applications"},
	{.name = "CONFIG_INET_UDP_DIAG", .purpose = "finding the UDP sockets of applications"},
	{.name = "CONFIG_BPF_EVENTS", .purpose = "outbound traffic"},
	{.name = "CONFIG_PACKET", .purpose = "layer 2 mode and floating addresses"},
	{.name = "CONFIG_SECCOMP_FILTER", .purpose = "the status page and metrics"},
};
#define OPTION_COUNT (sizeof(options) / sizeof(options[0]))

/* zlib reads plain files too. Returns NULL if the system does not publish the options. */
static gzFile open_config(const char *release)
{
	gzFile config = gzopen("/proc/config.gz", "re");
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "/boot/config-%s", release);
	if (!config)
		config = gzopen(path, "re");
	snprintf(path, sizeof(path), "/lib/modules/%s/config", release);
	return config ? config : gzopen(path, "re");
}

/* Does the line build the option into the kernel, or as a module? The name may be NULL. */
static bool enables(const char *line, const char *name)
{
	size_t length = name ? strlen(name) : 0;

	return name && !strncmp(line, name, length) && line[length] == '=' &&
	       (line[length + 1] == 'y' || line[length + 1] == 'm');
}

/* Returns false if the options are unknown. Every kernel that runs edgectl on a network has CONFIG_NET. */
static bool read_config(const char *release, bool is_present[OPTION_COUNT])
{
	gzFile config = open_config(release);
	char line[CONFIG_LINE_MAX];
	bool is_config = false;

	if (!config)
		return false;
	while (gzgets(config, line, sizeof(line))) {
		is_config |= enables(line, "CONFIG_NET");
		for (size_t i = 0; i < OPTION_COUNT; i++)
			is_present[i] |= enables(line, options[i].name) ||
					 enables(line, options[i].alternative);
	}
	return gzclose(config) == Z_OK && is_config;
}

static bool is_installed(const char *program)
{
	const char *const argv[] = {program, "--version", NULL};
	struct err e;

	return program && !run_program(argv, NULL, NULL, 0, &e);
}

/* Returns false if an option that every node needs is missing. */
static bool check_options(const char *release, kernel_finding_cb cb, void *arg)
{
	bool is_present[OPTION_COUNT] = {false}, is_usable = true;

	if (!read_config(release, is_present))
		return true;
	for (size_t i = 0; i < OPTION_COUNT; i++) {
		const struct option *o = &options[i];
		struct kernel_finding f = {.is_fatal = !o->purpose, .advice = ADVICE};

		if (is_present[i] || is_installed(o->program))
			continue;
		snprintf(f.text, sizeof(f.text), "the kernel lacks %s, which edge needs for %s",
			 o->name, o->purpose ? o->purpose : "forwarding");
		cb(&f, arg);
		is_usable &= !f.is_fatal;
	}
	return is_usable;
}

static bool check_bpf(kernel_finding_cb cb, void *arg)
{
	struct kernel_finding f = {.advice = "Run `sudo edgectl doctor`.",
				   .text = "the kernel's BPF features were not tried, because that "
					   "requires root"};
	struct dp_kernel kernel;
	struct err e;

	if (geteuid() == 0) {
		if (!dp_kernel_probe(&kernel, &e))
			return true;
		f.is_fatal = true;
		f.advice = "See docs/reference/requirements.md.";
		snprintf(f.text, sizeof(f.text), "%s", e.text);
	}
	cb(&f, arg);
	return false;
}

static void check_version(const struct utsname *name, kernel_finding_cb cb, void *arg)
{
	struct kernel_finding f = {.advice =
					   "Check that your distribution has corrected the fault, "
					   "or upgrade to Linux " KERNEL_OLDEST " or newer."};

	if (!kernel_is_too_old(name))
		return;
	snprintf(f.text, sizeof(f.text),
		 "kernel %s may have a fault in redirects from routes (CVE-2023-53338)",
		 name->release);
	cb(&f, arg);
}

bool kernel_check(kernel_finding_cb cb, void *arg)
{
	struct utsname name = {0};
	bool is_usable;

	(void)uname(&name); /* fails only for a bad pointer */
	is_usable = check_options(name.release, cb, arg) && check_bpf(cb, arg);
	check_version(&name, cb, arg);
	return is_usable;
}
