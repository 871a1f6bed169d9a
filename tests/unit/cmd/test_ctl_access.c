/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The control socket with clients of several users: who may connect, who may write, and who keeps a slot. */
#include <grp.h>
#include <poll.h>
#include <sys/syscall.h>

#include "tests/unit/cmd/ctl_clients.h"

#define WRITE_GROUP "daemon"
#define READ_GROUP "bin"
#define USER 4242
#define OTHER_USER 4343
#define NO_GROUP 4444

static gid_t write_gid, read_gid;

static int setup(void **state)
{
	if (geteuid() != 0) {
		print_error("this test changes its user, so it must run as root\n");
		return -1;
	}
	write_gid = getgrnam(WRITE_GROUP)->gr_gid;
	read_gid = getgrnam(READ_GROUP)->gr_gid;
	if (fake_setup(state))
		return -1;
	fake.cfg.group = WRITE_GROUP;
	fake.cfg.read_group = READ_GROUP;
	return chmod(fake.dir, 0755);
}

/* Raw system calls change only this thread, so the server's thread remains root. */
static void become(uid_t uid, gid_t gid, gid_t supplementary_gid)
{
	assert_int_equal(syscall(SYS_setresuid, -1, 0, -1), 0);
	assert_int_equal(syscall(SYS_setgroups, 1, &supplementary_gid), 0);
	assert_int_equal(syscall(SYS_setresgid, -1, gid, -1), 0);
	assert_int_equal(syscall(SYS_setresuid, -1, uid, -1), 0);
}

static int teardown(void **state)
{
	become(0, 0, 0);
	return fake_teardown(state);
}

/* Sends the method with a value for each required parameter. Returns 0 or the error code. */
static int try(struct ctl_client *client, const char *method, const char *verb, struct err *e)
{
	const struct ctl_signature *s = ctl_signature_find(method);
	struct ctl_args a = {0};
	const msgpack_object *result;
	msgpack_sbuffer params;
	int rc;

	for (int i = 0; i < CTL_ARG_COUNT; i++) {
		if (i == CTL_A_items || !(s->needs & 1ull << i))
			continue;
		set(&a, method, (enum ctl_arg)i, "1");
	}
	if (s->needs & CTL_BIT(items)) {
		a.has |= CTL_BIT(items);
		a.items.bytes = (const uint8_t *)"\x90";
		a.items.len = 1;
	}
	if (verb)
		set(&a, method, CTL_A_verb, verb);
	msgpack_sbuffer_init(&params);
	ctl_args_pack(&a, &params);
	rc = ctl_call(client, method, &params, &result, e);
	msgpack_sbuffer_destroy(&params);
	return rc ? e->code : 0;
}

static struct ctl_client *connect_as(uid_t uid, gid_t gid, gid_t supplementary_gid)
{
	struct ctl_client *client;
	struct err e = {0};

	become(uid, gid, supplementary_gid);
	if (ctl_connect(fake.path, &client, &e))
		fail_msg("%s", e.text);
	become(0, 0, 0);
	return client;
}

static bool only_reads(const char *method)
{
	char word[CTL_METHOD_MAX + 2];

	snprintf(word, sizeof(word), " %s ", method);
	return strstr(method, ".list") || strstr(method, ".show") ||
	       strstr(" status export stats history reach events verify plan converged trace "
		      "mesh.tokens change.guard doctor mesh.read "
		      "drain.progress ",
		      word);
}

static void must_be_read_only(struct ctl_client *client)
{
	struct err e = {0};

	for (size_t i = 0; i < ctl_signature_count; i++) {
		const char *method = ctl_signatures[i].method;
		bool is_refused = try(client, method, NULL, &e) == -EACCES;

		if (is_refused == only_reads(method))
			fail_msg("%s: %s", method, is_refused ? e.text : "not refused");
		if (is_refused)
			must_have(e.text, "read-only access; run this command as root or as a "
					  "member of group " WRITE_GROUP);
	}
	assert_int_equal(try(client, "status", NULL, &e), 0);
	assert_int_equal(try(client, "apply", "look", &e), 0);
	ctl_disconnect(client);
}

static void test_access_when_in_the_read_group_then_only_reading_works(void **state)
{
	(void)state;
	must_start();
	must_be_read_only(connect_as(USER, NO_GROUP, read_gid));
}

static void test_access_when_connection_is_the_monitors_then_only_reading_works(void **state)
{
	struct ctl_client *client;
	struct err e = {0};
	int fd;

	(void)state;
	fake.cfg.read_group = NULL;
	assert_int_equal(ctl_open(&fake.uv, &fake.cfg, &fake.ctl, &e), 0);
	fd = ctl_open_reader(fake.ctl);
	assert_int_equal(pthread_create(&fake.thread, NULL, fake_run, NULL), 0);
	assert_int_equal(ctl_adopt(fd, CTL_ANSWER_S, &client, &e), 0);
	must_be_read_only(client);
}

static void test_access_when_in_the_write_group_then_writing_works(void **state)
{
	const gid_t groups[][2] = {{write_gid, NO_GROUP}, {read_gid, write_gid}};
	struct err e = {0};

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(groups); i++) {
		struct ctl_client *client = connect_as(USER, groups[i][0], groups[i][1]);

		assert_int_equal(try(client, "service.rm", NULL, &e), 0);
		ctl_disconnect(client);
	}
}

static void test_access_when_in_the_write_group_then_keys_and_tokens_are_refused(void **state)
{
	static const char *const method[] = {"keys.export", "mesh.invite", "mesh.key"};
	struct ctl_client *client;
	struct err e = {0};

	(void)state;
	must_start();
	client = connect_as(USER, write_gid, write_gid);
	for (size_t i = 0; i < COUNT(method); i++)
		assert_int_equal(try(client, method[i], NULL, &e), -EPERM);
	ctl_disconnect(client);
}

static void test_access_when_in_neither_group_then_cannot_connect(void **state)
{
	struct ctl_client *client;
	struct err e = {0};

	(void)state;
	must_start();
	become(USER, NO_GROUP, NO_GROUP);
	assert_int_equal(ctl_connect(fake.path, &client, &e), -EACCES);
}

static void test_access_when_no_read_group_is_set_then_it_cannot_connect(void **state)
{
	struct ctl_client *client;
	struct err e = {0};

	(void)state;
	fake.cfg.read_group = NULL;
	must_start();
	become(USER, read_gid, read_gid);
	assert_int_equal(ctl_connect(fake.path, &client, &e), -EACCES);
}

static void test_slots_when_one_user_holds_all_then_others_are_served(void **state)
{
	struct ctl_client *held[CTL_CLIENTS_MAX], *client;
	struct err e = {0};

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(held); i++)
		held[i] = connect_as(USER, read_gid, read_gid);
	client = connect_as(USER, read_gid, read_gid);
	assert_int_equal(try(client, "status", NULL, &e), -EBUSY);
	ctl_disconnect(client);
	client = connect_as(OTHER_USER, write_gid, write_gid);
	assert_int_equal(try(client, "status", NULL, &e), 0);
	assert_int_equal(try(held[0], "status", NULL, &e), -ECONNRESET);
	assert_int_equal(try(held[1], "status", NULL, &e), 0);
	ctl_disconnect(client);
	for (size_t i = 0; i < COUNT(held); i++)
		ctl_disconnect(held[i]);
}

static void test_slots_when_many_users_hold_one_each_then_root_is_served(void **state)
{
	struct ctl_client *held[CTL_CLIENTS_MAX];

	(void)state;
	must_start();
	for (size_t i = 0; i < COUNT(held); i++)
		held[i] = connect_as(USER + (uid_t)i, write_gid, write_gid);
	must_have(ask("node.list", NULL), "nodes");
	for (size_t i = 0; i < COUNT(held); i++)
		ctl_disconnect(held[i]);
}

static void test_children_when_a_reader_has_one_then_the_other_is_for_writers(void **state)
{
	static const char verify[] = "\x94\x00\x01\xa6verify\x80";
	struct ctl_client *client;
	struct err e = {0};
	int fd;

	(void)state;
	fake.verify = FAKE_VERIFY_HANGS;
	must_start();
	become(USER, read_gid, read_gid);
	fd = raw_connect();
	assert_int_equal(send(fd, verify, sizeof(verify) - 1, 0), sizeof(verify) - 1);
	client = connect_as(USER, read_gid, read_gid);
	assert_int_equal(try(client, "status", NULL, &e), 0);
	assert_int_equal(try(client, "plan", NULL, &e), -EBUSY);
	must_have(ask("plan", NULL), "services");
	ctl_disconnect(client);
	close(fd);
}

static void test_server_when_a_request_trickles_in_then_it_times_out(void **state)
{
	/* A method name of 65,535 bytes begins, which is more than the loop sends. */
	static const char begin[] = "\x94\x00\x01\xda\xff\xff";
	struct pollfd p = {.events = POLLIN};

	(void)state;
	fake.cfg.idle_ms = 500;
	must_start();
	p.fd = raw_connect();
	assert_int_equal(send(p.fd, begin, sizeof(begin) - 1, 0), sizeof(begin) - 1);
	for (int waited_ms = 0; !poll(&p, 1, 10); waited_ms += 10) {
		assert_true(waited_ms < WAIT_MS);
		(void)send(p.fd, "a", 1, MSG_NOSIGNAL); /* fails once the server has closed */
	}
	must_end(p.fd);
}

static void test_adopted_client_when_a_reply_is_late_then_the_next_call_skips_it(void **state)
{
	static const char first[] = "\x94\x01\x01\xc0\x80", second[] = "\x94\x01\x02\xc0\x80";
	struct ctl_client *client;
	struct err e = {0};
	int fd[2];

	(void)state;
	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fd), 0);
	assert_int_equal(ctl_adopt(fd[0], 1, &client, &e), 0);
	assert_int_equal(send(fd[1], first, 2, 0), 2);
	assert_int_equal(try(client, "status", NULL, &e), -ETIMEDOUT);
	assert_int_equal(send(fd[1], first + 2, 3, 0), 3);
	assert_int_equal(send(fd[1], second, 5, 0), 5);
	assert_int_equal(try(client, "status", NULL, &e), 0);
	ctl_disconnect(client);
	close(fd[1]);
}

int main(void)
{
#define LIVE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		LIVE(test_access_when_in_the_read_group_then_only_reading_works),
		LIVE(test_access_when_connection_is_the_monitors_then_only_reading_works),
		LIVE(test_access_when_in_the_write_group_then_writing_works),
		LIVE(test_access_when_in_the_write_group_then_keys_and_tokens_are_refused),
		LIVE(test_access_when_in_neither_group_then_cannot_connect),
		LIVE(test_access_when_no_read_group_is_set_then_it_cannot_connect),
		LIVE(test_slots_when_one_user_holds_all_then_others_are_served),
		LIVE(test_slots_when_many_users_hold_one_each_then_root_is_served),
		LIVE(test_children_when_a_reader_has_one_then_the_other_is_for_writers),
		LIVE(test_server_when_a_request_trickles_in_then_it_times_out),
		cmocka_unit_test(
			test_adopted_client_when_a_reply_is_late_then_the_next_call_skips_it),
	};
#undef LIVE

	return cmocka_run_group_tests(tests, NULL, NULL);
}
