"""Runs APScheduler or Celery beat on a simulated clock."""

import os
import sys
from datetime import datetime
from zoneinfo import ZoneInfo

ZONE = ZoneInfo(os.environ["ZONE"])
DAY = 86400
now = 0.0


class SimulatedTime(datetime):
    @classmethod
    def now(cls, tz=None):
        return datetime.fromtimestamp(now, tz)


def offset(at):
    return int(datetime.fromtimestamp(at, ZONE).utcoffset().total_seconds())


def fired(*_, **__):
    print(int(now * 1000), offset(now))


def apscheduler(minute, hour, day, month, weekday):
    """Returns one pass of BlockingScheduler's loop, which returns how long to sleep."""
    from apscheduler.executors import base as executors
    from apscheduler.executors.debug import DebugExecutor
    from apscheduler.schedulers import base

    class Scheduler(base.BaseScheduler):
        shutdown = wakeup = lambda self: None

    base.datetime = executors.datetime = SimulatedTime
    scheduler = Scheduler(timezone=ZONE, executors={"default": DebugExecutor()})
    scheduler.add_job(fired, "cron", minute=minute, hour=hour, day=day, month=month, day_of_week=weekday)
    scheduler.start()
    return scheduler._process_jobs


def celery(minute, hour, day, month, weekday):
    """Returns one pass of beat's loop, which returns how long to sleep."""
    from celery import Celery, beat, schedules
    from celery.app import base

    base.datetime = SimulatedTime
    app = Celery()
    app.conf.timezone = ZONE.key
    app.conf.result_expires = None  # no task for cleaning up
    times = schedules.crontab(minute, hour, day_of_week=weekday, day_of_month=day, month_of_year=month)
    app.conf.beat_schedule = {"job": {"task": "job", "schedule": times}}
    scheduler = beat.Scheduler(app)
    scheduler.apply_entry = fired
    scheduler.producer = None
    usual = scheduler.max_interval

    def tick():
        # beat wakes every five minutes. Far from a clock change, that would only slow the test.
        scheduler.max_interval = usual if offset(now - 2 * DAY) != offset(now + 2 * DAY) else DAY
        return scheduler.tick()

    return tick


for expression in os.environ["EXPRESSIONS"].split("\n"):
    print("=", expression)
    now = float(os.environ["FROM"])
    step = {"apscheduler": apscheduler, "celery": celery}[sys.argv[1]](*expression.split())
    while now < float(os.environ["TO"]):
        now += max(step() or 0, 0) + 0.004  # a pass takes time
