#!/usr/bin/env bash
# One lockd node, with default timeouts. A restore follows docs/operate/runbook.md.
set -eu
nodes=$(printf '%s:7600,' $ADDRESSES)
export LOCKD_ENDPOINTS=$ADDRESS:7600
case $1 in
  start)
    if [[ -e $DATA/restore ]]; then
      export LOCKD_AWAIT_BACKUP=true
      rm "$DATA/restore"
      [[ $NUMBER != 1 ]] || until lockd snapshot restore "$BACKUP"; do sleep 0.5; done &
    fi
    [[ -s $DATA/key ]] || (umask 077 && echo 0123456789abcdef0123456789abcdef >"$DATA/key")
    exec lockd serve --node-id "n$NUMBER" --data-dir "$DATA/lockd" --listen "$ADDRESS:7600" --join "${nodes%,}" \
      --bootstrap-expect 3 --cluster-key-file "$DATA/key" --insecure ;;
  ready) curl -sfm 2 -o /dev/null "$LOCKD_ENDPOINTS/readyz" ;;
  leader) curl -sm 2 "$LOCKD_ENDPOINTS/v1/status" | grep -q "\"leader\": *\"n$NUMBER\"" ;;
  backup) rm -f "$BACKUP" && lockd snapshot save "$BACKUP" ;;
  restore) touch "$DATA/restore" ;;
esac
