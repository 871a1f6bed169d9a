/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edgekube - declares the node ports of Kubernetes Services as backends of this node, and writes the Services' status. */
#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cmd/kube/follow.h"
#include "edge/base/log.h"
#include "edge/base/version.h"

#define READY_S 5

enum { EXIT_OK, EXIT_FAILED, EXIT_USAGE };

static const char usage[] =
	"usage: edgekube [-c FILE] [--ready-file FILE [--is-ready]]\n"
	"Declares the node ports of Kubernetes Services as backends of this node.\n\n"
	"  -c, --config FILE      configuration file (default: /etc/edge/edge.conf)\n"
	"      --ready-file FILE  touch this file while the backends follow the cluster\n"
	"      --is-ready         exit with 0 if that file is at most 5 s old, otherwise with 1\n"
	"  -h, --help             print this help\n"
	"      --version          print the version\n";

/* The defaults are those of a pod. */
static int complete(struct conf_kubernetes *c, const char *path, struct err *e)
{
	const char *host = getenv("KUBERNETES_SERVICE_HOST"),
		   *port = getenv("KUBERNETES_SERVICE_PORT");
	size_t len = strlen(c->api);

	if (!c->allow_count)
		return err_set(e, -EINVAL,
			       "%.100s: [kubernetes] allow is missing; set it to the "
			       "NAMESPACE/SERVICE pairs that may join",
			       path);
	if (!len && !host)
		return err_set(e, -EINVAL,
			       "%.100s: [kubernetes] api is missing; outside a pod, set it to the "
			       "API server's URL",
			       path);
	if (!len)
		snprintf(c->api, sizeof(c->api),
			 strchr(host, ':') ? "https://[%s]:%s" : "https://%s:%s", host,
			 port ?: "443");
	else if (c->api[len - 1] == '/')
		c->api[len - 1] = 0;
	if (!c->node[0] && gethostname(c->node, sizeof(c->node) - 1))
		return err_set(e, -errno,
			       "%.100s: [kubernetes] node is missing, and the host has no name",
			       path);
	for (char *at = c->node; *at; at++)
		*at = (char)tolower((unsigned char)*at); /* as the kubelet does */
	return 0;
}

static int is_ready(const char *ready_file)
{
	struct stat st;

	return !stat(ready_file, &st) && llabs(time(NULL) - st.st_mtime) <= READY_S ? EXIT_OK
										    : EXIT_FAILED;
}

/* As the first process of a container, the program would otherwise ignore the signal. It has nothing to save. */
static void on_signal(int signum)
{
	(void)signum;
	_exit(EXIT_OK);
}

static int run(const char *path, const char *ready_file)
{
	static struct conf conf;
	struct err e = {0};

	if (conf_load(path, &conf, &e) || complete(&conf.kube, path, &e)) {
		log_startup_error("edgekube", e.text);
		return EXIT_USAGE;
	}
	signal(SIGPIPE, SIG_IGN);
	signal(SIGTERM, on_signal);
	signal(SIGINT, on_signal);
	if (sodium_init() < 0 || curl_global_init(CURL_GLOBAL_DEFAULT))
		err_set(&e, -EIO, "libsodium or libcurl cannot be set up");
	else
		(void)kube_follow(&conf, ready_file, &e); /* it returns only with an error */
	log_startup_error("edgekube", e.text);
	return EXIT_FAILED;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {{"config", required_argument, NULL, 'c'},
						{"ready-file", required_argument, NULL, 'f'},
						{"is-ready", no_argument, NULL, 'r'},
						{"help", no_argument, NULL, 'h'},
						{"version", no_argument, NULL, 'v'},
						{0}};
	const char *path = "/etc/edge/edge.conf", *ready_file = NULL;
	bool is_question = false;
	int option;

	while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1 && option != '?') {
		if (option == 'h' || option == 'v') {
			if (option == 'h')
				fputs(usage, stdout);
			else
				printf("edgekube %s\n", edge_version);
			return EXIT_OK;
		}
		is_question |= option == 'r';
		if (option == 'c')
			path = optarg;
		if (option == 'f')
			ready_file = optarg;
	}
	if (option == '?' || optind < argc || (is_question && !ready_file)) {
		fputs(usage, stderr);
		return EXIT_USAGE;
	}
	return is_question ? is_ready(ready_file) : run(path, ready_file);
}
