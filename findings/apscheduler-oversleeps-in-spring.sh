#!/usr/bin/env bash
# APScheduler 3.11.2: a scheduler that sleeps while the clocks go forward wakes an hour late.
#
# It subtracts two times of one zone to get the length of its sleep, and Python then subtracts
# clock readings, not instants. The job is an hour past its time on waking, so APScheduler drops it
# as a misfire. This needs no time in the skipped hour: any job is lost that is the scheduler's
# first after the change, such as Monday's 03:00 on weekdays.
#
# Why it matters: every replica oversleeps alike, so more replicas do not help. lockd evaluates the
# schedule itself, and reports the missed slot.
#
# Observed: "due in 71 h, sleeps for 72 h".
#
# Needs micromamba. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge python=3.12.15 apscheduler=3.11.2 >/dev/null

output=$(env/bin/python - <<'END'
from datetime import datetime
from zoneinfo import ZoneInfo

from apscheduler.schedulers import base

friday = datetime(2027, 3, 26, 3, 0, 1, tzinfo=ZoneInfo("Europe/Berlin"))


class Friday(datetime):
    @classmethod
    def now(cls, tz=None):
        return friday.astimezone(tz)


class Scheduler(base.BaseScheduler):
    shutdown = wakeup = lambda self: None


base.datetime = Friday
scheduler = Scheduler(timezone="Europe/Berlin")
job = scheduler.add_job(print, "cron", day_of_week="mon-fri", hour=3)
scheduler.start()
due = job.next_run_time.timestamp() - friday.timestamp()
print(f"due in {due / 3600:.0f} h, sleeps for {scheduler._process_jobs() / 3600:.0f} h")
END
)
echo "$output"
[[ $output = 'due in 71 h, sleeps for 72 h' ]]
