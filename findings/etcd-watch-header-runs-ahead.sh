#!/usr/bin/env bash
# etcd 3.7.1: while a watch catches up, a response's header has a revision whose events are not sent.
#
# A watch gets at most 1,000 revisions in one response, but its header has the store's current
# revision. Without a backlog the two agree, so the header looks like a place to resume from.
#
# Why it matters: a client that reconnects at the header's revision plus one silently skips the
# rest, such as the deletion of a lock's key. A lockd node puts the revision of the last event there.
#
# Observed, after 1,500 puts: "events: 1000", "last event: 1001", "header: 1501".
#
# Needs Go, curl and Python. Builds etcd, which takes minutes the first time. Exits with 0 if the
# behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'END'
module finding

go 1.26.0

require go.etcd.io/etcd/server/v3 v3.7.1
END
cat >main.go <<'END'
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
END
go mod tidy >/dev/null 2>&1
go build -o etcd .

port=$((20000 + RANDOM % 10000))
url=http://127.0.0.1:$port
peer=http://127.0.0.1:$((port + 1))
./etcd --data-dir data --log-level error --listen-client-urls "$url" --advertise-client-urls "$url" \
	--listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" 2>/dev/null &
until curl --fail --silent "$url/health" >/dev/null; do sleep 0.2; done

python3 - "$url" <<'END' | tee said
import base64, json, sys, urllib.request


def post(path, body):
    return urllib.request.urlopen(f"{sys.argv[1]}/v3/{path}", json.dumps(body).encode(), 60)


key = base64.b64encode(b"key").decode()
for _ in range(1500):
    post("kv/put", {"key": key}).read()
watch = post("watch", {"create_request": {"key": key, "start_revision": 1}})
first = next(r for r in (json.loads(line)["result"] for line in watch) if "events" in r)
print("events:", len(first["events"]))
print("last event:", first["events"][-1]["kv"]["mod_revision"])
print("header:", first["header"]["revision"])
END
diff <(printf '%s\n' "events: 1000" "last event: 1001" "header: 1501") said || {
	echo "not reproduced"
	exit 1
}
