#!/usr/bin/env bash
# One etcd member, with default timeouts.
set -eu
members=
for address in $ADDRESSES; do members+=${members:+,}$address=http://$address:2380; done
member=(--name "$ADDRESS" --data-dir "$DATA/etcd" --initial-cluster "$members"
  --initial-advertise-peer-urls "http://$ADDRESS:2380")
case $1 in
  start) exec etcd "${member[@]}" --log-level warn --listen-peer-urls "http://$ADDRESS:2380" \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "http://$ADDRESS:2379" ;;
  ready) curl -sfm 2 -o /dev/null 127.0.0.1:2379/health ;;
  leader) curl -sm 2 127.0.0.1:2379/metrics | grep -qx 'etcd_server_is_leader 1' ;;
  backup) etcdctl snapshot save "$BACKUP" ;;
  restore) etcdutl snapshot restore "$BACKUP" "${member[@]}" --bump-revision 1000000 --mark-compacted ;;
esac
