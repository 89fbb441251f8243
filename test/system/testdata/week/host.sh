#!/bin/sh -e
# host.sh NAME runs cron with only NAME.crontab. It needs its own mount and UTS namespaces.
hostname "$1"
for private in /run /etc/cron.d /etc/pam.d /var/spool/cron; do
  mount -n -t tmpfs -o mode=755 tmpfs $private
done
mount -n --bind "$1.crontab" /etc/crontab
mkdir /var/spool/cron/crontabs
# Debian's rules need pam_loginuid, which can fail in a container.
printf '%s required pam_permit.so\n' auth account session >/etc/pam.d/cron
exec cron -f -L 0
