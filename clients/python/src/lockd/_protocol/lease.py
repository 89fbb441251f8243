"""How long a session's grants are certainly valid, by the local clock.

See "The local lease" in docs/reference/client-protocol.md. Names that end in `_ms` are machine
time, the cluster's own clock. All other times are seconds on the clock `now`.
"""

from __future__ import annotations

import os
from math import inf

from .._native import now
from ..errors import Error, LockLost
from .messages import Message
from .promise import Promise
from .spec import Spec

_SECONDS_PER_MS = (1 - 1 / 1024) / 1000  # discounted, because clocks drift


def safety_margin(ttl: float) -> float:
    """Returns how many seconds before the cluster a client gives up its grants."""
    return max(ttl / 10, 0.2)


class Lease:
    """A session's local lease. Only the engine changes it, and it only ever grows."""

    def __init__(self, ttl: float) -> None:
        self.pid = os.getpid()  # the only process in which it is valid
        self.ttl_ms = int(ttl * 1000)
        self.ends_ms = 0
        self.secret = ""  # the session's, which a late report needs after the session has ended
        self.next_max_hold_ms = inf  # the engine must look for expired holds by then
        self._margin = safety_margin(ttl)
        self._offset = -inf

    def renew(self, sent: float, at_ms: int) -> None:
        """Records that a request, which was first sent at `sent`, renewed the session."""
        self._offset = max(self._offset, sent - at_ms * _SECONDS_PER_MS)
        self.ends_ms = max(self.ends_ms, at_ms + self.ttl_ms)

    def deadline(self, until_ms: float = inf) -> float:
        """Returns when the lease ends for a grant with the given max hold."""
        return self._offset + min(self.ends_ms, until_ms) * _SECONDS_PER_MS - self._margin


class Hold(Promise):
    """The state of one grant. The promise is settled once the grant has ended.

    Any thread can set `released` or `error`, and neither is ever reset.
    """

    __slots__ = (
        "enclosed",
        "error",
        "id",
        "is_delivered",
        "lease",
        "released",
        "spec",
        "tokens",
        "until_ms",
        "wanted",
    )

    def __init__(self, lease: Lease, spec: Spec, result: Message) -> None:
        super().__init__()
        self.lease = lease
        self.spec = spec
        self.id = result["grant"]
        self.tokens = result["tokens"]
        self.until_ms: float = result.get("until_ms", inf)
        self.is_delivered = False  # its caller has received it
        self.enclosed: tuple[Promise, ...] = ()  # acquires within it, with background releases
        self.released = False
        self.error: Error | None = None  # why it was lost
        self.wanted = Wanted()

    @property
    def is_running(self) -> bool:
        """Whether a job's function might still be using the grant."""
        return self.spec.job is not None and self.is_delivered and not self.released

    def remaining(self) -> float:
        """Reads the clock, and returns the seconds left, or 0 if the grant has ended."""
        if self.released or self.error:
            return 0
        if self.lease.pid != os.getpid():
            self.error = LockLost("it belongs to the parent process")
            return 0
        left = self.lease.deadline(self.until_ms) - now()
        if left > 0:
            return left
        if self.until_ms < self.lease.ends_ms:
            self.error = LockLost("its max hold expired")
        else:
            self.error = LockLost("the session was not renewed in time")
        self.lease.next_max_hold_ms = -inf  # release it, even if a renewal has just arrived
        return 0

    def end(self, error: Error | None) -> None:
        """Notifies the holder that the grant was lost or, without an error, released."""
        if not self.released and not self.error:
            self.error = error
            self.released = error is None
        self.settle()
        self.wanted.settle()

    def revoke(self, error: Error) -> None:
        """Ends a grant that the cluster has taken away, even if its release has just begun."""
        self.error = self.error or error
        self.end(error)


class Wanted(Promise):
    """Settled once another request waits for a grant, or once that can no longer be reported."""

    __slots__ = ("error", "is_requested", "is_set")

    def __init__(self) -> None:
        super().__init__()
        self.is_requested = False
        self.is_set = False
        self.error: Error | None = None  # why the node rejected the subscription
