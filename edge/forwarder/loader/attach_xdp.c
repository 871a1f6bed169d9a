/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/attach_xdp.c - XDP programs onto interfaces: in the mode asked for or the best there is, in place where an earlier run
 * left its own, never in the place of another's. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <linux/if_link.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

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

static int create(int fd, int ifindex, uint32_t mode_flag, const char *path)
{
	LIBBPF_OPTS(bpf_link_create_opts, opts, .flags = mode_flag);
	int link_fd = bpf_link_create(fd, ifindex, BPF_XDP, &opts);

	if (link_fd < 0)
		return link_fd;
	int rc = bpf_obj_pin(link_fd, path);

	close(link_fd); /* without a pin this detaches */
	return rc;
}

/* The link of an earlier run: 0 = replaced in place, 1 = there is none (any more), or an error. A link in another mode
 * than asked for goes (the TC program decides until the new one is there); ret_old says which mode it had. */
static int replace(const char *path, int ifindex, int fd, enum dp_xdp want, bool may_be_generic,
		   enum dp_xdp *ret_old)
{
	int link_fd = dp_link_open(path, BPF_LINK_TYPE_XDP, ifindex, NULL);
	int rc = 1;

	*ret_old = DP_XDP_OFF;
	if (link_fd < 0)
		return 1;
	enum dp_xdp mode = dp_xdp_mode(ifindex);

	if (want == mode || (want == DP_XDP_AUTO && (may_be_generic || mode == DP_XDP_NATIVE))) {
		rc = bpf_link_update(link_fd, fd, NULL);
	} else {
		(void)bpf_link_detach(link_fd); /* at once; the last reference may go later */
		(void)unlink(path);		/* fails only if it is gone */
		*ret_old = mode;
	}
	close(link_fd);
	return rc;
}

static bool is_taken(int rc)
{
	return rc == -EBUSY || rc == -EEXIST;
}

/* No link of an earlier run. *ret_xdp is what came of it; with AUTO that may be nothing. */
static int attach_new(int fd, int ifindex, enum dp_xdp want, bool may_be_generic, const char *path,
		      enum dp_xdp *ret_xdp)
{
	int rc = want == DP_XDP_GENERIC ? -EOPNOTSUPP
					: create(fd, ifindex, XDP_FLAGS_DRV_MODE, path);

	*ret_xdp = DP_XDP_NATIVE;
	if (rc < 0 && !is_taken(rc) && want != DP_XDP_NATIVE && may_be_generic) {
		rc = create(fd, ifindex, XDP_FLAGS_SKB_MODE, path);
		*ret_xdp = DP_XDP_GENERIC;
	}
	if (rc < 0)
		*ret_xdp = DP_XDP_OFF;
	return rc;
}

/* Why a driver refuses native mode, as far as its errno says. */
static const char *native_hint(enum dp_xdp want, int rc)
{
	if (want != DP_XDP_NATIVE)
		return "";
	if (rc == -EOPNOTSUPP)
		return " (the driver does not support native XDP with these settings; set xdp = "
		       "auto)";
	if (rc == -ERANGE || rc == -EINVAL)
		return " (the MTU may be over about 3,500 bytes, or an offload may conflict with "
		       "XDP; set xdp = auto)";
	return "";
}

int dp_xdp_attach(struct dp_loader *d, int ifindex, const char *ifname, uint32_t roles,
		  enum dp_xdp want, enum dp_xdp *ret_xdp, struct err *e)
{
	bool is_mesh = !(roles & DP_ROLE_PUBLIC);
	bool may_be_generic = !is_mesh && (want == DP_XDP_GENERIC || d->needs_xdp);
	const char *prog = dp_xdp_prog(roles, d->cfg.is_fabric);
	char path[DP_PATH_MAX];
	enum dp_xdp old;
	int fd = prog ? dp_prog_fd(d, prog) : -ENOENT;
	int rc = dp_link_path(d->pin_dir, "xdp", ifindex, path);

	*ret_xdp = DP_XDP_OFF;
	/* A tunnel can't be taken off super-packets: the mesh interface has it natively, or in TC. */
	if (is_mesh && (!prog || want == DP_XDP_GENERIC))
		want = DP_XDP_OFF;
	if (is_mesh && (roles & DP_ROLE_SITE) && want == DP_XDP_NATIVE)
		want = DP_XDP_AUTO; /* a VLAN has no native XDP, and TC is enough */
	if ((fd < 0 && want != DP_XDP_OFF) || rc < 0)
		return err_set(e, -ENOENT, "the BPF object has no program %s",
			       prog ? prog : "for this interface");
	rc = replace(path, ifindex, fd, want, may_be_generic, &old);
	if (rc < 0)
		return err_set(e, rc, "%s: cannot replace the XDP program: %s", ifname,
			       strerror(-rc));
	if (rc == 0)
		*ret_xdp = dp_xdp_mode(ifindex);
	if (rc == 0 || want == DP_XDP_OFF)
		return 0;
	rc = attach_new(fd, ifindex, want, may_be_generic, path, ret_xdp);
	/* AUTO, and there is no XDP to be had here, or it is another's: TC decides, with the same code. */
	if (rc == 0 || want == DP_XDP_AUTO)
		return 0;
	if (old != DP_XDP_OFF)
		(void)create(fd, ifindex,
			     old == DP_XDP_NATIVE ? XDP_FLAGS_DRV_MODE : XDP_FLAGS_SKB_MODE,
			     path); /* as it was; the first error is the one to tell */
	if (is_taken(rc))
		return err_set(e, -EBUSY,
			       "%s: another XDP program is attached; remove it, or set xdp = auto",
			       ifname);
	return err_set(e, rc, "%s: cannot attach %s in %s mode: %s%s", ifname, prog,
		       want == DP_XDP_NATIVE ? "native" : "generic", strerror(-rc),
		       native_hint(want, rc));
}

bool dp_follow_syn_policies(struct dp_loader *d)
{
	const struct bpf_map *map = bpf_object__find_map_by_name(d->obj, "dp_svc");
	size_t count = bpf_map__max_entries(map), bytes = count * sizeof(struct dp_svc);
	struct dp_svc *svc = mmap(NULL, bytes, PROT_READ, MAP_SHARED, bpf_map__fd(map), 0);
	bool had = d->needs_xdp;

	if (svc == MAP_FAILED)
		return false;
	d->needs_xdp = false;
	for (size_t i = 0; i < count; i++)
		d->needs_xdp |= svc[i].syn_pps != 0;
	munmap(svc, bytes);
	return d->needs_xdp != had;
}

bool dp_is_xdp_taken(struct dp_loader *d, int ifindex)
{
	char path[DP_PATH_MAX];

	if (dp_xdp_mode(ifindex) == DP_XDP_OFF || dp_link_path(d->pin_dir, "xdp", ifindex, path))
		return false;
	int fd = dp_link_open(path, BPF_LINK_TYPE_XDP, ifindex, NULL);

	if (fd < 0)
		return true;
	close(fd);
	return false;
}
