"""Waits for the engine on behalf of a caller."""

from __future__ import annotations

import copy
import logging
from typing import NoReturn

from .._native import now, on_own_thread
from .._protocol.engine import SLEEP_MAX, Engine
from .._protocol.notices import log_notices
from .._protocol.promise import Promise
from .._protocol.requests import Request
from .._waiting import Steps
from ..errors import Closed, Unavailable

logger = logging.getLogger("lockd")


def wait_for(engine: Engine, promise: Promise, timeout: float) -> Steps[None]:
    """Waits until a promise is done, for up to `timeout` seconds."""
    if on_own_thread():
        return  # this is a finalizer, and the engine must not wait for itself
    deadline = now() + timeout
    left = timeout
    while not promise.done and left > 0:
        yield promise, min(left, SLEEP_MAX), engine.relay
        if engine.notices:
            log_notices(engine.notices)
        if not promise.done:
            left = deadline - now()
    if engine.notices:  # the promise might have been done from the start
        log_notices(engine.notices)


def call(engine: Engine, request: Request, timeout: float) -> Steps[None]:
    """Submits a request, and returns once it has succeeded."""
    engine.submit(request)
    if engine.is_ending:  # checked second, because the engine can stop at any time
        raise Closed("the client was closed")
    yield from wait_for(engine, request, timeout)
    if not request.done:
        raise Unavailable(engine.failover.describe())
    if request.error:
        raise copy.copy(request.error)  # threads can share an error, but not its traceback


def refuse_pickling(what: object) -> NoReturn:
    raise TypeError(
        f"cannot pickle or copy a lockd {type(what).__name__}, which belongs to one process: "
        "define the client and the functions that use it in a module that the workers import, "
        "not in the main script or a notebook, and pass a lock's name or grant.token"
    )
