#!/usr/bin/env bash
# uWSGI 2.0.31: by default, Python's fork hooks do not run in the workers.
#
# uWSGI imports the application in its master, and then calls fork(2) from C. Functions that were
# registered with os.register_at_fork run only with --py-call-uwsgi-fork-hooks. That includes the
# hook with which the threading module forgets the parent's threads, so a thread that exists only
# in the master reports in the worker that it is alive.
#
# Why it matters: a lock client that resets itself in such a hook keeps the master's session and
# socket in every worker. The workers then share one identity, and is_alive() does not reveal that
# they have no thread to renew the lease. A client must compare os.getpid() in each call.
#
# Observed: "default: hook ran: False, thread alive: True", and with the option
# "hook ran: True, thread alive: False".
#
# Needs micromamba. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge python=3.12.15 uwsgi=2.0.31 >/dev/null

cat >app.py <<'END'
import os
import threading

import uwsgi

hooks = []
os.register_at_fork(after_in_child=lambda: hooks.append(os.getpid()))
thread = threading.Thread(target=threading.Event().wait, daemon=True)
thread.start()


def report():
    with open("partial", "w") as file:
        file.write(f"hook ran: {os.getpid() in hooks}, thread alive: {thread.is_alive()}")
    os.rename("partial", "report")


def application(environ, start_response):
    start_response("204 No Content", [])
    return []


uwsgi.post_fork_hook = report
END

observe() {
  rm -f report
  env/bin/uwsgi --master --die-on-term --need-app --http-socket "$dir/socket" --module app "$@" 2>log &
  until [[ -e report ]] || ! kill -0 $!; do
    sleep 0.1
  done
  kill $!
  wait $! || true
  cat report
}

default=$(observe)
with_option=$(observe --py-call-uwsgi-fork-hooks)
echo "default: $default"
echo "--py-call-uwsgi-fork-hooks: $with_option"
[[ $default = 'hook ran: False, thread alive: True' && $with_option = 'hook ran: True, thread alive: False' ]]
