/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* How the loader treats each map, and the sizes of the maps, from the configuration and the memory budget. */
#include "edge/forwarder/loader/internal.h"

#include <string.h>
#include <sys/param.h>

#include "bpf/abi/dp_client_abi.h"
#include "bpf/abi/dp_owners_abi.h"
#include "edge/os/memory.h"

#define VIPS_MIN 1024u
#define PAGES_MAX 65536u
#define FLOW_BYTES 352u /* in dp_fwd and dp_rev together */
/* The kernel allocates 32 bytes for each possible flow at once, so more than this needs `memory` or `flows`. */
#define FLOWS_AUTO_MAX (1u << 19)
/* A spoofed flood makes flows_new and clients grow, so more than this needs their keys. */
#define CACHE_AUTO_MAX (1u << 19)
/* Each CPU takes 128 free entries of an LRU hash at once. A much smaller map could evict entries and never look half full. */
#define LRU_MIN_PER_CPU 1024u

/* Values of `table` for the maps that do not grow. */
enum { FLOWS = DP_GROWING, CPUS, FIXED };

static uint32_t owner_entries(uint32_t rows)
{
	return DP_OWNERS_ENTRIES(rows);
}

static uint32_t client_entries(uint32_t clients)
{
	return DP_CLIENT_SETS(clients);
}

static uint32_t young_entries(uint32_t flows)
{
	return DP_YOUNG_SETS(flows);
}

static uint32_t flow_entries(uint32_t flows)
{
	return DP_ROOM_ENTRIES(flows);
}

static uint32_t place_entries(uint32_t flows)
{
	return DP_ROOM_ENTRIES(flows) / 4;
}

/* The growing maps come first. A table's size is that of its last map. Growth replaces the pins in this order, so no other map is
 * ever smaller. */
static const struct table_map {
	const char *name;
	uint32_t table;
	uint32_t factor;		    /* entries for each unit of the table's size */
	uint32_t (*entries)(uint32_t size); /* where a factor is not enough */
	uint32_t traits;
} maps[] = {
	{"dp_svc_stat", DP_SERVICES, .factor = 1},
	{"dp_gate", DP_SERVICES, .factor = 1},
	{"dp_lot", DP_SERVICES, .factor = 1},
	{"dp_workers", DP_SERVICES, .factor = 1},
	{"dp_svc", DP_SERVICES, .factor = 1},
	{"dp_portdir", DP_VIPS, .factor = 2 * DP_PORTS_PER_PAGE},
	{"dp_vipmap", DP_VIPS, .factor = 1},
	{"dp_vip", DP_VIPS, .factor = 1},
	{"dp_be_stat", DP_BACKENDS, .factor = 1},
	{"dp_quic", DP_BACKENDS, .factor = 1},
	{"dp_backend", DP_BACKENDS, .factor = 1},
	{"dp_known", DP_NODES, .factor = 1},
	{"dp_num", DP_NODES, .factor = 1},
	{"dp_l2", DP_NODES, .factor = 1},
	{"dp_node", DP_NODES, .factor = 1},
	{"dp_owners", DP_ROWS, .factor = 1, .entries = owner_entries},
	{"dp_rows", DP_ROWS, .factor = 1},
	{"dp_portpage", DP_PAGES, .factor = DP_PORTS_PER_PAGE},
	{"dp_source", DP_SOURCES, .factor = 1},
	{"dp_proved", DP_SOURCES, .factor = 1},
	{"dp_client", DP_CLIENTS, .entries = client_entries},
	{"dp_pulse", DP_PULSES, .factor = 1},
	{"dp_young", DP_FLOWS_NEW, .entries = young_entries, .traits = DP_MAP_FLOWS},
	{"dp_fwd", FLOWS, .entries = flow_entries, .traits = DP_MAP_FLOWS},
	{"dp_rev", FLOWS, .entries = flow_entries, .traits = DP_MAP_FLOWS},
	{"dp_places", FLOWS, .entries = place_entries, .traits = DP_MAP_FLOWS},
	{"dp_cpu_pulse", CPUS, .factor = DP_CPU_PULSES},
	{"dp_segment", FIXED, .traits = DP_MAP_FLOWS},
	{"dp_bport", FIXED, .traits = DP_MAP_FLOWS},
	{"dp_room", FIXED, .traits = DP_MAP_FLOWS},
	{"dp_account", FIXED, .traits = DP_MAP_FLOWS},
	{"dp_fwd_prev", FIXED, .traits = DP_MAP_FLOWS | DP_MAP_OLDER | DP_MAP_RENAMED},
	{"dp_rev_prev", FIXED, .traits = DP_MAP_FLOWS | DP_MAP_OLDER | DP_MAP_RENAMED},
	{"dp_fwd_new", FIXED, .traits = DP_MAP_FLOWS | DP_MAP_OLDER | DP_MAP_RENAMED},
	{"dp_rev_new", FIXED, .traits = DP_MAP_FLOWS | DP_MAP_OLDER},
	{"dp_stages", FIXED, .traits = DP_MAP_SCRATCH},
	{"dp_work", FIXED, .traits = DP_MAP_SCRATCH},
	{"dp_quic_seen", FIXED, .traits = DP_MAP_SCRATCH},
	{.table = FIXED}, /* every other map */
};

static const struct table_map *find(const struct bpf_map *map)
{
	const struct table_map *m = maps;

	while (m->name && strcmp(m->name, bpf_map__name(map)) != 0)
		m++;
	return m;
}

bool dp_map_is(const struct bpf_map *map, uint32_t traits)
{
	return (bpf_map__is_internal(map) ? DP_MAP_SCRATCH : find(map)->traits) & traits;
}

const char *dp_table_map(size_t i)
{
	return maps[i].table < DP_GROWING ? maps[i].name : NULL;
}

uint32_t dp_map_entries(const struct bpf_map *map, const uint32_t size[DP_GROWING], uint32_t flows)
{
	const struct table_map *m = find(map);

	if (m->table == CPUS)
		return m->factor * (uint32_t)MAX(libbpf_num_possible_cpus(), 1);
	if (m->table >= DP_GROWING)
		return m->table == FLOWS && flows ? m->entries(flows) : 0;
	return m->entries ? m->entries(size[m->table]) : size[m->table] * m->factor;
}

/* Sets s->flows, and returns the size with which flows_new starts. */
static uint32_t choose_flows(struct dp_sizes *s, uint64_t budget)
{
	uint32_t flows = s->memory_mib ? 1u << 26 : FLOWS_AUTO_MAX;

	while ((uint64_t)flows * FLOW_BYTES > budget * 2 / 5)
		flows /= 2;
	s->flows = s->flows ?: flows * DP_ROOM_SHARE / (DP_ROOM_SHARE + 1);
	/* On the smallest machines, the maps of a fixed size already take much of the memory. */
	if (!s->memory_mib && budget < 256u << 20)
		return flows / 32;
	return budget < 384u << 20 ? flows / 16 : 65536;
}

static bool is_edge(const struct dp_config *cfg)
{
	for (uint32_t roles = 1; roles < DP_ROLES_END; roles++)
		if ((roles & DP_ROLE_PUBLIC) && (cfg->kinds & DP_KIND(roles)))
			return true;
	return false;
}

void dp_sizes_choose(struct dp_loader *d, uint32_t ret_size[DP_GROWING])
{
	struct dp_sizes *s = &d->cfg.sizes;
	uint64_t machine = memory_usable_bytes("");
	uint64_t budget = MIN((uint64_t)s->memory_mib << 20, machine) ?: machine / 4;
	uint32_t cache = choose_flows(s, budget);
	uint64_t cpus = (uint64_t)MAX(libbpf_num_possible_cpus(), 1);
	uint32_t clients = cache < 65536 ? cache / 2 : cache;
	uint32_t lru_min = (uint32_t)MIN(LRU_MIN_PER_CPU * cpus, clients);
	uint64_t affordable_clients = MAX(budget / 20 / 384, cache);
	uint32_t vips = s->svcs ? MAX(s->svcs, VIPS_MIN) : 0;
	uint32_t scale =
		budget < 256u << 20 ? 1 : 2; /* a small machine starts with smaller tables */
	const struct {
		uint32_t set, start, max;
		uint64_t affordable; /* its share of the budget, divided by the bytes of an entry */
	} rule[DP_GROWING] = {
		[DP_SERVICES] = {s->svcs, 512, DP_SVC_MAX, budget / 16 / (2400 + 32 * cpus)},
		[DP_VIPS] = {vips, 128 * scale, DP_SVC_MAX, budget / 12 / 4200},
		[DP_BACKENDS] = {s->backends, 1024 * scale, DP_BACKEND_MAX,
				 budget / 32 / (80 + 16 * cpus)},
		[DP_NODES] = {s->nodes, 512, DP_NODE_MAX, budget / 128 / 180},
		[DP_ROWS] = {s->rows, 65536 * scale * scale, DP_ROWS_MAX,
			     MAX(budget / 4 / 16, 256ull * s->svcs)},
		[DP_PAGES] = {s->pages, 256 * scale, PAGES_MAX,
			      MAX(budget / 16 / 2048, 2ull * vips)},
		[DP_FLOWS_NEW] = {s->flows_new, cache, CACHE_AUTO_MAX,
				  MAX(budget / 20 / 340, cache)},
		[DP_CLIENTS] = {s->clients, MIN(clients, MAX(lru_min, 16384)), CACHE_AUTO_MAX,
				affordable_clients},
		/* An edge must withstand a flood before any growth. Other nodes limit only their local callers. */
		[DP_SOURCES] = {s->clients, is_edge(&d->cfg) ? clients : lru_min, CACHE_AUTO_MAX,
				affordable_clients},
		[DP_PULSES] = {0, 1024 * scale, DP_LOCAL_MAX, DP_LOCAL_MAX},
	};

	for (size_t t = 0; t < DP_GROWING; t++) {
		d->limit[t] = rule[t].set ?: (uint32_t)MIN(rule[t].affordable, rule[t].max);
		ret_size[t] = rule[t].set ?: MIN(rule[t].start, d->limit[t]);
	}
	d->client_sets = DP_CLIENT_SETS(ret_size[DP_CLIENTS]);
	d->limit[DP_FLOWS_NEW] = DP_YOUNG_FLOWS(DP_YOUNG_SETS(d->limit[DP_FLOWS_NEW]));
	d->young_sets = DP_YOUNG_SETS(ret_size[DP_FLOWS_NEW]);
	s->clients = s->clients ?: clients;
	/* The tables of an older ABI must fit into the new maps. */
	for (const struct table_map *m = maps; m->table < DP_TABLES && d->old_abi; m++) {
		uint32_t old = dp_map_inspect(dp_pin_open_old(d, m->name)).max_entries / m->factor;

		ret_size[m->table] = MAX(ret_size[m->table], old);
	}
}

const uint32_t *dp_limits(const struct dp_loader *d)
{
	return d->limit;
}
