"""Named locks that are acquired in an order that all managers share.

A user's own asynchronous lock must be awaited, which `Steps` cannot do. So the operations here are
coroutines, and those of the synchronous manager never suspend.
"""

from __future__ import annotations

import logging
import threading
import weakref
from collections import Counter
from collections.abc import Coroutine, Iterable
from dataclasses import dataclass
from math import inf
from typing import Any, ClassVar, Generic, Protocol, TypeVar

from .._native import now
from .._protocol.lease import MARGIN_MIN, Hold
from .._protocol.requests import Acquire, Extend
from .._protocol.retries import Streak
from .._protocol.tries import Tries
from .._records import LockStats
from .._text import quote
from .._waiting import Steps, run, run_async
from ..errors import Ambiguous, Conflict, Deadlock, Invalid, LockLost, NotHeld, Unavailable
from .calls import call, check_enclosing, logger
from .grant import BaseGrant
from .lock import Handle, wait_seconds
from .nesting import holds_of
from .order import in_order, to_list, worth_trying
from .owner import Claim, Owner, current_owner, enclosing_blocks

G = TypeVar("G", bound=BaseGrant)
T = TypeVar("T")

_WAIT_MIN = 0.001  # after the deadline. A try could take the client's whole timeout
_OVERRUN_MAX = 1  # seconds after the deadline in which it still takes free locks
# Seconds. A shorter call has no time for tries that fail, and two such calls could each get one
# lock and both give up.
_TRIES_WAIT_MIN = 1
_HOLD_AGE_MAX = 0.05  # seconds; a max hold that has run for less is not worth an extension
_ROLLBACK_TIMEOUT = 1  # seconds, after which its releases continue in the background
_DETACHED_MAX = 64  # of each owner, for a later release by name, which might never come


class _Lock(Protocol):
    """The `BaseLock` of either API."""

    def acquire(self, timeout: float | None, /) -> Any: ...

    def release(self) -> Any: ...


class _Client(Protocol):
    def lock(self, name: str) -> _Lock: ...


@dataclass
class _Entry:
    """One lock of one `acquire_all` or `hold`."""

    name: str
    lock: _Lock
    claim: Claim[Any] | None = None  # None for a user's own lock
    is_released: bool = False  # for a user's own lock
    taken_at: float = inf  # for one of lockd's
    has_block: bool = False  # whose end releases it

    @property
    def is_open(self) -> bool:
        return self.claim.is_open if self.claim else not self.is_released

    @property
    def grant(self) -> BaseGrant | None:
        return self.claim.grant if self.claim else None


class BaseLockManager(Generic[G]):
    _is_synchronous: ClassVar[bool]

    def __init__(self, client: _Client | None) -> None:
        self._client = client
        self._locks: dict[str, _Lock] = {}
        # Only an owner changes its list.
        self._entries: weakref.WeakKeyDictionary[Owner, list[_Entry]] = weakref.WeakKeyDictionary()
        self._waiting: dict[object, int] = {}  # the number of locks of each call
        self._mutex = threading.RLock()  # guards the fields below; a signal handler can re-enter
        self._counts: Counter[str] = Counter()
        self._holds: dict[Acquire, Hold] = {}  # not yet counted as released or lost
        self._holds_at_last_count = 0

    @property
    def stats(self) -> LockStats:
        """All callers' locks and acquires now, and the totals since the manager's creation."""
        with self._mutex:
            self._count_ended_holds()
            counts = self._counts
            return LockStats(
                held=counts["acquisitions"] - counts["releases"] - counts["lost"],
                waiting=sum(self._waiting.copy().values()),
                acquisitions=counts["acquisitions"],
                timeouts=counts["timeouts"],
                failures=counts["failures"],
                releases=counts["releases"],
                lost=counts["lost"],
            )

    def grant(self, name: str) -> G:
        """Returns the caller's latest grant of the lock with this registered name.

        If that lock is a set that includes the name, the grant's `token` is that name's.

        Raises:
            NotHeld: This thread or task has not acquired it through this manager.
            Invalid: The lock is not one of lockd's, so it has no grant.
        """
        [entry] = self._latest([name])
        grant: G | None = entry.claim.grant if entry.claim else None
        if grant is None:
            raise Invalid(f"{name!r} is not one of lockd's locks, so it has no grant")
        grant._hold.is_exposed = True
        grant._named = name
        return grant

    def _register(self, name: str, lock: _Lock) -> None:
        if self._locks.setdefault(name, lock) is not lock:
            raise Invalid(f"{quote(name)} is already registered")

    def _open_entries(self, owner: Owner) -> list[_Entry]:
        return [entry for entry in self._entries.get(owner, ()) if entry.is_open]

    def _detached_entries(self, owner: Owner) -> list[_Entry]:
        ended = [entry for entry in self._entries.get(owner, ()) if not entry.is_open]
        return [e for e in ended if e.claim and e.claim.is_detached and not e.has_block]

    def _latest(self, names: list[str], detached: Iterable[_Entry] = ()) -> list[_Entry]:
        latest = {entry.name: entry for entry in (*detached, *self._open_entries(current_owner()))}
        if missing := [name for name in names if name not in latest]:
            listed = ", ".join(map(quote, missing))
            raise NotHeld(f"this thread or task has not acquired [{listed}]")
        wanted = set(names)
        return [entry for name, entry in latest.items() if name in wanted]

    def _look_up(self, name: str) -> _Lock:
        if name in self._locks:
            return self._locks[name]
        if self._client is None:
            raise Invalid(f"{quote(name)} is not registered: call register_lock first")
        return self._client.lock(name)

    def _in_order(self, names: Iterable[str]) -> dict[str, _Lock]:
        return in_order({name: self._look_up(name) for name in to_list(names)})

    async def _run(self, steps: Steps[T]) -> T:
        return run(steps) if self._is_synchronous else await run_async(steps)

    async def _result(self, returned: Any) -> object:
        """Completes a call of a user's own lock."""
        if not self._is_synchronous:
            return await returned
        if isinstance(returned, Coroutine):  # it would pass for True
            returned.close()
            raise TypeError("a lock with `async def` methods needs lockd.asyncio.LockManager")
        return returned

    def _acquire_all(
        self, names: Iterable[str], timeout: float | None
    ) -> Coroutine[Any, Any, bool]:
        locks = self._in_order(names)
        # The caller is identified now, because another task might run the coroutine.
        return self._acquire(locks, current_owner(), wait_seconds(timeout, blocking=True), [])

    async def _acquire(
        self, locks: dict[str, _Lock], owner: Owner, wait: float, taken: list[_Entry]
    ) -> bool:
        """Leaves the last attempt's locks in `taken`."""
        deadline = now() + wait if wait else None
        restarts = Streak()  # it also identifies this call
        try:
            self._waiting[restarts] = len(locks)
            is_acquired = None
            while is_acquired is None:
                is_acquired = await self._attempt(locks, owner, deadline, restarts, taken)
        except BaseException as error:
            if isinstance(error, Conflict) or not isinstance(error, Invalid):
                self._count("failures", len(locks))
            raise
        finally:  # without a call, in which an interrupt could strike while the locks are held
            del self._waiting[restarts]
        if not is_acquired:
            self._count("timeouts", len(locks))
        return is_acquired

    async def _attempt(
        self,
        locks: dict[str, _Lock],
        owner: Owner,
        deadline: float | None,
        restarts: Streak,
        taken: list[_Entry],
    ) -> bool | None:
        """Acquires all locks or none. Returns None if the caller must start over."""
        taken.clear()
        start = now()
        try:
            if await self._take(locks, owner, deadline, taken):
                self._keep(owner, taken)
                return True
        except BaseException as error:
            starts_over = isinstance(error, Deadlock) and _rollback_ends_deadlock(taken)
            starts_over |= isinstance(error, LockLost) and _rollback_ends_loss(taken, now() - start)
            for other in await self._roll_back(taken, waits=isinstance(error, Exception)):
                logger.error("a release failed after acquire_all had failed", exc_info=other)
            if not starts_over:
                raise
            if restarts.should_log():
                logger.warning("acquire_all(%s) keeps starting over: %s", list(locks), error)
            return None if deadline is not None and now() < deadline else False
        if errors := await self._roll_back(taken, waits=True):
            raise errors[0]
        return False

    async def _take(
        self, locks: dict[str, _Lock], owner: Owner, deadline: float | None, taken: list[_Entry]
    ) -> bool:
        """Adds each lock to `taken`, and returns whether the caller now holds them all."""
        enclosing = holds_of(enclosing_blocks(owner))
        if deadline is not None:
            await self._run(self._take_free(locks, owner, deadline, taken))
        for name, lock in list(locks.items())[len(taken) :]:
            if deadline is not None and now() > deadline + _OVERRUN_MAX:
                raise Unavailable(f"the timeout ended before {name!r} was requested: increase it")
            wait = 0 if deadline is None else max(deadline - now(), _WAIT_MIN)
            earlier = [grant._hold for grant in _grants(taken)]
            if isinstance(lock, Handle):
                claim = lock._claim(owner, wait, self._is_synchronous, earlier)
                taken.append(_Entry(name, lock, claim))
                if not await self._run(lock._take_plain(claim, owner)):
                    return False
                taken[-1].taken_at = now()
            else:
                check_enclosing([*enclosing, *earlier])
                if not await self._result(lock.acquire(None if wait == inf else wait)):
                    return False
                taken.append(_Entry(name, lock))
        await self._run(_restart_max_holds(taken, deadline))
        check_enclosing(enclosing)
        # fault:python-manager-returns-lost-lock _grants(taken) -> []
        for grant in _grants(taken):
            grant._check_held()
        return True

    def _take_free(
        self, locks: dict[str, _Lock], owner: Owner, deadline: float, taken: list[_Entry]
    ) -> Steps[None]:
        """Tries the first locks in one round trip, and takes those before the first failure."""
        wait = deadline - now()
        handles = worth_trying(locks.values(), wait)
        if len(handles) < 2 or wait < _TRIES_WAIT_MIN:
            return
        claims = [handle._claim(owner, wait, self._is_synchronous) for handle in handles]
        tries = Tries([claim.request for claim in claims])
        try:
            check_enclosing(claims[0].enclosing)
            yield from call(claims[0].engine, tries, wait + _OVERRUN_MAX, claims[0].enclosing)
            for name, handle, claim in zip(locks, handles, claims[: len(tries.kept)]):
                taken.append(_Entry(name, locks[name], claim, taken_at=claim.start))
                yield from handle._take_plain(claim, owner)
        except BaseException:
            for claim in claims:
                if claim.grant is None:  # the others are in `taken`
                    claim.withdraw()
            if not taken:
                handles[0]._report(claims[0], "failed")
            raise

    def _keep(self, owner: Owner, taken: list[_Entry]) -> None:
        holds = {grant._acquire: grant._hold for grant in _grants(taken) if grant._acquire}
        detached = self._detached_entries(owner)[-_DETACHED_MAX:]
        self._entries[owner] = [*detached, *self._open_entries(owner), *taken]
        with self._mutex:
            self._counts["acquisitions"] += len(taken)
            self._holds.update(holds)
            if len(self._holds) > 2 * self._holds_at_last_count:  # in amortized constant time
                self._count_ended_holds()

    async def _roll_back(self, taken: list[_Entry], *, waits: bool) -> list[Exception]:
        """Returns the errors of users' own locks. lockd's do not matter, as no work has run."""
        for hold in _new_holds(taken):
            hold.is_delivered = False  # so it leaves no min hold behind
        deadline = now() + _ROLLBACK_TIMEOUT if waits else -inf
        releases = [grant._release(deadline, logging.DEBUG) for grant in reversed(_grants(taken))]
        results = await _try_all(self._release_own(e) for e in reversed(taken) if not e.claim)
        await _try_all(map(self._run, releases))
        return [result for result in results if isinstance(result, Exception)]

    def _release_all(self, names: Iterable[str] | None) -> Coroutine[Any, Any, bool]:
        """Starts to release lockd's locks now, and returns the rest of the operation."""
        if names is None:
            entries = [e for e in self._open_entries(current_owner()) if not e.has_block]
        else:
            entries = self._latest(to_list(names), self._detached_entries(current_owner()))
        if held := [entry.name for entry in entries if entry.has_block]:
            raise Ambiguous(f"the `with` block releases {quote(held[0])} itself")
        start = now()
        _expect_batch(entries)
        releases = []
        for entry in reversed(entries):
            grant = entry.grant
            steps = grant._release(start + grant._engine.options.timeout) if grant else None
            releases.append((entry, steps))
        return self._await_releases(releases)

    async def _await_releases(self, releases: list[tuple[_Entry, Steps[Any] | None]]) -> bool:
        results = await _try_all(self._finish_release(e) for e, steps in releases if not steps)
        for entry, steps in releases:  # unlike those, these continue after an interrupt
            if steps:
                try:
                    results.append(await self._finish_release(entry, steps))
                except Exception as error:
                    results.append(error)
        errors = [result for result in results if isinstance(result, Exception)]
        if errors:
            raise next((error for error in errors if isinstance(error, LockLost)), errors[0])
        return all(results)

    async def _finish_release(self, entry: _Entry, steps: Steps[bool] | None = None) -> bool:
        if entry.is_released:  # by an earlier call, which had not been awaited yet
            return True
        grant = entry.grant
        is_lost = grant is not None and isinstance(grant._loss_at_release, LockLost)
        try:
            return await (self._run(steps) if steps else self._release_own(entry))
        except LockLost:
            is_lost = True
            raise
        finally:
            is_lost |= grant is not None and isinstance(grant._outcome, LockLost)  # only logged
            with self._mutex:
                if entry.claim is None or self._holds.pop(entry.claim.request, None) is not None:
                    self._counts["lost" if is_lost else "releases"] += 1

    async def _release_own(self, entry: _Entry) -> bool:
        entry.is_released = True
        return await self._result(entry.lock.release()) is not False

    def _count(self, what: str, locks: int) -> None:
        with self._mutex:
            self._counts[what] += locks

    def _count_ended_holds(self) -> None:
        """Counts final losses, and the releases that have bypassed the manager."""
        for acquire, hold in self._holds.copy().items():
            has_left = hold.entries is not None and acquire not in hold.entries
            has_ended = not hold.remaining() and (hold.released or hold.error)
            if (has_left or has_ended) and self._holds.pop(acquire, None) is not None:
                self._counts["lost" if hold.is_lost() else "releases"] += 1
        self._holds_at_last_count = len(self._holds)


def _grants(entries: list[_Entry]) -> list[BaseGrant]:
    return [grant for entry in entries if entry.claim and (grant := entry.claim.grant)]


def _expect_batch(entries: list[_Entry]) -> None:
    if len(entries) > 1:
        for engine in {entry.claim.engine for entry in entries if entry.claim}:
            engine.expect_batch()


def _new_holds(entries: list[_Entry]) -> set[Hold]:
    """Omits the holds that the entries have only re-entered."""
    return {grant._hold for grant in _grants(entries) if len(grant._hold.entries or ()) <= 1}


def _restart_max_holds(taken: list[_Entry], deadline: float | None) -> Steps[None]:
    """Extends the max holds that have run while the attempt waited, so the work has all of each."""
    limited = [e for e in taken if (grant := e.grant) and grant._spec.terms.max_hold_ms]
    holds = _new_holds(limited)
    for entry in limited:
        grant = entry.grant
        if grant and grant._hold in holds and now() - entry.taken_at >= _HOLD_AGE_MAX:
            engine = grant._engine
            left = engine.options.timeout if deadline is None else deadline - now()
            request = Extend(grant._hold, grant._spec.terms.max_hold_ms)
            yield from call(engine, request, max(left, _OVERRUN_MAX), [grant._hold])


def _rollback_ends_deadlock(taken: list[_Entry]) -> bool:
    """Returns whether the last acquire has failed, and declared only this attempt's holds.

    The order cannot prevent that: a waiter for several names can reserve the next lock, and the
    node does not let every request pass such a waiter.
    """
    claim = taken[-1].claim if taken else None
    if claim is None or claim.grant or claim.request.chain or not claim.request.within:
        return False
    return _new_holds(taken).issuperset(claim.request.within)


def _rollback_ends_loss(taken: list[_Entry], took: float) -> bool:
    """Returns whether the attempt has lost one of its own holds while it waited for the cluster.

    No work has run, and a wait must outlast an outage. But a max hold that is not much longer than
    the attempt might have ended it, and would end every other.
    """
    lost = [hold for hold in _new_holds(taken) if hold.was_lost()]
    max_holds = [(hold.spec.terms.max_hold_ms or inf) / 1000 for hold in lost]
    return bool(lost and taken[-1].claim) and min(max_holds) > 2 * (took + MARGIN_MIN)


async def _try_all(calls: Iterable[Coroutine[Any, Any, bool]]) -> list[bool | Exception]:
    """Returns each result or error. An interrupt or a cancellation is raised only at the end."""
    results: list[bool | Exception] = []
    interrupt = None
    for pending in calls:
        try:
            results.append(await pending)
        except Exception as error:
            results.append(error)
        except GeneratorExit:  # a coroutine that is being closed must not suspend
            raise
        except BaseException as error:
            interrupt = error
    if interrupt:
        raise interrupt
    return results
