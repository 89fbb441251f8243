"""Decides how long a session keeps the locks of its lost grants (R1 and R2).

After an outage, the cluster often still has a grant whose local lease has ended. A program that has
not seen the loss is still working, so it keeps the lock until it releases. One that has seen it
might only have caught the error, so it has a grace period in which to stop.

In `b.release(); a.release()`, an exception from the first call skips the second. But a program that
catches it, and still works under `a`, makes the same calls. So a failed release gives the plain
grants that are lost with it a much longer period (R6).
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from math import inf

from .._native import now
from .lease import Hold, Lease
from .notices import Notice

_GRACE_TTLS = 3
_GRACE_MIN = 30.0  # seconds; a short TTL does not make work stop sooner
_SKIPPED_EXTRA = 600.0  # seconds more for a grant whose release might have been skipped


class Retention:
    """Only the engine's thread calls its methods, except for `note_failed_release`."""

    _release_failed_at = -inf  # in any client: one cleanup can release the grants of several

    @classmethod
    def note_failed_release(cls) -> None:
        """Records that a release ends with an exception, which can skip the next release."""
        cls._release_failed_at = now()

    def __init__(self, lease: Lease, log: Callable[[list[Notice]], None]) -> None:
        self._lease = lease
        self._log = log
        self._ttl = lease.ttl_ms / 1000

    def expire(self, holds: list[Hold], time: float) -> list[Hold]:
        """Notifies the holders of expired grants, and returns the grants to release now."""
        # This comes first, because a hold can lower it again on another thread.
        self._lease.next_expiry = inf
        self._lease.next_max_hold_ms = inf
        ended = []
        notices: list[Notice] = []
        for hold in holds:
            if hold.remaining():
                self._lease.track(hold)
            elif not hold.released:  # otherwise its holder's release is on its way
                hold.end(hold.error)
                if not (hold.is_delivered and self._retains(hold, time, notices)):
                    ended.append(hold)
        if notices:
            self._log(notices)
        return ended

    def _retains(self, hold: Hold, time: float, notices: list[Notice]) -> bool:
        grace = grace_period(self._lease)
        # fault:python-release-under-work hold.seen_at + grace -> time
        release_at = hold.seen_at + grace
        # fault:python-job-has-grace-period hold.spec.job -> False
        if hold.spec.job:  # R3: a release without the result would let the slot run again
            release_at = inf
        # fault:python-lost-grant-kept-forever release_at -> inf
        if time >= release_at:
            text = "released a lost lock whose work did not stop within the grace period"
            notices.append(Notice(logging.ERROR, f"{text} of {grace:g} s: {hold.spec.name!r}"))
            return False
        # fault:python-skipped-release-kept-forever _SKIPPED_EXTRA -> inf
        if time >= self._skipped_at(hold, time) + grace + _SKIPPED_EXTRA:
            text = "released a lost lock whose release an error might have skipped"
            advice = "give each release its own `finally`, or use `with`"
            notices.append(Notice(logging.ERROR, f"{text}: {hold.spec.name!r}; {advice}"))
            return False
        if hold.warn_at is None:
            hold.warn_at = time + self._ttl
        elif time >= hold.warn_at:
            hold.warn_at = inf
            notices.append(_warning(hold))
        due = min(release_at, hold.warn_at, time + self._ttl)  # a release can fail at any time
        if due < self._lease.next_expiry:
            self._lease.next_expiry = due
        return True

    def _skipped_at(self, hold: Hold, time: float) -> float:
        """Returns since when the program might have skipped the hold's release, or infinity."""
        hold.retained_at = min(hold.retained_at, time)
        # fault:python-skipped-release-frees-work hold.runs_work() -> False
        if hold.runs_work():
            return inf
        if self._release_failed_at >= hold.retained_at - self._ttl:
            hold.skipped_at = min(hold.skipped_at, time)
        return hold.skipped_at


def grace_period(lease: Lease) -> float:
    """Returns how many seconds a program has to stop its work."""
    return max(_GRACE_TTLS * lease.ttl_ms / 1000, _GRACE_MIN)


def _warning(hold: Hold) -> Notice:
    reason = "the program has not released it"
    if hold.runs_work():
        reason = "its block or function has not returned"
    text = f"still holding a lost lock, because {reason}: {hold.spec.name!r}"
    return Notice(logging.WARNING, text)
