"""Keeps a client from seeing the releases for which its callers do not wait."""

from __future__ import annotations

import logging
import sys
from collections import deque

from .lease import Hold, name_all
from .notices import Notice, log_soon
from .requests import Acquire, Inspect, Release, Request

PENDING_MAX = 256
"""It leaves most of the window to other requests."""


def is_forked_worker() -> bool:
    """Returns whether multiprocessing will end this process without running its exit handlers."""
    module = sys.modules.get("multiprocessing")
    # Another thread might still be importing the module, but not in a worker.
    if module is None or not hasattr(module, "parent_process") or module.parent_process() is None:
        return False
    return bool(module.get_start_method(allow_none=True) != "spawn")


class _OnDone:
    """A waiter that puts its request in a queue."""

    def __init__(self, request: Request, done: deque[Request]) -> None:
        self._request = request
        self._done = done

    def wake(self) -> bool:
        self._request.waiters.remove(self)
        self._done.append(self._request)
        return True


class PendingReleases:
    """Background releases, and the requests that wait for them. Only the engine changes it."""

    def __init__(self, notices: deque[Notice]) -> None:
        self.pending: dict[Release, dict[Request, None]] = {}  # each with what waits for it
        self.deferred: dict[Request, set[Release]] = {}
        self.done: deque[Request] = deque()  # of either kind, until `advance`
        self._by_name: dict[str, set[Release]] = {}
        self._notices = notices

    def add(self, release: Release) -> None:
        """Notes a release that the session has received, and for which no caller waits."""
        if release in self.pending or (release.done and not release.error):  # a repetition
            return
        self.pending[release] = {}
        for part in release.hold.spec.parts:
            self._by_name.setdefault(part.name, set()).add(release)
        self._watch(release)

    def defers(self, request: Request) -> bool:
        """Returns whether a new request must wait. Later releases do not prolong that wait."""
        candidates = (r for name in _names_of(request) for r in self._by_name.get(name, ()))
        earlier = {release for release in candidates if _would_see(request, release)}
        if not earlier:
            return False
        self.deferred[request] = earlier
        for release in earlier:
            self.pending[release][request] = None
        self._watch(request)
        return True

    def advance(self) -> list[Request]:
        """Forgets the finished releases, and returns the requests that need wait no longer."""
        ready: list[Request] = []
        finished = []
        while self.done:
            request = self.done.popleft()
            if isinstance(request, Release):
                finished.append(request)
                ready += self._finish(request)
            for release in self.deferred.pop(request, ()):  # its caller has given up
                del self.pending[release][request]
        self._log_failures(finished)
        return ready

    def _watch(self, request: Request) -> None:
        if request.done:
            self.done.append(request)
        else:
            request.waiters.append(_OnDone(request, self.done))

    def _finish(self, release: Release) -> list[Request]:
        for name in {part.name for part in release.hold.spec.parts}:
            self._by_name[name].remove(release)
            if not self._by_name[name]:
                del self._by_name[name]
        ready = []
        for request in self.pending.pop(release):
            self.deferred[request].remove(release)
            if not self.deferred[request]:
                del self.deferred[request]
                ready.append(request)
        return ready

    def _log_failures(self, releases: list[Release]) -> None:
        """Names each revoked lock. A session's end gets one line."""
        groups: dict[tuple[bool, str, object], list[Hold]] = {}
        for release in releases:
            is_unconfirmed = not (release.response or release.finish)  # a finish continues
            if not release.was_lost and (release.error or is_unconfirmed):
                reason = str(release.error or "the session ended before a node confirmed it")
                own_line = release if release.response else None
                groups.setdefault((release.is_background, reason, own_line), []).append(
                    release.hold
                )
        urgent: list[Notice] = []
        for (is_background, reason, _), holds in groups.items():
            text = f"the background release of {name_all(holds)} failed: {reason}"
            # A caller that has given up its wait was in an outage, and might make no other call.
            (self._notices if is_background else urgent).append(Notice(logging.WARNING, text))
        if urgent:
            log_soon(self._notices, urgent)


def _names_of(request: Request) -> list[str]:
    if isinstance(request, Acquire):
        return [part.name for part in request.spec.parts]
    return [request.name] if isinstance(request, Inspect) else []


def _would_see(request: Request, release: Release) -> bool:
    """Returns whether a request's result could differ if it overtook a release."""
    released = release.hold.spec.parts
    if isinstance(request, Inspect):
        return any(part.name == request.name for part in released)
    if not isinstance(request, Acquire):
        return False
    spec = request.spec
    # A plain acquire just queues behind the release, unless the kinds or limits conflict.
    is_plain = request.deadline is not None and not spec.terms.candidate and spec.job is None
    for part in spec.parts:
        for other in released:
            if part.name == other.name and (not is_plain or part.limit != other.limit):
                return True
    return False
