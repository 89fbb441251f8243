#!/usr/bin/env bash
# fleet.sh KEY COMMAND: one replica of examples/fleet. Like a container that restarts, it finds its
# temporary directory again.
set -eu
get() { curl -sfm 2 "127.0.0.1:8080/debug/lockd/$1"; }
case $2 in
  start) LOCKD_FLEET_KEY=$1 LOCKD_PEERS=$(printf '%s:7600,' $ADDRESSES) TMPDIR=$DATA exec fleet -public 127.0.0.1:8080 ;;
  ready) get metrics | grep -qx 'lockd_ready 1' ;;
  leader) get metrics | grep -qx 'lockd_leader 1' ;;
esac
