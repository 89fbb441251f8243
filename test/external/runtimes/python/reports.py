"""The work that the recipes in docs/guide/frameworks.md import. It also observes their schedulers."""

import logging
import time

import journal
import lockd
from celery.signals import before_task_publish, task_failure


def build_report():
    grant = lockd.job_grant()
    journal.record("run", round(grant.slot.timestamp() * 1000))
    if journal.claim("hang"):
        journal.record("hang")
        time.sleep(3600)
    grant.check()
    journal.record("done")


@before_task_publish.connect
def record_tick(**_):
    journal.record("tick")


@task_failure.connect
def record_failure(exception, **_):
    if not isinstance(exception, lockd.NotRun):  # the killed run holds the lock for its TTL
        journal.record("error", repr(exception))


def observe_apscheduler(record):
    if record.exc_info:
        record_failure(record.exc_info[1])
    elif record.msg.startswith("Running job"):
        record_tick()
    return True


executor = logging.getLogger("apscheduler.executors.default")
executor.setLevel(logging.INFO)
executor.addFilter(observe_apscheduler)
