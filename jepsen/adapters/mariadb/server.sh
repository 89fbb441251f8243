#!/usr/bin/env bash
# One MariaDB server, which is a Galera node if there are several. Only its file sizes are reduced.
set -eu
options=(--no-defaults --user=mysql "--datadir=$DATA/mysql" --innodb-log-file-size=8M --innodb-buffer-pool-size=16M)
case $1 in
  start)
    chown mysql "$DATA"
    options+=("--socket=$DATA/socket" "--tmpdir=$DATA" --skip-name-resolve)
    [[ -e $DATA/mysql ]] && new=false || new=true
    if $new && ((NUMBER == 1)); then
      mariadb-install-db "${options[@]}" --skip-test-db >/dev/null
      echo "CREATE USER IF NOT EXISTS test;" >"$DATA/init.sql"
      options+=("--init-file=$DATA/init.sql")
    fi
    install -d -o mysql "$DATA/mysql"
    if [[ $ADDRESSES != "$ADDRESS" ]]; then
      options+=(--wsrep-on --wsrep-provider=/usr/lib/galera/libgalera_smm.so --binlog-format=row
        "--wsrep-cluster-address=gcomm://${ADDRESSES// /,}" "--wsrep-node-address=$ADDRESS"
        --wsrep-provider-options=gcache.size=4M)
      if ! $new; then # as the systemd unit does after a crash
        position=$(mariadbd "${options[@]}" --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: //p')
        options+=(${position:+"--wsrep-start-position=$position"})
      elif ((NUMBER == 1)); then
        options+=(--wsrep-new-cluster)
      else
        until mariadb-admin --no-defaults -h "${ADDRESSES%% *}" -u test ping &>/dev/null; do sleep 0.5; done
      fi
    fi
    cd "$DATA"
    exec mariadbd "${options[@]}" ;;
  ready) mariadb --no-defaults --connect-timeout 2 -h 127.0.0.1 -u test -e 'SELECT 1 FROM DUAL' &>/dev/null ;;
  leader) ss -Htn state established sport = :3306 | grep -qv 127.0.0.1 ;; # the clients use this node
esac
