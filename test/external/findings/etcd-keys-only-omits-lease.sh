#!/usr/bin/env bash
# etcd 3.7.1: a keys-only read reports that a leased key has no lease, unless it sorts by value.
#
# The API says that keys_only omits the values. 3.7 serves such a read from its index, which has no
# leases either. Known upstream: https://github.com/etcd-io/etcd/issues/22209.
#
# Why it matters: a lock's holder is its key's lease, and a key without one looks like a lock that
# never expires. lockd's etcd backend takes no lease from such a read, and its nodes include it.
#
# Observed: "whole: leased", "keys only: no lease", "keys only, by value: leased".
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

./etcdctl put key value --lease "$(./etcdctl lease grant 3600 | cut -d' ' -f2)" >/dev/null
lease() {
	./etcdctl get key --write-out fields "$@" | awk '/"Lease"/ { print ($3 == 0 ? "no lease" : "leased") }'
}
{
	echo "whole: $(lease)"
	echo "keys only: $(lease --keys-only)"
	echo "keys only, by value: $(lease --keys-only --sort-by VALUE)"
} | tee said
diff <(printf '%s\n' "whole: leased" "keys only: no lease" "keys only, by value: leased") said || {
	echo "not reproduced"
	exit 1
}
