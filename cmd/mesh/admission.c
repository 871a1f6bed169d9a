/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/mesh/admission.h"

#include <sodium.h>
#include <string.h>

#define HEAD "edge invites 1\n"
#define NO_NAME "-"

/* ---- the file */

void admission_write(const struct admission *a, FILE *f)
{
	char key[MESH_KEY_TEXT], addr[IP_TEXT_MAX], endpoint[IP_TEXT_MAX];

	fputs(HEAD, f);
	for (const struct admission_token *t = a->token; t < a->token + a->token_count; t++) {
		fprintf(f, "invite %s %s %u %llu", mesh_key_text(t->wg_pub, key),
			ip_text(&t->addr, addr), t->left, (unsigned long long)t->expires_s);
		if (t->endpoint_port)
			fprintf(f, " %s", ip_port_text(&t->endpoint, t->endpoint_port, endpoint));
		fputc('\n', f);
	}
	for (size_t i = 0; i < a->joining_count; i++) {
		const struct admission_joining *j = &a->joining[i];
		char sum[2 * sizeof(j->request_sum) + 1];

		fprintf(f, "joining %s %s %s %llu %s %s\n", mesh_key_text(j->peer.wg_pub, key),
			ip_text(&j->peer.addr, addr),
			ip_port_text(&j->peer.endpoint, j->peer.endpoint_port, endpoint),
			(unsigned long long)j->until_s, j->name[0] ? j->name : NO_NAME,
			sodium_bin2hex(sum, sizeof(sum), j->request_sum, sizeof(j->request_sum)));
	}
}

static bool read_token(struct admission *a, const char *line)
{
	struct admission_token t = {0};
	unsigned long long expires_s;
	char key[64], addr[64], endpoint[64] = "";

	if (sscanf(line, "invite %63s %63s %u %llu %63s", key, addr, &t.left, &expires_s,
		   endpoint) < 4 ||
	    a->token_count == INVITES_MAX || !mesh_key_read(key, t.wg_pub) ||
	    ip_parse(addr, &t.addr) || !mesh_addr_is_reserved(&t.addr))
		return false;
	t.expires_s = expires_s;
	(void)ip_parse_addr_port(endpoint, &t.endpoint,
				 &t.endpoint_port); /* most tokens have none */
	a->token[a->token_count++] = t;
	return true;
}

/* Older releases write neither the name nor the digest. */
static bool read_joining(struct admission *a, const char *line)
{
	char key[64], addr[64], endpoint[64], name[64] = NO_NAME, sum[64] = "";
	struct admission_joining j = {0};
	unsigned long long until_s;

	if (sscanf(line, "joining %63s %63s %63s %llu %63s %63s", key, addr, endpoint, &until_s,
		   name, sum) < 4 ||
	    a->joining_count == ADMISSION_JOINING_MAX || !mesh_key_read(key, j.peer.wg_pub) ||
	    ip_parse(addr, &j.peer.addr) ||
	    ip_parse_addr_port(endpoint, &j.peer.endpoint, &j.peer.endpoint_port) ||
	    sodium_hex2bin(j.request_sum, sizeof(j.request_sum), sum, strlen(sum), NULL, NULL,
			   NULL))
		return false;
	if (!model_name_check(name))
		memcpy(j.name, name, strlen(name));
	j.until_s = until_s;
	a->joining[a->joining_count++] = j;
	return true;
}

bool admission_read(struct admission *a, FILE *f)
{
	char line[512];
	bool is_good = fgets(line, sizeof(line), f) && !strcmp(line, HEAD);

	while (is_good && fgets(line, sizeof(line), f))
		is_good = read_token(a, line) || read_joining(a, line);
	return is_good;
}

/* ---- expiry */

static bool is_node_key(const struct admission_mesh *m, const uint8_t wg_pub[MESH_KEY_BYTES])
{
	struct admission_node n;

	for (size_t i = 0; m->node_at(i, &n, m->arg); i++)
		if (!memcmp(n.wg_pub, wg_pub, MESH_KEY_BYTES))
			return true;
	return false;
}

bool admission_expire(struct admission *a, const struct admission_mesh *m)
{
	size_t tokens = 0, joining = 0, had = a->token_count + a->joining_count;

	for (size_t i = 0; i < a->token_count; i++)
		if (a->token[i].expires_s > m->now_s)
			a->token[tokens++] = a->token[i];
	for (size_t i = 0; i < a->joining_count; i++)
		if (a->joining[i].until_s > m->now_s && !is_node_key(m, a->joining[i].peer.wg_pub))
			a->joining[joining++] = a->joining[i];
	a->token_count = tokens;
	a->joining_count = joining;
	return tokens + joining < had;
}

/* ---- requests */

struct admission_token *admission_token_at(struct admission *a, const struct ip_addr *from,
					   uint64_t now_s)
{
	for (size_t i = 0; i < a->token_count; i++)
		if (ip_equal(&a->token[i].addr, from) && a->token[i].expires_s > now_s)
			return &a->token[i];
	return NULL;
}

static void sum_request(const struct admission_token *t, const struct mesh_question *q,
			uint8_t ret_sum[16])
{
	uint8_t msg[MESH_DATAGRAM];

	mesh_question_write(q, msg);
	crypto_generichash(ret_sum, 16, msg, sizeof(msg), t->wg_pub, sizeof(t->wg_pub));
}

static bool has_endpoint(const struct mesh_question *q, const struct ip_addr *addr, uint16_t port)
{
	return ip_equal(&q->endpoint, addr) && q->endpoint_port == port;
}

static bool is_returning(const struct mesh_question *q)
{
	return !ip_is_zero(&q->former_addr);
}

/* A node keeps its address when it changes its key, so a returning node states it. */
static struct ip_addr address_for(const struct admission_mesh *m, const struct mesh_question *q)
{
	return is_returning(q) ? q->former_addr : mesh_addr_of(&m->addr, q->wg_pub);
}

static enum mesh_refusal conflict_with_node(const struct admission_node *n,
					    const struct mesh_question *q)
{
	bool is_down = n->state == GOSSIP_DEAD || n->state == GOSSIP_LEFT;
	bool has_same_id =
		!sodium_is_zero(q->id.b, sizeof(q->id.b)) && !node_id_cmp(&n->id, &q->id);

	if (is_returning(q) && has_same_id)
		return n->is_removed ? MESH_REMOVED : MESH_ADMITTED;
	if (!memcmp(n->wg_pub, q->wg_pub, MESH_KEY_BYTES))
		return MESH_KEY_UNFIT;
	/* A removed node frees its name. It may join again, and counts once `edgectl node restore` has run. */
	if (n->is_removed)
		return MESH_ADMITTED;
	/* A machine keeps its node.key when it leaves, and may come back under its name. */
	if (has_same_id)
		return n->state == GOSSIP_ALIVE ? MESH_ID_RUNNING : MESH_ADMITTED;
	/* A returning node has lost its name to a successor, which keeps it until it is forgotten. */
	if (q->name[0] && !strcmp(n->name, q->name) &&
	    (is_returning(q) || !(is_down && (q->is_replacing || n->is_ephemeral))))
		return is_down ? MESH_NAME_OF_DOWN_NODE : MESH_NAME_TAKEN;
	/* Machines behind different NATs may detect the same private address, and that works. */
	if (q->is_endpoint_explicit && !is_down && has_endpoint(q, &n->endpoint, n->endpoint_port))
		return MESH_ENDPOINT_TAKEN;
	return MESH_ADMITTED;
}

static enum mesh_refusal conflict_with_pending(const struct admission *a,
					       const struct mesh_question *q)
{
	for (size_t i = 0; i < a->token_count; i++)
		if (!memcmp(a->token[i].wg_pub, q->wg_pub, MESH_KEY_BYTES))
			return MESH_KEY_UNFIT;
	for (size_t i = 0; i < a->joining_count; i++) {
		const struct admission_joining *j = &a->joining[i];

		if (!memcmp(j->peer.wg_pub, q->wg_pub, MESH_KEY_BYTES))
			return MESH_KEY_UNFIT;
		/* With the same endpoint, it is a second attempt of the same machine. */
		if (q->name[0] && !strcmp(j->name, q->name) &&
		    !has_endpoint(q, &j->peer.endpoint, j->peer.endpoint_port))
			return MESH_NAME_JOINING;
	}
	return a->joining_count == ADMISSION_JOINING_MAX ? MESH_BUSY : MESH_ADMITTED;
}

/* Different keys can yield one IPv4 address. The same key is refused for that reason, with the node's name. */
static bool is_address_taken(const struct admission *a, const struct admission_mesh *m,
			     const struct mesh_question *q, const struct ip_addr *addr)
{
	struct admission_node n;

	for (size_t i = 0; m->node_at(i, &n, m->arg); i++)
		if (ip_equal(&n.addr, addr) && memcmp(n.wg_pub, q->wg_pub, MESH_KEY_BYTES) != 0 &&
		    !(is_returning(q) && !node_id_cmp(&n.id, &q->id)))
			return true;
	for (size_t i = 0; i < a->joining_count; i++)
		if (ip_equal(&a->joining[i].peer.addr, addr))
			return true;
	return ip_equal(&m->addr, addr);
}

static enum mesh_refusal find_refusal(const struct admission *a, const struct admission_mesh *m,
				      const struct mesh_question *q, char ret_other[MODEL_NAME_MAX])
{
	struct ip_addr addr = address_for(m, q);
	struct admission_node n;

	if ((q->cluster[0] && strcmp(q->cluster, m->cluster) != 0) ||
	    memcmp(addr.b, m->addr.b, ip_is_v4(&m->addr) ? 14 : 8) != 0)
		return MESH_OTHER_CLUSTER;
	if (q->is_behind_nat && m->has_summaries)
		return MESH_NEEDS_ENDPOINT;
	if (mesh_addr_is_reserved(&addr) || is_address_taken(a, m, q, &addr))
		return MESH_KEY_UNFIT;
	for (size_t i = 0; m->node_at(i, &n, m->arg); i++) {
		enum mesh_refusal refusal = conflict_with_node(&n, q);

		if (!refusal)
			continue;
		if (!model_name_check(n.name))
			memcpy(ret_other, n.name, MODEL_NAME_MAX);
		return refusal;
	}
	return conflict_with_pending(a, q);
}

/* Must the machine meet this node of its region? A permanent node that is down may come back. */
static bool must_meet(const struct admission_node *n, const struct mesh_question *q)
{
	bool is_alive = n->state == GOSSIP_ALIVE;

	if (!node_id_cmp(&n->id, &q->id))
		return false;
	if (is_returning(q)) /* it still has its tunnels, and cannot get another token by itself */
		return is_alive && !n->is_ephemeral;
	return is_alive || !(n->is_ephemeral || (q->is_replacing && !strcmp(n->name, q->name)));
}

/* With summaries, only a region's first node can join through another region. A further one would form a second region of that
 * name, because the first would never hear of it. ret_other is a node of that region, if possible a running one. */
static bool needs_own_region(const struct admission *a, const struct admission_mesh *m,
			     const struct mesh_question *q, char ret_other[MODEL_NAME_MAX])
{
	struct admission_node n;

	if (!m->has_summaries || !q->region_sum || q->region_sum == m->region_sum)
		return false;
	for (size_t i = 0; i < a->joining_count && !is_returning(q); i++) {
		const struct admission_joining *j = &a->joining[i];

		if (j->region_sum == q->region_sum &&
		    !has_endpoint(q, &j->peer.endpoint, j->peer.endpoint_port))
			memcpy(ret_other, j->name, MODEL_NAME_MAX);
	}
	for (size_t i = 0; m->node_at(i, &n, m->arg); i++)
		if (n.far_region_sum == q->region_sum && must_meet(&n, q) &&
		    !model_name_check(n.name) && (!ret_other[0] || n.state == GOSSIP_ALIVE))
			memcpy(ret_other, n.name, MODEL_NAME_MAX);
	return ret_other[0];
}

static bool is_retransmission(const struct admission *a, const struct admission_joining *request)
{
	for (size_t i = 0; i < a->joining_count; i++)
		if (!sodium_memcmp(a->joining[i].request_sum, request->request_sum,
				   sizeof(request->request_sum)))
			return true;
	return false;
}

bool admission_decide(struct admission *a, const struct admission_mesh *m,
		      struct admission_token *t, const struct mesh_question *q,
		      struct mesh_answer *ret_answer)
{
	struct admission_joining j = {.peer = {.addr = address_for(m, q),
					       .endpoint = q->endpoint,
					       .endpoint_port = q->endpoint_port},
				      .region_sum = q->region_sum,
				      .until_s = m->now_s + ADMISSION_JOINING_S};

	memcpy(j.peer.wg_pub, q->wg_pub, MESH_KEY_BYTES);
	memcpy(j.name, q->name, strlen(q->name));
	sum_request(t, q, j.request_sum);
	*ret_answer = (struct mesh_answer){.addr = j.peer.addr, .has_summaries = m->has_summaries};
	memcpy(ret_answer->wg_pub, q->wg_pub, MESH_KEY_BYTES);
	if (is_retransmission(a, &j))
		return false;
	/* An earlier attempt of a returning node may have had another endpoint. */
	for (size_t i = a->joining_count; is_returning(q) && i-- > 0;)
		if (!memcmp(a->joining[i].peer.wg_pub, q->wg_pub, MESH_KEY_BYTES))
			a->joining[i] = a->joining[--a->joining_count];
	ret_answer->refusal = t->left ? find_refusal(a, m, q, ret_answer->other) : MESH_USED_UP;
	if (!ret_answer->refusal && needs_own_region(a, m, q, ret_answer->other))
		ret_answer->refusal = MESH_OTHER_REGION;
	if (ret_answer->refusal)
		return false;
	a->joining[a->joining_count++] = j;
	if (!t->is_fleet && !is_returning(q) && --t->left == 0 &&
	    t->expires_s > m->now_s + ADMISSION_SPENT_S)
		t->expires_s = m->now_s + ADMISSION_SPENT_S;
	return true;
}
