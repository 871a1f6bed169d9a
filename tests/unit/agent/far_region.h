/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/agent/far_region.h - another region, as its summary tells the agent under test about it. */
#ifndef TESTS_UNIT_AGENT_FAR_REGION_H
#define TESTS_UNIT_AGENT_FAR_REGION_H

#include "edge/model/region_summary.h"
#include "gossip/core/regions/region.h"
#include "tests/unit/agent/agent_fake.h"

/* A region of up to four nodes with one backend each of the service dns. */
struct far {
	struct node_id id[4];
	size_t count;
	enum model_health_state health[4];
	uint8_t key; /* of the first node's WireGuard; 0 = 1 */
};

static inline void id_of_key(uint8_t key, struct node_id *ret_id, uint8_t pub[NODE_PUB_BYTES])
{
	const uint8_t seed[SEAL_KEY_BYTES] = {key};
	struct node_key *k;

	assert_int_equal(node_key_from_seed(seed, &k), 0);
	node_key_pub(k, pub);
	node_id_of_pub(pub, ret_id);
	node_key_free(k);
}

static inline struct far far_region(size_t count)
{
	struct far f = {.count = count};
	uint8_t pub[NODE_PUB_BYTES];

	for (size_t i = 0; i < count; i++) {
		id_of_key((uint8_t)(60 + i), &f.id[i], pub);
		f.health[i] = MODEL_HEALTH_PASSING;
	}
	return f;
}

static inline struct ip_addr v4(const char *text)
{
	struct ip_addr a;

	assert_int_equal(ip_parse(text, &a), 0);
	return a;
}

/* The bytes of its summary, and their hash. */
static inline uint8_t *value_of(const char *region, const struct far *f, struct gossip_summary *s)
{
	struct summary_from_node node[4];
	struct summary_from_backend backend[4];
	struct model_node m[4];
	struct model_backend b[4];
	struct summary_from from = {.node = node, .backend = backend};
	uint8_t hash[16], *value;
	char text[32];

	memset(m, 0, sizeof(m));
	memset(b, 0, sizeof(b));
	for (size_t i = 0; i < f->count; i++) {
		snprintf(m[i].name, sizeof(m[i].name), "%s-%zu", region, i);
		snprintf(m[i].region, sizeof(m[i].region), "%s", region);
		snprintf(text, sizeof(text), "10.90.%u.%zu", region[0], i + 1);
		m[i].mesh_addr = v4(text);
		m[i].is_edge = m[i].has_forwarder = m[i].knows_shares = true;
		memset(m[i].wg_pub, !i && f->key ? f->key : (int)i + 1, sizeof(m[i].wg_pub));
		m[i].wg_addr = v4("10.1.0.1");
		m[i].wg_port = 51820;
		snprintf(b[i].service, sizeof(b[i].service), "dns");
		b[i].addr = m[i].mesh_addr;
		b[i].port = 53;
		b[i].weight = 100;
		b[i].token = (uint32_t)i + 7;
		model_check_default(MODEL_CHECK_TCP, &b[i].check);
		node[from.node_count++] = (struct summary_from_node){f->id[i], &m[i], NULL, 0};
		backend[from.backend_count++] = (struct summary_from_backend){
			.id = f->id[i], .backend = &b[i], .health = f->health[i]};
	}
	assert_int_equal(summary_encode(&from, SUMMARY_VALUE_MAX, &value, &s->len), 0);
	node_key_signer(current->key).hash(NULL, value, s->len, hash);
	memcpy(s->version.hash, hash, sizeof(s->version.hash));
	return value;
}

/* Under version `marks`, as it comes out of the core. */
static inline void tell(const char *region, const struct far *f, uint64_t marks)
{
	struct gossip_summary s = {.version = {.lives = 100, .marks = marks}};
	uint8_t *value = value_of(region, f, &s);

	snprintf(s.region, sizeof(s.region), "%s", region);
	s.value = value;
	assert_int_equal(gossip_core_load_summary(current->core, &s), 0);
	pump();
	free(value);
}

static inline void add_dns(void)
{
	struct model_service s = {.name = "dns", .vip_count = 1, .port_count = 1};

	s.vip[0] = v4("198.51.100.53");
	s.port[0].l4_proto = IPPROTO_UDP;
	s.port[0].ports = (struct ip_port_range){53, 53};
	answer.is_in = false;
	agent_service_add(current->agent, &s, &by_root);
	expect(0, "");
}

#endif
