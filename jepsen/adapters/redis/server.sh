#!/usr/bin/env bash
# One Redis server. With AOF=yes, it fsyncs every write before it responds.
set -eu
case $1 in
  start) exec redis-server --dir "$DATA" --protected-mode no --appendonly "${AOF-no}" --appendfsync always ;;
  ready) [[ $(redis-cli ping) = PONG ]] ;;
esac
