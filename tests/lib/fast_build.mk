# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Build settings that this tree shares with the earlier releases that the tests build.

# clang spends half of its time on the debug information of inlined BPF functions. Objects that only tests use can omit it.
# Their instructions are the same, but the verifier's log names the line of the call. Objects with CO-RE relocations must keep the information.
FAST_BPF_CFLAGS := -Dalways_inline=always_inline,nodebug
