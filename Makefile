# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Builds and installs the product; tests/tests.mk has the tests. Each variant has its own folder: build/std, build/address,undefined, ...
# `make help` lists the targets; V=1 shows the commands.

.DEFAULT_GOAL := all
.DELETE_ON_ERROR:
.SUFFIXES:
MAKEFLAGS += --no-builtin-rules
# One job for each CPU, unless -j says otherwise.
ifeq ($(MAKELEVEL)$(filter -j%,$(MAKEFLAGS)),0)
MAKEFLAGS += -j$(shell nproc)
endif

VERSION := $(shell packaging/version.sh)
PREFIX  ?= /usr/local
DESTDIR ?=
SAN     ?=
WERROR  ?= $(if $(CI),-Werror)

CC     := $(or $(shell packaging/compiler.sh),gcc)
# It compiles the BPF programs.
CLANG  := clang
OUT    := build/$(if $(SAN),$(SAN),std)
BIN    := $(OUT)

# A new program needs its name here, its objects in a rule at the end of this file, and a page in docs/man.
PRODUCT := edged edgefwd edgectl edgemon edgelabels edgekube edgeproxy

# Debian 12 calls it msgpack, later releases msgpack-c.
MSGPACK    := $(if $(shell pkg-config --exists msgpack 2>/dev/null && echo y),msgpack,msgpack-c)
# Distributions differ in these libraries, so `make stage` links them statically. Their licences must permit that without further
# duties, which rules out the LGPL. BUNDLED_DEBS has the Debian packages with their licences; uthash is only a header.
BUNDLED      := libbpf libuv $(MSGPACK) sqlite3 libsodium inih jansson
BUNDLED_DEBS := libbpf-dev libuv1-dev libmsgpack-dev libsqlite3-dev libsodium-dev libinih-dev libjansson-dev uthash-dev
BUNDLED_LIBS := $(shell pkg-config --libs $(BUNDLED) 2>/dev/null)
# These have the same names everywhere. packaging/deb/control lists their packages.
SHARED     := libmnl libacl
PKGS_LOADED := libcurl # by the program when it needs it: edge/health/libcurl.h
PKG_CFLAGS := $(shell pkg-config --cflags $(BUNDLED) $(SHARED) $(PKGS_LOADED) 2>/dev/null)
PKG_LIBS   := $(BUNDLED_LIBS) $(shell pkg-config --libs $(SHARED) 2>/dev/null) -lelf -lz -lm -lresolv

WARN   := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wconversion $(WERROR)
CFLAGS ?= -O2 -g
# Hardening is added to any CFLAGS and LDFLAGS, unless the compiler already has it on. Fortified calls need optimisation.
OPT_CFLAGS := $(if $(filter -O%,$(CFLAGS)),,-O2 )$(CFLAGS)
CC_MACROS  := $(shell $(CC) $(OPT_CFLAGS) -dM -E -x c /dev/null 2>/dev/null | cut -d' ' -f2)
unless_macro = $(if $(filter $(1),$(CC_MACROS)),,$(2))
HARDEN_CFLAGS := $(strip $(call unless_macro,__PIE__,-fPIE) $(if $(SAN),, \
                 $(call unless_macro,__SSP_STRONG__ __SSP_ALL__,-fstack-protector-strong) \
                 $(if $(filter __OPTIMIZE__,$(CC_MACROS)),$(call unless_macro,_FORTIFY_SOURCE,-D_FORTIFY_SOURCE=3))))
HARDEN_LDFLAGS := -pie -Wl,-z,relro,-z,now,-z,noexecstack
# Without its option, GCC lets {0} clear only a union's first member. clang clears all of it, but warns where a float is a condition.
LANGUAGE_CFLAGS := -std=gnu23 $(if $(filter __clang__,$(CC_MACROS)),-Wno-float-conversion,-fzero-init-padding-bits=all)
# Only a recipe that compiles expands this, so `make deps` needs no compiler.
CC_IS_NEW := $(shell packaging/compiler.sh '$(CC)')
require_compiler = $(if $(CC_IS_NEW),,$(error got the compiler '$(CC)' ($(or $(shell $(CC) -dumpversion 2>/dev/null),not installed)), \
                   expected GCC 16 or clang 22, or newer. `make deps` installs clang-22))
# A program ends where a sanitizer finds something, so that its test fails.
ALL_CFLAGS = $(require_compiler)$(OPT_CFLAGS) $(HARDEN_CFLAGS) $(WARN) $(LANGUAGE_CFLAGS) -D_GNU_SOURCE -iquote . -iquote $(OUT) \
             $(if $(SAN),-fsanitize=$(SAN) -fno-sanitize-recover=undefined -fno-omit-frame-pointer) $(PKG_CFLAGS)
ALL_LDFLAGS = $(LDFLAGS) $(HARDEN_LDFLAGS) $(if $(SAN),-fsanitize=$(SAN))
# The BPF programs use the kernel headers and the memory barriers of the machine that CC compiles for.
ARCH_INC := $(shell $(CC) -print-sysroot 2>/dev/null)/usr/include/$(shell $(CC) -print-multiarch 2>/dev/null || gcc -print-multiarch)
# Before version 18, clang calls C23 "2x".
BPF_CFLAGS := -std=gnu2x -O2 -g -Wall -Wenum-compare-conditional $(WERROR) -target bpf -mcpu=v3 \
              $(if $(filter __x86_64__,$(CC_MACROS)),-D__TARGET_ARCH_x86) -iquote . -I$(ARCH_INC)

Q := $(if $(V),,@)
, := ,
say = $(if $(V),,@printf '  %-7s %s\n' '$(1)' '$(2)')

LIB_SRC  := $(filter-out cmd/%/main.c cmd/proxy/% cmd/edgectl/%,$(sort $(wildcard \
            $(foreach d,gossip store edge cmd,$(d)/*.c $(d)/*/*.c $(d)/*/*/*.c))))
LIB_OBJ  := $(LIB_SRC:%.c=$(OUT)/%.o)
CTL_OBJ  := $(patsubst %.c,$(OUT)/%.o,$(sort $(wildcard cmd/edgectl/*.c)))
BPF_SRC  := $(sort $(wildcard bpf/*.bpf.c))
BPF_SKEL := $(BPF_SRC:bpf/%.bpf.c=$(OUT)/bpf/%.skel.h)
PROGS    := $(addprefix $(BIN)/,$(PRODUCT))

.PHONY: all deps install stage install-bundled deb tarball image dist check-deb clean help FORCE

all: ## build the programs
all: $(PROGS)

deps: ## install what is missing (apt, as root)
	$(Q)packaging/deps.sh

install: ## install into DESTDIR and PREFIX
install: $(PROGS)
	install -d $(addprefix $(DESTDIR)$(PREFIX)/,sbin bin share/man/man5 share/man/man8 share/doc/edge lib/systemd/system \
		lib/systemd/system-generators lib/sysusers.d share/bash-completion/completions $(ZSH_DIR))
	install -m 755 $(filter-out %/edgectl,$(PROGS)) $(DESTDIR)$(PREFIX)/sbin
	install -m 755 $(BIN)/edgectl $(DESTDIR)$(PREFIX)/bin
	install -m 644 docs/man/*.5 $(DESTDIR)$(PREFIX)/share/man/man5
	install -m 644 $(PRODUCT:%=docs/man/%.8) $(DESTDIR)$(PREFIX)/share/man/man8
	for p in edge.conf edge.services; do echo ".so man5/$$p.5" > $(DESTDIR)$(PREFIX)/share/man/man8/$$p.8; done
	echo ".so man8/edgectl.8" > $(DESTDIR)$(PREFIX)/share/man/man8/edge.8
	install -m 644 README.md CHANGELOG.md LICENSE packaging/edge.conf.example $(DESTDIR)$(PREFIX)/share/doc/edge
	for f in $(DOC_FILES); do install -D -m 644 $$f $(DESTDIR)$(PREFIX)/share/doc/edge/$$f || exit; done
	install -m 644 packaging/edgectl.completion $(DESTDIR)$(PREFIX)/share/bash-completion/completions/edgectl
	install -m 644 packaging/edgectl.completion $(DESTDIR)$(PREFIX)/$(ZSH_DIR)/_edgectl
	install -m 644 packaging/edge.sysusers $(DESTDIR)$(PREFIX)/lib/sysusers.d/edge.conf
	install -m 755 packaging/edge-generator $(DESTDIR)$(PREFIX)/lib/systemd/system-generators
	for u in packaging/*.service packaging/*.socket; do sed 's,@PREFIX@,$(PREFIX),g' $$u > $(DESTDIR)$(PREFIX)/lib/systemd/system/$$(basename $$u); done
# These keep their paths, so that the links in the manual work.
DOC_FILES = $(shell find docs packaging/ansible packaging/cloud-init ! -type d ! -name '.*') packaging/fail2ban.conf packaging/floating-hook.example packaging/prometheus/edge.rules.yml packaging/grafana/edge.json
# Where Debian's zsh looks.
ZSH_DIR = share/zsh/$(if $(filter /usr,$(PREFIX)),vendor-completions,site-functions)

# Portable programs are built with Debian 12's libraries. Another architecture or a newer Debian needs a copy of them.
HOST_ARCH := $(shell dpkg --print-architecture 2>/dev/null)
ARCH      := $(HOST_ARCH)
IS_CROSS  := $(filter-out $(HOST_ARCH),$(ARCH))$(shell . /etc/os-release; [ "$$ID" != debian ] || [ "$$VERSION_ID" = 12 ] || echo y)
SYSROOT   := /
DEB       = build/edge_$(VERSION)_$(ARCH).deb
TARBALL   = build/edge_$(VERSION)_$(ARCH).tar.gz
IMAGE     = build/edge_$(VERSION)_$(ARCH).image.tar
stage_into = rm -rf $(1) && $(MAKE) -s stage DESTDIR=$(abspath $(1)) PREFIX=$(2)

# The programs are linked each time and beside DESTDIR, so they have the current libraries, and two builds do not meet.
stage: ## like install, but with portable, stripped programs and their libraries' licences (ARCH=amd64 or arm64)
	$(if $(DESTDIR),,$(error stage: DESTDIR is empty, expected a folder))
	$(Q)rm -rf $(DESTDIR:/=).programs
	$(Q)+umask 022 && $(if $(IS_CROSS),packaging/cross_make.sh $(ARCH),$(MAKE) -s) install-bundled \
		BIN=$(DESTDIR:/=).programs DESTDIR=$(DESTDIR) PREFIX=$(PREFIX) VERSION=$(VERSION)
	$(Q)rm -r $(DESTDIR:/=).programs
install-bundled: ALL_LDFLAGS += -s
install-bundled: PKG_LIBS := -Wl,-Bstatic $(patsubst -luv,$(filter -luv%,$(shell pkg-config --libs libuv-static 2>/dev/null)),$(BUNDLED_LIBS)) \
                             -Wl,-Bdynamic $(filter-out $(BUNDLED_LIBS),$(PKG_LIBS))
install-bundled: install
	packaging/licenses.sh $(SYSROOT) $(BUNDLED_DEBS) > $(DESTDIR)$(PREFIX)/share/doc/edge/THIRD-PARTY-LICENSES
stage deb tarball image: $(if $(IS_CROSS),,$(PROGS))

deb: ## build/edge_VERSION_ARCH.deb, for Debian 12 and 13
	$(Q)+$(call stage_into,$(DEB).root,/usr)
	$(Q)packaging/deb/build.sh $(DEB).root $(VERSION) $(ARCH) $(DEB)
	$(Q)rm -r $(DEB).root
tarball: ## build/edge_VERSION_ARCH.tar.gz, with an installer for other systems that have glibc and systemd
	$(Q)+$(call stage_into,$(TARBALL).root,/usr/local)
	$(Q)packaging/tarball/build.sh $(TARBALL).root $(VERSION) $(ARCH) $(TARBALL)
	$(Q)rm -r $(TARBALL).root
image: ## build/edge_VERSION_ARCH.image.tar, a container image for containerd, Docker and Podman
	$(Q)+$(call stage_into,$(IMAGE).root,/usr)
	$(Q)packaging/image/build.sh $(IMAGE).root $(VERSION) $(ARCH) $(IMAGE) $(if $(IS_CROSS),cross)
	$(Q)rm -r $(IMAGE).root
dist: ## build/dist: the package, the tarball and the image for amd64 and arm64, the Helm chart, and their checksums
dist: $(if $(IS_CROSS),,$(PROGS))
	$(Q)rm -rf build/dist build/dist.new && mkdir -p build/dist.new
	$(Q)+for arch in amd64 arm64; do name=build/dist.new/edge_$(VERSION)_$$arch; \
		$(MAKE) -s deb tarball image ARCH=$$arch VERSION=$(VERSION) DEB=$$name.deb TARBALL=$$name.tar.gz IMAGE=$$name.image.tar || exit; done
	$(Q)packaging/helm/build.sh $(VERSION) build/dist.new/edge_$(VERSION).chart.tgz
	$(Q)cd build/dist.new && sha256sum edge_* > SHA256SUMS
	$(Q)mv build/dist.new build/dist && ls build/dist/*
check-deb: ## Debian's own checks of the package
check-deb: deb
	$(Q)packaging/deps.sh lintian:lintian
	$(Q)lintian --allow-root --fail-on error,warning $(DEB)

clean: ## remove build/
	rm -rf build

help: ## this list
	@sed -n 's/^\([a-z-]*\):.*## /\1\t/p' $(filter-out %.d,$(MAKEFILE_LIST)) | expand -t 16

$(OUT)/%.o: %.c Makefile
	$(call say,CC,$<)
	@mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) -MMD -MP -c $< -o $@
# Only the files that include a skeleton wait for the BPF compiler.
$(patsubst %.c,$(OUT)/%.o,$(shell grep -rlE --include='*.c' 'include ".*\.skel\.h"' cmd edge tests)): | $(BPF_SKEL)

# One object holds the version. The file $(OUT)/version changes only when the version does.
$(OUT)/edge/base/version.o: ALL_CFLAGS += -DEDGE_VERSION='"$(VERSION)"'
$(OUT)/edge/base/version.o: $(OUT)/version
$(OUT)/version: FORCE
	$(if $(VERSION),,$(error packaging/version.sh printed no version))
	@mkdir -p $(@D)
	@echo '$(VERSION)' | cmp -s - $@ || echo '$(VERSION)' > $@

# The schema and the status page are embedded, not compiled.
$(OUT)/store/migrate.o: $(wildcard store/schema/*.sql)
$(OUT)/cmd/monitor/http.o: $(wildcard cmd/monitor/page/*)

$(OUT)/%.bpf.o: %.bpf.c Makefile
	$(call say,BPF,$<)
	@mkdir -p $(@D)
	$(Q)$(CLANG) $(BPF_CFLAGS) -MMD -MP -MF $(@:.o=.d) -c $< -o $@
$(OUT)/%.skel.h: $(OUT)/%.bpf.o
	$(call say,SKEL,$@)
	$(Q)bpftool gen skeleton $< name $(notdir $*) > $@
$(OUT)/libedge.a: $(LIB_OBJ)
	$(call say,AR,$@)
	@rm -f $@
	$(Q)ar rcs $@ $^

define LINK
$(call say,LD,$@)
@mkdir -p $(@D)
$(Q)$(CC) $(ALL_CFLAGS) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) $(filter %.a,$^) $(PKG_LIBS)
endef
$(BIN)/edged: $(OUT)/cmd/daemon/main.o
$(BIN)/edgefwd: $(OUT)/cmd/forwarder/main.o
$(BIN)/edgectl: $(CTL_OBJ)
$(BIN)/edgemon: $(OUT)/cmd/monitor/main.o
$(BIN)/edgelabels: $(OUT)/cmd/labels/main.o
$(BIN)/edgekube: $(OUT)/cmd/kube/main.o
$(BIN)/edgeproxy: $(patsubst %.c,$(OUT)/%.o,$(sort $(wildcard cmd/proxy/*.c)))
# Each program gets only the libraries that it calls.
$(PROGS): ALL_LDFLAGS += -Wl,--as-needed
$(PROGS): $(OUT)/libedge.a
	$(LINK) -lmicrohttpd -lseccomp -lcurl

include tests/tests.mk

.SECONDARY:
-include $(shell find build \( -path build/vm -o -path 'build/engine*' -o -path build/kubernetes -o -path 'build/release-*' \) -prune -o -name '*.d' -type f -print 2>/dev/null)
