/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/attach_xdp.c - attaches, replaces and removes the XDP program of an interface, but never another owner's.
 *
 * Some drivers reset the card whenever their program changes. The driver therefore gets an entry program that never changes, and
 * that jumps to the real program through a pinned array. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <linux/if_link.h>
#include <linux/sockios.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "edge/os/card.h"
#include "edge/os/interface_of.h"

/* The array also holds its entry program, which tells it from a program that an older release has put on the link. */
static const uint32_t slot_target = 0, slot_entry = 1;

const char *dp_xdp_prog(uint32_t roles, bool is_fabric)
{
	if (roles & DP_ROLE_SITE)
		return roles & DP_ROLE_PUBLIC ? "dp_xdp_one" : "dp_xdp_mesh";
	if (!(roles & DP_ROLE_MESH))
		return roles & DP_ROLE_PUBLIC ? "dp_xdp" : NULL;
	if (!is_fabric)
		return NULL; /* nothing is before WireGuard's decryption */
	return roles == DP_ROLE_MESH ? "dp_xdp_mesh" : "dp_xdp_one";
}

enum dp_xdp dp_xdp_mode(int ifindex)
{
	LIBBPF_OPTS(bpf_xdp_query_opts, opts);

	if (bpf_xdp_query(ifindex, 0, &opts) < 0)
		return DP_XDP_OFF;
	if (opts.attach_mode == XDP_ATTACHED_SKB)
		return DP_XDP_GENERIC;
	return opts.attach_mode == XDP_ATTACHED_NONE ? DP_XDP_OFF : DP_XDP_NATIVE;
}

/* Our link on the interface, or -1. */
static int open_link(const char *pin_dir, int ifindex, uint32_t *ret_prog_id)
{
	char path[DP_PATH_MAX];

	if (dp_link_path(pin_dir, "xdp", ifindex, path))
		return -1;
	return dp_link_open(path, BPF_LINK_TYPE_XDP, ifindex, ret_prog_id);
}

static enum dp_xdp own_mode(const char *pin_dir, int ifindex)
{
	int fd = open_link(pin_dir, ifindex, NULL);

	if (fd < 0)
		return DP_XDP_OFF;
	close(fd);
	return dp_xdp_mode(ifindex);
}

enum dp_xdp dp_xdp_own_mode(const struct dp_loader *d, int ifindex)
{
	return own_mode(d->pin_dir, ifindex);
}

static int open_slots(const char *pin_dir, int ifindex)
{
	char path[DP_PATH_MAX];
	int rc = dp_link_path(pin_dir, "slots", ifindex, path);
	int fd = rc ? rc : bpf_obj_get(path);

	if (fd != -ENOENT)
		return fd;
	fd = bpf_map_create(BPF_MAP_TYPE_PROG_ARRAY, "dp_xdp_slots", 4, 4, 2, NULL);
	if (fd >= 0 && (rc = bpf_obj_pin(fd, path)))
		close(fd);
	return rc ? rc : fd;
}

static int load_entry(int slots_fd)
{
	LIBBPF_OPTS(bpf_prog_load_opts, opts, .expected_attach_type = BPF_XDP);
	const struct bpf_insn insn[] = {
		{BPF_LD | BPF_DW, BPF_REG_2, BPF_PSEUDO_MAP_FD, .imm = slots_fd},
		{}, /* the upper half of that value */
		{BPF_ALU64 | BPF_MOV, BPF_REG_3, .imm = (int)slot_target},
		{BPF_JMP | BPF_CALL, .imm = BPF_FUNC_tail_call},
		{BPF_ALU64 | BPF_MOV, BPF_REG_0, .imm = XDP_PASS},
		{.code = BPF_JMP | BPF_EXIT},
	};

	return bpf_prog_load(BPF_PROG_TYPE_XDP, "dp_xdp_entry", "Dual BSD/GPL", insn,
			     sizeof(insn) / sizeof(insn[0]), &opts);
}

static int create_link(const char *pin_dir, int ifindex, enum dp_xdp mode, int prog_fd)
{
	LIBBPF_OPTS(bpf_link_create_opts, opts,
		    .flags = mode == DP_XDP_NATIVE ? XDP_FLAGS_DRV_MODE : XDP_FLAGS_SKB_MODE);
	char path[DP_PATH_MAX];
	int rc = dp_link_path(pin_dir, "xdp", ifindex, path);
	int link_fd = rc ? rc : bpf_link_create(prog_fd, ifindex, BPF_XDP, &opts);

	if (link_fd < 0)
		return link_fd;
	rc = bpf_obj_pin(link_fd, path);
	close(link_fd); /* without a pin this detaches */
	return rc;
}

/* Makes the interface run the program. A link that exists keeps its mode. */
static int put(const char *pin_dir, int ifindex, enum dp_xdp mode, int prog_fd)
{
	uint32_t attached_id = 0, entry_id = 0;
	int slots_fd = open_slots(pin_dir, ifindex), entry_fd = -1;

	if (slots_fd < 0)
		return slots_fd;
	int link_fd = open_link(pin_dir, ifindex, &attached_id);
	int rc = bpf_map_update_elem(slots_fd, &slot_target, &prog_fd, BPF_ANY);

	if (rc ||
	    (!bpf_map_lookup_elem(slots_fd, &slot_entry, &entry_id) && entry_id == attached_id))
		goto out;
	rc = entry_fd = load_entry(slots_fd);
	if (rc >= 0)
		rc = bpf_map_update_elem(slots_fd, &slot_entry, &entry_fd, BPF_ANY);
	if (rc == 0)
		rc = link_fd < 0 ? create_link(pin_dir, ifindex, mode, entry_fd)
				 : bpf_link_update(link_fd, entry_fd, NULL);
out:
	if (entry_fd >= 0)
		close(entry_fd);
	if (link_fd >= 0)
		close(link_fd);
	else if (rc)
		dp_link_remove(pin_dir, "slots", ifindex);
	close(slots_fd);
	return rc;
}

static void set_mtu(const struct nl_link *l, uint32_t mtu)
{
	/* The driver has accepted this MTU or a larger one before. */
	(void)interface_ioctl(l->name, SIOCSIFMTU, &(struct ifreq){.ifr_mtu = (int)mtu});
}

/* While its MTU is too large for XDP, virtio-net of Linux 6.1 also refuses to remove the program. */
void dp_xdp_remove(const char *pin_dir, int ifindex)
{
	struct snapshot s = {};

	if (own_mode(pin_dir, ifindex) == DP_XDP_NATIVE)
		(void)SNAPSHOT_READ(NULL, &s, .links = true); /* empty on failure */
	const struct nl_link *link = card_link(&s, ifindex);
	bool is_oversized = link && (card_read(&s, link).traits & CARD_OVERSIZED);

	if (is_oversized)
		set_mtu(link, card_xdp_mtu());
	dp_link_remove(pin_dir, "xdp", ifindex);
	dp_link_remove(pin_dir, "slots", ifindex);
	if (is_oversized)
		set_mtu(link, link->mtu);
	for (size_t i = 0; i < s.link_count && is_oversized; i++)
		if (card_is_parent(link, &s.link[i])) /* the kernel has lowered its VLANs too */
			set_mtu(&s.link[i], s.link[i].mtu);
	snapshot_done(&s);
}

/* Why a driver refuses native mode, as far as its errno says. */
static const char *native_hint(int rc)
{
	if (rc == -EOPNOTSUPP)
		return " (the driver does not support native XDP with these settings; set xdp = "
		       "auto)";
	if (rc == -ERANGE || rc == -EINVAL)
		return " (the MTU may be over about 3,500 bytes, or an offload may conflict with "
		       "XDP; set xdp = auto)";
	return "";
}

int dp_xdp_attach(struct dp_loader *d, int ifindex, const char *ifname, uint32_t roles,
		  struct dp_xdp_plan plan, int *ret_refusal, struct err *e)
{
	const char *prog = dp_xdp_prog(roles, d->cfg.is_fabric);
	enum dp_xdp old = own_mode(d->pin_dir, ifindex);
	int fd = prog ? dp_prog_fd(d, prog) : -ENOENT, rc = 0;

	if (fd < 0 && (plan.native || plan.generic))
		return err_set(e, -ENOENT, "the BPF object has no XDP program for %s", ifname);
	if ((old == DP_XDP_NATIVE && plan.native) || (old == DP_XDP_GENERIC && plan.generic)) {
		rc = put(d->pin_dir, ifindex, old, fd);
		return rc ? err_set(e, rc, "%s: cannot replace the XDP program: %s", ifname,
				    strerror(-rc))
			  : 0;
	}
	dp_xdp_remove(d->pin_dir, ifindex); /* TC decides meanwhile, with the same code */
	if (plan.native)
		rc = *ret_refusal = put(d->pin_dir, ifindex, DP_XDP_NATIVE, fd);
	if (plan.generic && (rc || !plan.native))
		rc = put(d->pin_dir, ifindex, DP_XDP_GENERIC, fd);
	if (rc == 0 || !plan.is_required)
		return 0;
	if (old != DP_XDP_OFF)
		(void)put(d->pin_dir, ifindex, old, fd); /* the first error is the one to tell */
	if (rc == -EBUSY || rc == -EEXIST)
		return err_set(e, -EBUSY,
			       "%s: another XDP program is attached; remove it, or set xdp = auto",
			       ifname);
	return err_set(e, rc, "%s: cannot attach %s in %s mode: %s%s", ifname, prog,
		       plan.native ? "native" : "generic", strerror(-rc),
		       plan.native ? native_hint(rc) : "");
}

bool dp_has_syn_limit(struct dp_loader *d)
{
	const struct bpf_map *map = bpf_object__find_map_by_name(d->obj, "dp_svc");
	size_t count = bpf_map__max_entries(map), bytes = count * sizeof(struct dp_svc);
	struct dp_svc *svc = mmap(NULL, bytes, PROT_READ, MAP_SHARED, bpf_map__fd(map), 0);
	bool has_limit = false;

	if (svc == MAP_FAILED)
		return false;
	for (size_t i = 0; i < count; i++)
		has_limit |= svc[i].syn_pps != 0;
	munmap(svc, bytes);
	return has_limit;
}

bool dp_is_xdp_taken(struct dp_loader *d, int ifindex)
{
	return dp_xdp_mode(ifindex) != own_mode(d->pin_dir, ifindex);
}
