"""The synchronous application. All threads and forked children share its client and handle."""

import os
import time

import journal
import lockd

client = lockd.Client()
lock = client.lock(os.environ["LOCK"])


@client.job(os.environ["LOCK"] + "/job", schedule="@daily", tz="UTC")
def never_called():
    """Its declaration starts threads and a connection during the import, just before a fork."""


def work(grant):
    for seconds in journal.hold(grant):
        time.sleep(seconds)


def step():
    with journal.attempt(), lock as grant:
        work(grant)


def run():
    while not journal.stopped():
        step()


def application(environ, start_response):
    step()
    start_response("204 No Content", [])
    return []


if "LOCK_AT_IMPORT" in os.environ:
    step()
