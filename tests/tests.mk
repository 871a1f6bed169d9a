# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The tests, the lab's tools and the test variants of the daemons. The Makefile includes this file.

# The benchmarks link the simulator too.
SIM_LIB  := $(patsubst %.c,$(OUT)/%.o,$(sort $(wildcard tests/sim/sim_*.c)))
include tests/bench/bench.mk
include tests/lib/fast_build.mk

# The lab's QUIC server needs a library that nothing else does; without it tests/net/forwarding/test_quic_migration.sh skips.
QUIC_PKGS := libngtcp2 libngtcp2_crypto_gnutls gnutls
TOOLS    := $(patsubst tests/lab/%.c,$(OUT)/lab/%,$(filter-out $(if $(shell pkg-config --exists $(QUIC_PKGS) 2>/dev/null && echo y),,tests/lab/quicecho.c),$(sort $(wildcard tests/lab/*.c))))

# edged with long failure timers, which most end-to-end tests run. It starts the edgemon and edgectl that are beside it.
LONG_TIMERS_OBJ := $(addprefix $(OUT)/long-timers/,gossip/core/detector/probe.o edge/prober/path.o)
TOOLS    += $(OUT)/lab/long-timers/edged $(OUT)/lab/long-timers/edgemon $(OUT)/lab/long-timers/edgectl
# edged with records that crash it: tests/net/failover/test_crash_quarantine.sh.
TOOLS    += $(OUT)/lab/edged-poison
# A black box through the core again: tests/sim/replay.c.
TOOLS    += $(OUT)/lab/replay

# Both daemons of the next ABI, for tests/net/upgrades/test_next_map_abi.sh: all that says a number, compiled with another one.
NEXT_ABI := $(shell expr 1 + $$(awk '$$2 == "DP_ABI_VERSION" { print $$3 }' bpf/abi/dp_abi.h))
NEXT_OBJ := $(patsubst %.c,$(OUT)/next/%.o,$(shell grep -rlE --include='*.c' 'DP_ABI_VERSION|include "bpf/dp\.skel\.h"' edge))
TOOLS    += $(OUT)/lab/next/edged $(OUT)/lab/next/edgefwd
# edgefwd that takes this kernel for one without tcx, and by that the release before it: tests/net/hosts/test_other_tc_programs.sh.
TOOLS    += $(OUT)/lab/clsact/edgefwd
# edgefwd whose programs take a fiftieth of a second for one: tests/net/forwarding/test_late_replies.sh.
TOOLS    += $(OUT)/lab/fast/edgefwd
# edged that speaks other versions of the protocol, lowest and highest, for tests/net/upgrades/test_protocol_versions.sh.
TOOLS    += $(OUT)/lab/speaks-1-2/edged $(OUT)/lab/speaks-2-3/edged
# The labs of one run share verified BPF programs through this library. ASan does not allow preloading.
TOOLS    += $(if $(SAN),,$(OUT)/lab/program_pool.so)

TEST_LIB := $(patsubst %.c,$(OUT)/%.o,$(filter-out %.bpf.c,$(sort $(wildcard tests/lib/*.c))))
SUMS_SKEL := $(OUT)/tests/lib/reason_sums.skel.h
MODEL    := $(patsubst %.c,$(OUT)/%.o,$(sort $(wildcard tests/model/*.c)))
GOSSIP_LIB := $(OUT)/tests/sim/libgossip.a
UNIT     := $(patsubst tests/%.c,$(OUT)/tests/%,$(sort $(wildcard tests/unit/*/test_*.c)))
SIM      := $(patsubst tests/%.c,$(OUT)/tests/%,$(sort $(wildcard tests/sim/test_*.c)))
BPFT     := $(patsubst tests/%.c,$(OUT)/tests/%,$(sort $(wildcard tests/bpf/test_*.c)))
FUZZ     := $(patsubst tests/%.c,$(OUT)/tests/%,$(sort $(wildcard tests/fuzz/fuzz_*.c)))
NET      := $(sort $(wildcard tests/net/*/test_*.sh))
FEATURES := $(patsubst tests/net/%/,%,$(sort $(dir $(wildcard tests/net/*/test_*.sh))))
# On Debian's own kernel; they take longest, so they begin first.
VM       := $(sort $(wildcard tests/vm/test_*.sh))
PLATFORM := $(sort $(wildcard tests/platforms/test_*.sh))
REQUIRE  ?= bpf,net

RUN := tests/lib/run.sh

# The decoders, the core and the shells again under ASan and UBSan.
ASAN_OUT   := build/address,undefined
# Not those that count how often or how fast, nor one thing after the other: the nemeses take the same ways. make asan has all.
MEASURES   := $(addprefix $(OUT)/tests/sim/test_,spread false regions membership failure reach join large)
ASAN_TESTS := $(if $(SAN),,$(patsubst $(OUT)/%,$(ASAN_OUT)/%,$(UNIT) $(filter-out $(MEASURES),$(SIM))))
# These idle jobs build what later tests need. They follow $(PLATFORM), whose packages must be installed before other tests use apt.
BUILDS := tests/lib/test_release_builds.sh $(if $(SAN),,tests/lib/test_sanitizer_build.sh)

# Every test, as an argument of $(RUN). A test is long if it needs the sanitizer build, or if its source has a comment line
# "Long: why". All others are quick, so each test is in exactly one of `make test` and `make test-long`.
TESTS  := $(foreach c,layers headers lint,check-$(c)=tests/lib/check_$(c).sh) \
          tests/lib/test_lint_history.sh tests/lib/test_build_flags.sh tests/lib/test_case_filter.sh tests/lib/test_package.sh tests/bench/test_page.sh tests/bench/test_routes.sh tests/bpf/test_budgets.py tests/bpf/test_release.sh tests/lib/test_version.sh tests/lib/test_problem_reporters.sh tests/lib/test_downgrade_keys.sh tests/ansible/test_files.sh $(VM) $(PLATFORM) $(BUILDS) $(NET) $(SIM) $(BPFT) $(UNIT) $(addprefix fuzz=,$(FUZZ)) $(ASAN_TESTS)
LONG_RE := ^(\#|/\*| \*) Long: .
MARKED := $(patsubst %.c,$(OUT)/%,$(shell grep -rlE --include='test_*' '$(LONG_RE)' tests))
LONG   := $(filter $(MARKED) $(ASAN_TESTS),$(TESTS))
QUICK  := $(filter-out $(LONG),$(TESTS))
programs_of = $(filter $(OUT)/%,$(subst =, ,$(1:tests/bpf/test_release.sh=$(OUT)/tests/bpf/compare_release)))

.PHONY: lab demo test test-long test-platforms test-vm check check-quick check-long check-unit check-sim check-bpf check-net check-feature check-vm check-layers check-headers \
        fuzz fuzz-replay asan lint format bpf-stats model sim sim-cuts sim-false sim-regions sim-region-nemesis

lab: ## build the product, the lab's tools and the test variants of the daemons
# The time of this file tells tests/lab/lab.sh whether the variants are as new as the product.
lab: $(PROGS) $(TOOLS)
	@touch $(OUT)/lab/built

demo: ## bring up a three-region mesh on this machine and show a failover (ARGS=--once: end by itself)
demo: deps
	$(Q)$(MAKE) --no-print-directory lab
	$(Q)OUT=$(OUT) tests/lab/demo.sh $(ARGS)

test: ## install what is missing, build, lint, run the quick tests (ALL=1: those of test-long too, in the same run)
# In a run of all tests, lint is an idle job, so that the tests need not wait for it.
test: deps
	$(Q)$(MAKE) --no-print-directory $(if $(ALL),test-deps $(BENCH_SKEL),lint) lab $(call programs_of,$(if $(ALL),$(TESTS),$(QUICK)))
	$(Q)$(MAKE) --no-print-directory $(if $(ALL),check ALSO='lint=tests/lib/lint.sh $(ALSO)',check-quick) REQUIRE=bpf,net

# Each test installs what it needs, and reports a failure to do so. But each run of apt costs ten CPU seconds, so a run of
# all tests first installs their packages together, beside the build.
.PHONY: test-deps
test-deps:
	-$(Q)packaging/deps.sh /usr/lib/frr/bgpd:frr chromium:chromium promtool:prometheus /usr/include/pcre2.h:libpcre2-dev \
		/usr/lib/$$(gcc -print-multiarch)/faketime/libfaketimeMT.so.1:libfaketime aarch64-linux-gnu-ld:binutils-aarch64-linux-gnu \
		$(if $(filter __x86_64__,$(CC_MACROS)),qemu-system-x86_64:qemu-system-x86) depmod:kmod cpio:cpio ansible-lint:ansible-lint

test-long: ## all other tests: sanitizers, emulated kernels, long simulations, soaks, slow scenarios, lint of the history
test-long: deps
	$(Q)$(MAKE) --no-print-directory check-long REQUIRE=bpf,net

test-platforms: ## emulated network cards, Debian 13 with its kernel, and an emulated arm64 machine; not in CI (ONLY=cards, kernel, dist, debian13 or arm64; VM_CACHE=folder for downloads)
	$(Q)tests/platforms/run.sh $(ONLY)

# KUBERNETES=tests/kubernetes/test_x.sh runs one script.
KUBERNETES := $(sort $(wildcard tests/kubernetes/test_*.sh))
.PHONY: test-kubernetes
test-kubernetes: ## real Kubernetes clusters in the lab, with the programs on PATH or from conda-forge (KUBE_CACHE=folder for downloads)
test-kubernetes: deps
	$(Q)tests/kubernetes/programs.sh >/dev/null
	$(Q)$(MAKE) --no-print-directory lab
	$(Q)JOBS=$(or $(JOBS),1) TEST_TIMEOUT=$(or $(TEST_TIMEOUT),1800) OUT=$(OUT) $(RUN) $(KUBERNETES)

.PHONY: test-ansible
test-ansible: ## the Ansible role and the cloud-init example on bare Debian machines; not in CI (ONLY=guide, upgrade, changes, summaries or cloud_init; CODENAME=trixie)
test-ansible: lab
	$(Q)rc=0; for name in $(or $(ONLY),guide upgrade changes summaries cloud_init); do OUT=$(OUT) tests/ansible/test_$$name.sh || rc=1; done; exit $$rc

# The long scripts start first, so that short tests fill the end of the run. .ci/run names further scripts in ALSO.
check: ## the tests of both targets in one run, without make deps and make lint
check: lab $(call programs_of,$(TESTS)) $(BENCH_SKEL)
	$(Q)REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $(filter-out $(ASAN_TESTS),$(LONG)) $(ALSO) $(QUICK) $(ASAN_TESTS)
check-quick: lab $(call programs_of,$(QUICK))
	$(Q)REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $(QUICK)
# The emulated machine runs the programs of tests/bpf, and clang-tidy reads the benchmark's skeletons.
check-long: lab $(call programs_of,$(LONG)) $(BPFT) $(BENCH_SKEL)
	$(Q)REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $(LONG)

check-unit: ## unit tests only (T=name or T='*part*' selects cases, also in check-sim and check-bpf)
check-unit: all $(UNIT)
	$(Q)OUT=$(OUT) $(RUN) $(UNIT)
check-sim: ## simulator tests only
check-sim: $(SIM)
	$(Q)OUT=$(OUT) $(RUN) $(SIM)
check-bpf: ## BPF programs through BPF_PROG_TEST_RUN
check-bpf: $(BPFT)
	$(Q)REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $(BPFT)
check-net: ## end to end in network namespaces (NET=tests/net/forwarding/test_icmp.sh runs one)
check-net: lab
	$(Q)REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $(NET)
ifeq ($(filter check-feature,$(MAKECMDGOALS)),check-feature)
ifneq ($(or $(filter-out $(FEATURES),$(F)),$(if $(F),,none)),)
$(error check-feature: got F=$(F), expected one or more of: $(FEATURES))
endif
endif
check-feature: ## the end-to-end tests of one feature, quick and long (F=layer2; the features are the folders of tests/net)
check-feature: lab
	$(Q)REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $(filter $(foreach f,$(F),tests/net/$(f)/%),$(NET))
MINUTES ?= 10
SOAK_        := KIND=failover python3 -B tests/fleet
SOAK_failover := $(SOAK_)
SOAK_fleet   := KIND=fleet python3 -B tests/fleet
SOAK_deploys := KIND=deploys python3 -B tests/fleet
SOAK_layer2  := tests/net/layer2/test_soak.sh
SOAK_lines   := tests/net/failover/test_bad_lines.sh
SOAK_flows   := tests/net/forwarding/test_flow_tables.sh soak
SOAK_sabotage := KIND=sabotage python3 -B tests/fleet
ifeq ($(SOAK_$(KIND))$(filter soak,$(MAKECMDGOALS)),soak)
$(error soak: got KIND=$(KIND), want KIND=deploys, KIND=failover, KIND=fleet, KIND=flows, KIND=layer2, KIND=lines, KIND=sabotage or no KIND)
endif
soak: ## traffic during failures, generated layouts and faults (KIND=fleet), deployments (KIND=deploys), VIP takeovers (KIND=layer2), bad lines (KIND=lines), full flow tables (KIND=flows) or sabotage (KIND=sabotage): MINUTES (10), SEED
soak: lab
	$(Q)OUT=$(OUT) MINUTES=$(MINUTES) $(if $(SEED),SEED=$(SEED)) $(SOAK_$(KIND))
.PHONY: soak
check-vm: ## on Debian's own kernel, emulated (VM=tests/vm/test_x.sh runs one)
check-vm: lab $(BPFT)
	$(Q)REQUIRE=$(REQUIRE) OUT=$(OUT) $(RUN) $(VM)
check-layers: ## nothing pure calls a clock, a socket, a log ...
check-layers: $(LIB_OBJ) $(CTL_OBJ)
	$(Q)OUT=$(OUT) tests/lib/check_layers.sh
check-headers: ## every header compiles alone; dp_abi.h without hidden padding, for both targets
	$(Q)OUT=$(OUT) tests/lib/check_headers.sh
fuzz-replay: ## seeds of every decoder through the fuzz targets
fuzz-replay: $(FUZZ)
	$(Q)OUT=$(OUT) $(RUN) $(foreach f,$(FUZZ),fuzz=$(f))

# New inputs that find something new are kept in build/fuzz/NAME, what fails in build/fuzz.
FUZZ_S  ?= 60
INSTALL_CLANG_RUNTIME := packaging/deps.sh /usr/lib/llvm-22/lib/clang/22/include/fuzzer:libclang-rt-22-dev
FUZZ_OF := $(patsubst $(OUT)/tests/fuzz/fuzz_%,%,$(FUZZ))
fuzz: ## libFuzzer on each decoder for FUZZ_S seconds (60; F=name: one)
	$(Q)$(INSTALL_CLANG_RUNTIME)
	$(Q)$(MAKE) --no-print-directory CC=clang-22 SAN=fuzzer-no-link,address,undefined CFLAGS="-O1 -g -w" fuzz-run
.PHONY: fuzz-run
fuzz-run: $(addprefix $(OUT)/fuzz/,$(or $(F),$(FUZZ_OF)))
	$(Q)for f in $(or $(F),$(FUZZ_OF)); do \
		mkdir -p build/fuzz/$$f; \
		$(OUT)/fuzz/$$f -max_total_time=$(FUZZ_S) -artifact_prefix=build/fuzz/$$f- -print_final_stats=1 \
			build/fuzz/$$f tests/fuzz/fuzz_$$f.in >build/fuzz/$$f.log 2>&1 || \
			{ tail -60 build/fuzz/$$f.log; echo "not ok fuzz $$f"; exit 1; }; \
		echo "ok     fuzz $$f: $$(awk '/number_of_executed_units/ { print $$2 }' build/fuzz/$$f.log) inputs"; \
	done

.PHONY: asan-build
asan-build: $(BPF_SKEL)
ifeq ($(SAN),)
	$(Q)$(if $(filter clang-22,$(CC)),$(INSTALL_CLANG_RUNTIME))
	$(Q)$(MAKE) --no-print-directory SAN=address,undefined CFLAGS="-O1 -g1" asan-tests
endif
.PHONY: asan-tests
asan-tests: $(UNIT) $(filter-out $(MEASURES),$(SIM))
asan: ## unit and simulator tests under ASan and UBSan
	$(Q)$(if $(filter clang-22,$(CC)),$(INSTALL_CLANG_RUNTIME))
	$(Q)$(MAKE) --no-print-directory SAN=address,undefined CFLAGS="-O1 -g1" check-unit check-sim

test-vm: ## run CMD='...' on Debian's own kernel, emulated (SYSTEMD=1: under systemd; LIMIT=seconds, 600); how: tests/vm/vm.sh
test-vm: export VM_COMMAND := $(value CMD)
test-vm:
	$(Q)tests/vm/vm.sh $(if $(SYSTEMD),--systemd) --seconds '$(or $(LIMIT),600)' "$$VM_COMMAND"

# What is compiled is what is looked at: generated headers must be there.
lint: ## formatting and static checks; clang-tidy and shellcheck over the lines newer than commit BASE (HEAD~1)
lint: $(BPF_SKEL) $(BENCH_SKEL) $(SUMS_SKEL)
	$(Q)OUT=$(OUT) tests/lib/lint.sh $(BASE)

format: ## let clang-format and black decide
	$(Q)clang-format -i $$(git ls-files '*.c' '*.h')
	$(Q)black -q $$(git ls-files '*.py')
	$(Q)tests/lib/check_bpf_work.py --write

SEEDS ?= 1000
model: ## programs against the reference model: SEEDS worlds, a thousand frames each (SEED=n: the first; else by the clock)
model: $(OUT)/tests/bpf/test_model
	$(Q)SEEDS=$(SEEDS) SEED=$(or $(SEED),$$(date +%s)) $(OUT)/tests/bpf/test_model

.PHONY: compare-release
compare-release: ## programs against those of release 6c5eb43, on the model's worlds (SEEDS and SEED as for model)
compare-release: $(OUT)/tests/bpf/compare_release
	$(Q)SEEDS=$(SEEDS) SEED=$(or $(SEED),$$(date +%s)) OUT=$(OUT) tests/bpf/test_release.sh

# From FIRST on (1); the nemesis goes on after a failure and names every seed that failed.
sim: ## the long simulation: SEEDS seeds from FIRST on, nemesis and anti-entropy
sim: $(OUT)/tests/sim/test_nemesis $(OUT)/tests/sim/test_records
	$(Q)SEEDS=$(SEEDS) FIRST=$(or $(FIRST),1) $(OUT)/tests/sim/test_nemesis
	$(Q)SEEDS=$(SEEDS) FIRST=$(or $(FIRST),1) $(OUT)/tests/sim/test_records

.PHONY: sim-changes
sim-changes: ## random commands, crashes and partitions on three agents: SEEDS seeds from FIRST on, or one SEED (STORY=1 prints each step)
sim-changes: $(OUT)/tests/unit/agent/test_agent_changes
	$(Q)SEEDS=$(SEEDS) FIRST=$(or $(FIRST),1) $<

sim-cuts: ## partial, one-way and flapping cuts between regions, with and without summaries: NODES (1000), CUT_S (600), SEED (1)
sim-cuts: $(OUT)/tests/sim/test_cuts
	$(Q)T='test_cut_*' NODES=$(or $(NODES),1000) CUT_S=$(or $(CUT_S),600) SEED=$(or $(SEED),1) $<

sim-region-nemesis: ## the same mayhem between regions that know summaries of each other: SEEDS seeds from FIRST on
sim-region-nemesis: $(OUT)/tests/sim/test_region_nemesis
	$(Q)SEEDS=$(SEEDS) FIRST=$(or $(FIRST),1) $(OUT)/tests/sim/test_region_nemesis

NODE_HOURS ?= 24
sim-false: ## how often the simulator takes a healthy node for dead: NODE_HOURS each, at several losses, with slow nodes (ROW=10: 1 % loss, regions)
sim-false: $(OUT)/tests/sim/test_false
	$(Q)$(if $(ROW),ROW=$(ROW)) NODE_HOURS=$(NODE_HOURS) $(OUT)/tests/sim/test_false

N ?= 1000
CHANGES ?= 20
LOSS ?= 1
SLOW ?= 0
sim-regions: ## N nodes in 20 regions with summaries between them, simulated, LOSS % lost, SLOW % slow: how long CHANGES take, what they cost
sim-regions: $(OUT)/tests/bench/region_sim
	$(Q)$(OUT)/tests/bench/region_sim $(N) $(CHANGES) $(LOSS) $(SLOW)

bpf-stats: ## instructions and verifier effort of each program
bpf-stats: $(BPF_SKEL)
	$(Q)OUT=$(OUT) tests/bpf/stats.sh

# Sanitizers do not change the BPF programs, which take long to compile.
ifneq ($(SAN),)
$(OUT)/bpf/dp.bpf.o: FORCE
	$(Q)$(MAKE) -s --no-print-directory SAN= OUT=build/std build/std/bpf/dp.bpf.o
	@mkdir -p $(@D)
	$(Q)cp -pu build/std/bpf/dp.bpf.o $@
endif
$(OUT)/next/bpf/dp.bpf.o $(OUT)/tests/bench/bench.bpf.o build/arm64-unoptimised/bpf/dp.bpf.o: BPF_CFLAGS += $(FAST_BPF_CFLAGS)
$(OUT)/next/bpf/dp.bpf.o: bpf/dp.bpf.c Makefile
	$(call say,BPF,$< of the next ABI)
	@mkdir -p $(@D)
	$(Q)$(CLANG) $(BPF_CFLAGS) -DDP_ABI_VERSION=$(NEXT_ABI) -MMD -MP -MF $(@:.o=.d) -c $< -o $@
$(OUT)/next/%.o: %.c Makefile $(OUT)/next/bpf/dp.skel.h
	$(call say,CC,$< of the next ABI)
	@mkdir -p $(@D)
	$(Q)$(CC) -iquote $(OUT)/next $(ALL_CFLAGS) -DDP_ABI_VERSION=$(NEXT_ABI) -MMD -MP -c $< -o $@
$(OUT)/long-timers/%.o: %.c Makefile
	$(call say,CC,$< with long timers)
	@mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) -DFAILURE_TIMER_FACTOR=8 -MMD -MP -c $< -o $@
$(OUT)/lab/long-timers/edged: $(OUT)/cmd/daemon/main.o $(OUT)/tests/variants/explain.o $(LONG_TIMERS_OBJ) $(OUT)/libedge.a
	$(LINK) -Wl,--wrap=verdict_examine
$(OUT)/lab/long-timers/edgemon $(OUT)/lab/long-timers/edgectl: $(OUT)/lab/long-timers/%: $(OUT)/%
	@mkdir -p $(@D)
	$(Q)ln -f $< $@
$(OUT)/lab/speaks-%/version_built.o: tests/variants/speaks.c Makefile
	@mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) -DSPEAKS='$(subst -,$(,),$*)' -MMD -MP -c $< -o $@
$(OUT)/lab/speaks-%/edged: $(OUT)/lab/speaks-%/version_built.o $(OUT)/cmd/daemon/main.o $(LONG_TIMERS_OBJ) $(OUT)/libedge.a
	$(LINK)
$(OUT)/lab/next/edged: $(OUT)/cmd/daemon/main.o $(NEXT_OBJ) $(OUT)/libedge.a
	$(LINK)
$(OUT)/lab/next/edgefwd: $(OUT)/cmd/forwarder/main.o $(NEXT_OBJ) $(OUT)/libedge.a
	$(LINK)
$(OUT)/lab/clsact/edgefwd: $(OUT)/cmd/forwarder/main.o $(OUT)/tests/variants/no_tcx.o $(OUT)/libedge.a
	$(LINK) -Wl,--wrap=dp_kernel_probe
$(OUT)/lab/fast/edgefwd: $(OUT)/cmd/forwarder/main.o $(OUT)/tests/variants/fast_clock.o $(OUT)/libedge.a
	$(LINK) -Wl,--wrap=clock_getres
$(OUT)/lab/program_pool.so: tests/variants/program_pool.c $(wildcard tests/lib/bpf_keep.[ch] tests/lib/bpf_table.[ch])
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) -fPIC -shared -o $@ $(filter %.c,$^) -lbpf -lsodium -lcmocka
POISON_HOOKS := model_service_decode agent_vips_judge route_compute_from plan_diff plan_replay mapw_apply
$(OUT)/lab/edged-poison: $(OUT)/cmd/daemon/main.o $(OUT)/tests/variants/poison.o $(LONG_TIMERS_OBJ) $(OUT)/libedge.a
	$(LINK) $(addprefix -Wl$(,)--wrap=,$(POISON_HOOKS))
# An archive, so that a test that fakes the gossip core does not get the real one with these.
$(GOSSIP_LIB): $(OUT)/tests/sim/blackbox_play.o $(OUT)/tests/sim/sim_check.o
	@rm -f $@
	$(Q)ar rcs $@ $^
$(OUT)/lab/replay: $(OUT)/tests/sim/replay.o $(GOSSIP_LIB) $(OUT)/libedge.a
	$(LINK)
$(OUT)/lab/sealflood: $(OUT)/tests/lab/sealflood.o $(OUT)/libedge.a
	$(LINK)
$(OUT)/lab/tcprog: $(OUT)/tests/lab/tcprog.o $(OUT)/libedge.a
	$(LINK)
$(OUT)/lab/quicecho: TOOL_LIBS = $(shell pkg-config --libs $(QUIC_PKGS))
$(OUT)/lab/%: $(OUT)/tests/lab/%.o
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $^ $(TOOL_LIBS)

# Test cases compile four times as fast without optimisation. The product, the fixtures and the simulator keep it.
CASE_CFLAGS = -O0 -U_FORTIFY_SOURCE $(ASAN_CALLS)
$(OUT)/tests/unit/%.o $(OUT)/tests/bpf/%.o: ALL_CFLAGS += $(CASE_CFLAGS)
# clang's versions of these warnings also object to short initialisers, to enums in arithmetic and to strings over several lines.
ifneq ($(filter __clang__,$(CC_MACROS)),)
$(OUT)/tests/%.o: ALL_CFLAGS += -Wno-conversion -Wno-missing-field-initializers -Wno-string-concatenation
endif
ifeq ($(CC) $(OUT),gcc $(ASAN_OUT))
# ASan makes the same checks through calls. Calls compile faster and run slower, which suits code that runs briefly.
ASAN_CALLS := --param asan-instrumentation-with-call-threshold=0
$(foreach d,cmd edge/forwarder edge/health edge/ipc edge/maps edge/os tests/lib,$(OUT)/$(d)/%.o): ALL_CFLAGS += $(CASE_CFLAGS)
# These cases run long.
$(foreach t,plan route tables verdict,$(OUT)/tests/unit/edge/test_$(t)%o): CASE_CFLAGS =
endif
# They are many: the faster linker, if it is there.
TEST_LD := $(if $(wildcard /usr/bin/ld.gold),-fuse-ld=gold)
$(OUT)/tests/%: ALL_LDFLAGS += $(TEST_LD)
# tests/lib/case_filter.c applies T=pattern.
CMOCKA := -lcmocka -Wl,--wrap=_cmocka_run_group_tests
$(OUT)/tests/unit/%: $(OUT)/tests/unit/%.o $(TEST_LIB) $(GOSSIP_LIB) $(OUT)/libedge.a
	$(LINK) $(CMOCKA) $(TEST_LIBS)
$(OUT)/tests/unit/agent/test_agent_health: TEST_LIBS = -Wl,--wrap=signals_pulse,--wrap=agent_put,--wrap=agent_host_read,--wrap=verdict_examine,--wrap=check_see
$(OUT)/tests/unit/agent/test_agent_endpoints: TEST_LIBS = -Wl,--wrap=udp_source_towards
$(OUT)/tests/unit/agent/test_agent_traffic: TEST_LIBS = -Wl,--wrap=stats_reasons,--wrap=stats_backend,--wrap=stats_svc
$(OUT)/tests/unit/agent/test_agent_poison: TEST_LIBS = -Wl,--wrap=route_compute_from
$(OUT)/tests/unit/agent/test_agent_tiers: TEST_LIBS = -Wl,--wrap=agent_log
$(addprefix $(OUT)/tests/unit/agent/test_agent_,changes history): TEST_LIBS = -Wl,--wrap=agent_unix_ms,--wrap=agent_log
$(OUT)/tests/unit/store/test_store_disk: TEST_LIBS = -Wl,--wrap=read
$(OUT)/tests/unit/cmd/test_watchdog: TEST_LIBS = -Wl,--wrap=pthread_cond_timedwait
$(OUT)/tests/unit/cmd/test_monitor_sandbox: TEST_LIBS = -lseccomp
$(OUT)/tests/sim/%: $(OUT)/tests/sim/%.o $(SIM_LIB) $(TEST_LIB) $(GOSSIP_LIB) $(OUT)/libedge.a
	$(LINK) $(CMOCKA)
$(OUT)/tests/bpf/%: $(OUT)/tests/bpf/%.o $(TEST_LIB) $(OUT)/libedge.a
	$(LINK) $(CMOCKA)
$(OUT)/tests/bpf/test_model $(OUT)/tests/bpf/compare_release: $(MODEL)
# sweep_steps.h includes a skeleton.
$(BPFT:=.o): | $(BPF_SKEL)
$(OUT)/tests/lib/bpf_fixture.o: $(SUMS_SKEL)
# A fuzz target and the replay main; `make fuzz` links the same object to libFuzzer.
$(OUT)/tests/fuzz/%: $(OUT)/tests/fuzz/%.o $(OUT)/tests/fuzz/replay_main.o $(GOSSIP_LIB) $(OUT)/libedge.a
	$(LINK)
$(OUT)/tests/fuzz/fuzz_kube $(OUT)/fuzz/kube: PKG_LIBS += -lcurl
$(OUT)/fuzz/%: $(OUT)/tests/fuzz/fuzz_%.o $(GOSSIP_LIB) $(OUT)/libedge.a
	$(call say,LD,$@)
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS) -fsanitize=fuzzer,address,undefined -o $@ $^ $(PKG_LIBS)
