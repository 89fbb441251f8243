"""Chooses the node to connect to, and decides how long to wait for it."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Sequence
from math import inf

from .._native import now
from ..errors import Error, Unavailable
from .dialer import TimedOut

_TIMEOUT_MIN = 0.25
_FIRST_TIMEOUT_MAX = 2.0
_TIMEOUT_MAX = 8.0
_PAUSE_PER_ROUND = 0.02
_PAUSE_MAX = 0.4
_SEARCH_INTERVAL = 10.0  # seconds; the leader might be unreachable, or not among the endpoints


class Failover:
    """Tries the nodes in turn. A round is one attempt on each of them."""

    def __init__(self, endpoints: Sequence[str], ttl: float) -> None:
        self.dial_at = 0.0  # the earliest time for the next attempt
        self.failing_since = inf
        self.first_timeout = min(max(ttl / 6, _TIMEOUT_MIN), _FIRST_TIMEOUT_MAX)
        self._endpoints = deque(endpoints)  # the current one first
        self._errors: dict[str, Error] = {}  # by endpoint, since the last response
        self._failures = 0  # since the last response
        self._timeouts = 0  # since the last prompt response
        self._search_at = 0.0  # the earliest time to look for the leader

    @property
    def endpoint(self) -> str:
        return self._endpoints[0]

    @property
    def timeout(self) -> float:
        """How long a node has to respond. If all time out, the cluster might just be slow."""
        doublings = min(self._timeouts // len(self._endpoints), 5)
        return min(self.first_timeout * 2.0**doublings, _TIMEOUT_MAX)

    @property
    def failed_rounds(self) -> int:
        return self._failures // len(self._endpoints)

    def select(self, endpoint: str) -> None:
        self._endpoints.rotate(-self._endpoints.index(endpoint))

    def begin_search(self) -> list[str]:
        """Returns the endpoints at which to look for the leader, or none if that is not due."""
        if now() < self._search_at:
            return []
        self._search_at = now() + _SEARCH_INTERVAL
        return list(self._endpoints)[1:]

    def record_response(self, sent: float) -> None:
        if self._failures:
            self._failures = 0
            self._errors = {}
        if self._timeouts and now() - sent <= self.first_timeout:
            self._timeouts = 0

    def record_failure(self, error: Error) -> bool:
        """Moves on to the next node, and returns whether that completes a round."""
        self._errors[self.endpoint] = error
        self._endpoints.rotate(-1)
        self._failures += 1
        if isinstance(error, TimedOut):
            self._timeouts += 1
            self._search_at = now() + _SEARCH_INTERVAL  # that node might be the leader
        if self._failures % len(self._endpoints):
            return False
        jitter = 1 + os.urandom(1)[0] / 512
        self.dial_at = now() + min(_PAUSE_PER_ROUND * self.failed_rounds, _PAUSE_MAX) * jitter
        return True

    def is_rejected(self) -> bool:
        """Returns whether no node's error is temporary."""
        return not any(isinstance(error, Unavailable) for error in self._errors.values())

    def describe(self) -> str:
        """Returns each node's error. Any thread can call it."""
        errors = self._errors.copy()
        if not errors:
            return "no node responded in time"
        return "; ".join(f"{endpoint}: {error}" for endpoint, error in errors.items())
