"""Keeps a client from seeing the releases for which its callers do not wait."""

from __future__ import annotations

import sys
from collections.abc import Callable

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


class PendingReleases:
    """Background releases, and the requests that wait for them. Only the engine changes it."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self.pending: list[Release] = []
        self.deferred: dict[Request, list[Release]] = {}
        self._warn = warn

    def add(self, release: Release) -> None:
        """Notes a release that the session has just received."""
        if release.error or not release.done:  # otherwise it repeats an earlier one
            self.pending.append(release)

    def defers(self, request: Request) -> bool:
        """Returns whether a new request must wait. Later releases do not prolong that wait."""
        earlier = [release for release in self.pending if _would_see(request, release)]
        if earlier:
            self.deferred[request] = earlier
        return bool(earlier)

    def advance(self) -> list[Request]:
        """Forgets the finished releases, and returns the requests that need wait no longer."""
        pending = []
        for release in self.pending:
            if not release.done:
                pending.append(release)
            elif not release.was_lost and (release.error or not release.response):
                reason = release.error or "the session ended before a node confirmed it"
                self._warn(f"the background release of {release.hold.spec.name!r} failed: {reason}")
        self.pending = pending
        ready = [
            request
            for request, earlier in self.deferred.items()
            if request.done or all(release.done for release in earlier)
        ]
        for request in ready:
            del self.deferred[request]
        return ready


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
