# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# tests/net/release.sh adds these rules to a release's Makefile.
include $(dir $(lastword $(MAKEFILE_LIST)))../lib/fast_build.mk
$(OUT)/bpf/dp.bpf.o: BPF_CFLAGS += $(FAST_BPF_CFLAGS)

# The releases expect {0} to clear a whole union. Since version 15, GCC needs an option for that.
CLEAR_UNIONS := $(shell $(CC) -fzero-init-padding-bits=all -E -x c /dev/null >/dev/null 2>&1 && echo -fzero-init-padding-bits=all)
ALL_CFLAGS += $(CLEAR_UNIONS)

# Without optimisation, the compiler spends half of its time on headers.
# Most files in the folder of each header below include that header, so it is precompiled for the whole folder.
PRECOMPILED := edge/agent/agent.h cmd/control/internal.h edge/forwarder/forwarder.h gossip/core/core.h \
               edge/health/internal.h edge/model/fields.h cmd/edgectl/edgectl.h
# ccache refuses precompiled headers without these settings. They are safe here, because a release's sources never change.
export CCACHE_SLOPPINESS := pch_defines,time_macros,include_file_mtime,include_file_ctime

objects_beside = $(filter $(OUT)/$(dir $(1))%,$(LIB_OBJ) $(CTL_OBJ))
define use_precompiled
$(call objects_beside,$(1)): private ALL_CFLAGS += -include $(OUT)/precompiled/$(1)
$(call objects_beside,$(1)): | $(OUT)/precompiled/$(1).gch
endef
$(foreach header,$(PRECOMPILED),$(eval $(call use_precompiled,$(header))))

# If the compiler cannot use the result, it reads the header beside it.
$(OUT)/precompiled/%.gch:
	@mkdir -p $(@D)
	@echo '#include "$*"' >$(@:.gch=)
	$(Q)$(CC) $(ALL_CFLAGS) -c $(@:.gch=) -o $@
