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

_INTERVALS = 3
# Until this many checks have passed, an interval counts as at least a minute. A slow probe's first
# check can come soon after the election, and would pass for a fast one's.
_PASSES_MIN = 3
_ASSUMED_INTERVAL = 60.0


class Checks:
    """Any thread can record a check."""

    __slots__ = (
        "_checked_at",
        "_longest_interval",
        "_passes",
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
        self._passes = 0

    def end_interval(self, *, has_passed: bool = False) -> None:
        time = now()
        if has_passed and self._checked_at < inf:
            self._passes += 1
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
        assumed = _ASSUMED_INTERVAL if self._passes < _PASSES_MIN else 0.0
        # fault:python-slow-leader-resigned self._longest_interval -> 0
        return max(grace, _INTERVALS * max(self._longest_interval, assumed))

    def stopped_at(self, grace: float) -> float:
        """Returns when the leader of a valid grant counts as stopped, unless it checks again."""
        return max(self.failed_at, self.revived_at) + self.wait(grace)

    def resign(self, time: float, grace: float) -> bool:
        """Returns whether the leader has stopped. No check succeeds after that."""
        if time < self.stopped_at(grace):
            return False
        self.is_resigning = True
        if time < self.stopped_at(grace):
            self.is_resigning = False
        return self.is_resigning
