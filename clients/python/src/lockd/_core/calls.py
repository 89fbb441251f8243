"""Waits for the engine on behalf of a caller."""

from __future__ import annotations

import copy
import logging
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NoReturn

from .._native import now, on_own_thread
from .._protocol.engine import SLEEP_MAX, Engine
from .._protocol.lease import Hold, Stretch
from .._protocol.notices import log_notices
from .._protocol.promise import Promise
from .._protocol.requests import Release, Request
from .._protocol.spec import to_milliseconds
from .._waiting import Steps
from ..errors import Closed, LockLost, Unavailable

logger = logging.getLogger("lockd")

RESIGNING = "the client is resigning, because the leader has not checked since its loss"


def timeout_or_default(engine: Engine, timeout: float | None) -> float:
    """Returns the seconds to wait for a response."""
    return engine.options.timeout if timeout is None else to_milliseconds("timeout", timeout) / 1000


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


def wait_or_detach(
    engine: Engine, release: Release, promise: Promise, timeout: float
) -> Steps[bool]:
    """Waits for a release or its report, and returns whether the release is done.

    Otherwise it continues in the background, where the engine logs a revocation.
    """
    is_done = False
    try:
        yield from wait_for(engine, promise, timeout)
        is_done = release.done
    finally:
        if not is_done:
            engine.detach(release)
    return is_done


class _First(Promise):
    """Is settled by the first of the promises that have it as a waiter."""

    __slots__ = ()

    def wake(self) -> bool:
        return self.settle()


def stretches_of(holds: Iterable[Hold]) -> dict[Hold, Stretch]:
    return {hold: hold.stretch for hold in holds}


def wait_inside(
    engine: Engine, promise: Promise, timeout: float, watched: Mapping[Hold, Stretch]
) -> Steps[None]:
    """Is `wait_for`, but also returns once one of the grants has been lost since its stretch."""
    if on_own_thread():
        return
    deadline = now() + timeout
    while not promise.done:
        # Only this engine's thread can wake its callers, so another client's grants are polled.
        sources = [promise, *(s for hold, s in watched.items() if not s.done and engine.has(hold))]
        first = _First()
        for source in sources:
            source.waiters.append(first)
        try:
            left = deadline - now()
            if promise.done or not left > 0 or any(h.is_lost(s) for h, s in watched.items()):
                break
            yield from wait_for(engine, first, min(left, SLEEP_MAX))
        finally:
            for source in sources:
                source.waiters.remove(first)
    log_notices(engine.notices)


def check_enclosing(
    enclosing: Collection[Hold],
    since: Mapping[Hold, Stretch] | None = None,
    *,
    ends_interval: bool = True,
) -> None:
    """Raises LockLost if any of the grants is lost, or has been since its stretch in `since`.

    It counts as the program's check of them. Without `ends_interval`, it is part of an earlier one.
    """
    lost = fail_checks(enclosing, since)
    if lost is None:
        for hold in enclosing:
            if not hold.pass_check(ends_interval=ends_interval):
                hold.fail_check()
                lost = hold, LockLost(RESIGNING)
    if lost:
        raise LockLost(f"the outer lock {lost[0].spec.name!r} is no longer held: {lost[1]}")


def fail_checks(
    holds: Iterable[Hold], since: Mapping[Hold, Stretch] | None = None
) -> tuple[Hold, LockLost] | None:
    """Notes that the program learns of the losses among these grants, and returns the first."""
    first = None
    for hold in holds:
        loss = hold.loss(since[hold] if since else None)
        if isinstance(loss, LockLost):
            hold.fail_check()
            first = first or (hold, loss)
    return first


def call(
    engine: Engine, request: Request, timeout: float, enclosing: Sequence[Hold] = ()
) -> Steps[None]:
    """Submits a request, and returns once it has succeeded, unless an enclosing grant is lost."""
    is_new = not request.done  # a manager tries its locks beforehand
    if is_new:
        engine.submit(request)
    if engine.is_ending:  # checked second, because the engine can stop at any time
        raise Closed("the client was closed")
    if enclosing:
        watched = stretches_of(enclosing)
        yield from wait_inside(engine, request, timeout, watched)
        check_enclosing(enclosing, watched, ends_interval=False)
    elif is_new:
        yield from wait_for(engine, request, timeout)
    if not request.done:
        raise Unavailable(request.explain(engine.failover.describe()))
    if isinstance(request.error, Unavailable):
        raise Unavailable(request.explain(str(request.error)))
    if request.error:
        raise copy.copy(request.error)  # threads can share an error, but not its traceback


def refuse_pickling(what: object) -> NoReturn:
    raise TypeError(
        f"cannot pickle or copy a lockd {type(what).__name__}, which belongs to one process: "
        "define the client and the functions that use it in a module that the workers import, "
        "not in the main script or a notebook, and pass a lock's name or grant.token"
    )
