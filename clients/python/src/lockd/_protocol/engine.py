"""The thread that owns a client's session and its connection."""

from __future__ import annotations

import logging
import os
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from functools import partial
from math import inf
from weakref import WeakMethod

from .._native import (
    Mutex,
    Socket,
    ThreadRef,
    new_mutex,
    now,
    socket_pair,
    start_thread,
    this_thread,
    wait_for_io,
)
from ..errors import Closed, Error, LockLost, Unavailable
from .campaigns import candidate_of
from .connection import Connection, Role
from .connector import Connector
from .finishes import UNCONFIRMED_AT_CLOSE, Finishes, stays_held
from .lease import Hold
from .messages import Message
from .notices import Notice, add_notice, log_soon
from .options import EngineOptions
from .promise import Promise
from .relay import Relay
from .releases import PENDING_MAX, PendingReleases, is_forked_worker
from .requests import Acquire, Detach, Finish, Release, Request
from .retries import Retries
from .running import RunningWork
from .search import Rank
from .session import Session
from .spec import Spec
from .tries import Tries, advance_tries

SLEEP_MAX = 1.0
"""Every wait is split into steps of this many seconds, because timers stop in system sleep."""

_CLOSE_RESERVE = 1.0  # seconds of a close's wait in which no finish starts another attempt
_NOTICES_MAX = 10
_WAKEUP_READ_SIZE = 4096
_WAKER_WAIT_MAX = 0.002  # seconds


class Engine:
    """Runs a session on its own thread. Short-lived helper threads read names and files.

    Callers and helpers pass it work through the inbox. That takes no mutex, so the public methods
    are safe in a signal handler, in a finalizer and after a KeyboardInterrupt at any point.
    """

    def __init__(self, options: EngineOptions, cluster: str) -> None:
        self.options = options
        self.pid = os.getpid()  # the only process that can use it
        self.closed = False  # it takes no new work
        self.is_ending = False  # the session's end has begun
        self.is_exiting = False  # so that end does not wait for work
        self.work = RunningWork()
        self.unreferenced = False  # the application has dropped the client
        self.handoffs: set[object] = set()  # each might have to finish its ticket
        self.unfreed: list[str] = []  # once it has stopped, the locks whose finish is unconfirmed
        self.has_connected = False
        self.on_open: WeakMethod[Callable[[str], None]] | None = None  # gets a session's cluster
        self.stopped = Promise()
        self.relay = Relay()
        self.notices: deque[Notice] = deque(maxlen=_NOTICES_MAX)
        self._inbox: deque[Request | Callable[[], None]] = deque()
        self._started = new_mutex()  # locked by the thread that runs the engine
        self._wakeup: tuple[Socket, Socket] | None = None
        self._asleep = False
        self._waker: Mutex | None = None  # locked while a caller with more to send wakes the thread
        log = partial(add_notice, self.notices)  # a method would create a reference cycle

        # Only the engine's thread changes the fields below.
        self._connector = Connector(options.dialer, options.session.ttl, cluster, log)
        self.failover = self._connector.failover
        self.fleet = self._connector.fleet
        self._finishes = Finishes(partial(log_soon, self.notices))
        self._session = Session(options.session, self._finishes, partial(log_soon, self.notices))
        self._releases = PendingReleases(self.notices)
        self._retries = Retries(partial(log_soon, self.notices))
        self._tries: list[Tries] = []
        self._close_timeout: float | None = None  # set while `close` waits for work
        self._stop_at = inf

    @property
    def cluster(self) -> str:
        return self._connector.search.cluster

    @property
    def is_running(self) -> bool:
        return self._started.locked() and not self.stopped.done

    @property
    def stop_at(self) -> float:
        """When it stops at the latest, or inf until its session's end has begun."""
        return self._stop_at

    @property
    def finish_timeout(self) -> float:
        """The seconds for which a close, an exit or a failed handoff waits for a finish."""
        return min(self.options.session.ttl, self.options.timeout)

    def unfinished(self) -> list[Finish]:
        """Returns the finishes that the cluster has not confirmed."""
        submitted = [item for item in self._inbox.copy() if isinstance(item, Request)]
        finishes = [item if isinstance(item, Finish) else item.finish for item in submitted]
        return [finish for finish in (*finishes, *self._finishes.pending.copy()) if finish]

    def holds(self, spec: Spec) -> list[Hold]:
        """Returns the valid or retained grants that callers have acquired with an equal spec."""
        if spec.terms.candidate:  # a leader can ask at every step
            term = self._session.campaigns.terms.get(candidate_of(spec))
            holds = [term] if term else []
        else:
            holds = list(self._session.holds.copy().values())
        return [
            h for h in holds if h.spec.fields == spec.fields and h.is_delivered and not h.released
        ]

    def has(self, hold: Hold) -> bool:
        """Returns whether a grant is valid or retained in this engine's session."""
        return self._session.holds.get(hold.id) is hold

    def admits_background_release(self, hold: Hold) -> bool:
        """Returns whether the caller of a valid grant's release need not wait for it.

        A candidate could re-enter its term, and an enclosed acquire could cause a false deadlock.
        A forked worker could end before its last release is sent.
        """
        return (
            not hold.spec.terms.candidate
            and all(acquire.done for acquire in hold.enclosed)
            and not is_forked_worker()
            and len(self._inbox) + len(self._releases.pending) < PENDING_MAX
        )

    def submit(self, request: Request) -> None:
        self._post(request, has_followers=isinstance(request, Release) and request.is_background)

    def expect_batch(self) -> None:
        """Precedes several requests, so that they share a write and a log entry."""
        self._post(lambda: None, has_followers=True)

    def detach(self, release: Release) -> None:
        """Makes a submitted release a background release, once its caller has stopped waiting."""
        self._post(partial(self._releases.add, release))

    def leave(self, finish: Finish) -> None:
        """Lets a finish continue in the background, once its caller has stopped waiting."""
        self._post(partial(self._finishes.leave, finish))

    def withdraw(self, acquire: Acquire) -> None:
        """Undoes an acquire, even one that has been granted or was never submitted."""
        self._post(lambda: self._session.withdraw(acquire))

    def refuse_unsent(self, request: Detach) -> Promise:
        """Refuses a detach if it was never sent, and then settles the promise in any case."""
        decided = Promise()

        def decide() -> None:
            self._session.detaches.refuse_unsent(request)
            decided.settle()

        self._post(decide)
        return decided

    def withdraw_detach(self, request: Detach) -> None:
        """Undoes a detach and releases its grant, even if it has succeeded or was never sent."""
        self._post(lambda: self._session.withdraw_detach(request, Error("it was withdrawn")))

    def close(self, timeout: float, *, is_exit: bool = False) -> None:
        """Ends the session, and settles `stopped` within `timeout` seconds of its work's end.

        If the program is exiting, it does not wait for work.
        """
        self.closed = True
        if self._started.acquire(blocking=False):  # no thread has started, and now none can
            self.is_ending = True
            try:
                self._shut_down(0)
                self._stop()
            finally:  # or a call after a KeyboardInterrupt would wait for a thread
                self.stopped.settle()
        elif is_exit:
            self.is_exiting = True
            self._post(partial(self._exit, timeout, this_thread()))
        else:
            self._post(partial(self._stop_work, timeout))

    def end_work(self, acquire: Acquire) -> None:
        """Lets a postponed `close` continue, after the release. A second call is harmless."""
        self.work.end(acquire)
        if self.closed:
            self._wake()

    def refuses(self, acquire: Acquire) -> bool:
        """Returns whether the client is closed, and the acquire is not nested in running work."""
        return self.closed and not self.work.includes_any(acquire.parents)

    def disown(self) -> None:
        """In a forked child, closes the parent's sockets, so that nodes see the parent exit."""
        self.pid = 0  # in a new PID namespace, the child can have its parent's PID
        self._session.lease.pid = 0
        self._connector.disown()
        self._close_wakeup()

    def _post(self, item: Request | Callable[[], None], *, has_followers: bool = False) -> None:
        if self.stopped.done or self.pid != os.getpid():
            return
        self._inbox.append(item)
        if not self._started.locked():
            start_thread(partial(self._run, socket_pair()))
        elif self._asleep and self._wakeup is not None:
            self._asleep = False
            waker = new_mutex() if has_followers else None
            with waker or nullcontext(), suppress(OSError):  # a full buffer wakes the thread too
                self._waker = waker  # only now, because the thread locks it for good
                self._wakeup[1].send(b"!")

    def _wake(self) -> None:
        self._post(lambda: None)

    def _run(self, wakeup: tuple[Socket, Socket]) -> None:
        # The caller does not take this mutex, because a signal could interrupt it afterward.
        if not self._started.acquire(blocking=False):
            for socket in wakeup:
                socket.close()
            return
        self._wakeup = wakeup
        ready: Sequence[int] = ()
        while now() < self._stop_at and not (self._session.closing and self._session.closing.done):
            try:
                self._drain_inbox()
                due = min(self._session.advance(), self._maintain_connection(ready), self._stop_at)
                self._connector.send(self._session.window.output)
                ready = () if self.relay.run() else self._wait_and_read(wakeup[0], due)
            except (OSError, ValueError) as error:
                self._disconnect(Unavailable(str(error)))
            except Exception as error:  # a bug or a malformed message, but renewals must continue
                self.notices.append(Notice(logging.ERROR, "unexpected error; reconnecting", error))
                self._disconnect(Unavailable(repr(error)))
        self._stop()

    def _stop(self) -> None:
        self._connector.close_connection()
        self._connector.search.stop()
        self.failover.dialer.close()
        self._close_wakeup()
        self._report_unfreed()
        self.stopped.settle()
        self._drain_inbox()
        self._give_up(Closed("the client was closed"))
        for request in self._releases.advance():
            request.fail(Closed("the client was closed"))
        for tries in self._tries:
            tries.fail(Closed("the client was closed"))
        self.relay.run()

    def _report_unfreed(self) -> None:
        finishes = self._finishes.take_all()
        if not finishes:
            return
        self.unfreed = list(dict.fromkeys(finish.ticket.name for finish in finishes))
        notice = Notice(logging.ERROR, stays_held(self.unfreed, UNCONFIRMED_AT_CLOSE))
        if self.is_exiting or self.stopped.waiters:  # a helper thread might not outlive the caller
            self.notices.append(notice)
        else:
            log_soon(self.notices, [notice])
        for finish in finishes:
            finish.fail(Closed(stays_held([finish.ticket.name], UNCONFIRMED_AT_CLOSE)))

    def _drain_inbox(self) -> None:
        while self._inbox:
            item = self._inbox.popleft()
            if not isinstance(item, Request):
                item()
            elif isinstance(item, Tries):
                self._inbox.extendleft(reversed(item.kept))
                self._tries.append(item)
            elif self.closed and isinstance(item, Acquire) and self.refuses(item):
                item.fail(Closed("the client was closed"))
            elif not (self._releases.pending and self._releases.defers(item)):
                self._submit(item)
        if self._releases.done:
            for request in self._releases.advance():
                self._submit(request)
        if self._tries:
            self._tries = advance_tries(self._tries, self._session)
        if self.unreferenced and not self.closed and self._is_idle():
            self.close(self.options.timeout)
        self._session.retention.is_closing = self.closed
        if self._close_timeout is not None and self.work.needs_wake:
            self.work.wake()
        # fault:python-close-releases-under-work not self.work -> True
        if self._close_timeout is not None and not self.work and not self._inbox:
            self._shut_down(self._close_timeout, awaits_finishes=True)
            self._close_timeout = None

    def _is_idle(self) -> bool:
        """Reads `handoffs` first, because a handoff submits its finish before it ends."""
        if self.handoffs or self._inbox or self._finishes.pending:
            return False
        return not (self._session.holds or self._session.detaches.pending)

    def _submit(self, request: Request) -> None:
        self._session.submit(request)
        if isinstance(request, Release) and request.is_background:
            self._releases.add(request)

    def _wait_and_read(self, wakeup: Socket, due: float) -> list[int]:
        """Returns the descriptors that were ready."""
        connection = self._connector.connection
        reading = [wakeup.fileno()]
        writing = []
        for other in self._connector.watched:
            descriptor = other.socket.fileno()
            reading.append(descriptor)
            if other.unsent:
                writing.append(descriptor)

        self._asleep = True  # before the inbox is checked, so that no wakeup is missed
        timeout = 0.0 if self._inbox else min(max(due - now(), 0), SLEEP_MAX)
        ready = wait_for_io(reading, writing, timeout)
        self._asleep = False
        if wakeup.fileno() in ready:
            wakeup.recv(_WAKEUP_READ_SIZE)
            if waker := self._waker:
                # Waking this thread cost the caller the GIL. Once it has that back, it runs until
                # it blocks, so the requests that follow share the first one's write and log entry.
                self._waker = None
                waker.acquire(True, _WAKER_WAIT_MAX)
        if connection is not None and connection.socket.fileno() in ready:
            self._receive(connection)
        return ready

    def _receive(self, connection: Connection) -> None:
        self._connector.received_at = now()
        for message in connection.receive():
            if not self._handle(message):
                return
        if connection.decoder.is_closed:
            raise ConnectionError("the node closed the connection")

    def _handle(self, message: Message) -> bool:
        """Handles a message, and returns whether the connection is still in use."""
        event = message.get("event")
        status = message.get("status")
        request = self._session.window.unanswered.get(message.get("id", 0))
        if event == "error":
            if error := self._connector.handle_error(message, self._session):
                self._disconnect(error)
            else:
                self._replace_session(LockLost("its cluster has ended"))
            return False
        if status == "seq_reused" or (status == "old_seq" and request is not None):
            # This precedes `ended`, which carries seq_reused. Send nothing more, because that could
            # release the other copy's locks.
            self._replace_session(LockLost("a copy of this process uses the same session"))
            return False
        if event == "ended":
            why = "its session expired, an operator ended it, or a new policy renamed this client"
            self._replace_session(LockLost(why))
            return False
        if event == "opened":
            self.has_connected = True
            self._connector.record_opened(message.get("cluster", self.cluster))
            if self.on_open and (notify := self.on_open()):
                notify(self.cluster)
        elif event == "members":
            self._connector.change_members(message.get("cluster", ""), message.get("members"))
        elif event == "obstacle":
            self._connector.change_obstacle(message.get("error", ""))
        elif event == "role":
            self._connector.change_role(Role.parse(message["role"]))
        elif request is not None and status == "retry":
            self._retries.record_refusal(request, message.get("error", ""))
        elif request is not None:
            self._connector.record_response(request, self._session.window)
        self._session.receive(message)
        return True

    def _maintain_connection(self, ready: Sequence[int]) -> float:
        """Replaces a missing, silent or inferior connection, and returns when to call it again."""
        connector = self._connector
        window = self._session.window
        due = connector.check_silence(window) if window.unanswered else inf
        search_at = connector.search_at
        if search_at == inf or now() < search_at:
            return min(due, search_at)
        if connector.improve(ready, self._wake):
            self._session.connected(self.cluster)
            due = 0
        elif not self.failover.has_outage_report:
            search = connector.search
            due = min(due, connector.dial_next(self._wake) if self._needs_node() else search.due)
        if self.failover.has_outage_report:
            self._handle_outage()
            return 0
        return due

    def _needs_node(self) -> bool:
        if self._connector.rank is not Rank.UNUSABLE or self._must_close():
            return True
        return bool(self._session.window.unanswered) and not self.is_ending

    def _must_close(self) -> bool:
        """Returns whether the cluster must be told something before the engine stops."""
        return bool(self._session.id or self._finishes.pending) or self._session.window.has_results

    def _disconnect(self, error: Error) -> None:
        self._connector.disconnect(error)
        self._handle_outage()

    def _handle_outage(self) -> None:
        failover = self.failover
        failover.has_outage_report = False
        has_timed_out = now() - failover.failing_since >= self.options.timeout
        if failover.should_warn():
            text = f"lockd is unavailable; waiting and retrying: {failover.describe()}"
            self.notices.append(Notice(logging.WARNING, text))
            self._retries.record_outage(text)
        rejection = self._connector.rejection(has_connected=self.has_connected)
        if rejection and now() >= self._session.lease.deadline():
            self._connector.search.stop()  # the next call reads the credentials again
            self._give_up(rejection)
        elif has_timed_out and not self.has_connected:
            self._give_up(Unavailable(failover.describe()), spares_waits=True)
        elif failover.is_down:
            self._fail_acquires(lambda a: a.deadline is None, Unavailable(failover.describe()))

    def _fail_acquires(self, matches: Callable[[Acquire], bool], error: Error) -> None:
        for request in [*self._session.waiting, *self._releases.deferred]:
            if isinstance(request, Acquire) and matches(request):
                request.fail(error)
                self._session.withdraw(request)

    def _give_up(self, error: Error, *, spares_waits: bool = False) -> None:
        for request in self._end_session(LockLost(str(error))):
            if spares_waits and isinstance(request, Acquire) and request.outlasts_outages:
                self._session.submit(request)
            else:
                request.fail(error)
        if not spares_waits:
            self._finishes.refuse_all(error)
        if self._stop_at < inf:
            self._shut_down(0)

    def _replace_session(self, loss: Error) -> None:
        """Continues the unfinished acquires, reads and reports in a new session."""
        self._session.revoke(loss)
        unfinished = self._end_session(loss)
        for request in unfinished:
            self._session.submit(request)
        if unfinished:
            self._retries.record_new_session(loss)
        if self._stop_at < inf:  # the old one was closing
            self._shut_down(inf)

    def _end_session(self, loss: Error) -> list[Request]:
        unfinished = self._session.end(loss)
        self._session = Session(
            self.options.session, self._finishes, partial(log_soon, self.notices)
        )
        self._connector.close_connection()
        self.failover.start_over()
        return unfinished

    def _stop_work(self, timeout: float) -> None:
        """Releases nothing, because work can rely on any of the client's grants."""
        self._close_timeout = timeout
        self.work.needs_wake = True
        if self.work or self._releases.deferred:  # otherwise the session's end is enough
            self._fail_acquires(self.refuses, Closed("the client was closed"))

    def _exit(self, timeout: float, exiting: ThreadRef) -> None:
        """Daemon threads and later exit handlers continue until the process ends."""
        threads = {hold.thread() for hold in self._session.holds.values() if hold.thread}
        keeps_locks = bool(self.work or threads - {None, exiting()})
        self._shut_down(timeout, keeps_locks=keeps_locks, awaits_finishes=True)

    def _shut_down(
        self, timeout: float, *, keeps_locks: bool = False, awaits_finishes: bool = False
    ) -> None:
        self.is_ending = True
        if self._session.closing is None:
            self._session.close(keeps_locks=keeps_locks)
        if awaits_finishes and self._finishes.pending:
            limit = self.finish_timeout
            # fault:python-exit-ignores-finish limit -> 0
            timeout = max(limit, timeout if self._session.window.has_results else 0)
            self._finishes.last_attempt_at = now() + max(limit - _CLOSE_RESERVE, limit / 2)
        if not self._must_close() and self._connector.connection is None:
            timeout = 0
        self._stop_at = min(self._stop_at, now() + timeout)

    def _close_wakeup(self) -> None:
        for socket in self._wakeup or ():
            socket.close()
