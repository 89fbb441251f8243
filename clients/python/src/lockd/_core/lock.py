"""A handle on a lock: its acquires, and the grants that each caller has through it."""

from __future__ import annotations

import weakref
from base64 import b64decode
from collections.abc import Callable, Coroutine, Sequence
from math import inf
from typing import TYPE_CHECKING, Any, ClassVar, Generic, NoReturn, TypeVar

from .._native import now
from .._protocol.engine import Engine
from .._protocol.lease import Hold
from .._protocol.messages import HolderView, LockView, has_free_permit
from .._protocol.requests import Acquire, Inspect
from .._protocol.spec import YEAR, Spec
from .._records import Holder, Outcome, Report, Stored
from .._waiting import Steps, run, run_async
from ..errors import Ambiguous, Error, Invalid, LockLost, NotAcquired, NotHeld, Unsupported
from . import leaks
from .block import Blocks
from .calls import call, check_enclosing, logger, refuse_pickling
from .grant import BaseGrant
from .nesting import nest
from .owner import Claim, Owner, current_owner
from .parent import OWN_PARENT, watch_parent
from .refusal import not_acquired
from .statement import Statement, take_statement

if TYPE_CHECKING:
    from .client import BaseClient

G = TypeVar("G", bound=BaseGrant)
Self = TypeVar("Self", bound="Handle[Any]")

# The cluster ends a wait. The client allows it this many seconds more to say so.
_RESPONSE_ALLOWANCE = 1


class Handle(Generic[G]):
    """What the synchronous and the asynchronous locks share. G is their class of grant."""

    _is_synchronous: ClassVar[bool]

    def __init__(self, client: BaseClient, spec: Spec) -> None:
        self._client = client
        self._spec = spec
        self._timeout = inf
        self._identity = object()  # shared with the handles from `_copy`
        # Each owner's claims from `acquire`. Only an owner changes its list, so no mutex is needed.
        self._acquired: weakref.WeakKeyDictionary[Owner, list[Claim[G]]]
        self._acquired = weakref.WeakKeyDictionary()
        self._blocks: Blocks[G] = Blocks(spec.name)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r}>"

    def __reduce__(self) -> NoReturn:
        refuse_pickling(self)

    @property
    def name(self) -> str:
        """The lock's name, or its names with commas between them."""
        return self._spec.name

    @property
    def grant(self) -> G:
        """The caller's grant: from its `acquire`, or from its open `with` block.

        The caller is the thread, greenlet or task. If it has acquired several times, this is its
        latest grant. To act for it elsewhere, pass the grant there. Since any thread could then
        release it, a grant from `acquire` no longer counts for deadlock detection.

        Raises:
            NotHeld: The caller has none, even if another thread or task has.
            Ambiguous: It has several, and the latest is a block's, which might be in a suspended
                generator.
        """
        grant = self._callers_grant()
        grant._hold.is_exposed = True
        return grant

    @property
    def grants(self) -> list[G]:
        """The grants that this client has for this lock, whichever callers acquired them.

        Use it to recover a grant whose caller has ended, such as an earlier notebook cell.
        It includes those whose lease is interrupted, because they need a release too.
        """
        grants = [g for g in self._all_grants() if g._hold.remaining() or not g._hold.error]
        for grant in grants:
            grant._hold.is_exposed = True
            grant._sentinel = leaks.share(grant._hold)
        return grants

    def owned(self) -> bool:
        """Returns whether the caller certainly holds the lock, without using the network.

        Raises:
            Ambiguous: As for `grant`.
        """
        try:
            return self._callers_grant()._may_continue()
        except NotHeld:
            return False

    def _callers_grant(self) -> G:
        return self._grant_of(self._current_claim(current_owner()))

    def _all_grants(self) -> list[G]:
        engine = self._client._engine
        return [self._new_grant(engine, hold) for hold in engine.holds(self._spec)]

    def _new_grant(self, engine: Engine, hold: Hold) -> G:
        raise NotImplementedError

    def _require_combinable(self) -> None:
        """Raises Invalid if the lock would behave differently as a part of another acquire."""

    def _copy(self: Self, spec: Spec, timeout: float | None = None) -> Self:
        """Returns a handle with the same grants, and the same timeout unless one is given."""
        handle = type(self)(self._client, spec)
        handle._identity = self._identity
        handle._acquired = self._acquired
        handle._timeout = self._timeout if timeout is None else wait_seconds(timeout, blocking=True)
        return handle

    def _grant_of(self, claim: Claim[G] | None) -> G:
        grant = None if claim is None else claim.grant
        if grant is None:
            raise NotHeld(
                f"this thread or task has not acquired {self.name!r} through this handle: "
                "keep lock.grant where you acquire, and use that. lock.grants has all callers'"
            )
        return grant

    def _current_claim(self, owner: Owner) -> Claim[G] | None:
        """Returns the owner's last `acquire`, or its only block."""
        claims = self._open_claims(owner)
        acquired = claims[-1] if claims else None
        blocks = self._open_blocks(owner) if owner.blocks else None
        if not blocks or (acquired is not None and acquired.start > blocks[-1].start):
            return acquired
        if len({claim.request.hold for claim in [*claims[-1:], *blocks]}) > 1:
            raise Ambiguous(
                f"this thread or task has several grants of {self.name!r}: "
                "use the one from `with lock as grant`"
            )
        return acquired or blocks[-1]  # if there are several, they have re-entered one hold

    def _open_claims(self, owner: Owner) -> list[Claim[G]]:
        return [claim for claim in self._acquired.get(owner, ()) if claim.is_open]

    def _open_blocks(self, owner: Owner) -> list[Claim[G]]:
        blocks = owner.blocks.copy()  # another thread can end one
        return [claim for claim in blocks if claim.handle is self._identity and claim.is_open]

    def _claim(
        self, owner: Owner, wait: float, blocks_thread: bool, earlier: Sequence[Hold] = ()
    ) -> Claim[G]:
        if wait > self._timeout:
            wait = self._timeout
        start = now()
        request = Acquire(self._spec, start + wait if wait else None)
        claim: Claim[G] = Claim(owner, self._client._engine, request, start)
        nest(claim, owner, blocks_thread, earlier)
        return claim

    def _take(self, claim: Claim[G], register: Callable[[Claim[G]], None]) -> Steps[G | None]:
        """Runs an acquire. After any exception, neither a grant nor a queue position remains."""
        request = claim.request
        if request.deadline is None:
            timeout = claim.engine.options.timeout
        else:
            timeout = request.deadline - claim.start + _RESPONSE_ALLOWANCE
        outcome: Outcome = "failed"
        try:
            try:
                if claim.enclosing:
                    check_enclosing(claim.enclosing)
                yield from self._request(claim, timeout)
                if request.hold is not None:
                    claim.grant = self._new_grant(claim.engine, request.hold)
                    if self._client._on_report:  # otherwise the check at its delivery is enough
                        claim.check(claim.grant)
                    register(claim)
                outcome = "not_acquired" if request.hold is None else "acquired"
            finally:
                self._report(claim, outcome)
            if claim.grant is not None:
                claim.deliver(claim.grant)
            return claim.grant
        except BaseException:
            claim.withdraw()
            raise

    def _request(self, claim: Claim[G], timeout: float) -> Steps[None]:
        steps = call(claim.engine, claim.request, timeout, claim.enclosing)
        return watch_parent(claim, steps) if claim.blocker else steps

    def _report(self, claim: Claim[G], outcome: Outcome) -> None:
        hook = self._client._on_report
        if hook is None:
            return
        names = tuple(part.name for part in self._spec.parts)
        try:
            hook(Report(names, now() - claim.start, outcome, claim.request.queued))
        except Exception:
            logger.exception("the on_report hook failed")

    def _acquire(self, timeout: float | None, blocking: bool) -> Steps[bool]:
        # The caller is identified now, because another task might run the steps.
        return self._acquire_for(current_owner(), wait_seconds(timeout, blocking))

    def _acquire_for(self, owner: Owner, wait: float) -> Steps[bool]:
        grant = yield from self._take_plain(self._claim(owner, wait, self._is_synchronous), owner)
        return grant is not None

    def _take_plain(self, claim: Claim[G], owner: Owner) -> Steps[G | None]:
        def register(claim: Claim[G]) -> None:
            self._acquired[owner] = [*self._open_claims(owner), claim]

        return self._take(claim, register)

    def _release(self) -> Steps[bool]:
        owner = current_owner()
        claim = self._current_claim(owner)
        if claim is None and (acquired := self._acquired.get(owner)) and acquired[-1].is_detached:
            claim = acquired[-1]
        if claim is not None and claim.handle is not None:
            # With threading.Lock, the block would go on to release the caller's next acquire.
            raise Ambiguous(
                f"the `with` block releases {self.name!r} itself: to end it early, use "
                "grant.release()"
            )
        return self._grant_of(claim)._release()

    def _enter(self) -> G:
        statement = take_statement(self._blocks)
        owner = current_owner()
        claim = self._claim(owner, self._timeout, blocks_thread=True)
        try:
            return run(self._begin_block(claim, owner, statement))
        except BaseException:  # even KeyboardInterrupt after the last step
            self._blocks.fail(claim, owner)
            statement.reference = None
            raise

    async def _enter_async(self) -> G:
        statement = take_statement(self._blocks)
        owner = current_owner()
        claim = self._claim(owner, self._timeout, blocks_thread=False)
        try:
            return await run_async(self._begin_block(claim, owner, statement))
        except BaseException:
            self._blocks.fail(claim, owner)
            statement.reference = None
            raise

    def _begin_block(self, claim: Claim[G], owner: Owner, statement: Statement) -> Steps[G]:
        statement.claim = claim
        claim.handle = self._identity
        owner.failed_entry = None
        grant = yield from self._take(claim, self._blocks.begin)
        if grant is None:
            raise self._not_acquired(claim)
        return grant

    def _not_acquired(self, claim: Claim[G]) -> NotAcquired:
        cause = f", {OWN_PARENT}" if claim.blocker and claim.blocker.is_open else ""
        return not_acquired(
            claim.request.response,
            f"{self.name!r} was still held after {self._timeout:g} s{cause}",
            f" (timeout: {self._timeout:g} s){cause}",
        )

    def _exit_async(
        self, error_type: type[BaseException] | None, statement: Statement | None
    ) -> Coroutine[Any, Any, None]:
        """Starts to release the block's grant now, and returns what `__aexit__` returns."""
        claim = self._blocks.ending(error_type, statement.claim if statement else None)
        steps = self._end_block(claim, error_type, statement)
        if error_type is GeneratorExit:
            steps.close()  # a coroutine that is being closed must not suspend
        return run_async(steps)

    def _end_block(
        self,
        claim: Claim[G] | None,
        error_type: type[BaseException] | None,
        statement: Statement | None,
    ) -> Steps[None]:
        """Starts to release the block's grant now, and returns the steps that await the result."""
        if claim is None:
            raise self._blocks.end_unknown()
        grant = self._grant_of(claim)
        self._blocks.end(claim)  # first, because the next holder might end its block at once
        stop = None if error_type else grant._unfinished_by()
        # fault:python-failed-block-frees-hold error_type is None -> True
        release = grant._end_block(has_succeeded=error_type is None and stop is None)
        claim.engine.end_work(claim.request)
        if issubclass(error_type or type(grant._loss_at_release), LockLost):
            claim.end_with_loss()
        if statement:
            statement.reference = None
        return _await_release(self.name, release, error_type, stop)

    def _extend(self, grant: G, ttl: float) -> Steps[bool]:
        try:
            yield from grant._extend(ttl)
        except LockLost:
            return False
        return True

    def _holders(self) -> Steps[list[Holder]]:
        holders = []
        for part in self._spec.parts:
            # A brief response spares a mutex its queue, but can omit holders too.
            is_brief = part.mode == "exclusive"
            lock = yield from self._inspect(part.name, is_brief=is_brief)
            if is_brief and len(lock["holders"]) < lock.get("holder_count", 0):
                lock = yield from self._inspect(part.name, is_brief=False)
            holders += [_holder(part.name, view) for view in lock["holders"]]
        return holders

    def _is_locked(self) -> Steps[bool]:
        for part in self._spec.parts:
            lock = yield from self._inspect(part.name)
            has_room = part.mode == "permits" and has_free_permit(lock)
            if "blocker" in lock or (lock["holders"] and not has_room):
                return True
        return False

    def _leads(self) -> bool:
        # A candidate has at most one grant, so every caller means the same one.
        return any(grant._may_continue() for grant in self._all_grants())

    def _leader(self) -> Steps[str | None]:
        lock = yield from self._inspect(self.name)
        if not lock["holders"]:
            return None
        leader = lock["holders"][0]
        return leader["owner"] or leader.get("who", "")

    def _load(self) -> Steps[Stored | None]:
        if len(self._spec.parts) > 1:
            raise Invalid("each name has its own value: use client.lock(name).load()")
        stored = (yield from self._inspect(self.name)).get("stored")
        if no_values := self._client._engine.failover.dialer.no_values:
            raise Unsupported(no_values)
        if stored is None:
            return None
        value = stored.get("value", "").encode() or b64decode(stored["value_base64"])
        return Stored(value, int(stored["token"]), stored["age_ms"] / 1000)

    def _inspect(self, name: str, *, is_brief: bool = True) -> Steps[LockView]:
        engine = self._client._engine
        request = Inspect(name, is_brief=is_brief)
        yield from call(engine, request, engine.options.timeout)
        return request.response["lock"]


def wait_seconds(timeout: float | None, blocking: bool) -> float:
    """Returns how many seconds an acquire waits in the queue."""
    if isinstance(timeout, bool):
        raise Invalid("the first argument is a timeout in seconds: to try, pass blocking=False")
    if not isinstance(timeout, (type(None), int, float)):
        raise TypeError(f"timeout must be a number of seconds, not {type(timeout).__name__}")
    if not blocking:
        if timeout:
            raise Invalid("a non-blocking acquire cannot have a timeout")
        return 0
    if timeout is None or timeout >= YEAR:
        return inf
    if not timeout >= 0:  # or is NaN
        raise Invalid("timeout must be None to wait indefinitely, 0 to try, or a number of seconds")
    return timeout


def _holder(name: str, view: HolderView) -> Holder:
    return Holder(
        name=name,
        mode=view["mode"],
        permits=view["permits"] if view["mode"] == "permits" else 0,
        token=int(view["token"]),
        who=view.get("who", ""),
        why=view.get("why", ""),
        label=view["label"],
        held=view["held_ms"] / 1000,
    )


def _await_release(
    name: str,
    release: Steps[bool],
    error_type: type[BaseException] | None,
    stop: Error | None = None,
) -> Steps[None]:
    try:
        yield from release
    except LockLost as error:
        if error_type is None:
            raise
        if issubclass(error_type, Exception) and error_type is not LockLost:
            logger.warning("%s", error)  # raising would hide the block's own exception
    except Error as error:
        # The block ran under a valid lease, so its work has not failed.
        logger.warning("the release of %r has failed: %s", name, error)
    if stop is not None:
        raise stop
