/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* file_create(): complete or absent, and never through a link. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "gossip/os/file.h"

static const struct file_options fresh = {0}, replace = {.flags = FILE_REPLACE};

static void expect_text(const char *path, const char *want)
{
	char got[32] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	assert_true(fd >= 0 && read(fd, got, sizeof(got) - 1) >= 0);
	close(fd);
	assert_string_equal(got, want);
}

/* Empties the working directory. */
static int remove_files(void)
{
	DIR *dir = opendir(".");
	int count = 0;

	for (const struct dirent *entry; dir && (entry = readdir(dir));)
		count += !unlink(entry->d_name);
	if (dir)
		closedir(dir);
	return count;
}

static void test_create_when_the_file_exists_then_only_replace_changes_it(void **state)
{
	struct stat st;

	(void)state;
	assert_int_equal(file_create("a", "one", 3, fresh), 0);
	assert_true(!stat("a", &st) && (st.st_mode & 0777) == 0600);
	assert_int_equal(file_create("a", "two", 3, fresh), -EEXIST);
	expect_text("a", "one");
	assert_int_equal(file_create("a", "2", 1, (struct file_options){FILE_REPLACE, 0644, 0}), 0);
	expect_text("a", "2");
	assert_true(!stat("a", &st) && (st.st_mode & 0777) == 0644);
	assert_int_equal(remove_files(), 1);
}

static void test_create_when_a_name_is_a_link_then_its_target_stays(void **state)
{
	(void)state;
	assert_int_equal(file_create("target", "kept", 4, fresh), 0);
	assert_true(!symlink("target", "a") && !symlink("target", "a.new"));
	assert_int_equal(file_create("a", "one", 3, fresh), -EEXIST);
	assert_int_equal(file_create("a", "one", 3, replace), 0);
	expect_text("a", "one");
	expect_text("target", "kept");
	assert_int_equal(remove_files(), 2);
}

static void test_create_when_the_write_fails_then_nothing_changes(void **state)
{
	struct rlimit usual, small;
	int replaced, created;

	(void)state;
	assert_int_equal(file_create("a", "one", 3, fresh), 0);
	assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && !getrlimit(RLIMIT_FSIZE, &usual));
	small = (struct rlimit){4, usual.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
	replaced = file_create("a", "too long", 8, replace);
	created = file_create("b", "too long", 8, fresh);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
	assert_int_equal(replaced, -EFBIG);
	assert_int_equal(created, -EFBIG);
	expect_text("a", "one");
	assert_int_equal(remove_files(), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_create_when_the_file_exists_then_only_replace_changes_it),
		cmocka_unit_test(test_create_when_a_name_is_a_link_then_its_target_stays),
		cmocka_unit_test(test_create_when_the_write_fails_then_nothing_changes),
	};
	char dir[] = "/tmp/edge-file-XXXXXX";
	int failed;

	if (!mkdtemp(dir) || chdir(dir))
		return 1;
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	remove_files();
	return failed || rmdir(dir);
}
