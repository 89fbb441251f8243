"""Decides when to log what the client keeps retrying, and remembers why it has to."""

from __future__ import annotations

import logging
from collections.abc import Callable
from math import inf

from .._native import now
from .notices import Notice
from .requests import Request

_QUIET = 2.0  # seconds; an election or a burst is shorter, and is not worth a warning
_REPEAT = 60.0


class Streak:
    """Repetitions of one failure. A minute without any ends it."""

    def __init__(self) -> None:
        self._first = -inf
        self._last = -inf
        self._logged = -inf

    def should_log(self) -> bool:
        """Notes a failure."""
        time = now()
        if time - self._last > _REPEAT:
            self._first = time
        self._last = time
        if time - self._first < _QUIET or time - self._logged < _REPEAT:
            return False
        self._logged = time
        return True


class Retries:
    """Only the engine's thread calls its methods."""

    def __init__(self, log: Callable[[list[Notice]], None]) -> None:
        self._log = log
        self._refusal_logged = -inf
        self._outage = ""  # the latest warning of one
        self._outage_logged = -inf
        self._sessions = Streak()

    def record_outage(self, warning: str) -> None:
        self._outage = warning
        self._outage_logged = now()

    def record_refusal(self, request: Request, reason: str) -> None:
        """Notes a response with the status `retry`."""
        time = now()
        request.refused_since = min(request.refused_since, time)
        request.refused_for = reason
        if time - request.refused_since < _QUIET or time - self._refusal_logged < _REPEAT:
            return
        if reason not in self._outage or time - self._outage_logged >= _REPEAT:
            self._refusal_logged = time
            self._warn(f"lockd keeps refusing a request ({request.op}); retrying: {reason}")

    def record_new_session(self, reason: Exception) -> None:
        """Notes that unfinished requests start over, because their session has ended."""
        self._refusal_logged = -inf
        if self._sessions.should_log():
            self._warn(f"the session has ended again, so its requests start over: {reason}")

    def _warn(self, text: str) -> None:
        self._log([Notice(logging.WARNING, text)])
