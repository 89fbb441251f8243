"""A WSGI application that uses its client before Gunicorn forks, and then in each request."""

import os

import lockd

client = lockd.Client(ttl=float(os.environ["TTL"]), timeout=120)
with client.lock("parent"):
    pass


def app(environ, start_response):
    with client.lock("worker") as grant:
        start_response("200 OK", [])
        return [str(grant.token).encode()]
