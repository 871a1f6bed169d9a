/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* When an announced route follows a change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <cmocka.h>

#include "edge/route/damping.h"

/* Each letter lasts 3 s. Wanted: Normal, last resort by a path (p), or none by a Path, by a Removal of backends or by a Drain.
 * Offered: Normal, last resort (l), or none (-). */
static void test_offer_follows_the_history(void **state)
{
	static const struct {
		const char *name, *wanted, *offered;
	} rows[] = {
		{"two failures", "NPNPN", "N-N-N"},
		{"steps of one failure", "NpPpPpN", "Nl-l-lN"},
		{"flapping, then calm", "NPNPNPNPNNNNNNNNNNNPN", "N-N-NlllllllllllllN-N"},
		{"a flapping metric", "NpNpNpNpN", "NlNlNllll"},
		{"flapping, then a longer failure", "NPNPNPPPN", "N-N-Nll-l"},
		{"rare failures", "NPNPNNNNNNNNNNPN", "N-N-NNNNNNNNNN-N"},
		{"backends come and go", "NRNRNRNRN", "N-N-N-N-N"},
		{"drains", "NDDDNDNDNDN", "Nll-NlNlNlN"},
		{"an undrain ends damping", "NPNPNPNDN", "N-N-NlllN"},
		{"a drain revives no route", "DNPD", "-N--"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		struct route_damping d = {0};
		char got[32] = "";

		for (size_t k = 0; rows[i].wanted[k]; k++) {
			char c = rows[i].wanted[k];
			enum route_offer lesser = c == 'p' ? OFFER_LAST_RESORT : OFFER_NONE;
			enum offer_cause cause =
				strchr("Pp", c) ? OFFER_BY_FAILURE : OFFER_BY_ORDER;

			route_damp(&d, c == 'N' ? OFFER_NORMAL : lesser,
				   c == 'D' ? OFFER_BY_DRAIN : cause, 3000 * k);
			got[k] = "-lN"[d.offer];
		}
		if (strcmp(got, rows[i].offered) != 0)
			fail_msg("%s: got %s, expected %s", rows[i].name, got, rows[i].offered);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_offer_follows_the_history)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
