"""A successful acquire, and the events that concern it."""

from __future__ import annotations

import copy
import logging
from datetime import datetime, timezone
from math import inf
from typing import NoReturn

from .._native import now, on_own_thread
from .._protocol.detaches import REENTERED, UNKNOWN_DETACH
from .._protocol.engine import SLEEP_MAX, Engine
from .._protocol.finishes import stays_held
from .._protocol.lease import MARGIN_MIN, Hold, Stretch, Wanted
from .._protocol.notices import log_notices
from .._protocol.promise import Promise
from .._protocol.requests import Acquire, Detach, Extend, Finish, Release, Store, Watch
from .._protocol.spec import to_milliseconds
from .._protocol.ticket import new_ticket, resumed_ticket
from .._waiting import Steps
from ..errors import Ambiguous, Closed, Error, Invalid, LockLost, NotHeld, Unavailable
from .calls import (
    RESIGNING,
    call,
    check_enclosing,
    fail_checks,
    logger,
    refuse_pickling,
    stretches_of,
    timeout_or_default,
    wait_for,
    wait_inside,
    wait_or_detach,
)
from .enclosing import BLOCK_SHARE, release_deadline

_VALUE_SIZE_MAX = 4096
_UNCONFIRMED = "the release of %r is not confirmed, and continues in the background: %s"


def slot_time(slot_ms: int) -> datetime:
    return datetime.fromtimestamp(slot_ms / 1000, timezone.utc)


class BaseGrant:
    def __init__(self, engine: Engine, hold: Hold) -> None:
        self._engine = engine
        self._spec = hold.spec
        self._hold = hold
        self._acquire: Acquire | None = None  # unless it is recovered through `lock.grants`
        self._outer = hold.outer  # its block must also stop if one of these is lost
        self._block_stretch: Stretch | None = None  # in which its block or job began
        self._watched: dict[Hold, Stretch] = {}  # in which the program first asked for `lost`
        self._named = ""  # by which a manager has handed it out
        self._sentinel: object = None
        self._release_began = False  # even if the grant was lost by then
        self._loss_at_release: Error | None = None
        self._has_left = False  # other entries kept the hold after its release
        self._is_parked = False  # its release has left its locks taken for their ticket
        self._unconfirmed: Release | None = None  # until a caller has waited for it
        self._confirm_by = inf  # the end of that wait, if a lease limits it
        self._outcome: bool | Error = True  # of its release

    def __repr__(self) -> str:
        return f"<Grant {self.tokens}, {self._hold.remaining():.1f} s left>"

    def __reduce__(self) -> NoReturn:
        refuse_pickling(self)

    @property
    def token(self) -> int:
        """The fencing token, which is higher than any earlier holder's.

        Send it with each write, so that the resource can reject a lower one. Only an exclusive
        lock's token can fence, and not a semaphore's or a read lock's. If the grant has several
        locks, this is the first one's, unless `LockManager.grant` was given another one's name.
        """
        first = int(self._hold.tokens[0])
        return self.tokens.get(self._named, first) if self._named else first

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
                After an outage, a later check succeeds if the cluster has kept the lock.
            NotHeld: The grant was released.
            Closed: The client's `close` waits for the grant's block or job, which should end now.
                Or the close has released a grant from `acquire`.
        """
        left = self._check_held()
        if self._outer:
            outer = stretches_of(self._outer)  # or a revival could hide a deadline
            left = min(left, *(hold.remaining() or inf for hold in outer))
            check_enclosing(outer, outer)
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

    def _check_held(self, since: Stretch | None = None) -> float:
        """Checks only its own lock. With `since`, it must have been valid ever since then."""
        hold = self._hold
        since = since or hold.stretch  # or a revival during this call would look like a release
        left = hold.remaining()
        loss: Error | None
        # fault:python-check-passes-during-detach hold.detach -> False
        if left and not (self._release_began or since.is_interrupted or hold.detach):
            if hold.pass_check():
                return left
            loss = LockLost(RESIGNING)
        else:
            loss = self._loss_at_release or (None if self._has_left else hold.loss(since))
        if isinstance(loss, LockLost) and not self._release_began:
            hold.fail_check()
            fail_checks(self._outer)
        if loss:
            if not on_own_thread():
                log_notices(self._engine.notices)  # the program might make no other call
            raise self._loss(loss)
        state = "was detached" if hold.is_detached else "was released"
        if self._is_detaching():
            state = "is being detached"
        raise NotHeld(f"{self._spec.name!r} is no longer held: it {state}")

    def _is_detaching(self) -> bool:
        return self._hold.detach is not None and self._hold.remaining() > 0

    def _loss(self, reason: Error) -> Error:
        kind = Closed if isinstance(reason, Closed) else LockLost
        return kind(f"{self._spec.name!r} is no longer held: {reason}")

    def _wait_for(
        self, promise: Promise, timeout: float | None, watched: dict[Hold, Stretch]
    ) -> Steps[None]:
        return wait_inside(self._engine, promise, inf if timeout is None else timeout, watched)

    def _extend(self, ttl: float) -> Steps[None]:
        request = Extend(self._hold, to_milliseconds("ttl", ttl, above=MARGIN_MIN))
        yield from self._call(request)
        self._check_held()

    def _store(self, value: str | bytes, name: str | None, *, ephemeral: bool) -> Steps[None]:
        if name is None and len(self._spec.parts) == 1:
            name = self._spec.name
        if name not in self.tokens:
            raise Invalid(f"name must be one of the grant's locks: {self._spec.name}")
        if not isinstance(value, (str, bytes)):
            raise TypeError(f"a value must be str or bytes, not {type(value).__name__}")
        data = value.encode() if isinstance(value, str) else value
        if len(data) > _VALUE_SIZE_MAX:
            raise Invalid(f"a value has at most {_VALUE_SIZE_MAX} bytes")
        yield from self._call(Store(self._hold, name, data, ephemeral=ephemeral))

    def _call(self, request: Extend | Store) -> Steps[None]:
        self._check_held()
        try:
            yield from call(self._engine, request, self._engine.options.timeout)
        except Unavailable:
            self._check_held()  # the lease has often run out meanwhile
            raise
        except (Closed, LockLost):
            self._check_held()  # its error names the lock
            self._hold.fail_check()  # it has been revived since
            raise

    def _detach(self, max_hold: float, timeout: float | None) -> Steps[str]:
        wait = timeout_or_default(self._engine, timeout)
        return self._run_detach(self._new_detach(max_hold, is_handoff=False), wait)

    def _new_detach(self, max_hold: float, *, is_handoff: bool) -> Detach:
        spec = self._spec
        max_hold_ms = to_milliseconds("max_hold", max_hold)
        self._check_held()
        if obstacle := _detach_obstacle(self._hold):
            raise Invalid(f"cannot detach {spec.name!r}: {obstacle}")
        # fault:python-handoff-replaces-key is_handoff -> False
        is_next_stage = is_handoff and spec.is_resume
        ticket = resumed_ticket(spec).next_stage() if is_next_stage else new_ticket(spec)
        return Detach(self._hold, ticket, max_hold_ms)

    def _run_detach(self, request: Detach, timeout: float) -> Steps[str]:
        """After any exception but a refusal, neither the grant nor a new ticket remains."""
        hold, engine = self._hold, self._engine
        ticket = request.ticket.encode()
        try:
            yield from _send_detach(engine, request, timeout)
            try:
                del request.undecided[0]
            except IndexError:  # a close or a release has withdrawn it after its success
                if engine.closed:
                    raise Closed("the client was closed") from None
                raise NotHeld(f"{self._spec.name!r} was released during its detach") from None
        except BaseException as error:
            if not request.is_refused:
                is_unknown = hold.is_detached or not hold.released
                if hold.error is None and is_unknown and not isinstance(error, NotHeld):
                    hold.error = LockLost(UNKNOWN_DETACH)
                engine.withdraw_detach(request)
            if isinstance(error, LockLost):
                raise self._loss(error) from None
            raise
        self._release_began = True  # no call follows, in which an interrupt could lose the ticket
        return ticket

    def _unfinished_by(self) -> Error | None:
        """Returns why a resumed block that has not raised is no success, if it was told to stop.

        It might have stopped early, and ending its ticket would drop the job.
        """
        if self._spec.is_resume and not self._release_began:
            try:
                self.check()
                check_enclosing(self._outer, self._watched.copy())
            except NotHeld:
                return None
            except (Closed, LockLost) as error:
                return error
        return None

    def _end_block(self, *, has_succeeded: bool) -> Steps[bool]:
        """Is `_release` for the end of its block, whose result does not depend on a response.

        The other half of the lease is for the program's next step, which might need other locks.
        """
        steps = self._release(level=None, frees=has_succeeded)
        time = now()
        halfway = (time + self._hold.lease.deadline()) / 2
        self._confirm_by = min(self._confirm_by, halfway, release_deadline(BLOCK_SHARE))
        return steps

    def _release(
        self,
        deadline: float | None = None,
        level: int | None = logging.ERROR,
        *,
        frees: bool = True,
    ) -> Steps[bool]:
        """Starts the release now, so that it proceeds even if the steps are never run.

        They wait for its confirmation until the deadline, or by default for the client's timeout.
        Inside other work they give up earlier. They then log that at `level`, and return False.
        With `frees`, a valid grant also ends the ticket that it has resumed.
        """
        if self._spec.job is not None:  # its slot would be due again while the function runs
            raise Ambiguous(
                f"the job releases {self._spec.name!r} itself: return from its function"
            )
        if not self._release_began:
            self._begin_release(level or logging.WARNING, frees=frees)
        if self._unconfirmed is not None:
            self._confirm_by = min(self._confirm_by, release_deadline())
        return self._confirm_release(deadline, level)

    def _begin_release(self, level: int, *, frees: bool) -> None:
        hold = self._hold
        engine = self._engine
        # fault:python-block-hides-interruption self._block_stretch -> None
        since = self._block_stretch or hold.stretch
        valid_until = hold.deadline() if self._block_stretch else inf
        was_valid = hold.remaining() > 0
        loss = None if was_valid and not since.is_interrupted else hold.loss(since)
        self._loss_at_release = loss
        # Only a response can tell an outage from a pause of this process, in which the session
        # expired. So the plain release of an interrupted grant waits for one.
        is_late = isinstance(loss, LockLost) and not self._block_stretch and loss is not hold.error
        finish = None
        if self._spec.is_resume and not _has_passed_ticket(hold):
            is_success = loss is None and (was_valid or hold.is_detached) and hold.is_delivered
            finish = Finish(resumed_ticket(self._spec)) if frees and is_success else None
            self._is_parked = finish is None
        # fault:python-parking-release-succeeds self._is_parked -> False
        if self._is_parked and frees and loss:
            is_late = False
            self._outcome = type(self._loss(loss))(stays_held([self._spec.name], loss))
        elif is_late:
            self._confirm_by = now() + hold.lease.ttl_ms / 1000
        elif isinstance(loss, LockLost):
            self._outcome = self._loss(loss)
        if self._watched:
            self._watched = {h: s for h, s in self._watched.copy().items() if s.is_interrupted}
        self._has_left = hold.outlives(self._acquire)
        if not self._has_left:
            request = Release(hold)
            request.valid_until = valid_until
            request.finish = finish
            if is_late:
                request.is_background = False
            elif not was_valid:
                request.is_background = True
            elif engine.options.background_release:
                request.is_background = engine.admits_background_release(hold)
            engine.submit(request)
            self._unconfirmed = None if request.is_background else request
            hold.released = True
            hold.sentinel = None
        # Only now, so that a release that KeyboardInterrupt has cut short can be repeated.
        self._release_began = True
        if is_late and self._has_left:  # no response will show whether the lock was kept
            self._outcome = False
            logger.log(level, _UNCONFIRMED, self._spec.name, loss)

    def _confirm_release(self, deadline: float | None, level: int | None) -> Steps[bool]:
        engine = self._engine
        request = self._unconfirmed
        # A close releases a valid grant, but does not show that an interrupted one was kept.
        if request is not None and request.finish:
            yield from self._confirm_finish(request, request.finish, deadline, level)
        elif request is not None and (request.was_lost or not engine.stopped.done):
            is_done = yield from wait_or_detach(engine, request, request, self._time_left(deadline))
            if self._outcome is True:
                self._outcome = self._outcome_of(request, level, is_done=is_done)
            self._unconfirmed = None
        if isinstance(self._outcome, Error):
            raise copy.copy(self._outcome)  # a traceback would keep the grant in a cycle
        return self._outcome and not self._is_parked

    def _time_left(self, deadline: float | None) -> float:
        timeout = self._engine.options.timeout if deadline is None else deadline - now()
        return min(timeout, self._confirm_by - now())

    def _confirm_finish(
        self, request: Release, finish: Finish, deadline: float | None, level: int | None
    ) -> Steps[None]:
        """Waits until a resumed grant's locks are free, which can take another session."""
        engine, name = self._engine, self._spec.name
        timeout = 0 if engine.stopped.done else self._time_left(deadline)
        is_done = yield from wait_or_detach(engine, request, finish, timeout)
        self._unconfirmed = None
        if is_done and request.error and request.is_revoked:
            self._outcome = self._outcome_of(request, level, is_done=True)
        elif finish.done:
            self._outcome = finish.error or True
        elif engine.stopped.done:
            self._outcome = Closed(stays_held([name], "the client was closed"))
        else:
            outage = (finish if is_done else request).explain(engine.failover.describe())
            logger.log(level or logging.WARNING, _UNCONFIRMED, name, outage)
            self._outcome = False

    def _outcome_of(self, request: Release, level: int | None, *, is_done: bool) -> bool | Error:
        name = self._spec.name
        if not is_done or isinstance(request.error, Unavailable):
            if level or is_done:
                outage = request.explain(self._engine.failover.describe())
                logger.log(level or logging.WARNING, _UNCONFIRMED, name, outage)
            return False
        if isinstance(request.error, LockLost) and not request.is_revoked:
            logger.warning(
                "%r had ended before its release, probably after its work: %s", name, request.error
            )
            return True
        if isinstance(request.error, LockLost):
            self._hold.error = request.error
            return self._loss(request.error)
        return True if isinstance(self._hold.error, Closed) else request.error or True

    def _watch(self) -> Wanted:
        hold = self._hold
        if not hold.wanted.is_requested:  # the node ignores a second request
            self._engine.submit(Watch(hold))
            hold.wanted.is_requested = True
        return hold.wanted


def _send_detach(engine: Engine, request: Detach, timeout: float) -> Steps[None]:
    try:
        yield from call(engine, request, timeout)
    except Unavailable:
        yield from wait_for(engine, engine.refuse_unsent(request), SLEEP_MAX)
        raise


def _has_passed_ticket(hold: Hold) -> bool:
    """Returns whether a grant has ended with a detach whose caller has the ticket."""
    detach = hold.detach
    return isinstance(detach, Detach) and detach.is_delivered


def _detach_obstacle(hold: Hold) -> str:
    """Returns why a grant cannot be detached and what to change, or nothing if it can."""
    spec = hold.spec
    if spec.job is not None:
        return "a job releases its own lock: take another with client.lock, and detach that"
    if spec.terms.candidate:
        return "a leader's term belongs to its candidate: use client.lock"
    if spec.terms.min_hold_ms:
        return "it has a min hold: acquire it without min_hold"
    return REENTERED if len(hold.entries or ()) > 1 else ""


class BaseLost:
    """The grant keeps its state, so that all of a grant's `lost` objects are one event."""

    def __init__(self, grant: BaseGrant) -> None:
        self._grant = grant
        if not grant._release_began:
            for hold in grant._hold, *grant._outer:
                grant._watched.setdefault(hold, hold.stretch)

    def __bool__(self) -> bool:
        return self.is_set()

    def is_set(self) -> bool:
        """Reads the clock, and returns whether the holder must stop. A release is not a loss."""
        grant = self._grant
        watched = grant._watched.copy()
        # fault:python-signal-resets s.is_interrupted -> False
        if not (self._must_stop() or any(s.is_interrupted for s in watched.values())):
            return False
        fail_checks(watched, watched)
        if grant._hold.is_lost(watched.get(grant._hold)):
            grant._hold.tell()
        return True

    def _must_stop(self) -> bool:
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
        grant = self._grant
        if grant._may_continue() or grant._is_detaching():  # nothing would wake a forked child
            yield from grant._wait_for(grant._hold.stretch, timeout, grant._watched.copy())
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
        grant = self._grant
        watched = stretches_of([grant._hold, *grant._outer])
        grant.check()
        yield from grant._wait_for(self._wanted, timeout, watched)
        grant._check_held(watched[grant._hold])
        check_enclosing(grant._outer, watched)
        grant.check()
        return self.is_set()
