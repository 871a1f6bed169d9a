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
	struct ip_addr addr[2];
};

int resolve_name(const char *name, struct ip_addr ret_addr[2], struct err *e)
{
	struct ip_addr found[2] = {0}, source;
	struct addrinfo *list;
	int rc = getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &list);

	if (rc)
		return err_set(e, -ENOENT, "cannot resolve %s: %s", name, gai_strerror(rc));
	for (const struct addrinfo *i = list; i; i = i->ai_next) {
		struct ip_addr addr = ip_from_sockaddr(i->ai_addr), *to = &found[!ip_is_v4(&addr)];

		if (ip_is_zero(to) && ip_is_unicast(&addr) && !udp_source_towards(&addr, &source))
			*to = addr;
	}
	freeaddrinfo(list);
	bool lacks_v4 = ip_is_zero(&found[0]);

	if (ip_is_zero(&found[lacks_v4]))
		return err_set(e, -EHOSTUNREACH, "%s has only loopback or unreachable addresses",
			       name);
	ret_addr[0] = found[lacks_v4];
	ret_addr[1] = found[!lacks_v4];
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

	(void)resolve_name(job->name, job->addr, NULL); /* the addresses stay zero */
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
		r->has_failed = ip_is_zero(&r->job->addr[0]);
		if (!r->has_failed)
			memcpy(r->addr, r->job->addr, sizeof(r->addr));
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
