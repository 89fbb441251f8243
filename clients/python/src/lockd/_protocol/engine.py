"""The thread that owns a client's session and its connection."""

from __future__ import annotations

import json
import logging
import os
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import NamedTuple

from .._native import Socket, new_mutex, now, socket_pair, start_thread, wait_for_io
from ..errors import Error, LockLost, Unavailable
from .connection import Connection
from .dialer import Dialer, TimedOut, find_leader, survey
from .expiry import CertificateWatch
from .failover import Failover
from .lease import Hold
from .messages import Message, error_for
from .promise import Promise
from .relay import Relay
from .requests import Acquire, Request
from .session import Session, SessionOptions
from .spec import Spec

SLEEP_MAX = 1.0
"""Every wait is split into steps of this many seconds, because timers stop in system sleep."""

_ROUNDS_BEFORE_WARNING = 10
_NOTICES_MAX = 10
_WAKEUP_READ_SIZE = 4096


@dataclass(frozen=True)
class EngineOptions:
    dialer: Dialer
    session: SessionOptions
    timeout: float  # for the first connection, and for a response


class Notice(NamedTuple):
    """A log record. Callers emit it, because a handler can block, or need a green thread."""

    level: int
    text: str
    error: Exception | None = None


class Engine:
    """Runs a session on its own thread, and dials on short-lived helper threads.

    Callers and helpers pass it work through the inbox. That takes no mutex, so the public methods
    are safe in a signal handler, in a finalizer and after a KeyboardInterrupt at any point.
    """

    def __init__(self, options: EngineOptions, cluster: str) -> None:
        self.options = options
        self.pid = os.getpid()  # the only process that can use it
        self.cluster = cluster  # its ID, once known; it outlives sessions
        self.closed = False
        self.unreferenced = False  # the application has dropped the client
        self.has_connected = False
        self.stopped = Promise()
        self.relay = Relay()
        self.notices: deque[Notice] = deque(maxlen=_NOTICES_MAX)
        self._inbox: deque[Request | Callable[[], None]] = deque()
        self._started = new_mutex()  # locked by the thread that runs the engine
        self._wakeup: tuple[Socket, Socket] | None = None
        self._asleep = False
        notices = self.notices  # avoids a reference cycle
        self._certificate = CertificateWatch(
            options.dialer, lambda text: notices.append(Notice(logging.WARNING, text))
        )

        # Only the engine's thread changes the fields below.
        self.failover = Failover(options.dialer.endpoints, options.session.ttl)
        self._session = Session(options.session)
        self._connection: Connection | None = None
        self._endpoint = ""  # of the connection
        self._connected_at = 0.0
        self._overdue = 0  # the id of the request for which the connection is being replaced
        self._dialing = False
        self._partial_line = b""
        self._stop_at = inf

    @property
    def is_running(self) -> bool:
        return self._started.locked() and not self.stopped.done

    def holds(self, spec: Spec) -> list[Hold]:
        """Returns the valid grants that callers have acquired with an equal spec."""
        return [
            hold
            for hold in self._session.holds.copy().values()
            if hold.spec.fields == spec.fields and hold.is_delivered and hold.remaining()
        ]

    def submit(self, request: Request) -> None:
        self._post(request)

    def withdraw(self, acquire: Acquire) -> None:
        """Undoes an acquire, even one that has been granted or was never submitted."""
        self._post(lambda: self._session.withdraw(acquire))

    def close(self, timeout: float) -> None:
        """Ends the session, and settles `stopped` within `timeout` seconds."""
        self.closed = True
        if self._started.acquire(blocking=False):  # no thread has started, and now none can
            self._shut_down(0)
            self._stop()
        else:
            self._post(partial(self._shut_down, timeout))

    def disown(self) -> None:
        """In a forked child, closes the parent's sockets, so that nodes see the parent exit."""
        self.pid = 0  # in a new PID namespace, the child can have its parent's PID
        self._session.lease.pid = 0
        self._close_sockets()

    def _post(self, item: Request | Callable[[], None]) -> None:
        if self.stopped.done or self.pid != os.getpid():
            return
        self._inbox.append(item)
        if not self._started.locked():
            start_thread(partial(self._run, socket_pair()))
        elif self._asleep and self._wakeup is not None:
            self._asleep = False
            with suppress(OSError):  # a full buffer wakes the thread too
                self._wakeup[1].send(b"!")

    def _run(self, wakeup: tuple[Socket, Socket]) -> None:
        # The caller does not take this mutex, because a signal could interrupt it afterward.
        if not self._started.acquire(blocking=False):
            for socket in wakeup:
                socket.close()
            return
        self._wakeup = wakeup
        while now() < self._stop_at and not (self._session.closing and self._session.closing.done):
            try:
                self._drain_inbox()
                due = min(self._session.advance(), self._maintain_connection(), self._stop_at)
                self._write()
                self._certificate.poll(self._endpoint)
                if not self.relay.run():
                    self._wait_and_read(wakeup[0], due)
            except (OSError, ValueError) as error:
                self._disconnect(Unavailable(str(error)))
            except Exception as error:  # a bug or a malformed message, but renewals must continue
                self.notices.append(Notice(logging.ERROR, "unexpected error; reconnecting", error))
                self._disconnect(Unavailable(repr(error)))
        self._stop()

    def _stop(self) -> None:
        self._close_sockets()
        self.stopped.settle()
        self._drain_inbox()
        self._give_up(Unavailable("the client was closed"))
        self.relay.run()

    def _drain_inbox(self) -> None:
        while self._inbox:
            item = self._inbox.popleft()
            if isinstance(item, Request):
                self._session.submit(item)
            else:
                item()
        if self.unreferenced and not self._session.holds:
            self.closed = True
            self._shut_down(self.options.timeout)

    def _write(self) -> None:
        if self._connection is None:
            return
        output = self._session.window.output
        if output:
            self._connection.write(output)
            output.clear()
        self._connection.flush()

    def _wait_and_read(self, wakeup: Socket, due: float) -> None:
        connection = self._connection
        reading = [wakeup.fileno()]
        writing = []
        if connection is not None:
            reading.append(connection.socket.fileno())
            if connection.unsent:
                writing.append(connection.socket.fileno())

        self._asleep = True  # before the inbox is checked, so that no wakeup is missed
        timeout = 0.0 if self._inbox else min(max(due - now(), 0), SLEEP_MAX)
        ready = wait_for_io(reading, writing, timeout)
        self._asleep = False
        if wakeup.fileno() in ready:
            wakeup.recv(_WAKEUP_READ_SIZE)
        if connection is not None and connection.socket.fileno() in ready:
            self._receive(connection.read())

    def _receive(self, data: bytes) -> None:
        lines, _, self._partial_line = (self._partial_line + data).rpartition(b"\n")
        # Decoding them as one array halves the cost of a line.
        for message in json.loads("[" + lines.decode().replace("\n", ",") + "]"):
            if not self._handle(message):
                break

    def _handle(self, message: Message) -> bool:
        """Handles a message, and returns whether the connection is still in use."""
        event = message.get("event")
        status = message.get("status")
        request = self._session.window.unanswered.get(message.get("id", 0))
        if event == "error":
            self._disconnect(error_for(message["status"], message["error"]))
            return False
        if status == "seq_reused" or (status == "old_seq" and request is not None):
            # This precedes `ended`, which carries seq_reused. Send nothing more, because that could
            # release the other copy's locks.
            self._replace_session(LockLost("a copy of this process uses the same session"))
            return False
        if event == "ended":
            self._replace_session(LockLost("its session expired, or an operator ended it"))
            return False
        if event == "opened":
            self.has_connected = True
            self.cluster = message.get("cluster", self.cluster)
            self._connected_at = now()  # restart the timeout: opening has used one commit
        elif request is not None and status != "retry":
            self.failover.record_response(request.sent)
            self._review_connection(request, message)
        self._session.receive(message)
        return True

    def _maintain_connection(self) -> float:
        """Replaces a missing or silent connection, and returns when to call it again."""
        window = self._session.window
        if not self._needs_connection():
            if not window.unanswered or not self.options.dialer.can_hang:
                return inf
            oldest = window.unanswered[window.mark]
            deadline = max(oldest.sent, self._connected_at) + self.failover.timeout
            if now() < deadline:
                return deadline
            # It stays in use until there is another, because the whole network might be slow.
            self._overdue = oldest.id
            self._record_failure(TimedOut("timed out"))

        if self._dialing or not (self._must_close() or (window.unanswered and not self.closed)):
            return inf
        if now() < self.failover.dial_at:
            return self.failover.dial_at
        self.failover.failing_since = min(self.failover.failing_since, now())
        # On another thread, so that grants expire on time meanwhile.
        start_thread(partial(self._dial, self.failover.endpoint, self.failover.timeout))
        self._dialing = True
        return inf

    def _must_close(self) -> bool:
        """Returns whether the cluster must be told something before the engine stops."""
        return bool(self._session.id) or self._session.has_results

    def _needs_connection(self) -> bool:
        return self._connection is None or self._overdue > 0

    def _review_connection(self, request: Request, response: Message) -> None:
        """Keeps a connection that was only slow, and looks for the leader if it is a follower's."""
        if not self._overdue:
            if response.get("follower") and (others := self.failover.begin_search()):
                start_thread(partial(self._search, others))
        elif request.id == self._overdue or self._overdue not in self._session.window.unanswered:
            self._overdue = 0
            self._connected_at = now()  # restart the timeout, because later requests are as slow
            self.failover.select(self._endpoint)

    def _search(self, endpoints: list[str]) -> None:
        found = find_leader(self.options.dialer, endpoints, self.cluster, self.failover.timeout)
        if found is not None:
            self._post(partial(self._found_leader, *found))
            if self.stopped.done:
                found[1].close()

    def _found_leader(self, endpoint: str, connection: Connection) -> None:
        if self._session.id and self._session.closing is None:
            self._connect(endpoint, connection)
        else:
            connection.close()

    def _dial(self, endpoint: str, timeout: float) -> None:
        connection = None
        try:
            self._certificate.before_dial()
            connection = self.options.dialer.dial(endpoint, timeout)
            if not self.cluster:
                self.cluster = self._choose_cluster(endpoint, connection.cluster)
        except Exception as error:  # the engine waits for an outcome
            if connection is not None:
                connection.close()
            failure = error if isinstance(error, Error) else Unavailable(str(error))
            self._post(partial(self._dial_failed, failure))
        else:
            self._post(partial(self._dialed, endpoint, connection))
            if self.stopped.done:
                connection.close()

    def _choose_cluster(self, endpoint: str, cluster: str) -> str:
        """Returns the lowest endpoint's cluster, which all clients with these endpoints choose."""
        clusters = survey(self.options.dialer, set(self.options.dialer.endpoints) - {endpoint})
        if cluster:
            clusters[endpoint] = cluster
        if len(set(clusters.values())) > 1:
            text = (
                "the endpoints belong to different clusters, which would grant the same locks: "
                f"{dict(sorted(clusters.items()))}. Using only the first; remove the others"
            )
            self.notices.append(Notice(logging.ERROR, text))
        return clusters[min(clusters)] if clusters else ""

    def _dialed(self, endpoint: str, connection: Connection) -> None:
        self._dialing = False
        if self._needs_connection() and not self.stopped.done:
            self._connect(endpoint, connection)
        else:
            connection.close()

    def _connect(self, endpoint: str, connection: Connection) -> None:
        self._close_connection()
        self.failover.select(endpoint)
        self._endpoint = endpoint
        self._connection = connection
        self._connected_at = now()
        self._partial_line = b""
        self._session.connected(self.cluster)

    def _dial_failed(self, error: Error) -> None:
        self._dialing = False
        if self._needs_connection():
            self._record_failure(error)

    def _disconnect(self, error: Error) -> None:
        is_recorded = self._overdue > 0
        self._close_connection()
        if not is_recorded:
            self._record_failure(error)

    def _record_failure(self, error: Error) -> None:
        failover = self.failover
        if not failover.record_failure(error):
            return
        if failover.failed_rounds == _ROUNDS_BEFORE_WARNING:
            text = f"lockd is unavailable; retrying: {failover.describe()}"
            self.notices.append(Notice(logging.WARNING, text))
        if failover.is_rejected() and now() >= self._session.lease.deadline():
            self._give_up(type(error)(failover.describe()))
        elif not self.has_connected and now() - failover.failing_since >= self.options.timeout:
            self._give_up(Unavailable(failover.describe()))

    def _give_up(self, error: Error) -> None:
        for request in self._end_session(LockLost(str(error))):
            request.fail(error)
        if self._stop_at < inf:
            self._shut_down(0)

    def _replace_session(self, loss: Error) -> None:
        """Continues the unfinished acquires, reads and reports in a new session."""
        for request in self._end_session(loss):
            self._session.submit(request)
        if self._stop_at < inf:  # the old one was closing
            self._shut_down(inf)

    def _end_session(self, loss: Error) -> list[Request]:
        unfinished = self._session.end(loss)
        self._session = Session(self.options.session)
        self._close_connection()
        self.failover.dial_at = 0
        self.failover.failing_since = inf
        return unfinished

    def _shut_down(self, timeout: float) -> None:
        if self._session.closing is None:
            self._session.close()
        if not self._must_close() and self._connection is None:
            timeout = 0
        self._stop_at = min(self._stop_at, now() + timeout)

    def _close_connection(self) -> None:
        self._overdue = 0
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _close_sockets(self) -> None:
        self._close_connection()
        for socket in self._wakeup or ():
            socket.close()
