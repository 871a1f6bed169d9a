/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/senders.h"

#include <bpf/bpf.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "edge/os/subnets.h"

static void add_lan(struct dp_lans *all, const struct ip_prefix *p)
{
	struct ip_addr mask;

	memset(&mask, 0xff, sizeof(mask));
	mask = ip_prefix_of(&mask, p->bits).addr;
	memcpy(all->lan[all->count].addr, p->addr.b, sizeof(p->addr.b));
	memcpy(all->lan[all->count++].mask, mask.b, sizeof(mask.b));
}

int senders_write_lans(const struct dp_fds *fds)
{
	static const char any[][SUBNETS_PATTERN_MAX] = {"*"};
	struct dp_lans all = {0};
	struct subnets own;
	struct dp_ctl ctl;
	int err = subnets_read(any, 1, &own);

	_Static_assert(SUBNETS_MAX <= DP_LANS_MAX, "all fit");
	if (!err)
		err = bpf_map_lookup_elem(fds->ctl, &(uint32_t){0}, &ctl);
	if (err)
		return err;
	for (size_t i = 0; i < own.count; i++)
		add_lan(&all, &own.entry[i].prefix);
	if (!memcmp(&ctl.lans, &all, sizeof(all)))
		return 0;
	ctl.lans = all; /* no other thread writes dp_ctl */
	return bpf_map_update_elem(fds->ctl, &(uint32_t){0}, &ctl, BPF_ANY);
}

static int put(const struct dp_fds *fds, struct sender *s)
{
	struct dp_sender have = {0};
	struct dp_sender_key known;
	struct stat dir;
	int err = bpf_map_lookup_elem(fds->sender, &s->key, &have);

	s->was_exhausted = have.is_exhausted;
	if (err || memcmp(&have, &s->value, sizeof(have)) != 0)
		err = bpf_map_update_elem(fds->sender, &s->key, &s->value, BPF_ANY);
	if (err || s->key.is_v6 || s->key.rank || stat(s->cgroup_dir, &dir))
		return err;
	/* The id of a cgroup is the inode number of its folder. */
	uint64_t id = dir.st_ino;

	if (!bpf_map_lookup_elem(fds->cgroup, &id, &known) &&
	    !memcmp(&known, &s->key, sizeof(known)))
		return 0;
	return bpf_map_update_elem(fds->cgroup, &id, &s->key, BPF_ANY);
}

/* Returns how many unwanted entries stay. They may fill a quarter of the map. */
static size_t remove_others(int fd, const struct sender *want, size_t count)
{
	struct dp_sender_key next = {0};
	size_t kept = 0;

	for (int end = bpf_map_get_next_key(fd, NULL, &next); !end;) {
		struct dp_sender_key key = next;
		struct dp_sender have;
		size_t i = 0;

		end = bpf_map_get_next_key(fd, &key, &next);
		while (i < count && memcmp(&want[i].key, &key, sizeof(key)) != 0)
			i++;
		if (i < count || bpf_map_lookup_elem(fd, &key, &have))
			continue;
		/* After a failure, the next call tries again. */
		if (!have.is_kept || key.rank || (++kept > DP_SENDERS_MAX / 4 && !have.slot))
			(void)bpf_map_delete_elem(fd, &key);
		else if (have.slot)
			(void)bpf_map_update_elem(fd, &key, &(struct dp_sender){.is_kept = 1},
						  BPF_ANY);
	}
	return kept;
}

int senders_write(const struct dp_fds *fds, struct sender *want, size_t count)
{
	int err = 0;

	for (size_t i = 0; i < count && !err; i++)
		err = put(fds, &want[i]);
	count += remove_others(fds->sender, want, count);
	return err ? err : (int)count;
}

bool senders_find_guard(const struct dp_fds *fds, const char *dir, uint64_t *ret_since_ms)
{
	char path[SENDER_DIR_MAX], *slash;
	struct dp_guard guard;
	struct stat own, st;

	snprintf(path, sizeof(path), "%s", dir);
	if (stat(path, &own))
		return false;
	for (; (slash = strrchr(path, '/')) && !stat(path, &st) && st.st_dev == own.st_dev;
	     *slash = 0)
		if (!bpf_map_lookup_elem(fds->cgroup, &(uint64_t){DP_KEY_GUARD | st.st_ino},
					 &guard)) {
			*ret_since_ms = guard.since_ms;
			return true;
		}
	return false;
}
