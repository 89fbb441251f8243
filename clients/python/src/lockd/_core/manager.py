"""Named locks that are acquired in sets."""

from __future__ import annotations

import threading
import weakref
from collections import Counter
from collections.abc import Iterable
from typing import Any, Generic, NamedTuple, TypeVar

from .._protocol.lease import Hold
from .._protocol.spec import Spec, Terms
from .._records import LockStats
from .._waiting import Steps
from ..errors import Deadlock, Error, Invalid, LockLost, NotHeld
from .client import BaseClient
from .grant import BaseGrant
from .lock import Handle, wait_seconds
from .owner import Claim, Owner, current_owner

G = TypeVar("G", bound=BaseGrant)


class _Set(NamedTuple):
    """The result of one `acquire_all`."""

    names: frozenset[str]
    unreleased: set[str]  # the grant is released with the last of them
    claim: Claim[Any]


class BaseLockManager(Generic[G]):
    def __init__(self, client: BaseClient | None) -> None:
        self._client = client
        self._registers_on_use = client is not None
        self._locks: dict[str, Handle[G]] = {}
        # Only an owner changes its list.
        self._sets: weakref.WeakKeyDictionary[Owner, list[_Set]] = weakref.WeakKeyDictionary()
        self._mutex = threading.RLock()  # guards the fields below; a signal handler can re-enter
        self._counts: Counter[str] = Counter()
        self._holds: set[Hold] = set()  # not yet counted as released or lost
        self._holds_at_last_count = 0

    @property
    def stats(self) -> LockStats:
        """All callers' grants and acquires now, and the totals since the manager's creation."""
        with self._mutex:
            self._count_ended_holds()
            return LockStats(
                held=len(self._holds),
                waiting=self._counts["waiting"],
                acquisitions=self._counts["acquisitions"],
                timeouts=self._counts["timeouts"],
                failures=self._counts["failures"],
                releases=self._counts["releases"],
                lost=self._counts["lost"],
            )

    def grant(self, name: str) -> G:
        """Returns the caller's latest grant that includes the lock with this registered name.

        Raises:
            NotHeld: This thread or task has not acquired it through this manager.
        """
        for acquired in reversed(self._open_sets(current_owner())):
            grant: G | None = acquired.claim.grant
            if name in acquired.unreleased and grant is not None:
                return grant
        raise NotHeld(f"this thread or task has not acquired {name!r}")

    def _new_lock(self, client: BaseClient, spec: Spec) -> Handle[G]:
        raise NotImplementedError

    def _register(self, name: str, lock: Handle[G]) -> None:
        if not isinstance(lock, Handle):
            raise TypeError(
                "expected a lock or a semaphore, or a ReadWriteLock's `read` or `write`"
            )
        if lock._spec.terms.candidate:
            raise Invalid("an election cannot be registered")
        lock._require_combinable()
        with self._mutex:
            self._client = self._client or lock._client
            if lock._client is not self._client:
                raise Invalid("a manager's locks must have one client, to be acquired in one step")
            if self._locks.setdefault(name, lock) is not lock:
                raise Invalid(f"{name!r} is already registered")

    def _open_sets(self, owner: Owner) -> list[_Set]:
        return [acquired for acquired in self._sets.get(owner, []) if acquired.claim.is_open]

    def _combine(self, names: list[str]) -> Handle[G]:
        unknown = [name for name in names if name not in self._locks]
        if self._client is None or (unknown and not self._registers_on_use):
            raise Invalid(f"not registered: {unknown}; call register_lock first")
        locks = [self._locks.get(name, name) for name in names]
        options = (lock._spec.terms for lock in locks if isinstance(lock, Handle))
        terms = next((terms for terms in options if terms != Terms()), Terms())
        return self._new_lock(self._client, self._client._combined_spec(locks, terms))

    def _acquire_all(self, names: Iterable[str], timeout: float | None) -> Steps[bool]:
        # The caller is identified now, because another task might run the steps.
        listed = _to_list(names)
        lock = self._combine(listed)
        wait = wait_seconds(timeout, blocking=True)
        return self._take(lock, frozenset(listed), current_owner(), wait)

    def _take(
        self, lock: Handle[G], names: frozenset[str], owner: Owner, wait: float
    ) -> Steps[bool]:
        def register(claim: Claim[G]) -> None:
            self._sets[owner] = [*self._open_sets(owner), _Set(names, set(names), claim)]

        with self._mutex:
            self._counts["waiting"] += 1
        outcome = "failures"
        grant = None
        try:
            if wait:
                self._refuse_kept(names, owner)
            grant = yield from lock._take(lock._claim(owner, wait, lock._is_synchronous), register)
            outcome = "timeouts" if grant is None else "acquisitions"
            return grant is not None
        finally:
            with self._mutex:
                self._counts.update({"waiting": -1, outcome: 1})
                if grant is not None:
                    self._holds.add(grant._hold)
                if len(self._holds) > 2 * self._holds_at_last_count:  # in amortized constant time
                    self._count_ended_holds()

    def _refuse_kept(self, names: frozenset[str], owner: Owner) -> None:
        """Keeps an owner from waiting for a lock that it has released, but that is not yet free."""
        for earlier in self._open_sets(owner):
            kept = (earlier.names - earlier.unreleased) & names
            if any(self._is_exclusive(name) for name in kept):
                raise Deadlock(
                    f"{sorted(kept)} stay held until the caller releases "
                    f"{sorted(earlier.unreleased)}, because they were acquired together"
                )

    def _is_exclusive(self, name: str) -> bool:
        lock = self._locks.get(name)
        return lock is None or any(part.mode == "exclusive" for part in lock._spec.parts)

    def _count_ended_holds(self) -> None:
        for hold in [hold for hold in self._holds if not hold.remaining()]:
            self._holds.discard(hold)
            self._counts["lost" if hold.error else "releases"] += 1
        self._holds_at_last_count = len(self._holds)

    def _release_all(self, names: Iterable[str] | None) -> Steps[None]:
        """Starts all releases now, and returns the steps that await them."""
        sets = self._open_sets(current_owner())
        if names is not None:
            sets = _strike_off(sets, set(_to_list(names)))
        grants: list[G | None] = [acquired.claim.grant for acquired in sets]
        return _await_all([grant._release() for grant in grants if grant is not None])


def _to_list(names: Iterable[str]) -> list[str]:
    listed = list(names)
    if isinstance(names, str) or not all(isinstance(name, str) for name in listed):
        raise Invalid("pass a list of names; register_lock gives a lock its name")
    return listed


def _strike_off(sets: list[_Set], names: set[str]) -> list[_Set]:
    """Removes each name from the latest set that has it, and returns the sets with none left."""
    latest = {name: acquired for acquired in sets for name in acquired.unreleased}
    if missing := names - latest.keys():
        raise NotHeld(f"this thread or task has not acquired {sorted(missing)}")
    for name in names:
        latest[name].unreleased.remove(name)
    return [acquired for acquired in sets if not acquired.unreleased]


def _await_all(releases: list[Steps[None]]) -> Steps[None]:
    errors = []
    for release in releases:
        try:
            yield from release
        except Error as error:
            errors.append(error)
    losses = [error for error in errors if isinstance(error, LockLost)]
    if errors:
        raise (losses or errors)[0]
