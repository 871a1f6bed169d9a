/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A service's default health check, as a backend inherits it and as the records carry it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "edge/model/settings.h"
#include "gossip/base/record.h"

static struct model_backend a_backend(void)
{
	struct model_backend b = model_backend_default();

	snprintf(b.service, sizeof(b.service), "web");
	assert_int_equal(ip_parse("10.0.0.5", &b.addr), 0);
	b.port = 80;
	b.token = 1;
	return b;
}

/* The text is not checked, as if another node had written it. */
static bool inherit(struct model_backend *b, const char *text)
{
	struct model_service s = {0};

	snprintf(s.check, sizeof(s.check), "%s", text);
	return model_backend_inherit_check(b, &s);
}

static void test_inherit_when_default_is_a_program_or_unknown_then_no_check(void **state)
{
	static const char *const texts[] = {"exec:run=reboot", "grpc:service=web"};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct model_backend b = a_backend();

		assert_true(inherit(&b, "tcp"));
		assert_false(inherit(&b, "tcp"));
		assert_true(inherit(&b, texts[i]));
		assert_int_equal(b.check.kind, MODEL_CHECK_NONE);
		assert_false(b.inherits_check);
	}
}

static void test_inherit_when_backend_is_relayed_then_no_other_port(void **state)
{
	struct model_backend b = a_backend();

	(void)state;
	snprintf(b.proxy, sizeof(b.proxy), "127.0.0.1:8080");
	assert_false(inherit(&b, "tcp:port=22"));
	assert_true(inherit(&b, "tcp"));
}

/* An older release keeps the mark when an operator gives the backend a check. */
static void test_decode_when_inherited_check_was_replaced_then_it_is_the_backends_own(void **state)
{
	struct model_backend b = a_backend(), decoded;
	uint8_t value[RECORD_VALUE_MAX];
	int len;

	(void)state;
	assert_true(inherit(&b, "tcp"));
	len = model_backend_encode(&b, value, sizeof(value));
	assert_int_equal(model_backend_decode(value, (size_t)len, &decoded), 0);
	assert_false(model_backend_declares_check(&decoded));
	value[len - 1] = 5; /* the record ends with the check's `fall` */
	assert_int_equal(model_backend_decode(value, (size_t)len, &decoded), 0);
	assert_int_equal(decoded.check.fall, 5);
	assert_true(model_backend_declares_check(&decoded));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_inherit_when_default_is_a_program_or_unknown_then_no_check),
		cmocka_unit_test(test_inherit_when_backend_is_relayed_then_no_other_port),
		cmocka_unit_test(
			test_decode_when_inherited_check_was_replaced_then_it_is_the_backends_own),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
