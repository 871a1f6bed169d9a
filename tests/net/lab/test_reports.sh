#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A wait that runs out fails its test even if the script ignores it, and the archive of a failed test holds the test's output.
. tests/net/net.sh

lab_up
# Runs a script with these lines in a lab of its own, with its output in a pipe. Prints that output and the exit code.
script() { # FILE-NAME LINE...
	printf '%s\n' '. tests/net/net.sh' lab_up "${@:2}" tap_end >"$LAB_DIR/$1"
	OUT=$LAB_DIR/out bash "$LAB_DIR/$1" 2>&1 | cat
	echo "exit ${PIPESTATUS[0]}"
}
archived_output() { tar -xzOf "$LAB_DIR/out/log/$1".*.tar.gz ./test.log; } # NAME

ok 'a wait that is ignored between two cases fails the test' \
	like "$(script test_between.sh 'lab_wait nothing 0 false' 'ok last true')" '*not ok 1 *in vain for: nothing*ok 2 - last*exit 1'
ok 'a wait that is ignored after the last case fails the test' \
	like "$(script test_after.sh 'ok first true' 'lab_wait nothing 0 false')" 'ok 1 - first*not ok 2 *exit 1'
ok 'a wait that is ignored inside a case fails that case' \
	like "$(script test_inside.sh 'ok case eval "lab_wait nothing 0 false; true"')" 'not ok 1 - case*in vain for: nothing*exit 1'
ok 'a wait that an outer wait repeats is no failure' is "$(script test_nested.sh \
	'attempt() { lab_wait file 0 test -e "$LAB_DIR/file" || ! touch "$LAB_DIR/file"; }' 'ok case soon attempt')" $'ok 1 - case\n1..1\nexit 0'
ok 'a failed wait shows the output of its command' \
	like "$(script test_output.sh 'echo "# a remark"' 'ok case lab_wait equality 0 is 1 2')" "*# got '1', want '2'*exit 1"
ok 'the archive holds the cases and the remarks' like "$(archived_output test_output)" "# a remark*not ok 1 - case*got '1'*"
ok 'a test that ends early fails' like "$(script test_early.sh 'ok first true' 'lab_die "no way"')" '*lab: no way*exit 1'
ok 'it leaves an archive too' like "$(archived_output test_early)" 'ok 1 - first*lab: no way*'
ok 'a signal inside a redirected command ends the test without a wait that runs out' \
	is "$(script test_signal.sh 'signal() { kill $$ && :; }' 'signal >/dev/null')" 'exit 143'
ok 'a script that is not a test may ignore a wait, and runs the real timers' \
	like "$(unset LAB_TIMERS && script other.sh 'lab_wait nothing 0 false' 'ok case is "$LAB_TIMERS" ""')" '*ok 1 - case*exit 0'
tap_end
