"""Keeps the locks of a session's lost grants, and revives those that the cluster has kept too.

See "Lost locks" in docs/reference/time.md. The client frees no lock that the program has not
released, except that it resigns for a leader that was told to stop.

Safety:
    Invariant: a grant is revived only if the cluster has held it without a break.

    A renewal alone does not show that. Suppose that an operator revokes a lock during an outage.
    The session survives, so its renewal succeeds, while the event of the loss is still on its way.
    But the response names the session's last event. Assumptions:

    - Events are applied in order, and each loss ends its grant. Enforced by `Session._handle_loss`,
      and by `Event` in transport/web/stream_message.go.
    - No response extends an expired lease before its grants are interrupted. Enforced by
      `Session._handle_response`.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from math import inf

from ..errors import LockLost
from .lease import Hold, Lease, Stretch
from .notices import Notice
from .requests import Renew

_GRACE_TTLS = 3
_GRACE_MIN = 30.0  # seconds; a short TTL does not make a leader stop sooner


class Retention:
    """Only the engine's thread calls its methods."""

    def __init__(self, lease: Lease, log: Callable[[list[Notice]], None]) -> None:
        self.is_closing = False  # the client is, so its work must not continue
        self._lease = lease
        self._log = log
        self._interrupted: list[Hold] = []
        self._renewed = -inf  # when the newest successful renewal was first sent
        self._last_event = 0  # the highest that a renewal has named

    def expire(self, holds: list[Hold], time: float) -> list[Hold]:
        """Notifies the holders of lost grants, and returns the grants to release now."""
        # This comes first, because a hold can lower it again on another thread.
        self._lease.next_expiry = inf
        self._lease.next_max_hold_ms = inf
        ended = []
        notices: list[Notice] = []
        for hold in holds:
            if hold.remaining():
                self._lease.track(hold)
            elif hold.released:  # its holder's release is on its way
                continue
            elif not hold.is_delivered:
                hold.end(hold.loss())
                ended.append(hold)
                continue
            elif hold.stretch.noticed_at == inf:
                self._notify(hold, time)
            if not self._retains(hold, time, notices):
                ended.append(hold)
        if notices:
            self._log(notices)
        return ended

    def record(self, renewal: Renew) -> None:
        """Notes a renewal's response. Only a successful one names the last event."""
        if "last_event" in renewal.response:
            self._renewed = max(self._renewed, renewal.sent)
            self._last_event = max(self._last_event, renewal.response["last_event"])

    def revive(self, time: float, seen: int) -> None:
        """Revives the grants that the cluster has kept. Events are applied up to `seen`."""
        # fault:python-closing-client-revives self.is_closing -> False
        if not self._interrupted or self.is_closing:
            return
        # fault:python-revoked-grant-revived seen < self._last_event -> False
        if seen < self._last_event:
            return
        # Another response might have extended the lease, but it says nothing about events.
        # fault:python-stale-renewal-revives self._renewed -> time
        if not self._lease.covers(self._renewed, time):
            return
        interrupted, self._interrupted = self._interrupted, []
        notices = []
        for hold in interrupted:
            # fault:python-old-renewal-revives hold.stretch.noticed_at -> -inf
            if self._renewed < hold.stretch.noticed_at:
                self._interrupted.append(hold)
            elif _can_continue(hold):
                hold.stretch = Stretch()
                self._lease.track(hold)
                notices.append(Notice(logging.INFO, f"grant is valid again: {hold.spec.name!r}"))
        if notices:
            self._log(notices)

    def _notify(self, hold: Hold, time: float) -> None:
        hold.stretch.noticed_at = time
        if hold.first_lost_at == inf:
            hold.first_lost_at = time
            hold.warn_at = time + self._lease.ttl_ms / 1000
        if hold.error:
            hold.end(hold.error)
            return
        hold.stretch.is_interrupted = True
        hold.stretch.settle()
        self._interrupted.append(hold)
        self._lease.renew_at = 0

    def _retains(self, hold: Hold, time: float, notices: list[Notice]) -> bool:
        grace = grace_period(self._lease)
        # fault:python-leader-never-resigned hold.told_at + grace -> inf
        resign_at = hold.told_at + grace
        # fault:python-release-under-work resign_at -> min(resign_at, hold.first_lost_at)
        if time >= resign_at:
            text = f"resigned for a leader that did not stop within the grace period of {grace:g} s"
            notices.append(Notice(logging.ERROR, f"{text}: {hold.spec.name!r}"))
            hold.end(LockLost("the client resigned after the grace period"))
            return False
        if time >= hold.warn_at:
            # Each interval is one TTL longer than all earlier ones together, so they double.
            hold.warn_at = time + (time - hold.first_lost_at) + self._lease.ttl_ms / 1000
            notices.append(_warning(hold))
        due = min(resign_at, hold.warn_at)
        if due < self._lease.next_expiry:
            self._lease.next_expiry = due
        return True


def grace_period(lease: Lease) -> float:
    """Returns how many seconds a leader has to stop."""
    return max(_GRACE_TTLS * lease.ttl_ms / 1000, _GRACE_MIN)


def _can_continue(hold: Hold) -> bool:
    """Returns whether an interrupted grant can become valid again."""
    hold.remaining()  # ends it if its max hold has passed by the newest sample
    # fault:python-job-revived hold.spec.job -> False
    return not (hold.released or hold.error or hold.spec.job or hold.told_at < inf)


def _warning(hold: Hold) -> Notice:
    reason = "the program has not released it"
    if hold.runs_work():
        reason = "its block or function has not returned"
    text = f"still holding a lock that was reported lost, because {reason}: {hold.spec.name!r}"
    return Notice(logging.WARNING, text)
