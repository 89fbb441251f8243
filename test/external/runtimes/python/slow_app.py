"""A WSGI application that keeps its worker busy, and responds with the worker's process ID."""

import os
import time


def application(environ, start_response):
    time.sleep(0.05)
    start_response("200 OK", [])
    return [str(os.getpid()).encode()]
