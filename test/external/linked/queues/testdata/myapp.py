"""The work of the guide's Celery samples, and probes in Celery. The test gives the orders."""

import functools
import os
import urllib.parse
import urllib.request

from celery import Task, signals
from kombu.transport.redis import QoS

import lockd

# Each worker looks for a dead worker's messages every 10 s, instead of every 100 s.
QoS.restore_visible = functools.partialmethod(QoS.restore_visible, interval=1)


def report(kind, **fields):
    query = urllib.parse.urlencode({"pid": os.getpid(), **fields})
    with urllib.request.urlopen(f"{os.environ['TRIAL_URL']}/{kind}?{query}") as response:
        return response.read().decode()


def work(stage, export_id, grant):
    order = report("enter", id=export_id, stage=stage, token=grant.token)
    grant.lost.wait(None if order == "hang" else 0.1)
    succeeded = order == "ok" and not grant.lost.is_set()
    report("leave" if succeeded else "fail", id=export_id, stage=stage)
    if not succeeded:
        grant.check()
        raise RuntimeError("the work has failed")


render = functools.partial(work, "render")
upload = functools.partial(work, "upload")
rebuild_index = functools.partial(work, "rebuild", 0)


def describe(args):
    stage, export_id, ticket = args if len(args) == 3 else ("rebuild", 0, *args)
    return {"stage": stage, "id": export_id, "ticket": ticket}


apply_async = Task.apply_async


def apply_async_as_ordered(task, args, kwargs, **options):
    order = report("requeue" if options.get("retries") else "enqueue", **describe(args))
    if order == "fail":
        raise ConnectionError("the enqueue has failed")
    if order == "twice":
        apply_async(task, args, kwargs, **options)
    return apply_async(task, args, kwargs, **options)


Task.apply_async = apply_async_as_ordered


@signals.task_prerun.connect
def report_delivery(args, kwargs, **_):
    report("deliver", attempt=kwargs.get("attempt", 1), **describe(args))


def produce(start):
    while True:
        export_id = int(report("next"))
        try:
            start(export_id)
        except lockd.NotAcquired:
            report("busy", id=export_id)
        except ConnectionError:
            report("error", id=export_id)
        else:
            report("started", id=export_id)
