"""Checks what lockd makes of the ways in which a Celery task can end, on a prefork worker."""

import json
import os
import time
import urllib.request

import lockd
from celery import Celery
from celery.exceptions import Ignore, Reject

PATIENCE = 120  # seconds

app = Celery("celery_outcomes", broker=os.environ["BROKER"], backend=os.environ["BROKER"])
client = lockd.Client()


def job(name):
    return client.job(name, schedule=os.environ["SCHEDULE"], tz="UTC")


@app.task
def send():
    return "sent"


@app.task(bind=True)
@job("replaces")
def replaces(self):
    return self.replace(send.s())


@app.task
@job("ignores")
def ignores():
    raise Ignore


@app.task
@job("rejects")
def rejects():
    raise Reject("not here", requeue=False)


@app.task(bind=True)
@job("retries")
def retries(self):
    if not self.request.retries:
        raise self.retry(countdown=0)
    return "retried"


@app.task(bind=True)
@job("shared")
def shared(self, tenant):
    return tenant


@app.task(bind=True)
@job("own/{tenant}")
def own(self, tenant):
    return tenant


def results(name):
    """Waits until a job has run, and returns the results of its runs, oldest first."""
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        try:
            url = f"http://{os.environ['LOCKD_ENDPOINTS']}/v1/jobs/{name}"
            with urllib.request.urlopen(url) as response:
                found = [run["result"] for run in reversed(json.load(response).get("runs", []))]
        except OSError:  # the job does not exist yet
            found = []
        if found and "running" not in found:
            return found
        time.sleep(0.05)
    raise TimeoutError(f"no run of {name} has ended")


def call(task, *args):
    result = task.delay(*args).get(PATIENCE, propagate=False)
    return type(result) if isinstance(result, Exception) else result


def expect(got, want):
    assert got == want, f"got {got}, want {want}"


def main():
    expect([call(replaces), call(replaces), results("replaces")], ["sent", None, ["ok"]])
    expect([call(retries), results("retries")], ["retried", ["failed", "ok"]])
    ignores.delay()
    expect(results("ignores"), ["ok"])
    rejects.delay()
    expect(results("rejects"), ["failed"])
    expect([call(shared, tenant) for tenant in "aab"], ["a", None, lockd.BadTick])
    expect([call(own, tenant) for tenant in "aab"], ["a", None, "b"])


if __name__ == "__main__":
    main()
