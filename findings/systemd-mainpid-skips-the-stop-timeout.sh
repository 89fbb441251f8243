#!/usr/bin/env bash
# systemd 252: if a daemon under a wrapper sends MAINPID=, a stop kills it without waiting.
#
# With NotifyAccess=all, the daemon becomes the main process. systemd does not wait for a main
# process that is not its own child, so with KillMode=mixed, SIGKILL follows SIGTERM immediately,
# whatever TimeoutStopSec says.
#
# Why it matters: those are the two settings that a wrapper needs, and sd_notify(3) has MAINPID= in
# an example. lockd run therefore relays its command's notifications, and omits that line.
#
# Observed: "without MAINPID: finished; with MAINPID: killed".
#
# Needs root, systemd and cgroup2. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
group=$(mktemp -d -p "$(findmnt -fnt cgroup2 -o TARGET)")
trap 'rm -rf "$dir"; find "$group" -type d -delete' EXIT
cd "$dir"

echo '[Unit]' | tee {default,basic,shutdown}.target >/dev/null
cat >daemon <<'END'
trap 'sleep 1; echo finished >$1; exit 0' TERM
echo killed >$1
systemd-notify --ready $([ $1 = without ] || echo MAINPID=$$)
while :; do sleep 0.1; done
END
cat >daemon@.service <<END
[Service]
Type=notify
NotifyAccess=all
KillMode=mixed
TimeoutStopSec=60
WorkingDirectory=$dir
ExecStart=timeout --foreground 60 sh daemon %i
END

(
  echo $BASHPID >"$group/cgroup.procs"
  export HOME=$dir XDG_RUNTIME_DIR=/run SYSTEMD_UNIT_PATH=$dir
  exec timeout -s KILL 60 unshare --mount --cgroup --pid --fork --kill-child --mount-proc sh -ec '
    mount -t tmpfs none /run
    mkdir -p /run/systemd/system
    mount -t cgroup2 none /sys/fs/cgroup
    /lib/systemd/systemd --user &
    until systemctl --user show >/dev/null 2>&1; do sleep 0.1; done
    systemctl --user start daemon@without daemon@with
    systemctl --user stop daemon@without daemon@with'
)
output="without MAINPID: $(<without); with MAINPID: $(<with)"
echo "$output"
[[ $output = 'without MAINPID: finished; with MAINPID: killed' ]]
