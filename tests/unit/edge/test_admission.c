/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Who gets past the filters: random lists against a look at every address. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "bpf/abi/dp_abi.h"
#include "edge/route/admission.h"
#include "gossip/base/hash.h"

#define BITS 4 /* of an address that prefixes tell apart */
#define FILTERS_MAX 12

static struct model_filter filter[130];
static const struct model_filter *pointer[130];
static size_t count;

/* An address whose first BITS bits are `n`. */
static struct ip_addr addr_of(uint8_t family, unsigned int n)
{
	struct ip_addr a = {{0}};

	if (family == 4)
		a.b[10] = a.b[11] = 0xff;
	a.b[family == 4 ? 12 : 0] = (uint8_t)(n << (8 - BITS));
	return a;
}

/* One prefix may be on a list with both verbs, as with two owners. */
static void add(const char *list, struct ip_prefix prefix, uint8_t verb)
{
	for (size_t i = 0; i < count; i++)
		if (!strcmp(filter[i].service, list) && filter[i].verb == verb &&
		    !memcmp(&filter[i].prefix, &prefix, sizeof(prefix)))
			return;
	filter[count] = (struct model_filter){.prefix = prefix, .verb = verb};
	snprintf(filter[count].service, sizeof(filter[count].service), "%s", list);
	pointer[count] = &filter[count];
	count++;
}

static void add_random(uint64_t r)
{
	static const char *const lists[] = {"", "", "dns", "dns", "dns", "a", "web", "dns2"};
	uint8_t family = r & 7 ? 4 : 6, bits = (uint8_t)((r >> 8) % 7 % (BITS + 1));
	unsigned int n = (unsigned int)(r >> 24) % (1u << bits) << (BITS - bits);

	add(lists[r >> 32 & 7],
	    (struct ip_prefix){addr_of(family, n), (uint8_t)(bits + (family == 4 ? 96 : 0))},
	    r >> 40 & 3 ? DP_FILTER_DENY : DP_FILTER_ALLOW);
}

static uint8_t verb_of(const char *list, const struct ip_addr *a)
{
	const struct model_filter *best = NULL;

	for (const struct model_filter *f = filter; f < filter + count; f++)
		if (!strcmp(f->service, list) && ip_in_prefix(a, &f->prefix) &&
		    (!best || f->prefix.bits > best->prefix.bits ||
		     (f->prefix.bits == best->prefix.bits && f->verb == DP_FILTER_DENY)))
			best = f;
	return best ? best->verb : 0;
}

static enum admission by_each_address(const struct model_service *s, uint8_t family)
{
	enum admission found = ADMISSION_COMMON;

	for (unsigned int n = 0; n < 1u << BITS; n++) {
		struct ip_addr a = addr_of(family, n);
		uint8_t verb = verb_of(s->name, &a);

		if (verb_of("", &a) == DP_FILTER_DENY)
			continue;
		if (s->policy.is_closed ? verb == DP_FILTER_ALLOW : verb != DP_FILTER_DENY)
			return ADMISSION_SOME;
		found = ADMISSION_NONE;
	}
	return found;
}

static enum admission by_spans(const struct model_service *s, uint8_t family)
{
	struct admission_lists *l;
	enum admission found;

	assert_int_equal(admission_new(pointer, count, family, &l), 0);
	found = admission_of(l, s);
	admission_free(l);
	return found;
}

static void test_admission_when_lists_are_random_then_as_each_address_says(void **state)
{
	size_t seen[2][3] = {{0}};

	(void)state;
	for (uint64_t seed = 1; seed <= 20000; seed++) {
		struct model_service s = {.name = "dns", .policy.is_closed = seed % 3 == 0};

		count = 0;
		for (uint64_t i = 0; i < seed % (FILTERS_MAX + 1); i++)
			add_random(hash_end(seed << 8 | i));
		for (uint8_t family = 4; family <= 6; family += 2) {
			enum admission want = by_each_address(&s, family);

			if (by_spans(&s, family) != want)
				fail_msg("seed %llu, IPv%u: want %d", (unsigned long long)seed,
					 family, want);
			seen[family == 6][want]++;
		}
	}
	for (size_t i = 0; i < 6; i++)
		assert_true(seen[i / 3][i % 3] > 100);
}

static void test_admission_when_all_lengths_are_nested_then_the_longest_decides(void **state)
{
	const struct model_service s = {.name = "dns"};
	struct ip_prefix p = {.bits = 0};

	(void)state;
	count = 0;
	add("dns", p, DP_FILTER_DENY);
	while (p.bits < 128) { /* up to the very last address */
		p.addr.b[p.bits / 8] |= (uint8_t)(0x80 >> p.bits % 8);
		p.bits++;
		add("dns", p, DP_FILTER_DENY);
	}
	assert_int_equal(by_spans(&s, 6), ADMISSION_NONE);
	assert_int_equal(by_spans(&s, 4), ADMISSION_SOME);
	filter[128].verb = DP_FILTER_ALLOW;
	assert_int_equal(by_spans(&s, 6), ADMISSION_SOME);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_admission_when_lists_are_random_then_as_each_address_says),
		cmocka_unit_test(
			test_admission_when_all_lengths_are_nested_then_the_longest_decides),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
