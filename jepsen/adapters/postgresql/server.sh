#!/usr/bin/env bash
# One PostgreSQL server with default settings. It refuses to run as root.
set -eu
bin=$(echo /usr/lib/postgresql/*/bin)
# A killed server leaves a shared memory segment behind, which disappears with its IPC namespace.
user=(unshare --ipc setpriv --reuid postgres --regid postgres --clear-groups env -C "$DATA" "PATH=${bin##* }:$PATH")
case $1 in
  start)
    chown postgres "$DATA"
    if [[ ! -e $DATA/postgres ]]; then
      "${user[@]}" initdb --no-sync --auth trust --username postgres postgres
      echo 'host all all samenet trust' >>"$DATA/postgres/pg_hba.conf"
    fi
    exec "${user[@]}" postgres -D postgres -h 0.0.0.0 -k '' -c dynamic_shared_memory_type=mmap ;;
  ready) "${user[@]}" pg_isready -qh 127.0.0.1 ;;
  run) exec "${user[@]}" "${@:2}" ;; # for the other scripts
esac
