#!/usr/bin/env bash
# One Consul server, or a client's local agent. The argument "production" before the command selects
# the Raft timing that HashiCorp recommends; the default is five times as slow.
set -eu
agent=(consul agent -log-level warn -disable-host-node-id -hcl 'disable_update_check = true')
for address in $ADDRESSES; do agent+=(-retry-join "$address"); done
agent+=(-retry-interval 1s) # only for the first join
if [[ $1 = production ]]; then
  agent+=(-hcl 'performance { raft_multiplier = 1 }')
  shift
fi
get() { curl -sfm 2 "127.0.0.1:8500/v1/$1"; }
case $1 in
  start) exec "${agent[@]}" -server -bootstrap-expect 3 -node "server$NUMBER" -bind "$ADDRESS" -data-dir "$DATA" \
    -hcl 'session_ttl_min = "1s"' ;;
  # Clients have no disk, and are killed without notice. A private mount disappears with the agent.
  client) exec unshare --mount sh -c 'mount -t tmpfs agent /run && exec "$@"' - \
    "${agent[@]}" -node "$2" -bind '{{GetPrivateIP}}' -data-dir /run ;;
  ready) get "health/node/server$NUMBER?consistent" | grep -q '"passing"' ;;
  leader) get status/leader | grep -qF "\"$ADDRESS:" ;;
esac
