#!/usr/bin/env bash
# A lockd node and, on the first two hosts, PostgreSQL under Patroni.
set -eu
patroni() { curl -sfm 2 -o /dev/null "$ADDRESS:8008/$1"; }
case $1 in
  start)
    ((NUMBER <= 2)) || exec lockd/server.sh start
    nodes=$(printf '%s:7600,' $ADDRESSES)
    [[ -s $DATA/patroni.yml ]] || cat >"$DATA/patroni.yml" <<END
scope: locks
name: pg$NUMBER
restapi: {listen: "$ADDRESS:8008", connect_address: "$ADDRESS:8008"}
etcd3: {hosts: "${nodes%,}"}
bootstrap:
  dcs: {ttl: 5, loop_wait: 1, retry_timeout: 2, postgresql: {use_pg_rewind: true}}
  initdb: [data-checksums, no-sync]
postgresql:
  listen: $ADDRESS:5432
  connect_address: $ADDRESS:5432
  data_dir: $DATA/postgres
  pgpass: $DATA/pgpass
  pg_hba: [host all all samenet trust, host replication all samenet trust]
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: test}}
  parameters: {unix_socket_directories: "$DATA", dynamic_shared_memory_type: mmap}
  basebackup: {checkpoint: fast}
END
    chown postgres "$DATA"
    lockd/server.sh start &
    until lockd/server.sh ready; do # otherwise Patroni waits for 5 s
      kill -0 $!
      sleep 0.2
    done
    postgresql/server.sh run patroni patroni.yml &
    wait -n ;;
  ready) lockd/server.sh ready && { ((NUMBER > 2)) || patroni read-only; } ;;
  leader) patroni primary ;;
esac
