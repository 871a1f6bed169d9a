#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# lint_new.sh in a repository of its own: it finds planted faults in new lines, and none in old ones, renamed or moved.
set -u
root=$PWD
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
bad=0
cd "$dir" || exit 1
cp "$root/.clang-tidy" "$root/.shellcheckrc" .

c_fault() { # NAME: a function that clears too little, and why it may not be empty
	printf 'void %s(struct wide *w);\nvoid %s(struct wide *w)\n{\n\tmemset(w, 0, sizeof(w));\n\tw->a[0] = 1;\n}\n' "$1" "$1"
}
commit() { git add -A && git -c user.name=test -c user.email=test@example.invalid commit -q -m test; }
expect() { # WHAT EXIT_CODE PATTERN...: each pattern in one line, and no other finding
	local what=$1 want=$2 got rc found
	shift 2
	got=$("$root/tests/lib/lint_new.sh" "$base" 2>&1)
	rc=$?
	found=$(grep -cE '(warning|error): ' <<<"$got")
	[ $rc -eq "$want" ] && [ "$found" -eq $# ] || { echo "$what: exit code $rc, want $want; $found findings, want $#"; echo "$got"; bad=1; }
	for pattern; do
		grep -qE "$pattern" <<<"$got" || { echo "$what: no line like: $pattern"; echo "$got"; bad=1; }
	done
}

git init -q .
mkdir bpf
{ printf '#include <string.h>\nstruct wide {\n\tint a[99];\n};\n'; c_fault old_one; } >old.c
printf '#!/bin/bash\n# A script that is long enough to be known again under another name.\ncd /tmp\nx=1\n' >old.sh
printf 'static int first(const int *p)\n{\n\treturn p ? 0 : *p;\n}\n' >bpf/old.h
commit
base=$(git rev-parse HEAD)
expect 'nothing is new' 0

git mv old.c renamed.c && git mv old.sh renamed.sh && git mv bpf/old.h bpf/renamed.h
git add -A
expect 'renamed' 0

# The old function goes to a file of its own.
cp renamed.c moved.c && sed -i '5,$d' renamed.c
git add -A
expect 'moved' 0

c_fault new_one >>renamed.c
printf 'cd /usr\n' >>renamed.sh
printf 'static int second(const int *p)\n{\n\treturn p ? 0 : *p;\n}\n' >>bpf/renamed.h
printf '#!/bin/bash\ncd /tmp\n' >new.sh
git add -A
expect 'new lines in older files, and a new one' 1 '^renamed.c:8:.*sizeof' '^renamed.sh:5:.*SC2164' '^bpf/renamed.h:7:.*null' '^new.sh:2:.*SC2164'

commit
base=HEAD
mkdir -p tests/net/feature
printf '#!/bin/bash\nLIST=(a b)\necho "${LIST[@]}" "$SETTING"\n' >tests/net/library.sh
printf '#!/bin/bash\n. tests/net/library.sh\nSETTING=1\nSETING=1\n' >tests/net/feature/test_typo.sh
printf '#!/bin/bash\n. tests/net/library.sh\necho "$LIST"\n' >tests/net/feature/test_array.sh
git add -A
expect 'tests that misuse a library' 1 'test_typo.sh:4:.*SC2034' 'test_array.sh:3:.*SC2128'

base=$(printf '1%.0s' {1..40})
expect 'no history' 0
"$root/tests/lib/lint_new.sh" "$base" | grep -q 'did not run' || { echo 'no history: nothing is said'; bad=1; }
exit $bad
