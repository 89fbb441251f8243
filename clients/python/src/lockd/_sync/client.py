from __future__ import annotations

from collections.abc import Iterable

from .._core.client import BaseClient
from .._core.close import close
from .._core.handoff import discard
from .._core.job import Days, Job, job_terms
from .._protocol.spec import Part, Spec
from .._protocol.ticket import parse_ticket
from .._waiting import run
from ..errors import Unavailable
from .lock import DistributedLock, Election, ReadWriteLock, ReentrantLock, ResumableLock, Semaphore


class Client(BaseClient):
    """A session with a cluster. Create one per process, and share it among threads and tasks.

    The client's own thread renews its locks and fails over between nodes. After a fork, the child
    can keep using the client, which opens a session of its own.
    """

    def lock(
        self,
        name: str,
        *,
        max_hold: float | None = None,
        min_hold: float | None = None,
        who: str | None = None,
        why: str | None = None,
    ) -> DistributedLock:
        """Returns a handle on an exclusive lock, without using the network.

        Args:
            name: 1 to 512 bytes in UTF-8. In a decorator, it is a format string for the call's
                arguments, such as "order/{order}".
            max_hold: The seconds after which a grant is lost unless it is extended, even though the
                client keeps renewing. It must exceed 0.2, the least safety margin.
            min_hold: The seconds after a grant for which the lock stays taken, even if its holder
                releases it or dies.
            who: The requester that listings show.
            why: The reason that listings show.

        Raises:
            Invalid: An argument is out of range.
        """
        return DistributedLock(self, Spec([Part(name)], self._terms(max_hold, min_hold, who, why)))

    def rlock(
        self,
        name: str,
        *,
        max_hold: float | None = None,
        min_hold: float | None = None,
        who: str | None = None,
        why: str | None = None,
    ) -> ReentrantLock:
        """Returns a handle on a lock that its holder can acquire again. See `lock`."""
        return ReentrantLock(self, Spec([Part(name)], self._terms(max_hold, min_hold, who, why)))

    def rwlock(
        self,
        name: str,
        *,
        max_hold: float | None = None,
        min_hold: float | None = None,
        who: str | None = None,
        why: str | None = None,
    ) -> ReadWriteLock:
        """Returns a handle on a read-write lock. The arguments are as for `lock`."""
        terms = self._terms(max_hold, min_hold, who, why)
        return ReadWriteLock(
            read=DistributedLock(self, Spec([Part(name, "shared")], terms)),
            write=DistributedLock(self, Spec([Part(name)], terms)),
        )

    def semaphore(
        self,
        name: str,
        limit: int,
        permits: int = 1,
        *,
        max_hold: float | None = None,
        min_hold: float | None = None,
        who: str | None = None,
        why: str | None = None,
    ) -> Semaphore:
        """Returns a handle that acquires `permits` of a semaphore's `limit` permits.

        If holders disagree on the limit, the lowest applies. Other arguments are as for `lock`.
        """
        terms = self._terms(max_hold, min_hold, who, why)
        return Semaphore(self, self._semaphore_spec(name, limit, permits, terms))

    def all(
        self,
        locks: Iterable[str | DistributedLock],
        *,
        max_hold: float | None = None,
        min_hold: float | None = None,
        who: str | None = None,
        why: str | None = None,
    ) -> DistributedLock:
        """Returns a handle that acquires up to 64 locks together, and holds none while it waits.

        Each item is the name of an exclusive lock, or one of this client's locks or semaphores. The
        other arguments are as for `lock`, and apply to all items.

        While it waits, later acquires of any of its locks wait behind it. So to combine a narrow
        limit with a wide one, nest their blocks instead, with the narrow one outside.
        """
        return DistributedLock(
            self, self._combined_spec(locks, self._terms(max_hold, min_hold, who, why))
        )

    def resume(
        self,
        ticket: str | bytes,
        *,
        max_hold: float | None = None,
        who: str | None = None,
        why: str | None = None,
    ) -> ResumableLock:
        """Returns a handle on a ticket's locks, without using the network.

        `with client.resume(ticket) as grant:` takes the locks over, and frees them if the
        block succeeds. See `ResumableLock` for the other outcomes.

        Args:
            ticket: From `Grant.hand_off` or `Grant.detach`. White space around it is ignored.
            max_hold: The seconds after which the worker's grant is lost, as for `lock`. The ticket
                can then be resumed again. Below feature level 3, the acquire raises Unsupported.
            who: The requester that listings show.
            why: The reason that listings show.

        Raises:
            Invalid: The ticket is malformed, or an argument is out of range.
        """
        terms = self._terms(max_hold, None, who, why)
        return ResumableLock(self, parse_ticket(ticket).resume_spec(terms))

    def discard(self, ticket: str | bytes, *, timeout: float | None = None) -> None:
        """Ends the ticket of a job that will not run, and frees its locks.

        It also succeeds if the ticket has already ended. It never ends running work: a worker that
        has resumed the ticket keeps the locks, and any end of its grant frees them. Below feature
        level 3, the call waits for that end.

        Args:
            ticket: From `Grant.hand_off` or `Grant.detach`.
            timeout: The seconds to wait for the confirmation. The default is the client's.

        Raises:
            Invalid: The ticket is malformed, or the timeout is out of range.
            Unsupported: The backend, or the cluster's feature level, has no such tickets.
            Forbidden: The cluster's policy does not let this client acquire the locks.
            Closed: The client was closed. If that happened during the call, the outcome is unknown.
            Unavailable: The discard was not confirmed in time, so its outcome is unknown. It
                continues until the client is closed, as it does after KeyboardInterrupt.
        """
        run(discard(self._engine, ticket, timeout))

    def election(self, name: str, candidate: str) -> Election:
        """Returns a handle on an election, for a candidate whose name has 1 to 128 bytes."""
        return Election(self, self._election_spec(name, candidate))

    def job(
        self,
        name: str,
        *,
        schedule: str | None = None,
        tz: str | None = None,
        days: Days | None = None,
        window: float | None = None,
        attempts: int | None = None,
        lock: str | DistributedLock | None = None,
        max_run: float | None = None,
    ) -> Job:
        """Returns a decorator that runs a function once per slot, however many processes call it.

        It starts nothing: a scheduler must call the function. See `Job.__call__` for what a call
        returns and raises. Decorating registers a scheduled job in the background, and logs a
        warning if the cluster rejects it.

        Args:
            name: 1 to 512 bytes in UTF-8. It is a format string for the call's arguments: with
                "report/{tenant}", each tenant has its own job, which its first call registers.
            schedule: A cron expression. Without one, every call waits for the lock, runs, and is
                recorded.
            tz: The schedule's IANA time zone, unless it begins with `CRON_TZ=`. The default is
                this process's.
            days: Whether "either" or "both" of the day of the month and the weekday must match.
                It is required if the schedule restricts both.
            window: The seconds after a scheduled time in which its run can start. The default is
                half the time to the next one, from 2 minutes to 3 hours.
            attempts: How often a slot's function can start, from 1 to 255. The default is no limit.
            lock: What a run holds: a name, or one of this client's locks. The default is `name`.
                Its name is a format string too.
            max_run: The seconds after which a run is shown as hung. It is not stopped.

        Raises:
            Invalid: An argument is out of range.
        """
        terms = job_terms(name, schedule, tz, days, window, attempts, max_run)
        return Job(self, terms, lock, self.lock)

    def close(self) -> None:
        """Tells all blocks and jobs to stop, and releases all grants once they have ended.

        In them, `grant.check()` raises Closed. Once no job runs, `grant.lost` is set too. Their
        grants stay usable, and they can acquire further locks. All other acquires raise Closed.

        It waits 10 seconds for that work, and then logs a warning and returns. It does not wait if
        the caller is inside such work, or on its thread. The client still closes after the work.

        It then waits for up to the client's `timeout`. If no node responds, the locks expire after
        the TTL. It can be called again.

        A resumed or detached lock does not expire with the session. So if a worker's success or a
        discard is still unconfirmed, it waits for that, for at most a TTL. The program's exit does
        too. Both log an error with the names of the locks that are left.

        Raises:
            Unavailable: Such a lock might stay held for its ticket. Only one call raises this, and
                the end of a `with` block does not if the block has raised.
        """
        run(close(self._engine, blocks_thread=True))

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *exception: object) -> None:
        try:
            self.close()
        except Unavailable:  # it has been logged, and must not hide the block's own exception
            if not exception or exception[0] is None:
                raise
