#!/bin/sh
# Runs Debian's cron once for each expression. It needs a mount namespace of its own: unshare -rm.
set -eu
for dir in /run /var/spool; do
  mount -t tmpfs none $dir
done
cc -shared -fPIC -O2 -o /run/clock.so "$(dirname "$0")/clock.c"
mkdir -p /var/spool/cron/crontabs /run/etc/cron.d
cp /etc/passwd /run/etc
mount --bind /run/etc /etc
echo "$EXPRESSIONS" | while read -r expression; do
  echo "= $expression"
  echo "$expression root true" >/etc/crontab
  chmod 644 /etc/crontab
  TZ=$ZONE TZDIR=$ZONEINFO LD_PRELOAD=/run/clock.so "$1" -f
done
