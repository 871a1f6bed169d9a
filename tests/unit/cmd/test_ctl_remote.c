/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What another node can make the control socket's server do. That node chooses every byte of its request. */
#include "cmd/rpc/wire.h"
#include "tests/unit/cmd/ctl_clients.h"

static int setup(void **state)
{
	struct err e;

	return fake_setup(state) || ctl_open(&fake.uv, &fake.cfg, &fake.ctl, &e);
}

/* The cases call the server directly, so its thread only closes it. */
static int teardown(void **state)
{
	return pthread_create(&fake.thread, NULL, fake_run, NULL) || fake_teardown(state);
}

/* Returns 0 or the error of the reply. */
static int serve(const void *request, size_t bytes, enum flow_rights rights, bool is_from_writer)
{
	msgpack_unpacked result = {0};
	struct err e = {0};
	int rc;

	fake_reads.reply_bytes = 0;
	fake_reads.server(&(struct agent_read_job){1, request, bytes, rights, is_from_writer},
			  fake_reads.arg);
	rc = ctl_reply_open(fake_reads.reply, fake_reads.reply_bytes, 1, "peer", &result, &e);
	assert_true(rc >= 0);
	msgpack_unpacked_destroy(&result);
	return rc ? e.code : 0;
}

static int read_as_peer(const char *method, const char *params, enum flow_rights rights,
			bool is_from_writer)
{
	msgpack_sbuffer request = {0};
	int rc;

	assert_int_equal(ctl_request_pack(&request, 1, method, params, strlen(params)), 0);
	rc = serve(request.data, request.size, rights, is_from_writer);
	msgpack_sbuffer_destroy(&request);
	return rc;
}

static void test_read_when_method_is_not_for_other_nodes_then_refused(void **state)
{
	size_t allowed = 0;

	(void)state;
	for (size_t i = 0; i < ctl_signature_count; i++) {
		const char *method = ctl_signatures[i].method;
		char word[CTL_METHOD_MAX + 2];

		snprintf(word, sizeof(word), " %s ", method);
		if (strstr(" stats route.show trace export doctor clients ", word))
			allowed++;
		else if (read_as_peer(method, "\x80", FLOW_ROOT, true) != -EINVAL ||
			 !memmem(fake_reads.reply, fake_reads.reply_bytes, "other nodes", 11))
			fail_msg("%s was not refused", method);
	}
	assert_int_equal(allowed, 6);
	assert_int_equal(read_as_peer("export", "\x80", FLOW_READER, true), 0);
}

static void test_read_when_rights_are_lacking_then_refused(void **state)
{
	const char *dns = "\x81\xa4name\xa3"
			  "dns";

	(void)state;
	assert_int_equal(read_as_peer("clients", dns, FLOW_READER, true), -EACCES);
	assert_int_equal(read_as_peer("clients", dns, FLOW_ROOT, false), -EACCES);
	assert_int_equal(read_as_peer("export", "\x80", FLOW_ROOT, false), -EACCES);
}

static void test_read_when_request_is_cut_or_doubled_then_refused(void **state)
{
	msgpack_sbuffer request = {0};
	size_t whole;

	(void)state;
	assert_int_equal(ctl_request_pack(&request, 1, "export", "\x80", 1), 0);
	whole = request.size;
	assert_int_equal(ctl_request_pack(&request, 2, "hist.on", "\x80", 1), 0);
	for (size_t bytes = 1; bytes <= request.size; bytes++)
		assert_int_equal(serve(request.data, bytes, FLOW_ROOT, true),
				 bytes == whole ? 0 : -EBADMSG);
	msgpack_sbuffer_destroy(&request);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		CASE(test_read_when_method_is_not_for_other_nodes_then_refused),
		CASE(test_read_when_rights_are_lacking_then_refused),
		CASE(test_read_when_request_is_cut_or_doubled_then_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
