/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* HTTP and HTTPS: what a check makes of what a server says. */
#include <dlfcn.h>
#include <sys/inotify.h>

#include "tests/unit/edge/check_bed.h"

#define OK "HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nall good"
#define LINES "HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\nall\r\ngood\r\n"

static void test_http_when_answered_then_says_what_was_wrong(void **state)
{
	static const struct {
		const char *spec, *say, *why;
		bool is_good;
	} row[] = {
		{"http:path=/" PATIENT, OK, "status 200 in ", true},
		{"http:match=good$" PATIENT, OK, "status 200 in ", true},
		{"http:match=^bad" PATIENT, OK, "status 200, the first 8 bytes don't match '^bad'",
		 false},
		{"http:match=^all$" PATIENT, LINES, "status 200 in ", true},
		{"http:match=^good$" PATIENT, LINES, "status 200 in ", true},
		{"http:match=^all.$" PATIENT, LINES, "status 200 in ", true},
		{"http:match=^goo$" PATIENT, LINES, "status 200, the first 11 bytes don't match",
		 false},
		{"http:path=/" PATIENT, "HTTP/1.1 503 No\r\nContent-Length: 0\r\n\r\n",
		 "status 503, want 200-399", false},
		{"http:status=204" PATIENT, OK, "status 200, want 204", false},
		{"http:path=/" PATIENT,
		 "HTTP/1.1 302 There\r\nLocation: http://127.0.0.2:9/\r\nContent-Length: 0\r\n\r\n",
		 "status 302 in ", true},
		{"http:status=200-299" PATIENT,
		 "HTTP/1.1 302 There\r\nLocation: http://127.0.0.2:9/\r\nContent-Length: 0\r\n\r\n",
		 "status 302, want 200-299", false},
		{"http:path=/" PATIENT, "SSH-2.0-x\r\n", "the response is not HTTP", false},
		{"http:path=/" PATIENT, "\x01\x02\x03\x04garbage", "the response is not HTTP",
		 false},
		{"http:path=/" PATIENT, CLOSE, "connection closed without a response", false},
		{"http:timeout=50ms,interval=60s", HANG, "timed out after 50 ms", false},
		{"http:path=/" PATIENT, ENDLESS, "status 200 in ", true},
		{"http:match=no play" PATIENT, ENDLESS, "status 200 in ", true},
		{"http:match=rest" PATIENT, ENDLESS,
		 "status 200, the first 16384 bytes don't match 'rest'", false},
		{"http:path=/" PATIENT, ENDLESS_HEAD, "response headers exceed 65536 bytes", false},
		{"http:path=/,interval=60s,timeout=2s", NO_BODY, "status 200 in ", true},
		{"http:method=HEAD" PATIENT, OK, "status 200 in ", true},
	};

	for (size_t i = 0; i < COUNT(row); i++) {
		if (i)
			setup(state);
		server_start(SOCK_STREAM, row[i].say, strlen(row[i].say));
		expect(row[i].spec, server.port,
		       row[i].is_good ? MODEL_HEALTH_PASSING : MODEL_HEALTH_FAILING, false,
		       row[i].why);
		server_stop();
		if (i + 1 < COUNT(row))
			assert_int_equal(teardown(state), 0);
	}
}

static void test_http_when_asked_then_as_the_specification_says(void **state)
{
	(void)state;
	server_start(SOCK_STREAM, OK, strlen(OK));
	expect("http:path=/a?b=c,host=a.example:81,method=HEAD" PATIENT, server.port,
	       MODEL_HEALTH_PASSING, false, "status 200");
	server_stop();
	if (strncmp(server.asked, "HEAD /a?b=c HTTP/1.1\r\n", 22) != 0 ||
	    !strstr(server.asked, "\r\nHost: a.example:81\r\n"))
		fail_msg("asked: %s", server.asked);
}

static void test_http_when_nobody_listens_then_refused(void **state)
{
	(void)state;
	server_start(SOCK_STREAM, OK, strlen(OK));
	server_stop();
	expect("http:path=/" PATIENT, server.port, MODEL_HEALTH_FAILING, false,
	       "connection refused");
}

static void test_https_when_server_speaks_plainly_then_failing(void **state)
{
	(void)state;
	server_start(SOCK_STREAM, OK, strlen(OK));
	start("https:insecure=on" PATIENT, server.port, MODEL_HEALTH_UNKNOWN);
	while (!bed.calls && !bed.is_limit_over)
		fake_clock_turn(&bed.uv);
	server_stop();
	assert_int_equal(bed.last.state, MODEL_HEALTH_FAILING);
	assert_true(strlen(bed.last.why) > 5);
}

/* The first socket that libcurl opens can't be watched; as if epoll had no room for it. */
static unsigned polls_begun;
int uv_poll_init(uv_loop_t *loop, uv_poll_t *h, int fd)
{
	int (*real)(uv_loop_t *, uv_poll_t *, int) = dlsym(RTLD_NEXT, "uv_poll_init");

	return polls_begun && --polls_begun == 0 ? UV_ENOSPC : real(loop, h, fd);
}

static unsigned good_results;
static void on_good(const struct check_result *r, void *arg)
{
	(void)arg;
	good_results += r->state == MODEL_HEALTH_PASSING;
}

static void test_http_when_one_cannot_be_watched_then_the_others_go_on(void **state)
{
	struct check *other[4];
	struct check_of of = {.name = "web/127.0.0.2:80"};
	struct model_check spec;
	struct check_look look;
	unsigned unwatched = 0;
	struct err e;

	(void)state;
	server_start(SOCK_STREAM, OK, strlen(OK));
	of.port = server.port;
	assert_int_equal(ip_parse("127.0.0.2", &of.addr), 0);
	assert_int_equal(model_check_parse("http:path=/" PATIENT, &spec, &e), 0);
	good_results = 0;
	polls_begun = 3;
	for (size_t i = 0; i < COUNT(other); i++)
		assert_int_equal(check_start(bed.pool, &of, &spec, on_good, NULL, &other[i]), 0);
	while (good_results < COUNT(other) - 1 && !bed.is_limit_over)
		fake_clock_turn(&bed.uv);
	server_stop();
	for (size_t i = 0; i < COUNT(other); i++) {
		check_see(other[i], &look);
		unwatched += look.last == CHECK_NO_RESULT &&
			     strstr(look.output, "cannot poll the check's socket: no space left");
		check_stop(other[i]);
	}
	assert_int_equal(good_results, COUNT(other) - 1);
	assert_int_equal(unwatched, 1);
}

/* A server that never reads: its answer is there, and so is the reset, when the loop looks. */
static void test_http_when_a_reset_follows_the_answer_then_the_answer_counts(void **state)
{
	struct check_look look;

	(void)state;
	server_start(SOCK_STREAM, RESET, strlen(RESET));
	start("http:match=ok" PATIENT, server.port, MODEL_HEALTH_UNKNOWN);
	while (!server.is_asked && !bed.is_limit_over)
		fake_clock_turn(&bed.uv);
	server.may_answer = true;
	while (!server.is_reset)
		usleep(1000);
	while (!bed.calls && !bed.is_limit_over)
		fake_clock_turn(&bed.uv);
	server_stop();
	check_see(bed.check, &look);
	if (bed.last.state != MODEL_HEALTH_PASSING ||
	    strncmp(look.output, "status 200 in ", 14) != 0)
		fail_msg("'%s'", look.output);
}

static const char ca[] = "-----BEGIN CERTIFICATE-----\n"
			 "MIIBdDCCARugAwIBAgIUBfM7GU1avqethENwjRQLT8wLpgQwCgYIKoZIzj0EAwIw\n"
			 "DzENMAsGA1UEAwwEdGVzdDAgFw0yNjEyMjMwMjA4MjZaGA8yMTI2MTEyOTAyMDgy\n"
			 "NlowDzENMAsGA1UEAwwEdGVzdDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABHQ0\n"
			 "lgGqX1K0bdVGhfvBRfBZcKyZQDMYWgxo63pN4MIROZrsNe2whvLiJtEXLX9UDED+\n"
			 "jLTJAOBzcbfU6qVlhJajUzBRMB0GA1UdDgQWBBSCYjdPvsU/8YhQ3/87tJjR2q1h\n"
			 "6TAfBgNVHSMEGDAWgBSCYjdPvsU/8YhQ3/87tJjR2q1h6TAPBgNVHRMBAf8EBTAD\n"
			 "AQH/MAoGCCqGSM49BAMCA0cAMEQCIEILTqiuRH2bzQ+LfxQ56ub4GJvPXZ+6OxjE\n"
			 "eZgtB+gRAiAn/njfWWrxD2YqO9P+L8oSXygayXejW8y7H7OmdBeZMQ==\n"
			 "-----END CERTIFICATE-----\n";

static size_t opened(int watch)
{
	char events[4096];
	ssize_t n = read(watch, events, sizeof(events));

	return n > 0 ? (size_t)n / sizeof(struct inotify_event) : 0;
}

/* Parsing the system's list costs more than all the rest of a probe. */
static void test_https_when_asked_again_then_certificates_are_kept(void **state)
{
	int watch = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	FILE *f;

	(void)state;
	snprintf(bed.pool->ca_file, sizeof(bed.pool->ca_file), "%s/ca", bed.dir);
	f = fopen(bed.pool->ca_file, "we");
	assert_non_null(f);
	assert_true(fputs(ca, f) >= 0);
	assert_int_equal(fclose(f), 0);
	assert_true(inotify_add_watch(watch, bed.pool->ca_file, IN_OPEN) >= 0);
	server_start(SOCK_STREAM, OK, strlen(OK));
	for (size_t i = 0; i < 2; i++) {
		bed.calls = 0;
		start("https:path=/" PATIENT, server.port, MODEL_HEALTH_UNKNOWN);
		while (!bed.calls && !bed.is_limit_over)
			fake_clock_turn(&bed.uv);
		assert_int_equal(opened(watch) != 0, i == 0);
		check_stop(bed.check);
		bed.check = NULL;
	}
	server_stop();
	close(watch);
}

int main(void)
{
#define BED(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		BED(test_http_when_answered_then_says_what_was_wrong),
		BED(test_http_when_asked_then_as_the_specification_says),
		BED(test_http_when_nobody_listens_then_refused),
		BED(test_http_when_one_cannot_be_watched_then_the_others_go_on),
		BED(test_https_when_server_speaks_plainly_then_failing),
		BED(test_http_when_a_reset_follows_the_answer_then_the_answer_counts),
		BED(test_https_when_asked_again_then_certificates_are_kept),
	};
#undef BED

	return cmocka_run_group_tests(tests, NULL, NULL);
}
