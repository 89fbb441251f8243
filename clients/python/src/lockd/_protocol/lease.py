"""How long a session's grants are certainly valid, by the local clock.

See "The local lease" in test/conformance/PROTOCOL.md. Names that end in `_ms` are machine
time, the cluster's own clock. All other times are seconds on the clock `now`.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Sequence
from math import inf
from typing import NamedTuple

from .._native import ThreadRef, now
from ..errors import Error, LockLost
from .checks import Checks
from .messages import Message
from .promise import Promise
from .spec import Spec

MARGIN_MIN = 0.2  # enough time to check the clock and then take one action
_SAMPLE_GAP_MAX = 0.1  # seconds


def _margin(span: float) -> float:
    """Returns how much earlier than the cluster a client ends what lasts for `span` (L3)."""
    # fault:python-no-margin max(span / 10, MARGIN_MIN) -> 0
    return max(span / 10, MARGIN_MIN)


class _Sample(NamedTuple):
    """An acknowledged request: when it was first sent (L1), and when it was applied."""

    sent: float
    at_ms: int


class Lease:
    """A session's local lease. Only the engine renews it, but any thread can read it."""

    def __init__(self, ttl: float) -> None:
        self.pid = os.getpid()  # the only process in which it is valid
        self.ttl_ms = int(ttl * 1000)
        self._ttl = self.ttl_ms / 1000
        self._ttl_margin = _margin(self._ttl)
        self.secret = ""  # the session's, which a late report needs after the session has ended
        self.renew_at = inf  # when the next renewal is due
        self.has_ended = False  # with its session
        self.changed: dict[Hold, None] = {}  # any thread adds those that the engine must look at
        self.next_max_hold_ms = inf  # no hold's max hold ends earlier
        self._newest = _Sample(-inf, 0)  # replaced as a whole, so readers never see half of one

    @property
    def ends_ms(self) -> int:
        """The machine time until which the session is certainly open."""
        return self._newest.at_ms + self.ttl_ms

    def renew(self, sent: float, at_ms: int, ending: Callable[[int], Iterable[Hold]]) -> None:
        """Records that a request, which was first sent at `sent`, renewed the session.

        `ending` returns at least the holds whose max holds end by a machine time.
        """
        newest = self._newest
        if sent < newest.sent or (sent == newest.sent and at_ms >= newest.at_ms):
            return
        # fault:python-lease-keeps-offset sent -> max(sent, newest[0] + (at_ms - newest[1]) / 1000)
        sample = _Sample(sent, at_ms)
        # L6: a slow request must not take back a deadline. If it spares the first max hold, it
        # spares all. The holds change before the sample does, because other threads read both.
        if self._bound(sample, self.next_max_hold_ms) < self.deadline(self.next_max_hold_ms):
            # Half of a burst's responses come here. Each would visit the holds, and gain little.
            if sent - newest.sent < min(self.ttl_ms / 100_000, _SAMPLE_GAP_MAX):
                return
            for hold in ending(at_ms + self.ttl_ms):
                # fault:python-deadline-moves-back hold.deadline() -> self.deadline(hold.until_ms)
                hold.promised = hold.deadline()
        self._newest = sample

    def deadline(self, until_ms: float = inf) -> float:
        """Returns when the lease ends for a new grant with the given max hold (L4)."""
        # fault:python-max-hold-ignored until_ms -> inf
        return self._bound(self._newest, until_ms)

    def covers(self, sent: float, time: float) -> bool:
        """Returns whether a renewal that was first sent at `sent` gives a lease at `time`."""
        return time < self._bound(_Sample(sent, 0), inf)

    def is_stale(self, until_ms: float, time: float) -> bool:
        """Returns whether most of a max hold's margin would be for time that has passed."""
        span = (until_ms - self._newest.at_ms) / 1000
        return time - self._newest.sent > span / 2 and _margin(span) > MARGIN_MIN

    def _bound(self, sample: _Sample, until_ms: float) -> float:
        # L2: a sample counts for at most one TTL, so clock errors cannot accumulate.
        if until_ms >= sample.at_ms + self.ttl_ms:
            return sample.sent + self._ttl - self._ttl_margin
        span = (until_ms - sample.at_ms) / 1000
        return sample.sent + span - _margin(span)


class Stretch(Promise):
    """A time for which a grant is valid without a break. It is settled once its holder must stop.

    A revival begins a new one. So code that keeps a stretch notices an interruption however late it
    looks, and a check that was paused cannot interrupt a later stretch.
    """

    __slots__ = ("is_interrupted", "noticed_at")

    def __init__(self) -> None:
        super().__init__()
        self.is_interrupted = False  # any thread can set it, and it is never reset
        self.noticed_at = inf  # when the engine noticed that the grant was lost


class Hold:
    """The state of one grant, which is valid, interrupted or ended.

    Any thread can set `released`, `error` or `told_at`, and none is ever reset.
    """

    __slots__ = (
        "checks",
        "detach",
        "enclosed",
        "entries",
        "error",
        "first_lost_at",
        "has_work",
        "id",
        "is_delivered",
        "is_detached",
        "is_exposed",
        "lease",
        "outer",
        "promised",
        "released",
        "sentinel",
        "spec",
        "stretch",
        "thread",
        "tick",
        "tokens",
        "told_at",
        "until_ms",
        "wanted",
    )

    def __init__(self, lease: Lease, spec: Spec, result: Message) -> None:
        self.lease = lease
        self.spec = spec
        self.id = result["grant"]
        self.tokens = result["tokens"]
        self.tick = result.get("tick")
        self.until_ms: float = result.get("until_ms", inf)
        self.promised = -inf  # its deadline by earlier samples; only the engine changes it
        self.is_delivered = False  # its caller has received it
        self.thread: ThreadRef | None = None  # that caller's
        self.has_work = False  # it was delivered to a block or a job
        self.outer: Sequence[Hold] = ()  # that work must also stop if one of these is lost
        self.is_exposed = False  # the program has its grant, which any thread could release
        self.stretch = Stretch()  # the latest; only the engine replaces it
        self.first_lost_at = inf  # when the engine first noticed that it was lost
        self.checks = Checks()
        self.told_at = inf  # when its leader was told to stop
        self.sentinel: Callable[[], object] | None = None  # a weak reference that warns of a leak
        # A reentrant lock's unreleased acquires, and whether each is a block's.
        self.entries: dict[Promise, bool] | None = None
        self.enclosed: tuple[Promise, ...] = ()  # acquires within it, with background releases
        self.detach: Promise | None = None  # unless it was refused; only the engine changes it
        self.is_detached = (
            False  # so the cluster has held it until its end, whatever the clock says
        )
        self.released = False
        self.error: Error | None = None  # why it is lost for good, or Closed if a close released it
        self.wanted = Wanted()

    def runs_work(self) -> bool:
        """Returns whether a block or a job will release it."""
        return self.has_work if self.entries is None else any(self.entries.copy().values())

    def loss(self, since: Stretch | None = None) -> Error | None:
        """Reads the clock, and returns why the grant is not valid, unless it was just released.

        With `since`, an interruption of that stretch counts too, even after a revival.
        """
        if self.is_detached:
            return self.error
        is_interrupted = not self.remaining() and (self.stretch.is_interrupted or not self.released)
        if self.error is None and (is_interrupted or (since and since.is_interrupted)):
            return LockLost("the session was not renewed in time")
        return self.error

    def is_lost(self, since: Stretch | None = None) -> bool:
        """Reads the clock. Neither a release nor a close is a loss."""
        return isinstance(self.loss(since), LockLost)

    def was_lost(self) -> bool:
        """Returns whether it is lost, or has been revived."""
        return self.is_lost() or self.first_lost_at < inf

    def tell(self) -> None:
        """Notes that a leader was told to stop. It stays lost, and its grace period begins."""
        if self.spec.terms.candidate and self.told_at == inf and not self.released:
            # fault:python-told-leader-revived now() -> inf
            self.told_at = now()
            self.stretch.is_interrupted = True
            self.lease.changed[self] = None

    def pass_check(self, *, ends_interval: bool = True) -> bool:
        """Precedes telling the program that the grant is valid. False means that it is not."""
        if ends_interval and self.spec.terms.candidate:
            self.checks.end_interval()
        return self.checks.succeed()

    def fail_check(self) -> None:
        """Notes that the program learns of the grant's loss, perhaps after its revival."""
        self.checks.end_interval()
        # fault:python-stopped-leader-stays now() -> inf
        self.checks.failed_at = now()
        if not (self.released or self.lease.has_ended):
            self.lease.changed[self] = None

    def outlives(self, entry: Promise | None) -> bool:
        """Ends one acquire, or all for None. Returns whether others keep a reentrant lock held."""
        if self.entries is None:
            return False
        if entry is None:
            self.entries.clear()
        else:
            self.entries.pop(entry, None)
        return bool(self.entries)

    def deadline(self) -> float:
        """Returns when the grant's lease ends. It never decreases."""
        deadline = self.lease.deadline(self.until_ms)
        promised = self.promised  # read second
        return promised if promised > deadline else deadline

    def remaining(self) -> float:
        """Reads the clock, and returns the seconds left, or 0 if the grant is not valid."""
        stretch = self.stretch
        deadline = self.deadline()
        left = deadline - now()
        # The flags are read last, because the engine sets them before it extends an expired lease.
        if self.released or self.error:
            return 0
        if self.lease.pid != os.getpid():
            self.error = LockLost("it belongs to the parent process")
            return 0
        if left > 0:
            return 0 if stretch.is_interrupted or self.told_at < inf else left
        ends_with_max_hold = self.until_ms < self.lease.ends_ms
        if self.deadline() > deadline:  # L6: another check might have promised the later one
            return self.remaining()
        # fault:python-max-hold-revived ends_with_max_hold -> False
        if ends_with_max_hold:
            self.error = LockLost("its max hold expired")
        elif stretch.is_interrupted:
            return 0
        else:
            stretch.is_interrupted = True
        self.lease.changed[self] = None  # notify its holder, even if a renewal has just arrived
        return 0

    def end(self, error: Error | None) -> None:
        """Notifies the holder that the grant is lost for good or, without an error, released."""
        if not self.released and not self.error:
            self.error = error
            self.released = error is None
        if error is None:
            self.outer = ()  # or overlapping blocks would keep all their predecessors alive
        self.sentinel = None
        self.stretch.settle()
        self.wanted.settle()

    def revoke(self, error: Error) -> None:
        """Ends a grant that the cluster has taken away, even if its release has just begun."""
        self.error = self.error or error
        self.end(error)


def name_all(holds: Collection[Hold]) -> str:
    """Names the first hold and counts the others, because an outage can affect thousands."""
    first = repr(next(iter(holds)).spec.name)
    return first if len(holds) == 1 else f"{first} and {len(holds) - 1} more"


class Wanted(Promise):
    """Settled once another request waits for a grant, or once that can no longer be reported."""

    __slots__ = ("error", "is_requested", "is_set")

    def __init__(self) -> None:
        super().__init__()
        self.is_requested = False
        self.is_set = False
        self.error: Error | None = None  # why the node rejected the subscription
