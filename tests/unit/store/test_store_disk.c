/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A store whose file or disk is bad, not its own, in use, full, gone; what a kill leaves. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "tests/unit/store/store_dir.h"

static bool has_mounts; /* our own mount namespace */

static void test_open_when_in_use_then_refused_with_the_pid(void **state)
{
	struct store *s = open_store(false), *other = NULL;
	struct err e = {0};
	char want[128];

	(void)state;
	snprintf(want, sizeof(want), "another edged uses %s (pid %d)", dir, (int)getpid());
	assert_int_equal(store_open(dir, NULL, &other, NULL, &e), -EBUSY);
	assert_string_equal(e.text, want);
	assert_null(other);
	close_store(s);
	assert_int_equal(store_open(dir, NULL, &other, NULL, &e),
			 0); /* uv NULL: the blocking half */
	assert_int_equal(store_set_generation(other, 5), 0);
	assert_int_equal(store_write_generation(other, 6, NULL, NULL), -EINVAL);
	store_close(other, NULL, NULL);
}

static void test_open_when_killed_then_next_one_opens_with_what_was_answered(void **state)
{
	struct store *s;
	int status;
	pid_t pid;

	(void)state;
	s = open_store(false);
	close_store(s);
	fflush(NULL);
	pid = fork();
	if (pid == 0) {
		uv_loop_t child;
		struct ack a = {0};
		struct record r = record_of(OWN, 1, "k", 10, 1, "kept");

		uv_loop_init(&child);
		if (store_open(dir, &child, &s, NULL, NULL) < 0 ||
		    store_write_record(s, &r, ack_cb, &a) < 0)
			_exit(1);
		while (a.count == 0)
			fake_clock_turn_still(&child);
		raise(SIGKILL);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFSIGNALED(status));
	s = open_store(false);
	assert_records(s, "2/1/k@10.1=kept ");
	close_store(s);
}

static void overwrite(const char *name, long at, size_t len)
{
	uint8_t junk[8192];
	int fd = open(path_of(name), O_RDWR);

	memset(junk, 0x5a, sizeof(junk));
	assert_true(fd >= 0 && len <= sizeof(junk));
	assert_int_equal(pwrite(fd, junk, len, at), len);
	close(fd);
}

static void test_open_when_corrupt_then_set_aside_and_fresh(void **state)
{
	static const struct row {
		const char *name;
		long at;
		size_t len;
	} rows[] = {
		{"header", 0, 100},
		{"first page", 100, 3000},
		{"a page", 4096, 4096},
		{"a later page", 5 * 4096, 4096},
	};
	struct store_status st;
	char bad[32];

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct store *s = open_store(false);
		char key[16];

		print_message("# %s\n", rows[i].name);
		for (int k = 0; k < 200; k++) {
			snprintf(key, sizeof(key), "k%d", k);
			put(s, record_of(OWN, 1, key, 10, (uint64_t)k + 1, "x"), NULL);
		}
		close_store(s);
		overwrite("edge.db", rows[i].at, rows[i].len);
		s = open_store(true);
		assert_records(s, "");
		store_get_status(s, &st);
		snprintf(bad, sizeof(bad), "edge.db.bad-%zu", i + 1);
		assert_non_null(strstr(st.last_text, bad));
		assert_int_equal(access(path_of(bad), F_OK), 0);
		put_wait(s, record_of(OWN, 1, "new", 11, 1, "x"));
		close_store(s);
		s = open_store(false);
		assert_records(s, "2/1/new@11.1=x ");
		close_store(s);
	}
}

static void test_open_when_too_many_bad_files_then_the_last_is_overwritten(void **state)
{
	char name[32];

	(void)state;
	for (int i = 0; i < STORE_BAD_MAX + 3; i++) {
		struct store *s = open_store(i > 0);

		close_store(s);
		overwrite("edge.db", 0, 100);
	}
	snprintf(name, sizeof(name), "edge.db.bad-%d", STORE_BAD_MAX + 1);
	assert_int_equal(access(path_of(name), F_OK), -1);
	assert_int_equal(access(path_of("edge.db.bad-9"), F_OK), 0);
}

static void test_open_when_not_ours_to_use_then_refused_and_untouched(void **state)
{
	static const struct row {
		const char *name, *sql, *says;
	} rows[] = {
		{"newer schema", "PRAGMA user_version = 99", "schema 99"},
		{"another program's", "PRAGMA application_id = 5", "another program's"},
		{"another program's, unmarked",
		 "PRAGMA application_id = 0; PRAGMA user_version = 0", "another program's"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct store *s = open_store(false);
		struct err e = {0};

		print_message("# %s\n", rows[i].name);
		put_wait(s, record_of(OWN, 1, "k", 10, 1, "x"));
		close_store(s);
		exec_sql(rows[i].sql);
		assert_int_equal(store_open(dir, &uv, &s, NULL, &e), -EPROTONOSUPPORT);
		assert_non_null(strstr(e.text, rows[i].says));
		assert_int_equal(access(path_of("edge.db.bad-1"), F_OK), -1);
		assert_int_equal(count_rows("SELECT count(*) FROM record"), 1);
		unlink(path_of("edge.db"));
	}
	/* ours, but without its tables: that is corrupt */
	struct store *s = open_store(false);

	close_store(s);
	exec_sql("DROP TABLE member");
	s = open_store(true);
	close_store(s);
}

static void test_open_when_directory_is_read_only_then_says_so(void **state)
{
	struct store *s = NULL;
	struct err e = {0};
	int r;

	(void)state;
	assert_int_equal(chmod(dir, 0555), 0);
	if (getuid() == 0)
		assert_int_equal(seteuid(65534), 0); /* root may write anywhere */
	r = store_open(dir, NULL, &s, NULL, &e);
	if (getuid() == 0)
		assert_int_equal(seteuid(0), 0);
	assert_int_equal(r, -EACCES);
	assert_non_null(strstr(e.text, dir));
	assert_non_null(strstr(e.text, "Permission denied"));
	assert_int_equal(store_open("/proc/none/x", NULL, &s, NULL, &e), -ENOENT);
	assert_null(s);
}

/* Writes beyond the size that the process may give a file fail with EFBIG: a disk that breaks, and is mended. */
static void test_write_when_disk_breaks_then_kept_told_and_retried(void **state)
{
	struct rlimit was, none;
	struct store *s = open_store(false);
	struct store_status st;
	struct ack a = {0}, b = {0}, c = {0};

	(void)state;
	put_wait(s, record_of(OWN, 1, "before", 10, 1, "x"));
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
	none = was;
	none.rlim_cur = 4096;
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
	put(s, record_of(OWN, 1, "k", 10, 5, "broken"), &a);
	put(s, record_of(OWN, 1, "k", 10, 6, "newest"), &c); /* while the first is under way */
	WAIT(a.count == 1);
	assert_int_equal(a.status, -EIO);
	store_get_status(s, &st);
	assert_true(st.is_broken);
	assert_int_equal(st.last_error, -EIO);
	assert_non_null(strstr(st.last_text, "disk I/O error"));
	assert_int_equal(st.queued, 1);
	/* what came since, for the same identity and others, and an older one that must not win */
	put(s, record_of(OWN, 1, "k", 10, 4, "older"), &b);
	put(s, record_of(OWN, 1, "other", 10, 6, "y"), NULL);
	WAIT(b.count == 1); /* the retry: not at once, but told */
	assert_int_equal(b.status, -EIO);
	assert_int_equal(c.count, 1);
	assert_int_equal(c.status, -EIO);
	assert_int_equal(a.count, 1);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
	put(s, record_of(OWN, 1, "third", 10, 7, "z"), &c);
	WAIT(c.count == 2);
	assert_int_equal(c.status, 0);
	store_get_status(s, &st);
	assert_false(st.is_broken);
	assert_int_equal(st.queued, 0);
	assert_records(s, "2/1/before@10.1=x 2/1/k@10.6=newest 2/1/other@10.6=y 2/1/third@10.7=z ");
	close_store(s);
}

static void test_close_when_disk_is_broken_then_ends_and_tells(void **state)
{
	struct rlimit was, none;
	struct store *s = open_store(false);
	struct ack a = {0}, b = {0};
	bool is_closed = false;

	(void)state;
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
	none = was;
	none.rlim_cur = 4096;
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
	put(s, record_of(OWN, 1, "k", 10, 5, "x"), &a);
	put(s, record_of(OWN, 1, "l", 10, 6, "x"), &b);
	store_close(s, closed_cb, &is_closed);
	WAIT(is_closed);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
	assert_int_equal(a.count + b.count, 2);
	assert_int_equal(a.status, -EIO);
	assert_int_equal(b.status, -EIO);
	s = open_store(false);
	assert_records(s, "");
	close_store(s);
}

static void fill_disk(void)
{
	static const char junk[4096];
	int fd = open(path_of("filler"), O_WRONLY | O_CREAT, 0600);

	assert_true(fd >= 0);
	while (write(fd, junk, sizeof(junk)) > 0)
		;
	close(fd);
}

static void test_write_when_disk_is_full_then_enospc_and_retried(void **state)
{
	struct store *s;
	struct store_status st;
	struct ack a = {0}, b = {0};

	(void)state;
	if (!has_mounts) {
		print_message("# needs root and a mount namespace\n");
		skip();
	}
	assert_int_equal(mount("esto", dir, "tmpfs", 0, "size=256k"), 0);
	s = open_store(false);
	put_wait(s, record_of(OWN, 1, "before", 10, 1, "x"));
	fill_disk();
	for (int i = 0; i < 100 && a.status == 0; i++) { /* until the WAL has to grow */
		int before = a.count;

		put(s, record_of(OWN, 1, "k", 10, (uint64_t)i + 2, "x"), &a);
		WAIT(a.count == before + 1);
	}
	assert_int_equal(a.status, -ENOSPC);
	store_get_status(s, &st);
	assert_true(st.is_broken);
	assert_int_equal(st.last_error, -ENOSPC);
	unlink(path_of("filler"));
	put(s, record_of(OWN, 1, "after", 10, 1, "x"), &b);
	WAIT(b.count == 1);
	assert_int_equal(b.status, 0);
	assert_int_equal(count_rows("SELECT count(*) FROM record"), 3);
	close_store(s);
	s = open_store(false);
	close_store(s);
	assert_int_equal(umount(dir), 0);
}

static void shell(const char *script)
{
	char command[400];

	snprintf(command, sizeof(command), "cd %s && %s", dir, script);
	assert_int_equal(system(command), 0);
}

/* Leaves one record and the generation 77. After a kill, they are only in the log. */
static void leave_files(bool was_killed)
{
	struct store *s = open_store(false);

	assert_int_equal(store_set_generation(s, 77), 0);
	put_wait(s, record_of(OWN, 1, "known", 10, 1, "x"));
	if (was_killed)
		shell("mkdir was && cp edge.db* was");
	close_store(s);
	if (was_killed)
		shell("mv was/* . && test -s edge.db-wal");
}

static const struct bad_disk {
	const char *name, *damage, *repair;
	int err;
} bad_disks[] = {
	{"read-only", "mount -o remount,ro .", "mount -o remount,rw .", -EROFS},
	{"full", "! cat /dev/zero >filler 2>&-", "rm filler", -ENOSPC},
	{"no inodes", "while true 2>&- >filler$((i += 1)); do :; done", "rm filler*", -ENOSPC},
};

static const struct leftover {
	const char *name, *change;
	bool was_killed, is_empty;
} leftovers[] = {
	{"stopped", "true", false, false},
	{"stopped, without the lock file", "rm lock", false, false},
	{"killed", "true", true, false},
	{"killed, without the log's index", "rm edge.db-shm", true, false},
	{"no database", "rm edge.db", false, true},
	{"an empty file", ": >edge.db", false, true},
};

static bool is_broken(const struct store *s)
{
	struct store_status st;

	store_get_status(s, &st);
	return st.is_broken;
}

static void start_on_bad_disk(const struct bad_disk *disk, const struct leftover *left)
{
	/* A log with its index can be appended to without a new inode. */
	bool can_write = !strcmp(disk->name, "no inodes") && !strcmp(left->name, "killed");
	struct store *s = NULL, *other;
	uint64_t value;

	print_message("# %s; %s\n", disk->name, left->name);
	assert_int_equal(mount("esto", dir, "tmpfs", 0, "size=512k,nr_inodes=16"), 0);
	leave_files(left->was_killed);
	shell(left->change);
	shell(disk->damage);
	for (int start = 0; start < 2; start++) {
		if (s)
			close_store(s);
		s = open_store(false);
		assert_int_equal(store_open(dir, NULL, &other, NULL, NULL), -EBUSY);
		assert_records(s, left->is_empty ? "" : "2/1/known@10.1=x ");
		assert_int_equal(store_get_generation(s, &value), 0);
		assert_int_equal(value, left->is_empty ? 0 : 77 + (start && can_write));
		assert_int_equal(store_set_generation(s, 78), can_write ? 0 : disk->err);
		assert_int_equal(store_set_setting(s, "tag", 5), can_write ? 0 : disk->err);
		assert_int_equal(is_broken(s), !can_write);
	}
	put(s, record_of(OWN, 1, "news", 10, 2, "y"), NULL);
	fake_clock_run(&uv, 2 * STORE_RETRY_MS);
	assert_int_equal(is_broken(s), !can_write);
	shell(disk->repair);
	WAIT(!is_broken(s));
	assert_int_equal(count_rows("SELECT count(*) FROM record"), 2 - left->is_empty);
	assert_int_equal(count_rows("SELECT sum(value) FROM setting"), 78 + 5);
	assert_int_equal(access(path_of("edge.db.bad-1"), F_OK), -1);
	close_store(s);
	assert_int_equal(umount(dir), 0);
}

/* A node that starts on a broken disk still has what it last knew, and is whole again when the disk is. */
static void test_open_when_disk_is_read_only_or_full_then_loads_and_mends(void **state)
{
	(void)state;
	if (!has_mounts) {
		print_message("# needs root and a mount namespace\n");
		skip();
	}
	for (size_t i = 0; i < sizeof(bad_disks) / sizeof(bad_disks[0]); i++)
		for (size_t k = 0; k < sizeof(leftovers) / sizeof(leftovers[0]); k++)
			start_on_bad_disk(&bad_disks[i], &leftovers[k]);
}

static void test_open_when_corrupt_and_read_only_then_set_aside_later(void **state)
{
	struct store *s;

	(void)state;
	if (!has_mounts) {
		print_message("# needs root and a mount namespace\n");
		skip();
	}
	assert_int_equal(mount("esto", dir, "tmpfs", 0, "size=512k"), 0);
	leave_files(false);
	overwrite("edge.db", 0, 100);
	shell(bad_disks[0].damage);
	s = open_store(false);
	assert_records(s, "");
	put(s, record_of(OWN, 1, "news", 10, 2, "y"), NULL);
	shell(bad_disks[0].repair);
	WAIT(!is_broken(s));
	assert_records(s, "2/1/news@10.2=y ");
	assert_int_equal(access(path_of("edge.db.bad-1"), F_OK), 0);
	close_store(s);
	assert_int_equal(umount(dir), 0);
}

/* ---- reads that fail, in SQLite and in the store's own check */

static int reads, first_bad_read, last_bad_read;

static bool is_read_bad(void)
{
	errno = EIO;
	reads++;
	return reads >= first_bad_read && reads <= last_bad_read;
}

static ssize_t failing_pread(int fd, void *buf, size_t len, off_t at)
{
	return is_read_bad() ? -1 : pread(fd, buf, len, at);
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
ssize_t __real_read(int fd, void *buf, size_t len);
ssize_t __wrap_read(int fd, void *buf, size_t len);
ssize_t __wrap_read(int fd, void *buf, size_t len)
{
	return is_read_bad() ? -1 : __real_read(fd, buf, len);
}
/* NOLINTEND(bugprone-reserved-identifier): as above */

/* Returns false if the start needs fewer reads than `first`. */
static bool open_with_bad_reads(int first, int last)
{
	struct store_status st;
	struct store *s;
	bool has_failed;

	shell("rm -f edge.db* && cp sound/* .");
	reads = 0;
	first_bad_read = first;
	last_bad_read = last;
	s = open_store(false);
	has_failed = reads >= first;
	last_bad_read = 0;
	store_get_status(s, &st);
	assert_int_equal(st.is_unread, has_failed && last > first);
	assert_records(s, st.is_unread ? "" : "2/1/known@10.1=x ");
	put_wait(s, record_of(OWN, 1, "news", 10, 2, "y"));
	assert_records(s, "2/1/known@10.1=x 2/1/news@10.2=y ");
	close_store(s);
	return has_failed;
}

static void test_open_when_reads_fail_then_the_file_is_not_taken_for_corrupt(void **state)
{
	sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
	int at = 1;

	(void)state;
	leave_files(true);
	shell("mkdir sound && cp edge.db* sound");
	(void)vfs->xSetSystemCall(vfs, "pread", (sqlite3_syscall_ptr)failing_pread);
	(void)vfs->xSetSystemCall(vfs, "pread64", (sqlite3_syscall_ptr)failing_pread);
	while (open_with_bad_reads(at, at) && open_with_bad_reads(at, INT_MAX))
		at++;
	assert_true(at > 10);
	(void)vfs->xSetSystemCall(vfs, NULL, NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STORE_TEST(test_open_when_in_use_then_refused_with_the_pid),
		STORE_TEST(test_open_when_killed_then_next_one_opens_with_what_was_answered),
		STORE_TEST(test_open_when_corrupt_then_set_aside_and_fresh),
		STORE_TEST(test_open_when_too_many_bad_files_then_the_last_is_overwritten),
		STORE_TEST(test_open_when_not_ours_to_use_then_refused_and_untouched),
		STORE_TEST(test_open_when_directory_is_read_only_then_says_so),
		STORE_TEST(test_write_when_disk_breaks_then_kept_told_and_retried),
		STORE_TEST(test_close_when_disk_is_broken_then_ends_and_tells),
		STORE_TEST(test_write_when_disk_is_full_then_enospc_and_retried),
		STORE_TEST(test_open_when_disk_is_read_only_or_full_then_loads_and_mends),
		STORE_TEST(test_open_when_corrupt_and_read_only_then_set_aside_later),
		STORE_TEST(test_open_when_reads_fail_then_the_file_is_not_taken_for_corrupt),
	};

	/* Before there are threads: mounts made here are gone with the process. */
	has_mounts = getuid() == 0 && unshare(CLONE_NEWNS) == 0 &&
		     mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
