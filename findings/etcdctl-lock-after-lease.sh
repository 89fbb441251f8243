#!/usr/bin/env bash
# etcdctl 3.7.1: `etcdctl lock NAME -- COMMAND` does not notice that it has lost the lock.
#
# Given a command, lock waits only for that command. If the lease ends meanwhile (this script
# revokes it; suspending the host has the same effect), the next waiter runs its command alongside
# the first, and the first exits with 0. Without a command, lock reports "session expired".
#
# Why it matters: a cron job under etcdctl lock can run twice concurrently, and neither run reports
# it. The command's writes must carry ETCD_LOCK_REV, and the resource must reject stale revisions.
# Alternatively, use `lockd run`, which also works with etcd: it terminates the command before the
# lock can be lost.
#
# Observed (go 1.26.8): "first begins", "second runs", "first ends, exit code 0".
#
# Needs Go. Builds etcd, which takes minutes the first time. Exits with 0 if the behavior
# reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'END'
module finding

go 1.26.0

require (
	go.etcd.io/etcd/etcdctl/v3 v3.7.1
	go.etcd.io/etcd/server/v3 v3.7.1
)
END
mkdir server client
cat >server/main.go <<'END'
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
END
cat >client/main.go <<'END'
package main

import "go.etcd.io/etcd/etcdctl/v3/ctlv3"

func main() { ctlv3.MustStart() }
END
go mod tidy >/dev/null 2>&1
go build -o etcd ./server
go build -o etcdctl ./client

port=$((20000 + RANDOM % 10000))
export ETCDCTL_ENDPOINTS=127.0.0.1:$port
peer=http://127.0.0.1:$((port + 1))
./etcd --data-dir data --log-level error --listen-client-urls "http://$ETCDCTL_ENDPOINTS" \
	--advertise-client-urls "http://$ETCDCTL_ENDPOINTS" --listen-peer-urls "$peer" \
	--initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" 2>/dev/null &
until ./etcdctl get ready >/dev/null 2>&1; do sleep 0.2; done

(
	code=0
	./etcdctl lock nightly -- sh -c 'echo "first begins"; until [ -e done ]; do sleep 0.1; done' || code=$?
	echo "first ends, exit code $code"
) >>said &
first=$!
until grep -q begins said; do sleep 0.1; done
./etcdctl lease revoke "$(./etcdctl lease list | tail -n 1)" >/dev/null
./etcdctl lock nightly -- echo "second runs" >>said
touch done
wait "$first"
cat said
diff <(printf '%s\n' "first begins" "second runs" "first ends, exit code 0") said || {
	echo "not reproduced"
	exit 1
}
