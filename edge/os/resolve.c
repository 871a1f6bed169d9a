/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/resolve.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "edge/os/udp_connect.h"

struct resolve_job {
	atomic_bool is_released; /* by the thread or by the owner; the second of them frees it */
	char name[ENDPOINT_NAME_MAX];
	struct resolved found;
};

static int compare_addrs(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct ip_addr));
}

static struct resolved usable_of_family(const struct addrinfo *list, bool is_v4)
{
	struct resolved r = {0};

	for (const struct addrinfo *i = list; i && r.count < RESOLVE_FAMILY_MAX; i = i->ai_next) {
		struct ip_addr addr = ip_from_sockaddr(i->ai_addr), source;

		if (ip_is_v4(&addr) == is_v4 && ip_is_unicast(&addr) &&
		    !ip_is_among(&addr, r.addr, r.count) && !udp_source_towards(&addr, &source))
			r.addr[r.count++] = addr;
	}
	qsort(r.addr, r.count, sizeof(r.addr[0]), compare_addrs);
	return r;
}

int resolve_all(const char *name, struct resolved *ret_found, struct err *e)
{
	struct resolved v4, v6, found = {0};
	struct addrinfo *list;
	int rc = getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &list);

	if (rc)
		return err_set(e, -ENOENT, "cannot resolve %s: %s", name, gai_strerror(rc));
	v4 = usable_of_family(list, true);
	v6 = usable_of_family(list, false);
	freeaddrinfo(list);
	for (size_t i = 0; i < RESOLVE_FAMILY_MAX; i++) {
		if (i < v4.count)
			found.addr[found.count++] = v4.addr[i];
		if (i < v6.count)
			found.addr[found.count++] = v6.addr[i];
	}
	if (!found.count)
		return err_set(e, -EHOSTUNREACH, "%s has only loopback or unreachable addresses",
			       name);
	*ret_found = found;
	return 0;
}

static void release(struct resolve_job *job)
{
	if (job && atomic_exchange(&job->is_released, true))
		free(job);
}

static void *run_job(void *arg)
{
	struct resolve_job *job = arg;

	(void)resolve_all(job->name, &job->found, NULL); /* a failure leaves the list empty */
	release(job);
	return NULL;
}

static struct resolve_job *start_job(const char *name)
{
	struct resolve_job *job = calloc(1, sizeof(*job));
	pthread_t thread;

	if (!job)
		return NULL;
	snprintf(job->name, sizeof(job->name), "%s", name);
	if (pthread_create(&thread, NULL, run_job, job)) {
		free(job);
		return NULL;
	}
	pthread_detach(thread);
	return job;
}

void resolver_poll(struct resolver *r, const char *name, uint64_t now_ms, uint64_t every_ms)
{
	if (r->job && atomic_load(&r->job->is_released)) {
		r->has_failed = !r->job->found.count;
		if (!r->has_failed)
			r->found = r->job->found;
		free(r->job);
		r->job = NULL;
	}
	if (r->job || !name[0] || (r->started_ms && now_ms < r->started_ms + every_ms))
		return;
	r->started_ms = now_ms;
	r->job = start_job(name);
}

void resolver_reset(struct resolver *r)
{
	release(r->job);
	*r = (struct resolver){0};
}
