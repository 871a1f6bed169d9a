/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* mesh.read: calls a method on one other node, or on all nodes.
 *
 * {nodes: [{node, region, reply: bin | nil, code, text}]}
 *
 * `reply` is that node's complete reply, [1, id, error, result]. Without it, `code` and `text` say why the node did not answer.
 */
#include <errno.h>
#include <string.h>

#include "cmd/control/peer.h"

static const char *explain(int status)
{
	switch (-status) {
	case EHOSTDOWN:
		return "it is down";
	case ECONNREFUSED:
		return "its edged is not running";
	case ETIMEDOUT:
		return "it did not respond";
	case ENOSYS:
		return "it runs an older release";
	case EBUSY:
		return "it is busy with other requests";
	case EACCES:
		return "it regards this node as removed";
	case EMSGSIZE:
		return "its reply is too large (the limits are 4 MiB for a node and 48 MiB for "
		       "all)";
	case ENOBUFS:
		return "the replies to other commands leave no room for its reply";
	case EBADMSG:
		return "its reply is malformed";
	default:
		return strerror(-status);
	}
}

static void on_replies(const struct agent_read_reply *reply, size_t count, void *arg)
{
	struct ctl_out *o = ctl_ask_begin(arg);

	if (o)
		ctl_key_array(o, "nodes");
	for (const struct agent_read_reply *r = reply; o && r < reply + count; r++) {
		ctl_map(o);
		ctl_key_text(o, "node", r->name);
		ctl_key_text(o, "region", r->region);
		ctl_text(o, "reply");
		if (r->status)
			msgpack_pack_nil(ctl_value(o));
		else
			msgpack_pack_bin_with_body(ctl_value(o), r->data, r->bytes);
		ctl_key_uint(o, "code", (uint64_t)-r->status);
		ctl_key_text(o, "text", r->status ? explain(r->status) : "");
		ctl_end(o);
	}
	if (o)
		ctl_end(o);
	ctl_ask_end(arg);
}

int ctl_mesh_read(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	const struct ctl_remote_method *m = ctl_access_remote_method(a->verb, e);
	struct agent_read_request request = {.node = a->has & CTL_BIT(node) ? a->node : NULL,
					     .rights = a->is_root		 ? FLOW_ROOT
						       : ask->peer->is_read_only ? FLOW_READER
										 : FLOW_OPERATOR};
	msgpack_sbuffer packed = {0};
	int rc;

	if (!m || ctl_access_check(ask->peer, m->access, a, e))
		return e->code;
	request.timeout_ms = m->timeout_s * 1000;
	if (ctl_request_pack(&packed, 1, m->name, a->items.bytes, a->items.len)) {
		rc = err_set(e, -ENOMEM, "out of memory");
	} else {
		request.data = packed.data;
		request.bytes = packed.size;
		rc = agent_read(ctl_ask_config(ask)->agent, &request, on_replies, ask, e);
	}
	msgpack_sbuffer_destroy(&packed);
	return rc;
}
