"""Keeps a connection to the best node, and replaces it when it fails or stays silent."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from logging import WARNING
from math import inf

from .._native import now
from ..errors import Error
from .addresses import Directory
from .connection import Connection, Role
from .credentials import CredentialCache
from .dialer import Dialer
from .expiry import CertificateWatch
from .failover import Failover
from .requests import Request
from .round import Round, RoundContext
from .window import Window


class Link:
    """Only the engine's thread changes it."""

    def __init__(
        self, dialer: Dialer, ttl: float, cluster: str, log: Callable[[int, str], None]
    ) -> None:
        self.cluster = cluster  # its ID, once known; it outlives sessions
        self.connection: Connection | None = None
        self.round: Round | None = None
        self.failover = Failover(Directory(dialer.endpoints, dialer.look_up), ttl)
        self._certificate = CertificateWatch(dialer, partial(log, WARNING))
        read = self._certificate.read_credentials if dialer.files else None
        credentials = CredentialCache(read, partial(log, WARNING))
        self._context = RoundContext(dialer, self.failover, credentials, log)
        self._connected_at = 0.0
        self._overdue = 0  # the id of the request for which the connection is being replaced

    @property
    def watched(self) -> list[Connection]:
        """The connections whose sockets the engine must wait for."""
        watched = [] if self.connection is None else [self.connection]
        if self.round is not None:
            watched += [dial.connection for dial in self.round.dials]
        return watched

    def send(self, output: bytearray) -> None:
        """Moves a window's output to the connection, if there is one."""
        connection = self.connection
        if connection is None:
            return
        if output:
            connection.send(output)
            output.clear()
        connection.flush()
        self._certificate.poll(connection.address)

    def response_deadline(self, window: Window) -> float:
        """Returns when the oldest request becomes overdue. The window must have one."""
        if self.connection is None or self._overdue or not self._context.dialer.can_hang:
            return inf
        return self._waiting_since(window) + self.failover.request_timeout

    def successor_search_at(self, window: Window) -> float:
        """Returns when a leader's client looks for another leader."""
        if not window.unanswered or not self._context.dialer.can_hang:
            return inf
        return self.failover.successor_search_at(self._waiting_since(window))

    def time_out(self, window: Window) -> None:
        """The connection stays in use until there is another, because the network might be slow."""
        if self.connection is not None:
            self.failover.record_overdue(self.connection.address)
        self._overdue = window.mark
        self._cancel_round()

    def restart_timeout(self) -> None:
        self._connected_at = now()

    def record_response(self, request: Request, window: Window) -> None:
        """Keeps a connection that was only slow."""
        self.failover.record_response(request.sent)
        if self._overdue and (
            request.id == self._overdue or self._overdue not in window.unanswered
        ):
            self._overdue = 0
            if self.connection is not None:
                self.failover.acquit(self.connection.address)
            self._cancel_round()
            self.restart_timeout()  # later requests are as slow

    def change_role(self, role: Role) -> None:
        if self.connection is not None:
            self.connection.role = role
        self.failover.record_role(role)
        if not role.can_serve and not self._overdue:
            self._cancel_round()  # it has rejected nodes that are better now

    @property
    def working(self) -> Connection | None:
        """The connection, unless it must be replaced."""
        return None if self._overdue else self.connection

    def start_round(self, wake: Callable[[], None]) -> Round:
        """Helper threads call `wake` once they have addresses or credentials for it."""
        self.failover.failing_since = min(self.failover.failing_since, now())
        if self.working is not None and self.working.role is Role.LEADER:
            self.failover.record_slowness()
        self.failover.directory.refresh(wake)
        self._context.credentials.refresh(wake)
        self.round = Round(self._context, self.cluster, self.working)
        return self.round

    def finish_round(self, finished: Round) -> bool:
        """Returns whether the round has replaced the connection."""
        best = finished.finish()
        self.round = None
        self.cluster = finished.cluster
        if best is not None:
            self.connect(best)
        elif finished.has_timed_out:
            self.failover.double_timeout()
        if self.working is not None:
            self.failover.record_search(self.working.role, is_fruitless=best is None)
        return best is not None

    def connect(self, connection: Connection) -> None:
        self.close()
        self.connection = connection
        self.restart_timeout()

    def disconnect(self, error: Error) -> None:
        if self.working is not None:
            self.failover.record_failure(self.working.address, error)
        if not self._overdue:  # otherwise the round is already replacing this connection
            self._cancel_round()
        self._close_connection()

    def close(self) -> None:
        self._cancel_round()
        self._close_connection()

    def disown(self) -> None:
        """In a forked child, closes the sockets without a close frame, which is the parent's."""
        if self.connection is not None:
            self.connection.socket.close()
        for connection in self.round.connections if self.round else ():
            connection.socket.close()
        self.connection = None
        self.round = None

    def _waiting_since(self, window: Window) -> float:
        oldest = next(iter(window.unanswered.values()))
        return max(oldest.sent, self._connected_at)

    def _close_connection(self) -> None:
        self._overdue = 0
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def _cancel_round(self) -> None:
        if self.round is not None:
            self.round.cancel()
            self.round = None
