"""What a program has learned of a grant. A leader whose last check has failed might have stopped.

Safety:
    Invariant: the client does not resign for a stopped leader after a check that has succeeded.

    There is no mutex, because a signal handler can check too. So a check clears `failed_at` and
    then reads `is_resigning`, and the engine sets `is_resigning` and then reads `failed_at`. At
    least one of them sees the other's write. Enforced by `Checks.succeed` and `Checks.resign`.
"""

from __future__ import annotations

from math import inf

from .._native import now

# All threads share one record of checks. So the failed check can be a heartbeat's, while another
# thread is in the middle of a long step. The client therefore resigns late, and says so early.
_SILENCE_MIN = 300.0  # seconds
_SILENCE_QUIET = 30.0
_INTERVALS = 3


class Checks:
    """Any thread can record a check."""

    __slots__ = (
        "_checked_at",
        "_longest_interval",
        "_reported_at",
        "failed_at",
        "is_resigning",
        "revived_at",
    )

    def __init__(self) -> None:
        self.failed_at = inf  # when the last check has failed, if it has
        self.revived_at = -inf
        self.is_resigning = False
        self._checked_at = inf  # the delivery is the first check
        self._longest_interval = 0.0
        self._reported_at = -inf

    def end_interval(self) -> None:
        time = now()
        if time - self._checked_at > self._longest_interval:
            self._longest_interval = time - self._checked_at
        self._checked_at = time  # last, so that another thread cannot store a shorter interval

    def succeed(self) -> bool:
        """Follows a look that has found the grant valid. If it returns False, the check fails."""
        # fault:python-checking-leader-resigned inf -> self.failed_at
        self.failed_at = inf
        # fault:python-check-races-resignation not self.is_resigning -> True
        return not self.is_resigning

    def wait(self, grace: float) -> float:
        """Returns for how many seconds a leader can be silent after a failed check."""
        # fault:python-leader-in-a-step-resigned _SILENCE_MIN -> 0
        shortest = max(grace, _SILENCE_MIN)
        # fault:python-slow-leader-resigned self._longest_interval -> 0
        return max(shortest, _INTERVALS * self._longest_interval)

    def stopped_at(self, grace: float) -> float:
        """Returns when the leader of a valid grant counts as stopped, unless it checks again."""
        return max(self.failed_at, self.revived_at) + self.wait(grace)

    def report_at(self) -> float:
        """Returns when to log the leader's silence, or inf if it is not silent or that is done."""
        silent_since = max(self.failed_at, self.revived_at)
        return silent_since + _SILENCE_QUIET if self._reported_at < silent_since else inf

    def report(self, time: float) -> bool:
        """Returns whether to log the silence now, which is once."""
        if time < self.report_at():
            return False
        self._reported_at = time
        return True

    def resign(self, time: float, grace: float) -> bool:
        """Returns whether the leader has stopped. No check succeeds after that."""
        if time < self.stopped_at(grace):
            return False
        self.is_resigning = True
        if time < self.stopped_at(grace):
            self.is_resigning = False
        return self.is_resigning
