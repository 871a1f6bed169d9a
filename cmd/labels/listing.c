/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/listing.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cmd/rpc/json.h"
#include "edge/model/share.h"

#define PID_LIMIT 4194304 /* the kernel's own */
#define SHORT_ID 12
#define NETWORKS_TEXT 80

/* An id becomes part of a URL. */
static bool read_id(const char *text, char ret_id[LISTING_ID_MAX])
{
	size_t len = strspn(text, "0123456789abcdef");

	if (!len || text[len] || len >= LISTING_ID_MAX)
		return false;
	memcpy(ret_id, text, len + 1);
	return true;
}

static json_t *networks_of(const json_t *item)
{
	return json_object_get(json_object_get(item, "NetworkSettings"), "Networks");
}

/* The id of the container whose network this one uses, or NULL. */
static const char *network_owner(const json_t *item)
{
	const char *mode = ctl_text_of(json_object_get(item, "HostConfig"), "NetworkMode");

	return strncmp(mode, "container:", strlen("container:")) ? NULL : strchr(mode, ':') + 1;
}

void listing_share_networks(json_t *listing)
{
	json_t *item, *other;
	size_t i;

	json_array_foreach(listing, i, item)
	{
		const char *id = network_owner(item);

		for (size_t k = 0; id && (other = json_array_get(listing, k)); k++)
			if (!strcmp(id, ctl_text_of(other, "Id")))
				json_object_set(item, "NetworkSettings",
						json_object_get(other, "NetworkSettings"));
	}
}

void listing_drop_internal(json_t *listing, json_t *networks)
{
	json_t *network, *item;
	size_t i, k;

	json_array_foreach(networks, i, network)
	{
		if (!json_is_true(json_object_get(network, "Internal")))
			continue;
		json_array_foreach(listing, k, item)
		{
			json_t *joined =
				json_object_get(networks_of(item), ctl_text_of(network, "Name"));

			/* Both fail harmlessly if the container is not on that network. */
			(void)json_object_del(joined, "Gateway");
			(void)json_object_del(joined, "IPv6Gateway");
		}
	}
}

/* ---- one container of a listing */

/* Names also has the aliases of Docker's links, "/OTHER/ALIAS". A name that is too long ends with the id, to stay unique. */
static void read_name(const json_t *item, const char *id, char ret_name[MODEL_CONTAINER_NAME_MAX])
{
	const char *name = NULL;
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(item, "Names"), i, one)
	{
		const char *text = json_string_value(one);

		if (text && text[0] == '/')
			text++;
		if (!name && text && text[0] && !strchr(text, '/'))
			name = text;
	}
	if (!name)
		snprintf(ret_name, MODEL_CONTAINER_NAME_MAX, "%.*s", SHORT_ID, id);
	else if (snprintf(ret_name, MODEL_CONTAINER_NAME_MAX, "%s", name) >=
		 MODEL_CONTAINER_NAME_MAX)
		snprintf(ret_name + MODEL_CONTAINER_NAME_MAX - SHORT_ID - 2, SHORT_ID + 2, "~%.*s",
			 SHORT_ID, id);
	model_clean_text(ret_name, strlen(ret_name));
}

/* Docker states the health in Status: "Up 3 seconds (healthy)". */
static bool read_status(const char *status, uint8_t *ret_health)
{
	if (strstr(status, "(unhealthy)"))
		*ret_health = MODEL_CONTAINER_UNHEALTHY;
	else if (strstr(status, "starting)"))
		*ret_health = MODEL_CONTAINER_STARTING;
	else if (strstr(status, "(healthy)"))
		*ret_health = MODEL_CONTAINER_HEALTHY;
	else
		return false;
	return true;
}

static bool read_addr(const json_t *network, const char *key, bool is_v4, struct ip_addr *ret_addr)
{
	struct ip_addr addr;

	if (ip_parse(ctl_text_of(network, key), &addr) || !ip_is_unicast(&addr) ||
	    ip_is_v4(&addr) != is_v4)
		return false;
	*ret_addr = addr;
	return true;
}

/* Replies need a route to the client, and an internal network has no gateway. */
static bool read_addrs(const json_t *network, struct ip_addr ret_addr[2])
{
	struct ip_addr gateway;
	bool has_v4, has_v6;

	if (!read_addr(network, "Gateway", true, &gateway) &&
	    !read_addr(network, "IPv6Gateway", false, &gateway))
		return false;
	has_v4 = read_addr(network, "IPAddress", true, &ret_addr[0]);
	has_v6 = read_addr(network, "GlobalIPv6Address", false, &ret_addr[1]);
	return has_v4 || has_v6;
}

static const char *network_names(json_t *networks, char buf[NETWORKS_TEXT])
{
	const char *name;
	json_t *network;
	size_t len = 0;

	buf[0] = 0;
	json_object_foreach(networks, name, network)
	{
		if (len < NETWORKS_TEXT)
			len += (size_t)snprintf(buf + len, NETWORKS_TEXT - len, "%s%.60s",
						len ? ", " : "", name);
	}
	return buf;
}

/* Compose puts the name of its project before the name of a network. */
static const json_t *find_network(const json_t *item, const json_t *networks, const char *name)
{
	const json_t *network = json_object_get(networks, name);
	char full[512];

	if (network)
		return network;
	snprintf(full, sizeof(full), "%.200s_%.256s",
		 ctl_text_of(json_object_get(item, "Labels"), "com.docker.compose.project"), name);
	return json_object_get(networks, full);
}

/* -EINVAL: the container has no such address | -ENOTUNIQ: it has several */
static int choose_addrs(json_t *item, const char *wanted, struct container_entry *en, struct err *e)
{
	json_t *network, *networks = networks_of(item);
	const json_t *named = wanted ? find_network(item, networks, wanted) : NULL;
	/* Podman 4 lists the host's network in the same way as none. edged finds out, because it looks for the sockets. */
	bool is_host = json_object_get(networks, "host") ||
		       (json_is_null(networks) && !en->container.is_stopping);
	char names[NETWORKS_TEXT];
	const char *name;
	size_t count = 0;

	if ((is_host || network_owner(item)) && !en->port && !en->port_map.pair[0].to)
		return err_set(e, -EINVAL,
			       "it uses %s network: name its port with the label edge.port",
			       network_owner(item) ? "another container's" : "the host's");
	if (is_host) {
		memcpy(en->addr, model_placeholder, sizeof(en->addr));
		return 0;
	}
	if (!json_object_size(networks) || json_object_get(networks, "none"))
		return err_set(e, -EINVAL,
			       "it has no network: attach it to a bridge network, or share the "
			       "network of a running container that is not a sidecar");
	if (wanted && !named)
		return err_set(e, -EINVAL, "label edge.network: got '%.40s', expected one of: %s",
			       wanted, network_names(networks, names));
	json_object_foreach(networks, name, network)
	{
		if (!named || network == named)
			count += read_addrs(network, en->addr);
	}
	if (count > 1)
		return err_set(e, -ENOTUNIQ,
			       "it is on several networks (%s): choose one with the label "
			       "edge.network",
			       network_names(networks, names));
	if (!count)
		return err_set(e, -EINVAL,
			       "it has no address with a gateway on network %.80s: use a network "
			       "that is not internal",
			       wanted ? wanted : network_names(networks, names));
	return 0;
}

int listing_read_container(json_t *item, const struct labels_allowed *allowed,
			   struct listed *listed)
{
	const char *state = ctl_text_of(item, "State");
	struct model_container container = {.is_stopping = !strcmp(state, "stopping")};
	struct labels *l = &listed->labels;
	struct err e = {0};
	int rc;

	if (!read_id(ctl_text_of(item, "Id"), listed->id))
		return -EBADMSG;
	if (strcmp(state, "running") != 0 && strcmp(state, "paused") != 0 && !container.is_stopping)
		return state[0] ? -ENOENT : -EBADMSG;
	rc = labels_read(json_object_get(item, "Labels"), allowed, l, &e);
	if (rc == -ENOENT)
		return rc;
	read_name(item, listed->id, container.name);
	listed->has_health = read_status(ctl_text_of(item, "Status"), &container.health);
	if (!strcmp(state, "paused"))
		container.health = MODEL_CONTAINER_PAUSED;
	for (size_t i = 0; i < l->count && !rc; i++) {
		l->entry[i].container = container;
		rc = choose_addrs(item, l->network[i], &l->entry[i], &e);
	}
	if (!rc)
		return 0;
	/* A second network must not break the connections that came through the first. */
	l->count = 1;
	l->entry[0] = (struct container_entry){.container = container, .is_kept = rc == -ENOTUNIQ};
	model_check_default(MODEL_CHECK_NONE, &l->entry[0].settings.check);
	model_clean_text(e.text, strlen(e.text));
	snprintf(l->entry[0].problem, sizeof(l->entry[0].problem), "%s", e.text);
	return 0;
}

/* ---- details and events */

/* "15", "TERM", "SIGTERM" or "SIGRTMIN+3"; 0 for anything else. */
static int read_signal(const char *text)
{
	long n;

	if (!strncasecmp(text, "SIG", 3))
		text += 3;
	for (int i = 1; i < SIGRTMIN; i++)
		if (sigabbrev_np(i) && !strcasecmp(text, sigabbrev_np(i)))
			return i;
	n = strtol(text + strcspn(text, "+-0123456789"), NULL, 10);
	if (n < -SIGRTMAX || n > SIGRTMAX)
		return 0;
	if (!strncasecmp(text, "RTMIN", 5))
		n += SIGRTMIN;
	else if (!strncasecmp(text, "RTMAX", 5))
		n += SIGRTMAX;
	return n > 0 && n <= SIGRTMAX ? (int)n : 0;
}

struct listed_details listing_read_details(json_t *object)
{
	const json_t *state = json_object_get(object, "State");
	const char *health = ctl_text_of(json_object_get(state, "Health"), "Status");
	double pid = json_number_value(json_object_get(state, "Pid"));
	struct listed_details d = {
		.pid = pid >= 1 && pid <= PID_LIMIT ? (int)pid : 0,
		.stop_signal =
			read_signal(ctl_text_of(json_object_get(object, "Config"), "StopSignal")),
		.has_health = health[0],
	};

	if (!d.stop_signal)
		d.stop_signal = SIGTERM;
	if (!strcmp(health, "unhealthy"))
		d.health = MODEL_CONTAINER_UNHEALTHY;
	else if (!strcmp(health, "starting"))
		d.health = MODEL_CONTAINER_STARTING;
	return d;
}

static enum listed_action read_action(const char *type, const char *action)
{
	static const char *const changes[] = {"die",	"died",	 "stop",    "destroy",
					      "remove", "pause", "unpause", "rename"};

	if (!strcmp(type, "network"))
		return !strcmp(action, "connect") || !strcmp(action, "disconnect") ? LISTED_NETWORK
										   : LISTED_OTHER;
	if (strcmp(type, "container") != 0)
		return LISTED_OTHER;
	if (!strcmp(action, "start"))
		return LISTED_START;
	if (!strcmp(action, "kill"))
		return LISTED_SIGNAL;
	if (!strncmp(action, "health_status", strlen("health_status")))
		return LISTED_HEALTH;
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++)
		if (!strcmp(action, changes[i]))
			return LISTED_CHANGE;
	return LISTED_OTHER;
}

struct listed_event listing_read_event(json_t *object)
{
	const json_t *actor = json_object_get(object, "Actor");
	const json_t *attributes = json_object_get(actor, "Attributes");
	struct listed_event ev = {
		.action = read_action(ctl_text_of(object, "Type"), ctl_text_of(object, "Action")),
		.signal = read_signal(ctl_text_of(attributes, "signal")),
		.unix_s = json_number_value(json_object_get(object, "timeNano")) / 1e9,
	};

	/* An id that is not valid stays empty. */
	(void)read_id(ev.action == LISTED_NETWORK ? ctl_text_of(attributes, "container")
						  : ctl_text_of(actor, "ID"),
		      ev.id);
	return ev;
}
