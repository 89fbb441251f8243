from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable
from typing import TypeVar, overload

from .._core.grant import BaseGrant, BaseLost, BaseWanted
from .._core.handoff import Handoff, require_run
from .._core.run import current
from .._waiting import run_async

T = TypeVar("T")


class Lost(BaseLost):
    """An event that is set once a grant is lost. The object is also true from then on.

    It stays set even if the grant becomes valid again. A leader that finds it set must stop: its
    grant stays lost, and the client resigns for it after three TTLs, and at least 30 seconds.

    For a block or a job, it is also set once an enclosing block's lock is lost. And it is set while
    the client's `close` waits for the grant's block, once no job runs.
    """

    async def wait(self, timeout: float | None = None) -> bool:
        """Waits until the event is set or the grant is released, and returns whether it is set.

        Args:
            timeout: The seconds after which to return False, or None for no limit.
        """
        return await run_async(self._wait(timeout))


class Wanted(BaseWanted):
    """An event that is set once a holder is asked to yield. The object is also true from then on.

    That happens when another acquire waits for the lock, or an operator runs `lockd ask`. The
    holder can release at a convenient point, but need not.
    """

    async def wait(self, timeout: float | None = None) -> bool:
        """Waits until the lock is wanted, and returns whether it is.

        Args:
            timeout: The seconds after which to return False, or None for no limit.

        Raises:
            LockLost: The grant was lost.
            NotHeld: The grant was released.
            Closed: As for `Grant.check`.
            Unsupported: The cluster cannot report that a lock is wanted.
        """
        return await run_async(self._wait(timeout))


class Grant(BaseGrant):
    """One successful acquire. Any thread or task can use it.

    A grant is lost while its lease has run out, as in an outage. If the cluster turns out to have
    kept the lock, it is valid again, with the same token. It is lost for good once its max hold or
    its session expires, or an operator releases it. A job's grant is never valid again.

    The client keeps a lost grant's lock until the release, except for a leader that was told to
    stop (see `Lost`), or whose last check has failed. Once its grant is valid again, that leader
    has five minutes to check again, or longer if three TTLs or three of its longest intervals
    between checks are longer. The client logs an error after 30 seconds. Any call that shows
    whether the grant is valid is a check, on any thread.
    """

    @property
    def lost(self) -> Lost:
        """An event that is set once the grant is lost. It ignores outages before its first use."""
        return Lost(self)

    @property
    def wanted(self) -> Wanted:
        """An event that is set once the lock is wanted.

        The first use subscribes in the background, so a request that already waits shows a moment
        later.
        """
        return Wanted(self)

    async def extend(self, ttl: float) -> None:
        """Moves the end of the max hold to `ttl` seconds from now, but never earlier.

        A grant without a max hold needs no extension, because the client renews it.

        Raises:
            LockLost: The grant was lost.
            NotHeld: The grant was released.
            Invalid: `ttl` is not more than 0.2, the least safety margin.
            Unavailable: No node responded. It is unknown whether the cluster has extended it.
        """
        await run_async(self._extend(ttl))

    async def store(
        self, value: str | bytes, *, name: str | None = None, ephemeral: bool = False
    ) -> None:
        """Replaces the lock's value, which outlives the grant: see `DistributedLock.load`.

        Only an exclusive holder can store, so a delayed store never overwrites a later holder's
        value. Stores take effect in the order of the calls.

        Args:
            value: At most 4,096 bytes. An empty value deletes it. Other clients can read it.
            name: Which lock's value to replace, if the grant has several.
            ephemeral: The value may be lost, as a leader's always may. Without that, `local://`
                and a fleet without a data directory refuse it, because a restart would lose it.

        Raises:
            LockLost: The grant was lost. If that happened during the call, either value remains.
            NotHeld: The grant was released.
            Invalid: The value is too large.
            Conflict: The lock is not held exclusively.
            Unsupported: The service would not keep the value.
            Unavailable: No node responded. The lock has either the old value or the new one.
        """
        await run_async(self._store(value, name, ephemeral=ephemeral))

    @overload
    async def hand_off(
        self,
        enqueue: Callable[[str], Awaitable[T]],
        *,
        max_hold: float,
        timeout: float | None = None,
    ) -> T: ...

    @overload
    async def hand_off(
        self, enqueue: Callable[[str], T], *, max_hold: float, timeout: float | None = None
    ) -> T: ...

    async def hand_off(
        self, enqueue: Callable[[str], T], *, max_hold: float, timeout: float | None = None
    ) -> object:
        """Detaches the grant, calls `enqueue(ticket)`, and returns that function's result.

        If `enqueue` raises, the client discards the ticket, which frees the locks, and re-raises.
        It waits for that for at most a TTL, and then continues in the background. After
        a cancellation, it does not wait. If the job has reached the queue nevertheless, its worker
        gets HoldEnded, or keeps the locks if it has already resumed them.

        On a resumed grant, the ticket is for the job's next stage, which needs feature level 3.
        The earlier ticket stays valid until the new one is resumed. So if `enqueue` raises or the
        process dies, the locks stay taken, and the redelivery of this stage resumes them. Let the
        exception reach the queue: the end of the block no longer frees the locks.

        Args:
            enqueue: Passes the ticket, which is a secret, to a worker. Its result is awaited if it
                is awaitable.
            max_hold: The seconds after which the ticket expires, as for `detach`.
            timeout: The seconds to wait for the detach's response. The default is the client's.

        Raises:
            TypeError: `enqueue` is not callable, or returns a coroutine or a generator that has
                not run, which counts as its failure.
            Error: As for `detach`, whose outcome can be unknown. `enqueue` was not called.
        """
        handoff = Handoff(self, enqueue, max_hold, timeout)
        try:
            result = enqueue(await run_async(handoff.detach()))
            return require_run(await result if inspect.isawaitable(result) else result)
        except BaseException as error:
            await run_async(handoff.undo(error))
            raise
        finally:
            handoff.end()

    async def detach(self, max_hold: float, *, timeout: float | None = None) -> str:
        """Ends the grant but keeps its locks taken, and returns a ticket for `Client.resume`.

        Prefer `hand_off`, which also frees the locks if the ticket never reaches a queue.

        The ticket is a secret: keep it out of logs. The locks then outlive this process. `check`
        raises NotHeld, and a release and the end of the grant's block do nothing. Detaching a
        resumed grant ends its old ticket. Read locks, permits and sets need feature level 3.

        A refusal, such as Invalid, Unsupported or an exceeded quota, keeps the grant valid. So does
        an outage in which nothing was sent. After an unknown outcome, including a cancellation,
        the grant is lost, and its block cannot succeed. The client then undoes the detach and
        releases the grant in the background, even after its session has expired. If the client is
        closed before it can, the close fails, and the locks can stay taken until `max_hold`.

        Args:
            max_hold: The seconds after which the ticket expires, at most a year. That frees the
                lock, but never under a worker that has resumed it.
            timeout: The seconds to wait for the response. The default is the client's.

        Raises:
            Invalid: An argument is out of range. Or the grant has a min hold, has been re-entered,
                or is a job's or a leader's.
            Unsupported: The backend or the cluster's feature level cannot detach this grant.
            Forbidden: The cluster's policy does not let this client acquire the lock.
            LockLost: The grant was lost.
            NotHeld: The grant was released or detached, or another call is detaching it.
            Closed: The client was closed.
            Unavailable: No node responded in time. `check` says whether the grant was kept.
        """
        return await run_async(self._detach(max_hold, timeout))

    async def release(self) -> bool:
        """Releases the grant, which is no longer valid whatever happens. A second call is harmless.

        It waits for the cluster's confirmation, unless the client has `background_release`. In an
        outage, it logs an error and returns False, and the release continues in the background.
        Inside other blocks or jobs, it waits for at most half of the time that they have left.

        Releasing a valid grant from `Client.resume` frees its locks, and ends its ticket, even if
        the session ends first: see `Client.close`. A resumed grant that is no longer valid leaves
        the locks for a redelivery. The call then raises, or returns False after a failed block.

        Raises:
            Ambiguous: The grant is a job's, which releases it itself.
            LockLost: The grant was lost for good, so another holder might have overlapped. Or it is
                a block's, or a resumed one, and an outage has interrupted it.
            Closed: The grant is a resumed one, and the client was closed before it freed the locks.
        """
        return await run_async(self._release())


def job_grant() -> Grant:
    """Returns the grant of the innermost job that the caller's `contextvars` context is inside.

    The job releases it once its function has returned.

    Raises:
        NotHeld: There is none. To use the grant on another thread, pass it there.
    """
    return current(Grant)
