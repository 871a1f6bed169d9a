/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdio.h>

#include "cmd/edgectl/edgectl.h"

#define BAR_MAX 40

static void show_slots(const msgpack_object *hook)
{
	uint64_t runs = ectl_uint(hook, "runs");

	for (size_t i = 0; i < ectl_count(hook, "slots"); i++) {
		const msgpack_object *s = ectl_at(hook, "slots", i);
		uint64_t below_ns = ectl_uint(s, "below_ns"), n = ectl_uint(s, "runs");
		int bar = runs ? (int)((double)n * BAR_MAX / (double)runs + 0.5) : 0;

		printf("  %10llu .. %10llu ns  %12llu  %5.1f %%  %.*s\n",
		       (unsigned long long)below_ns / 2, (unsigned long long)below_ns - 1,
		       (unsigned long long)n, runs ? 100.0 * (double)n / (double)runs : 0.0,
		       bar < BAR_MAX ? bar : BAR_MAX, "########################################");
	}
}

static void show(const msgpack_object *r)
{
	if (ectl_bool(r, "is_on"))
		ectl_line("timing is on: each program times one packet in %llu",
			  ectl_uint(r, "every"));
	else
		ectl_line("timing is off%s", ectl_count(r, "hooks")
						     ? "; these samples are from the last run"
						     : "; start it with edgectl hist on");
	for (size_t i = 0; i < ectl_count(r, "hooks"); i++) {
		const msgpack_object *h = ectl_at(r, "hooks", i);

		putchar('\n');
		ectl_line("%s: %llu runs, mean %llu ns, 50 %% below %llu ns, 99 %% below %llu ns",
			  ectl_str(h, "hook"), ectl_uint(h, "runs"), ectl_uint(h, "mean_ns"),
			  ectl_uint(h, "p50_below_ns"), ectl_uint(h, "p99_below_ns"));
		show_slots(h);
	}
}

const struct ectl_command ectl_hist_commands[] = {
	{.noun = "hist",
	 .verb = "on",
	 .method = "hist.on",
	 .help = "Start timing this node's BPF programs. Earlier samples are discarded.",
	 .example = "edgectl hist on --every 100",
	 .option = {{"every", "N", "time one packet in N (default: 1000)", ECTL_PARAM(every)}},
	 .show = ectl_show_text},
	{.noun = "hist",
	 .verb = "off",
	 .method = "hist.off",
	 .help = "Stop timing. The samples are kept.",
	 .example = "edgectl hist off",
	 .show = ectl_show_text},
	{.noun = "hist",
	 .verb = "show",
	 .method = "hist.show",
	 .help = "Show a histogram of the time per packet for each BPF program.",
	 .example = "edgectl hist show",
	 .show = show},
	{0},
};
