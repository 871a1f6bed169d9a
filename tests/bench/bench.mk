# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The benchmarks. tests/tests.mk includes this file.

BENCH_SKEL := $(OUT)/tests/bench/bench.skel.h $(OUT)/tests/bench/live.skel.h
BENCH_QUERIES := $(OUT)/tests/bench/query_cost $(OUT)/tests/bench/card.bpf.o

.PHONY: bench bench-gossip bench-failover bench-limits bench-page
bench-page: ## measure this commit, and rewrite the figures of the benchmarks page and the README (about 30 minutes on an idle machine; B=queries or emulated: only that part)
bench-page: deps
	$(Q)$(MAKE) --no-print-directory lab $(BENCH_QUERIES) $(if $(B),,$(OUT)/tests/bench/region_sim)
	$(Q)OUT=$(OUT) tests/bench/page.py $(B)

bench: ## nanoseconds per packet, live packets, the mesh: ratios to peers in one run (B=prog runs one part)
bench: lab
	$(Q)$(MAKE) --no-print-directory bench-build
	$(Q)OUT=$(OUT) tests/bench/run.sh $(B)

bench-gossip: ## gossip: 50 daemons on loopback beside serf, then simulated meshes (B=real, sim or curve: one part)
bench-gossip: lab
	$(Q)$(MAKE) --no-print-directory bench-gossip-build
	$(Q)OUT=$(OUT) tests/bench/gossip.sh $(B)

bench-failover: ## failures in the lab, and how fast routes follow (B=kill: one row, EVENTS=n of each, 30)
bench-failover: lab
	$(Q)$(MAKE) --no-print-directory bench-failover-build
	$(Q)OUT=$(OUT) tests/bench/failover/run.sh $(B)

bench-limits: ## the end-to-end scripts that have limits on rates and delays, one at a time and with those limits
bench-limits: lab
	$(Q)SPEED_LIMITS=1 JOBS=1 REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $$(grep -lw speed_limit $(NET))

BENCH := $(addprefix $(OUT)/tests/bench/,bench_prog bench_live udprtt)
# edged with a stamp on what gossip tells it.
GOSSIP_HOOKS := agent_event gossip_core_join gossip_loop_open
$(OUT)/tests/bench/edged: $(OUT)/cmd/daemon/main.o $(OUT)/tests/bench/gossip_hook.o $(OUT)/libedge.a
	$(LINK) $(addprefix -Wl$(,)--wrap=,$(GOSSIP_HOOKS))
$(OUT)/tests/bench/gossip_bench: $(addprefix $(OUT)/tests/bench/gossip_,bench.o edged.o serf.o)
	$(LINK)
$(OUT)/tests/bench/gossip_sim: $(OUT)/tests/bench/gossip_sim.o $(SIM_LIB) $(OUT)/libedge.a
	$(LINK)
$(OUT)/tests/bench/region_sim: $(OUT)/tests/bench/region_sim.o $(SIM_LIB) $(OUT)/libedge.a
	$(LINK)
# The agent on its own, with members that are made up.
ROUTES_HOOKS := gossip_core_member_count gossip_core_member_at gossip_core_member_get
$(OUT)/tests/bench/failover/routes: $(OUT)/tests/bench/failover/routes.o $(OUT)/libedge.a
	$(LINK) $(addprefix -Wl$(,)--wrap=,$(ROUTES_HOOKS))
.PHONY: bench-failover-build
bench-failover-build: $(OUT)/tests/bench/failover/routes
BENCH_GOSSIP := $(addprefix $(OUT)/tests/bench/,edged gossip_bench gossip_sim)
.PHONY: bench-gossip-build
bench-gossip-build: $(BENCH_GOSSIP)
.PHONY: bench-build
bench-build: $(BENCH) $(BENCH_QUERIES)
$(OUT)/tests/bench/query_cost: $(OUT)/tests/bench/query_cost.o
	$(LINK)
$(OUT)/tests/bench/bench_prog.o $(OUT)/tests/bench/bench_live.o: | $(BENCH_SKEL)
$(OUT)/tests/bench/bench_prog: $(OUT)/tests/bench/bench_peer.o $(OUT)/tests/bench/bench_cpus.o
$(BENCH): $(OUT)/tests/bench/%: $(OUT)/tests/bench/%.o $(OUT)/tests/bench/world.o $(OUT)/libedge.a
	$(LINK)
