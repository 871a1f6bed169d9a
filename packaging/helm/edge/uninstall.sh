#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The hook of `helm uninstall`: ends the nodes' pods, runs the DaemonSet RELEASE-leave in their place, and waits for it.
# uninstall.sh NAMESPACE RELEASE NODE-SELECTOR
set -u
account=/var/run/secrets/kubernetes.io/serviceaccount
case $KUBERNETES_SERVICE_HOST in
*:*) server="[$KUBERNETES_SERVICE_HOST]" ;;
*) server=$KUBERNETES_SERVICE_HOST ;;
esac
url=https://$server:$KUBERNETES_SERVICE_PORT/apis/apps/v1/namespaces/$1/daemonsets/$2

api() { # CURL-ARGUMENT...
	echo "Authorization: Bearer $(cat $account/token)" | curl -gsS -m 20 --cacert $account/ca.crt -H @- "$@"
}

for suffix in '' -wireguard; do
	status=$(api -X DELETE -o /dev/null -w '%{http_code}' "$url$suffix")
	case $status in
	2* | 404) ;;
	*) echo "cannot delete the DaemonSet $2$suffix: HTTP status $status" && exit 1 ;;
	esac
done
api -f -X PATCH -H 'Content-Type: application/merge-patch+json' -o /dev/null "$url-leave" \
	-d '{"spec": {"template": {"spec": {"affinity": null, "nodeSelector": '"$3"'}}}}' || exit

until api -f "$url-leave" | jq -en 'input | .status.observedGeneration == .metadata.generation and
	(.status | .desiredNumberScheduled as $all | (.updatedNumberScheduled // 0) == $all and .numberReady == $all)' >/dev/null; do
	sleep 1
done
