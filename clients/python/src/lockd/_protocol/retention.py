"""Keeps the locks of a session's lost grants, and revives those that the cluster has kept too.

See "Lost locks" in docs/reference/time.md. The client frees no lock that the program has not
released, except that it resigns for a leader that was told to stop, or has stopped (checks.py).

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
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from math import inf

from ..errors import LockLost
from .agenda import Agenda
from .lease import Hold, Lease, Stretch, name_all
from .notices import Notice
from .requests import Renew

_GRACE_TTLS = 3
_GRACE_MIN = 30.0  # seconds; a short TTL does not make a leader stop sooner


class Retention:
    """Only the engine's thread calls its methods.

    It looks at all holds only when the session's lease runs out. Otherwise it looks at those whose
    time has come, and at those that other threads have put in `Lease.changed`.
    """

    def __init__(
        self, lease: Lease, holds: Mapping[str, Hold], log: Callable[[list[Notice]], None]
    ) -> None:
        self.is_closing = False  # the client is, so its work must not continue
        self.due = inf  # when to call `expire`, unless a hold changes
        self._lease = lease
        self._holds = holds
        self._log = log
        self._has_valid = False  # the end of the session's lease would interrupt a hold
        self._distant = Agenda(holds)  # max holds beyond the session's lease, by machine time
        self._ending = Agenda(holds)  # the other max holds, by deadline
        self._resignations = Agenda(holds)
        self._interrupted: deque[Hold] = deque()  # in the order in which that was noticed
        self._reported: dict[Hold, None] = {}  # lost, or were when the program last asked
        self._remind_at = inf
        self._remind_after = inf
        self._renewed = -inf  # when the newest successful renewal was first sent
        self._last_event = 0  # the highest that a renewal has named

    def track(self, hold: Hold) -> None:
        """Watches a valid hold's deadline."""
        deadline = hold.deadline()
        self._has_valid = True
        if deadline < self.due:
            self.due = deadline
        if hold.until_ms == inf:
            return
        self._lease.next_max_hold_ms = min(self._lease.next_max_hold_ms, hold.until_ms)
        if hold.until_ms > self._lease.ends_ms:
            self._distant.put(hold, hold.until_ms)
        else:
            self._ending.put(hold, deadline)

    def ending_by(self, until_ms: int) -> Iterable[Hold]:
        """Returns at least the holds whose max holds end by a machine time."""
        for hold in self._distant.take(until_ms):
            self._ending.put(hold, hold.deadline())
        return self._ending.times

    def expire(self, time: float) -> list[Hold]:
        """Notifies the holders of lost grants, and returns the grants to release now."""
        lease = self._lease
        # Each is removed before it is looked at, because a thread can change it again.
        holds = dict(reversed([lease.changed.popitem() for _ in range(len(lease.changed))]))
        if self._has_valid and time >= lease.deadline():
            self._has_valid = False
            holds.update(dict.fromkeys(self._holds.values()))
        self.ending_by(lease.ends_ms)
        holds.update(dict.fromkeys(self._ending.take(time) + self._resignations.take(time)))

        notices: list[Notice] = []
        ended = [h for h in holds if self._has(h) and not self._keeps(h, time, notices)]
        for hold in ended:
            self._reported.pop(hold, None)
        if time >= self._remind_at:
            self._remind(time, notices)
        if notices:
            self._log(notices)
        if not self._ending.times:
            lease.next_max_hold_ms = self._distant.first
        timers = min(self._ending.first, self._resignations.first, self._remind_at)
        self.due = min(timers, lease.deadline()) if self._has_valid else timers
        return ended

    def record(self, renewal: Renew) -> None:
        """Notes a renewal's response. Only a successful one names the last event."""
        if "last_event" in renewal.response:
            self._renewed = max(self._renewed, renewal.sent)
            self._last_event = max(self._last_event, renewal.response["last_event"])

    def revive(self, time: float, seen: int) -> list[Hold]:
        """Revives and returns the grants that the cluster has kept, given events up to `seen`."""
        # fault:python-closing-client-revives self.is_closing -> False
        if not self._interrupted or self.is_closing:
            return []
        # fault:python-revoked-grant-revived seen < self._last_event -> False
        if seen < self._last_event:
            return []
        # Another response might have extended the lease, but it says nothing about events.
        # fault:python-stale-renewal-revives self._renewed -> time
        if not self._lease.covers(self._renewed, time):
            return []
        revived = []
        # fault:python-old-renewal-revives self._renewed -> inf
        while self._interrupted and self._interrupted[0].stretch.noticed_at <= self._renewed:
            hold = self._interrupted.popleft()
            if _can_continue(hold):
                hold.checks.revived_at = time
                hold.stretch = Stretch()
                self.track(hold)
                self._await_check(hold)
                revived.append(hold)
        if revived:
            self._log([Notice(logging.INFO, f"grant is valid again: {name_all(revived)}")])
        return revived

    def _has(self, hold: Hold) -> bool:
        return self._holds.get(hold.id) is hold

    def _keeps(self, hold: Hold, time: float, notices: list[Notice]) -> bool:
        """Brings a hold's timers up to date, and returns False if it is to be released now."""
        if hold.remaining():
            return self._keeps_valid(hold, time, notices)
        if hold.released:  # its holder's release is on its way
            return True
        if not hold.is_delivered:
            hold.end(hold.loss())
            return False
        if hold.stretch.noticed_at == inf:
            self._notify(hold, time)
        return self._keeps_lost(hold, time, notices)

    def _notify(self, hold: Hold, time: float) -> None:
        hold.stretch.noticed_at = time
        hold.first_lost_at = min(hold.first_lost_at, time)
        self._distant.discard(hold)
        self._ending.discard(hold)
        self._report(hold, time)
        if hold.error:
            hold.end(hold.error)
            return
        hold.stretch.is_interrupted = True
        hold.stretch.settle()
        self._interrupted.append(hold)
        self._lease.renew_at = 0

    def _keeps_valid(self, hold: Hold, time: float, notices: list[Notice]) -> bool:
        grace = self._silence_allowed(hold)
        if hold.checks.resign(time, grace):
            why = (
                "its last check failed, and it has not checked again in the "
                f"{hold.checks.wait(grace):.0f} s since its grant was valid again"
            )
            text = f"resigned for a leader that has stopped, because {why}: {hold.spec.name!r}"
            notices.append(Notice(logging.ERROR, text))
            hold.end(LockLost(f"the client resigned, because {why}"))
            return False
        self.track(hold)
        if hold.checks.failed_at < inf:
            if grace < inf and hold.checks.report(time):
                notices.append(_silence(hold, hold.checks.stopped_at(grace) - time))
            self._report(hold, time)
            self._await_check(hold)
        return True

    def _silence_allowed(self, hold: Hold) -> float:
        """Only a leader is ever resigned."""
        # fault:python-any-holder-resigned hold.spec.terms.candidate -> True
        return grace_period(self._lease) if hold.spec.terms.candidate else inf

    def _await_check(self, hold: Hold) -> None:
        stopped_at = hold.checks.stopped_at(self._silence_allowed(hold))
        if stopped_at < inf:
            due = min(stopped_at, hold.checks.report_at())
            self._resignations.put(hold, due)
            self.due = min(self.due, due)

    def _keeps_lost(self, hold: Hold, time: float, notices: list[Notice]) -> bool:
        grace = grace_period(self._lease)
        # fault:python-leader-never-resigned hold.told_at + grace -> inf
        resign_at = hold.told_at + grace
        # fault:python-release-under-work resign_at -> min(resign_at, hold.first_lost_at)
        if time >= resign_at:
            text = f"resigned for a leader that did not stop within the grace period of {grace:g} s"
            notices.append(Notice(logging.ERROR, f"{text}: {hold.spec.name!r}"))
            hold.end(LockLost("the client resigned after the grace period"))
            return False
        if resign_at < inf:
            self._resignations.put(hold, resign_at)
        return True

    def _report(self, hold: Hold, time: float) -> None:
        """Includes a hold in the reminder. A series of losses must not postpone that."""
        if hold in self._reported:
            return
        self._reported[hold] = None
        ttl = self._lease.ttl_ms / 1000
        if time + ttl < self._remind_at:
            self._remind_at = time + ttl
            self._remind_after = ttl

    def _remind(self, time: float, notices: list[Notice]) -> None:
        """Warns at doubling intervals. A program that has stopped looks like one that works."""
        self._reported = {h: None for h in self._reported if self._has(h) and _seems_lost(h)}
        self._remind_after *= 2
        self._remind_at = time + self._remind_after if self._reported else inf
        if self._reported:
            notices.append(_reminder(self._reported))


def grace_period(lease: Lease) -> float:
    """Returns how many seconds a leader has to stop."""
    return max(_GRACE_TTLS * lease.ttl_ms / 1000, _GRACE_MIN)


def _silence(hold: Hold, left: float) -> Notice:
    text = (
        "a leader has not checked again since a check failed, and blocks its standby: "
        f"{hold.spec.name!r}. Resign if its work has ended, or the client does in {left:.0f} s"
    )
    return Notice(logging.ERROR, text)


def _can_continue(hold: Hold) -> bool:
    """Returns whether an interrupted grant can become valid again."""
    hold.remaining()  # ends it if its max hold has passed by the newest sample
    # fault:python-job-revived hold.spec.job -> False
    return not (hold.released or hold.error or hold.spec.job or hold.told_at < inf)


def _seems_lost(hold: Hold) -> bool:
    return not hold.released and (not hold.remaining() or hold.checks.failed_at < inf)


def _reminder(holds: Collection[Hold]) -> Notice:
    reason = "the program has not released it"
    if next(iter(holds)).runs_work():
        reason = "its block or function has not returned"
    text = f"still holding a lock that was reported lost, because {reason}: {name_all(holds)}"
    return Notice(logging.WARNING, text)
