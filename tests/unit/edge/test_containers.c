/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The id of a container in the names of its control groups. tests/net/containers/test_tied_backends.sh covers the rest of edge/health/containers.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "edge/health/containers.h"

#define TAIL "0123456789abcdef0123456789abcdef0123456789abcdef0123"
#define ID "0a1b2c3d4e5f" TAIL
#define OUTER_ID "ffffffffffff" TAIL

static void test_id_when_engine_names_the_group_then_found(void **state)
{
	static const char *const texts[] = {
		"0::/docker/" ID "\n",
		"0::/system.slice/docker-" ID ".scope\n",
		"0::/system.slice/docker-" ID ".scope/init.scope\n",
		"0::/machine.slice/libpod-" ID ".scope/container\n",
		"0::/system.slice/web.service/libpod-payload-" ID "\n",
		"0::/kubepods.slice/kubepods-pod1a2b_3c4d.slice/cri-containerd-" ID ".scope\n",
		"4:memory:/docker/" ID "\n1:name=systemd:/\n0::/\n",
		"0::/docker/" OUTER_ID "/docker/" ID "\n",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		assert_int_equal(container_id_in(texts[i]), 0x0a1b2c3d4e5f);
}

static void test_id_when_no_engine_names_the_group_then_zero(void **state)
{
	static const char *const texts[] = {
		"",
		"0::/\n",
		"0::/lxc.payload.web\n",
		"0::/user.slice/run-0123456789abcdef0123456789abcdef.scope\n",
		"0::/docker/" ID "0\n",
		"0::/docker/" TAIL "\n",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		assert_int_equal(container_id_in(texts[i]), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_id_when_engine_names_the_group_then_found),
		cmocka_unit_test(test_id_when_no_engine_names_the_group_then_zero),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
