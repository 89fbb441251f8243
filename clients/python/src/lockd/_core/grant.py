"""A successful acquire, and the events that concern it."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timezone
from math import inf
from typing import NoReturn

from .._native import now, on_own_thread, this_thread
from .._protocol.engine import Engine
from .._protocol.lease import MARGIN_MIN, Hold, Wanted
from .._protocol.notices import log_notices
from .._protocol.promise import Promise
from .._protocol.requests import Acquire, Extend, Release, Store, Watch
from .._protocol.retention import Retention
from .._protocol.spec import to_milliseconds
from .._waiting import Steps
from ..errors import Ambiguous, Closed, Error, Invalid, LockLost, NotHeld, Unavailable
from .calls import call, check_enclosing, refuse_pickling, wait_for, wait_inside

_VALUE_SIZE_MAX = 4096


def slot_time(slot_ms: int) -> datetime:
    return datetime.fromtimestamp(slot_ms / 1000, timezone.utc)


class BaseGrant:
    def __init__(self, engine: Engine, hold: Hold) -> None:
        self._engine = engine
        self._spec = hold.spec
        self._hold = hold
        self._acquire: Acquire | None = None  # unless it is recovered through `lock.grants`
        self._outer = hold.outer  # its block must also stop if one of these is lost
        self._related: Sequence[Hold] = ()  # the same work relies on these
        self._plain: dict[Hold, Engine] = {}  # its caller's `Owner.plain`
        self._sentinel: object = None
        self._release_began = False  # even if the grant was lost by then
        self._has_left = False  # it was released while valid, and other entries kept the hold

    def __repr__(self) -> str:
        return f"<Grant {self.tokens}, {self._hold.remaining():.1f} s left>"

    def __reduce__(self) -> NoReturn:
        refuse_pickling(self)

    @property
    def token(self) -> int:
        """The fencing token, which is higher than any earlier holder's.

        Send it with each write, so that the resource can reject a lower one. If the grant has
        several locks, this is the first one's.
        """
        return int(self._hold.tokens[0])

    @property
    def tokens(self) -> dict[str, int]:
        """The fencing token of each of the grant's locks, by name."""
        return {part.name: int(token) for part, token in zip(self._spec.parts, self._hold.tokens)}

    @property
    def slot(self) -> datetime | None:
        """The scheduled time for which the grant runs a job, in UTC, or None without a schedule.

        A retry has the same slot, so it can serve as an idempotency key.
        """
        tick = self._hold.tick
        return None if tick is None else slot_time(tick["slot_ms"])

    def check(self) -> float:
        """Returns the seconds for which the lock is certainly still held.

        It reads the clock and does not use the network, so call it before each step.

        Raises:
            LockLost: Another client might hold the lock, or that of a block around its block.
            NotHeld: The grant was released.
            Closed: The client's `close` waits for the grant's block or job, which should end now.
                Or the close has released a grant from `acquire`.
        """
        left = self._check_held()
        if self._outer:
            left = min(left, *(hold.remaining() or inf for hold in self._outer))
            check_enclosing(self._outer)
        if self._must_stop():
            raise Closed(f"the client was closed, so the work under {self._spec.name!r} must stop")
        return left

    def _must_stop(self) -> bool:
        return self._engine.closed and self._hold.runs_work()

    def _reports_close(self) -> bool:
        """Is `_must_stop` for a loop's condition: see `RunningWork.has_job`."""
        return self._must_stop() and not self._engine.work.has_job()

    def _may_continue(self) -> bool:
        """Is `check` for a loop's condition."""
        try:
            self._check_held()
            check_enclosing(self._outer)
        except (Closed, LockLost, NotHeld):
            return False
        return not self._reports_close()

    def _check_held(self) -> float:
        """Checks only its own lock. The caller must tell the program of a loss."""
        hold = self._hold
        left = hold.remaining()
        if left and not self._release_began:
            return left
        if hold.error and not self._has_left:
            for other in hold, *self._outer, *self._related:
                other.see_loss()
            if not on_own_thread():
                log_notices(self._engine.notices)  # the program might make no other call
            raise self._loss(hold.error)
        raise NotHeld(f"{self._spec.name!r} is no longer held: it was released")

    def _loss(self, reason: Error) -> Error:
        """Returns the error for the program, which might then skip its other releases."""
        for other in self._plain.copy():
            if other.thread == this_thread() and not other.is_exposed:
                other.infer_loss()
        for other in self._hold, *self._related:
            other.infer_loss()
        kind = Closed if isinstance(reason, Closed) else LockLost
        return kind(f"{self._spec.name!r} is no longer held: {reason}")

    def _wait_for(self, promise: Promise, timeout: float | None) -> Steps[None]:
        return wait_inside(self._engine, promise, inf if timeout is None else timeout, self._outer)

    def _extend(self, ttl: float) -> Steps[None]:
        request = Extend(self._hold, to_milliseconds("ttl", ttl, above=MARGIN_MIN))
        yield from self._call(request)
        self._check_held()

    def _store(self, value: str | bytes, name: str | None) -> Steps[None]:
        if name is None and len(self._spec.parts) == 1:
            name = self._spec.name
        if name not in self.tokens:
            raise Invalid(f"name must be one of the grant's locks: {self._spec.name}")
        if not isinstance(value, (str, bytes)):
            raise TypeError(f"a value must be str or bytes, not {type(value).__name__}")
        data = value.encode() if isinstance(value, str) else value
        if len(data) > _VALUE_SIZE_MAX:
            raise Invalid(f"a value has at most {_VALUE_SIZE_MAX} bytes")
        yield from self._call(Store(self._hold, name, data))

    def _call(self, request: Extend | Store) -> Steps[None]:
        self._check_held()
        try:
            yield from call(self._engine, request, self._engine.options.timeout)
        except (Closed, LockLost):
            self._check_held()  # its error names the lock
            raise

    def _release(self, deadline: float | None = None) -> Steps[None]:
        """Starts the release now, so that it proceeds even if the steps are never run.

        They wait for its confirmation until the deadline, or by default for the client's timeout.
        """
        if self._spec.job is not None:  # its slot would be due again while the function runs
            raise Ambiguous(
                f"the job releases {self._spec.name!r} itself: return from its function"
            )
        hold = self._hold
        if self._has_left or hold.outlives(self._acquire):
            self._has_left = self._has_left or hold.remaining() > 0
            self._release_began = True
            return self._report_loss()
        was_valid = hold.remaining() > 0
        request = Release(hold)
        if not was_valid:
            request.is_background = True
        elif self._engine.options.background_release:
            request.is_background = self._engine.admits_background_release(hold)
        self._engine.submit(request)
        # Only now, so that a release that KeyboardInterrupt has cut short can be repeated.
        self._release_began = True
        hold.sentinel = None
        if not was_valid:
            return self._report_loss()
        hold.released = True
        return self._confirm_release(request, deadline)

    def _report_loss(self) -> Steps[None]:
        yield from ()
        if not self._has_left and self._hold.is_lost() and self._hold.error:
            Retention.note_failed_release()
            raise self._loss(self._hold.error)

    def _confirm_release(self, request: Release, deadline: float | None) -> Steps[None]:
        engine = self._engine
        if request.is_background or engine.stopped.done:
            return
        timeout = engine.options.timeout if deadline is None else deadline - now()
        try:
            yield from wait_for(engine, request, timeout)
        finally:
            if not request.done or request.error:  # a cancellation skips other releases too
                Retention.note_failed_release()
        if not request.done:
            raise Unavailable(
                f"the release of {self._spec.name!r} is not confirmed, and continues in the "
                f"background: {engine.failover.describe()}"
            )
        if isinstance(request.error, LockLost):
            self._hold.error = request.error
            raise self._loss(request.error)
        if request.error and not isinstance(self._hold.error, Closed):
            raise request.error

    def _watch(self) -> Wanted:
        hold = self._hold
        if not hold.wanted.is_requested:  # the node ignores a second request
            self._engine.submit(Watch(hold))
            hold.wanted.is_requested = True
        return hold.wanted


class BaseLost:
    def __init__(self, grant: BaseGrant) -> None:
        self._grant = grant

    def __bool__(self) -> bool:
        return self.is_set()

    def is_set(self) -> bool:
        """Reads the clock, and returns whether the holder must stop. A release is not a loss."""
        grant = self._grant
        try:
            grant._check_held()
            check_enclosing(grant._outer)
        except NotHeld:
            return False
        except (Closed, LockLost):
            return True
        return grant._reports_close()

    def _wait(self, timeout: float | None) -> Steps[bool]:
        if self._grant._may_continue():  # nothing would wake a forked child
            yield from self._grant._wait_for(self._grant._hold, timeout)
        return self.is_set()


class BaseWanted:
    def __init__(self, grant: BaseGrant) -> None:
        self._grant = grant
        self._wanted = grant._watch()

    def __bool__(self) -> bool:
        return self.is_set()

    def is_set(self) -> bool:
        """Returns whether the lock is wanted, without using the network. It then stays set.

        Raises:
            Unsupported: The cluster cannot report that.
        """
        error = self._wanted.error
        if error and not isinstance(error, LockLost):
            raise type(error)(*error.args)
        return self._wanted.is_set

    def _wait(self, timeout: float | None) -> Steps[bool]:
        self._grant.check()
        yield from self._grant._wait_for(self._wanted, timeout)
        self._grant.check()
        return self.is_set()
