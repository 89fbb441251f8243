#!/usr/bin/env bash
# libfaketime 0.9.10: if only the wall clock is faked, every time.sleep of Python 3.11 fails.
#
# A test of clock jumps must leave the monotonic clock alone, as a real jump does, and
# FAKETIME_DONT_FAKE_MONOTONIC=1 asks for that. Since 3.11, Python sleeps until a deadline on the
# monotonic clock. libfaketime translates that deadline as if it were a faked time, and the kernel
# rejects the result. The offset does not matter: this script uses +0. A sleep with a relative
# timeout, such as select's, still works.
#
# Why it matters: under a clock fault, a Python lock client or Patroni fails at its first retry
# delay, which looks like a reaction to the jump. `lockd-jepsen adapter` replaces time.sleep in such
# trials.
#
# Observed (Debian 12): "select: slept", "time.sleep: [Errno 22] Invalid argument".
#
# Needs Debian 12 with its python3. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get download -qq libfaketime=0.9.10-2.1 2>/dev/null
dpkg-deb -x ./*.deb .

output=$(FAKETIME=+0 FAKETIME_DONT_FAKE_MONOTONIC=1 LD_PRELOAD=$(find "$dir" -name libfaketime.so.1) /usr/bin/python3 - <<'END'
import select, time

for name, sleep in ("select", lambda s: select.select([], [], [], s)), ("time.sleep", time.sleep):
    try:
        sleep(0.01)
        print(f"{name}: slept")
    except OSError as error:
        print(f"{name}: {error}")
END
)
echo "$output"
[[ $output = $'select: slept\ntime.sleep: [Errno 22] Invalid argument' ]]
