#!/usr/bin/env bash
# One Redis server. With AOF=yes, it fsyncs every write before it responds.
set -eu
case $1 in
  start) exec redis-server --dir "$DATA" --protected-mode no --appendonly "${AOF-no}" --appendfsync always ;;
  ready) [[ $(redis-cli ping) = PONG ]] ;;
  fill) # 0.1 s before the lock expires, unless that is far off. The default policy evicts nothing
    sleep "$(redis-cli pttl counter | awk '{ print ($1 > 100 && $1 < 10000 ? $1 - 100 : 0) / 1000 }')"
    [[ $(redis-cli config set maxmemory 1) = OK ]]
    ;;
  free) [[ $(redis-cli config set maxmemory 0) = OK ]] ;;
esac
