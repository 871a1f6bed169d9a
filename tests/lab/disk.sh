#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A small disk for a node's state directory, and its faults: full, no-inodes and read-only. Source it after net.sh.

disk_mount() { # NODE: before its first start
	mount -t tmpfs -o size=64m,nr_inodes=64,mode=755,uid=nobody,gid=nogroup disk "$LAB_DIR/$1/state"
}

# Writes until the file system refuses.
disk_fill() { # FOLDER
	! LC_ALL=C head -c 65M /dev/zero 2>&1 >>"$1/filler" | grep -qv 'No space left'
}

# A file system becomes read-only only while edged does not run.
disk_break() { # NODE FAULT
	local state=$LAB_DIR/$1/state i=0
	case $2 in
	full) disk_fill "$state" && is "$(stat -f -c %a "$state")" 0 ;;
	no-inodes) while true 2>/dev/null >"$state/filler$i"; do i=$((i + 1)); done ;;
	read-only) mount -o remount,ro "$state" ;;
	esac
}

disk_repair() { # NODE
	mount -o remount,rw "$LAB_DIR/$1/state" && rm -f "$LAB_DIR/$1/state/filler"*
}

# SQLite reuses a log that has grown, and then needs no new block for a long time. This cuts the log.
disk_cut_log() { # NODE
	python3 -c 'import sqlite3, sys; sys.exit(sqlite3.connect(sys.argv[1]).execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()[0])' \
		"$LAB_DIR/$1/state/edge.db"
}

disk_is_reported() { # NODE true|false
	local is_own='.id == "store_broken" and (.text | startswith("node ") | not)'
	is "$(lab_ctl "$1" --json status | jq -c "[.store.is_broken, any(.problem_list[]; $is_own)]")" "[$2,$2]"
}
