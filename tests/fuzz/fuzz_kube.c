/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A list of watch events. Whatever a Service declares, edged must accept the report: one Service must not spoil all others. */
#include <stdlib.h>
#include <string.h>

#include "cmd/kube/watch.h"
#include "cmd/rpc/containers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct conf_kubernetes conf = {
	.allow = {"shop/web"}, .allow_count = 1, .class = "edge", .node = "here"};

static void check_report(struct kube_cluster *c)
{
	const struct ip_addr address[KUBE_FAMILIES] = {
		ip_from_bytes(AF_INET, (const uint8_t[]){10, 0, 0, 5})};
	struct container_report again, report = {.is_kubernetes = true, .socket = "kubernetes"};
	msgpack_sbuffer sb;

	kube_cluster_count(c);
	if (kube_cluster_report(c, address, &report))
		abort();
	for (const struct container_entry *en = report.entry; en < report.entry + report.count;
	     en++)
		if (en->service[0] && (strcmp(en->service, "web") != 0 ||
				       strncmp(en->container.name, "shop/", strlen("shop/")) != 0))
			abort();
	msgpack_sbuffer_init(&sb);
	ctl_containers_pack(&report, &sb);
	if (ctl_containers_read((const uint8_t *)sb.data, sb.size, &again, NULL))
		abort();
	msgpack_sbuffer_destroy(&sb);
	free(again.entry);
	free(report.entry);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *mesh = json_pack("{s:[{s:s, s:[s, s], s:[s, s]}]}", "services", "name", "web",
				 "vips", "192.0.2.1", "2001:db8::1", "ports", "tcp/80", "udp/53");
	json_t *events = json_loadb((const char *)data, size, 0, NULL), *event;
	struct kube_cluster c = {.conf = &conf};
	size_t i;

	kube_cluster_set_mesh(&c, mesh);
	json_array_foreach(events, i, event)
	{
		bool is_service = json_object_get(json_object_get(event, "object"), "spec");
		struct kube_watch w = {.kind = is_service ? KUBE_SERVICES : KUBE_SLICES,
				       .cluster = &c,
				       .version = "1"};

		kube_watch_event(&w, event);
	}
	check_report(&c);
	kube_cluster_free(&c);
	json_decref(events);
	json_decref(mesh);
	return 0;
}
