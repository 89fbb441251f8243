"""A Celery worker that keeps itself busy: each task queues the next."""

import app
from celery import Celery
from celery.signals import worker_ready

celery = Celery()


@celery.task
def step():
    app.step()
    step.delay()


@worker_ready.connect
def begin(**_):
    for _ in range(6):
        step.delay()
