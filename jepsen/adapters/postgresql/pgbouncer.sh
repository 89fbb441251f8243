#!/usr/bin/env bash
# PostgreSQL, and on the same host PgBouncer in transaction mode.
set -eu
case $1 in
  start)
    [[ -s $DATA/pgbouncer.ini ]] || cat >"$DATA/pgbouncer.ini" <<END
[databases]
postgres = host=127.0.0.1 user=postgres
[pgbouncer]
listen_addr = $ADDRESS
unix_socket_dir =
auth_type = any
pool_mode = transaction
END
    postgresql/server.sh start &
    # After a failed connection to PostgreSQL, PgBouncer would wait for 15 s.
    until postgresql/server.sh ready; do
      kill -0 $!
      sleep 0.2
    done
    postgresql/server.sh run /usr/sbin/pgbouncer pgbouncer.ini &
    wait -n ;;
  ready) postgresql/server.sh run pg_isready -qh "$ADDRESS" -p 6432 -U postgres ;;
esac
