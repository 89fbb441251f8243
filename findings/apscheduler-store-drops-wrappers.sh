#!/usr/bin/env bash
# APScheduler 3.11.2: with a persistent job store, add_job(decorator(f)) silently runs the bare f.
#
# A store keeps "module:qualified name", which functools.wraps has copied from f. Unlike pickle,
# APScheduler does not check that this name leads back to the function that it was given. The
# default store in memory keeps the function itself, so the same code works there.
#
# Why it matters: if the decorator takes a lock, configuring a store removes the lock without an
# error. lockd's job decorator gives such a wrapper a name that APScheduler refuses to store.
#
# Observed: "memory: locked work" and "sqlalchemy: work".
#
# Needs micromamba. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge python=3.12.15 apscheduler=3.11.2 sqlalchemy=2.1.4 >/dev/null

output=$(env/bin/python - <<'END'
import functools
import queue

from apscheduler.events import EVENT_JOB_EXECUTED
from apscheduler.schedulers.background import BackgroundScheduler


def locked(function):
    @functools.wraps(function)
    def wrapper():
        return "locked " + function()

    return wrapper


def work():
    return "work"


events = queue.Queue()
for store, options in ("memory", {}), ("sqlalchemy", {"url": "sqlite:///jobs.db"}):
    scheduler = BackgroundScheduler(timezone="UTC")
    scheduler.add_jobstore(store, **options)
    scheduler.add_listener(events.put, EVENT_JOB_EXECUTED)
    scheduler.add_job(locked(work), misfire_grace_time=None)
    scheduler.start()
    print(f"{store}: {events.get(timeout=120).retval}")
END
)
echo "$output"
[[ $output = $'memory: locked work\nsqlalchemy: work' ]]
