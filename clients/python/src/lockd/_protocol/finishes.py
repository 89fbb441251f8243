"""Ends tickets, in as many sessions as that takes. It does no I/O.

The end of a session frees its ordinary locks, but parks a resumed one, and leaves a parked one. So
a request that should free such a lock carries a `Finish`. Unless that request succeeds, the client
sends `finish`. Feature level 2 lacks that op, so there the client resumes the ticket and releases
the grant with `frees`. See "Finish a ticket" in test/conformance/PROTOCOL.md.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from math import inf

from .._native import now
from ..errors import Error
from .notices import Notice
from .requests import Abandon, EndTicket, Finish, FreeResumed, Request, ResumeToFree

UNCONFIRMED_AT_CLOSE = "the client was closed before a node confirmed that it is free"

_PAUSE_MIN = 0.05  # seconds
_PAUSE_MAX = 2.0  # each attempt is a log entry, and a worker can run for hours
_BUSY = "a worker has resumed the ticket, and below feature level 3 that work must end first"


def stays_held(names: Iterable[str], cause: object) -> str:
    listed = ", ".join(map(repr, names))
    return f"{listed} stays held for its ticket until its max hold ends, or a discard: {cause}"


class Finishes:
    """Belongs to the engine, and not to a session. Only the engine's thread changes it."""

    def __init__(self, log: Callable[[list[Notice]], None]) -> None:
        self.pending: dict[Finish, None] = {}
        self.last_attempt_at = inf  # a close cannot wait for a later one
        self._log = log
        self._scheduled: dict[Finish, float] = {}  # those without a request in flight
        self._first = inf

    @property
    def due(self) -> float:
        """When to call `take`, or inf if no finish awaits a further attempt."""
        return self._first if self._first < self.last_attempt_at else inf

    def follow(self, finish: Finish) -> None:
        """Notes a finish whose first attempt is a release or an abandon."""
        self.pending[finish] = None

    def attempt(self, finish: Finish, pause: float = 0) -> None:
        """Schedules a finish that has no request in flight."""
        if not finish.done:
            self.pending[finish] = None
            self._scheduled[finish] = now() + pause if pause else -inf
            self._first = min(self._first, self._scheduled[finish])

    def take(self, time: float) -> list[Request]:
        """Returns the requests that are due."""
        due = [finish for finish, at in self._scheduled.items() if at <= time]
        for finish in due:
            del self._scheduled[finish]
        self._first = min(self._scheduled.values(), default=inf)
        return [EndTicket(finish) for finish in due]

    def handle_response(self, finish: Finish, request: Request) -> list[Request]:
        """Returns the requests that follow a response."""
        status = request.response["status"]
        if isinstance(request, ResumeToFree):
            return self._handle_resume(finish, request)
        if status == "ok" or (status == "not_held" and isinstance(request, EndTicket)):
            self.confirm(finish)
        elif isinstance(request, FreeResumed):
            self._pause(finish, str(request.error))
        elif not isinstance(request, EndTicket):
            # fault:python-failed-release-keeps-ticket self.attempt -> self.confirm
            self.attempt(finish)
        # fault:python-finish-needs-level-3 finish.ticket.stage == 0 -> False
        elif status in ("level", "unsupported") and finish.ticket.stage == 0:
            return [ResumeToFree(finish)]
        else:
            self._refuse([finish], request.error or Error(status))
        return []

    def confirm(self, finish: Finish) -> None:
        self.pending.pop(finish, None)
        finish.settle()

    def leave(self, finish: Finish) -> None:
        """Notes that a caller no longer waits for a finish, so a refusal must be logged."""
        finish.is_awaited = False
        if finish.error:
            self._refuse([finish], finish.error)

    def refuse_all(self, error: Error) -> None:
        """Fails and logs the pending finishes."""
        self._refuse(self.take_all(), error)

    def take_all(self) -> list[Finish]:
        """Forgets and returns the pending finishes."""
        finishes = list(self.pending)
        self.pending.clear()
        self._scheduled.clear()
        self._first = inf
        return finishes

    def _handle_resume(self, finish: Finish, request: ResumeToFree) -> list[Request]:
        status = request.response["status"]
        if status == "ok":
            return [FreeResumed(finish, request.response["grant"])]
        if status in ("busy", "limit"):
            self._pause(finish, _BUSY if status == "busy" else str(request.error))
            return []
        if status == "not_held":
            self.confirm(finish)
        else:
            self._refuse([finish], request.error or Error(status))
        return [Abandon(request)]  # an earlier copy might have been granted

    def _pause(self, finish: Finish, reason: str) -> None:
        finish.refused_for = reason
        finish.pause = min(max(2 * finish.pause, _PAUSE_MIN), _PAUSE_MAX)
        self.attempt(finish, finish.pause)

    def _refuse(self, finishes: list[Finish], error: Error) -> None:
        names = [finish.ticket.name for finish in finishes if not finish.is_awaited]
        if names:
            self._log([Notice(logging.ERROR, stays_held(names, error))])
        for finish in finishes:
            self.pending.pop(finish, None)
            finish.fail(error)
