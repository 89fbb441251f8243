#!/usr/bin/env bash
# etcd 3.7.1: with a learner among its endpoints, the Go client fails locks that have to wait.
#
# The client supports such endpoints: it repeats a request that a learner has refused, so writes and
# uncontended locks work. It does not repeat a watch, so concurrency.Mutex, here in etcdctl lock,
# gives up its position with "rpc not supported for learner".
#
# Why it matters: the recommended way to replace a member is to add a learner, often at an address
# that clients already have. lockd's etcd backend starts another watch after any failure.
#
# Observed, for 12 locks each: "learner, free: none fail", "learner, contended: some fail",
# "promoted, contended: none fail".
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

port=${PORT:-$((20000 + RANDOM % 10000))}
url() { echo "http://127.0.0.1:$((port + $1))"; }
start() {
	./etcd --name "m$1" --listen-client-urls "$(url "$1")" --advertise-client-urls "$(url "$1")" \
		--listen-peer-urls "$(url $(($1 + 2)))" --initial-advertise-peer-urls "$(url $(($1 + 2)))" \
		"${@:2}" 2>/dev/null &
	retry ./etcdctl --endpoints "$(url "$1")" get ready --consistency s
}
retry() {
	for _ in {1..30}; do
		"$@" >/dev/null 2>&1 && return
		sleep 1
	done
	return 1
}
# lock LABEL N takes 12 locks at once, on N different names.
lock() {
	local clients=() client i result="none fail"
	for i in {1..12}; do
		./etcdctl --endpoints "$(url 0),$(url 1)" lock "name$((i % $2))" sleep 1 2>>errors &
		clients+=($!)
	done
	for client in "${clients[@]}"; do
		wait "$client" || result="some fail"
	done
	echo "$1: $result" | tee -a said
}

start 0 --initial-cluster "m0=$(url 2)"
id=$(./etcdctl --endpoints "$(url 0)" member add m1 --learner --peer-urls "$(url 3)" | awk 'NR == 1 { print $2 }')
start 1 --initial-cluster "m0=$(url 2),m1=$(url 3)" --initial-cluster-state existing
lock "learner, free" 12
lock "learner, contended" 1
retry ./etcdctl --endpoints "$(url 0)" member promote "$id"
retry ./etcdctl --endpoints "$(url 1)" get ready
lock "promoted, contended" 1
grep -c '^Error: .*not supported for learner' errors
diff <(printf '%s\n' "learner, free: none fail" "learner, contended: some fail" \
	"promoted, contended: none fail") said || {
	echo "not reproduced"
	exit 1
}
