#!/usr/bin/env bash
# One NATS server with JetStream. SYNC, if set, is its sync_interval.
set -eu
case $1 in
  start)
    routes=$(printf '"nats://%s:6222" ' $ADDRESSES)
    exec nats-server --config <(cat <<END
server_name: n$NUMBER
http_port: 8222
jetstream { store_dir: "$DATA" ${SYNC:+, sync_interval: $SYNC} }
cluster { name: locks, listen: "$ADDRESS:6222", routes: [${routes// /, }] }
END
    ) ;;
  ready) curl -sfm 2 -o /dev/null 127.0.0.1:8222/healthz ;;
  leader) curl -sm 2 '127.0.0.1:8222/jsz?streams=true' |
    jq -e ".account_details[0].stream_detail[0].cluster.leader == \"n$NUMBER\"" ;;
esac
