/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edgelabels - declares labelled Docker and Podman containers as backends of this node. It is the only program of edge that opens an
 * engine's socket, because that socket gives root access to the machine. */
#include <curl/curl.h>
#include <getopt.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "cmd/config/conf.h"
#include "cmd/labels/follow.h"
#include "edge/base/log.h"
#include "edge/base/version.h"

#define DOCKER_SOCKET "/run/docker.sock"
#define PODMAN_SOCKET "/run/podman/podman.sock"

enum { EXIT_OK, EXIT_FAILED, EXIT_USAGE };

static const char usage[] =
	"usage: edgelabels [-c FILE] [--is-enabled]\n"
	"Declares labelled Docker and Podman containers as backends of this node.\n\n"
	"  -c, --config FILE  configuration file (default: /etc/edge/edge.conf)\n"
	"      --is-enabled   exit with 0 if the file has [containers] allow, otherwise with 1\n"
	"  -h, --help         print this help\n"
	"      --version      print the version\n";

static void *run_thread(void *cfg)
{
	follow_engine(cfg);
	return NULL;
}

/* The package podman-docker makes Docker's path a link to Podman's socket. */
static size_t list_engines(const struct conf *c, struct follow_config ret_cfg[CONF_ENGINES_MAX])
{
	const struct follow_config common = {
		.control = c->control, .allowed = {c->container_allow, c->container_allow_count}};
	size_t count = c->container_socket_count ? c->container_socket_count : 2;

	for (size_t i = 0; i < count; i++) {
		ret_cfg[i] = common;
		ret_cfg[i].socket = c->container_socket[i];
	}
	if (!c->container_socket_count) {
		ret_cfg[0].socket = DOCKER_SOCKET;
		ret_cfg[0].alias_of = ret_cfg[1].socket = PODMAN_SOCKET;
		ret_cfg[0].is_optional = ret_cfg[1].is_optional = true;
	}
	return count;
}

/* The program has nothing to save, so a signal may end it at any time. */
static int run(const struct conf *c)
{
	static struct follow_config cfg[CONF_ENGINES_MAX];
	size_t count = list_engines(c, cfg);
	pthread_t thread;

	signal(SIGPIPE, SIG_IGN);
	json_object_seed(0);
	if (curl_global_init(CURL_GLOBAL_DEFAULT)) {
		log_startup_error("edgelabels", "libcurl cannot be set up");
		return EXIT_FAILED;
	}
	for (size_t i = 1; i < count; i++) {
		int rc = pthread_create(&thread, NULL, run_thread, &cfg[i]);

		if (rc) {
			log_startup_error("edgelabels", strerror(rc));
			return EXIT_FAILED;
		}
	}
	follow_engine(&cfg[0]);
	return EXIT_FAILED;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {{"config", required_argument, NULL, 'c'},
						{"is-enabled", no_argument, NULL, 'e'},
						{"help", no_argument, NULL, 'h'},
						{"version", no_argument, NULL, 'v'},
						{0}};
	const char *path = "/etc/edge/edge.conf";
	static struct conf conf;
	bool is_question = false;
	struct err e = {0};
	int option;

	while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1 && option != '?') {
		if (option == 'h' || option == 'v') {
			if (option == 'h')
				fputs(usage, stdout);
			else
				printf("edgelabels %s\n", edge_version);
			return EXIT_OK;
		}
		is_question |= option == 'e';
		if (option == 'c')
			path = optarg;
	}
	if (option == '?' || optind < argc) {
		fputs(usage, stderr);
		return EXIT_USAGE;
	}
	if (conf_load(path, &conf, &e)) {
		log_startup_error("edgelabels", e.text);
		return EXIT_USAGE;
	}
	if (is_question)
		return conf.container_allow_count ? EXIT_OK : EXIT_FAILED;
	if (conf.container_allow_count)
		return run(&conf);
	err_set(&e, 0,
		"%.100s: [containers] allow is missing; set it to the services that labels may "
		"join",
		path);
	log_startup_error("edgelabels", e.text);
	return EXIT_USAGE;
}
