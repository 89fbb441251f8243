#!/usr/bin/env bash
# etcd 3.7.1: a leader that has only the public key for JWT auth tokens never expires a lease.
#
# --auth-token accepts pub-key without priv-key, for tokens that are signed elsewhere. Such a member
# serves reads, writes and leases. But to revoke an expired lease, the leader signs a root token for
# itself. It cannot, and so refuses its own request: "failed to revoke lease", "user name is empty".
#
# Why it matters: a dead holder keeps its lock for as long as that member leads, and no client gets
# an error, although /health fails. lockd's guide says to give every member the private key.
#
# Observed, 15 s into a lease of 5 s: "priv-key: 0 keys", "pub-key: 1 keys", "TTL: negative".
#
# Needs Go, curl and openssl. Builds etcd, which takes minutes the first time. Exits with 0 if the
# behavior reproduces.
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
export ETCDCTL_ENDPOINTS=127.0.0.1:$port
url=http://$ETCDCTL_ENDPOINTS
openssl ecparam -name prime256v1 -genkey -noout -out priv-key
openssl pkey -in priv-key -pubout -out pub-key
start() {
	./etcd --data-dir data --listen-client-urls "$url" --advertise-client-urls "$url" \
		--listen-peer-urls "http://127.0.0.1:$((port + 1))" --auth-token "jwt,sign-method=ES256,$1=$1" 2>log &
	server=$!
	curl -sf --retry 60 --retry-delay 1 --retry-all-errors "$url/version" >/dev/null
}
as_root() { ./etcdctl --auth-jwt-token "$token" "$@"; }
abandon_a_key() {
	lease=$(as_root lease grant 5 | cut -d' ' -f2)
	as_root put lock held --lease "$lease" >/dev/null
	sleep 15
	echo "$1: $(as_root get lock --write-out fields | awk '/"Count"/ { print $3 }') keys" >>said
}

start priv-key
./etcdctl user add root:secret >/dev/null
./etcdctl user grant-role root root >/dev/null
./etcdctl auth enable >/dev/null
token=$(curl -sf "$url/v3/auth/authenticate" -d '{"name":"root","password":"secret"}' |
	sed 's/.*"token": *"\([^"]*\)".*/\1/')
abandon_a_key priv-key
kill "$server"
wait "$server" || true

start pub-key
abandon_a_key pub-key
as_root lease timetolive "$lease" | sed 's/.*remaining(-.*/TTL: negative/' >>said
cat said
diff <(printf '%s\n' "priv-key: 0 keys" "pub-key: 1 keys" "TTL: negative") said || {
	echo "not reproduced"
	exit 1
}
