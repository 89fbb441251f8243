from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from typing import Any, NoReturn, TypeVar, overload

from .._core.decorator import decorate
from .._core.lock import Handle
from .._core.reentrant import ReentrantHandle
from .._core.resume import ResumeHandle
from .._core.statement import Statement, guarded
from .._protocol.engine import Engine
from .._protocol.lease import Hold
from .._records import Holder, Stored
from .._waiting import run_async
from .grant import Grant
from .must_await import MustAwait

F = TypeVar("F", bound=Callable[..., Any])
Self = TypeVar("Self", bound="DistributedLock")

# The methods that depend on their caller are not `async def`. They identify it at the call,
# because `asyncio.wait_for`, `shield` and `gather` run a coroutine in another task.


class BaseLock(ABC):
    """The interface of a lock. `DistributedLock` implements it, and describes the errors."""

    @abstractmethod
    async def acquire(self, timeout: float | None = None) -> bool:
        """Waits `timeout` seconds, or indefinitely for None. Returns whether it got the lock."""

    @abstractmethod
    async def release(self) -> bool | None:
        """Releases the caller's lock. It can return False if that is not confirmed."""

    @abstractmethod
    async def is_locked(self) -> bool:
        """Returns whether any caller holds the lock."""


class DistributedLock(Handle[Grant], BaseLock):
    """A handle on a lock, from `Client.lock` or `Client.all`.

    Threads and tasks can share a handle. Each acquire is a separate holder, so they exclude each
    other, and only a `ReentrantLock` lets its holder acquire again.

    `async with lock as grant:` waits for the lock, and releases the grant at the end, even if the
    task is canceled. Unless the block raised, it then raises LockLost if the grant was lost during
    the block, or if the cluster responds that it was revoked. It waits for that response for at
    most half of the remaining lease. The release then continues in the background, and a failure is
    only logged.

    A task can have one open block per handle. So in a generator, or to nest blocks, write
    `async with lock() as grant:`, which gives the block a handle of its own. A block that could be
    confused with another raises Ambiguous.
    """

    _is_synchronous = False

    def acquire(
        self, timeout: float | None = None, *, blocking: bool = True
    ) -> Coroutine[Any, Any, bool]:
        """Waits in the lock's FIFO queue, and returns whether the caller now holds the lock.

        False always means that another holder has the lock, or is ahead in the queue. After False
        or any exception, including a cancellation, there is nothing to release.

        Args:
            timeout: The seconds to wait. 0 only tries, and None waits indefinitely.
            blocking: False is the same as a timeout of 0.

        Raises:
            Unavailable: No node responded in time, so it is unknown whether the lock is free.
            Deadlock: The wait would never end, because of the locks that the caller holds.
                A try raises it only inside a block that holds the same lock.
            LockLost: An enclosing block's lock is lost, or the grant ended before it arrived.
            Closed: The client was closed.
            Forbidden: The cluster's policy denies the acquire.
            Invalid: The timeout is wrong.
            Conflict: The name is in use as another kind of lock.
        """
        return MustAwait(run_async(self._acquire(timeout, blocking)))

    def release(self) -> Coroutine[Any, Any, bool]:
        """Releases the caller's `grant`, and never another thread's or task's.

        Returns True once the cluster has confirmed it. In an outage, it logs an error and returns
        False, and the release continues in the background. Inside a block or a job, it waits for at
        most half of the time that their grants have left.

        Raises:
            NotHeld: The caller has no grant.
            Ambiguous: The caller's grant is a `with` block's, which releases it itself.
            LockLost: The grant was lost for good, so another holder might have overlapped.
        """
        return run_async(self._release())

    def extend(self, ttl: float) -> Coroutine[Any, Any, bool]:
        """Moves the end of the caller's max hold to `ttl` seconds from now, but never earlier.

        Returns True if the caller still holds the lock, and False if it was lost. A lock without a
        max hold needs no extension, because the client renews it.

        Raises:
            NotHeld: The caller has no grant.
            Ambiguous: As for `grant`.
            Unavailable: No node responded. It is unknown whether the cluster has extended it.
        """
        return run_async(self._extend(self._callers_grant(), ttl))

    async def is_locked(self) -> bool:
        """Asks the cluster whether any client, including this one, holds or blocks the lock.

        The result can be stale when it arrives. `owned` says whether the caller holds the lock.

        Raises:
            Unavailable: No node responded in time.
            Forbidden: The cluster's policy does not let this client read the lock.
        """
        return await run_async(self._is_locked())

    async def holders(self) -> list[Holder]:
        """Asks the cluster for the lock's holders, in any mode, and at most 1,000 for each name.

        The result can be stale when it arrives. The errors are as for `is_locked`.
        """
        return await run_async(self._holders())

    async def load(self) -> Stored | None:
        """Returns what a holder has stored with `Grant.store`, or None. The lock can be free.

        It reflects every store that returned before the call. The errors are as for `is_locked`.
        """
        return await run_async(self._load())

    @overload
    def __call__(self, function: F, /) -> F: ...

    @overload
    def __call__(self: Self, timeout: float | None, /) -> Self: ...

    @overload
    def __call__(self: Self, /, *, timeout: float | None = None) -> Self: ...

    def __call__(
        self,
        function_or_timeout: Callable[..., Any] | float | None = None,
        /,
        *,
        timeout: float | None = None,
    ) -> Callable[..., Any]:
        """Decorates an `async` function, or limits the wait of a block.

        With `@lock`, each call of the function holds the lock. `async with lock(timeout=5):` and
        `@lock(timeout=5)` raise NotAcquired instead of waiting for more than 5 seconds. No other
        acquire through the returned handle waits longer either.

        A decorator fills in the lock's name from each call's arguments, as in "order/{order.id}".
        For a literal brace, write two. A call raises Invalid if a field could have another text in
        another process, as a set or a dict of several items can.

        Raises:
            Invalid: The name refers to a parameter that the function lacks.
            TypeError: The lock could not cover the function's work, as with a generator.
        """
        if callable(function_or_timeout):
            return decorate(self._copy(self._spec, timeout), function_or_timeout)
        if function_or_timeout is not None and timeout is not None:
            raise TypeError("give the timeout only once")
        return self._copy(self._spec, function_or_timeout if timeout is None else timeout)

    async def __aenter__(self) -> Grant:
        return await self._enter_async()

    @guarded
    def __aexit__(
        self, error_type: type[BaseException] | None, *_: object, statement: Statement | None = None
    ) -> Coroutine[Any, Any, None]:
        return self._exit_async(error_type, statement)

    def _new_grant(self, engine: Engine, hold: Hold) -> Grant:
        return Grant(engine, hold)


class ReentrantLock(DistributedLock, ReentrantHandle[Grant]):
    """A lock that the task that holds it can acquire again, from `Client.rlock`.

    As with `threading.RLock`, it is freed once each acquire has been released. A re-entry can use
    any of the client's reentrant handles with that name, and needs no network. It has the first
    acquire's token, lease and options, and raises Invalid if it asks for others. Re-entering a lost
    lock raises LockLost.
    """


class ResumableLock(DistributedLock, ResumeHandle[Grant]):
    """A handle on a ticket's locks, from `Client.resume`. One worker at a time can acquire it.

    An acquire only tries, whatever its timeout, and never re-enters. While another worker has the
    lock, `acquire` returns False and a block raises NotAcquired: retry later. Both raise HoldEnded
    once the ticket is no longer valid. The grant is an ordinary one, with a higher token for each
    of its locks in `tokens`.

    The lock is freed by a block that ends without an exception and has not lost its grant, or by
    `release` of a valid grant. After any other end, the ticket can be resumed again: at once after
    an exception, a cancellation or a close, and within one TTL after a crash. So prefer a block to
    `release` in a `finally` clause, and raise to leave the work unfinished.

    A success frees the lock even if an outage ends the session first: the client then delivers it
    from its next session. See `Client.close` for a program that ends before that.

    A block that a close or the loss of an enclosing lock has told to stop might have ended early.
    So it raises Closed or LockLost, and leaves the lock, unless it has called `grant.release()`.
    """


class Semaphore(DistributedLock):
    """A handle that acquires some of a semaphore's permits, from `Client.semaphore`.

    `is_locked` returns whether all permits are taken.
    """

    @property
    def limit(self) -> int:
        """How many permits the semaphore has."""
        return self._spec.parts[0].limit

    @property
    def permits(self) -> int:
        """How many permits each acquire takes."""
        return self._spec.parts[0].permits


class Election(DistributedLock):
    """A candidate's handle on an election, from `Client.election`. The leader holds the lock."""

    def campaign(self, timeout: float | None = None) -> Coroutine[Any, Any, bool]:
        """Waits to be elected, like `acquire`. Raises Invalid if this candidate already leads.

        If you campaigned without a `with` block and lost the lock, call `resign` first. Otherwise
        that term stays lost, and this call waits for the grace period: see `Lost`.
        """
        return self.acquire(timeout)

    def resign(self) -> Coroutine[Any, Any, bool]:
        """Ends the caller's term, like `release`. Raises LockLost if it had already ended."""
        return self.release()

    def is_leader(self) -> bool:
        """Returns whether this candidate certainly leads. Any thread or task can ask.

        It counts as a check: see `Grant` for a leader whose last check has failed.
        """
        return self._leads()

    async def leader(self) -> str | None:
        """Asks the cluster which candidate leads, if any. The errors are as for `is_locked`."""
        return await run_async(self._leader())


class ReadWriteLock:
    """A lock that many readers or one writer can hold, from `Client.rwlock`.

    Readers and writers wait in one FIFO queue, so neither starves.
    """

    def __init__(self, read: DistributedLock, write: DistributedLock) -> None:
        self.read = read
        """The shared side, as in `async with rwlock.read:`."""
        self.write = write
        """The exclusive side, as in `async with rwlock.write:`."""

    def __repr__(self) -> str:
        return f"<ReadWriteLock {self.write.name!r}>"

    def __call__(self, *args: object, **kwargs: object) -> NoReturn:
        raise TypeError("a read-write lock has two sides: use its `read` or its `write`")

    def acquire_read(
        self, timeout: float | None = None, *, blocking: bool = True
    ) -> Coroutine[Any, Any, bool]:
        """Acquires the lock for reading. See `DistributedLock.acquire`."""
        return self.read.acquire(timeout, blocking=blocking)

    def release_read(self) -> Coroutine[Any, Any, bool]:
        """Releases the caller's read lock. See `DistributedLock.release`."""
        return self.read.release()

    def acquire_write(
        self, timeout: float | None = None, *, blocking: bool = True
    ) -> Coroutine[Any, Any, bool]:
        """Acquires the lock for writing. See `DistributedLock.acquire`."""
        return self.write.acquire(timeout, blocking=blocking)

    def release_write(self) -> Coroutine[Any, Any, bool]:
        """Releases the caller's write lock. See `DistributedLock.release`."""
        return self.write.release()

    async def is_locked(self) -> bool:
        """Asks the cluster whether the lock has a reader or a writer."""
        return await self.write.is_locked()

    async def holders(self) -> list[Holder]:
        """Asks the cluster for the readers or the writer. See `DistributedLock.holders`."""
        return await self.read.holders()
