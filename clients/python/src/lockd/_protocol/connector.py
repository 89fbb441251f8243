"""Keeps a connection to a node that can serve, and replaces it when it fails or stays silent."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from logging import WARNING
from math import inf

from .._native import now
from ..errors import Error
from .addresses import parse_members
from .connection import Connection, Role
from .credentials import CredentialCache
from .dialer import Dialer, TimedOut
from .expiry import CertificateWatch
from .failover import SEARCH_PAUSE, Failover, random
from .fleet import Membership
from .messages import Message, error_for
from .requests import Request
from .search import Rank, Search
from .session import Session
from .window import Window

# All in seconds.
_SILENCE = 0.45  # before a ping, and after it; by then, a hung leader usually has a successor
_REQUEST_LIMIT_MIN = 4.0  # opening takes two commits, which slow disks stretch
_SLOW_MEMORY = 20.0  # even an overloaded node responds promptly now and then
_MOVE_DELAYS = (10.0, 60.0)  # at a follower; they spread the handshakes that a new leader gets

_BUSY_RESPONSES = 100  # forwarding this many costs more than a handshake
# The factor of the timeouts, by how many connections have timed out since the cluster was fast.
# One can be a hung node, but more suggest that the whole cluster is slow.
_BACKOFF_FACTORS = (1, 1, 2, 4, 8, 16)


class Connector:
    """Only the engine's thread changes it."""

    def __init__(
        self, dialer: Dialer, ttl: float, cluster: str, log: Callable[[int, str], None]
    ) -> None:
        self.connection: Connection | None = None
        dialer = dialer.for_engine(partial(log, WARNING))
        self.failover = Failover(dialer, ttl)
        self._certificate = CertificateWatch(dialer, partial(log, WARNING))
        read = self._certificate.read_credentials if dialer.files else None
        credentials = CredentialCache(read, partial(log, WARNING))
        self.search = Search(dialer, self.failover, credentials, log)
        self.search.cluster = cluster
        self.fleet = self.search.fleet
        self.fleet.is_pinned = bool(cluster)
        self.search_at = 0.0  # from when it looks for a better connection
        self.received_at = 0.0  # any bytes
        self._can_hang = not dialer.is_fake
        self._request_limit = max(ttl / 3, _REQUEST_LIMIT_MIN)
        self._lease_limit = min(ttl * 2 / 5, self._request_limit)  # the lease outlasts a hung node
        self._limit = self._lease_limit  # of the doubled times
        self._timeouts = 0
        self._slow_at = 0.0
        self._passed_deadline = 0.0
        self._timed_from = 0.0  # no request's timeout starts earlier
        self._is_open = False  # a node reads no ping while it executes `open`
        self._pinged_at = 0.0
        self._reported_at = 0.0  # that the node has no leader
        self._timed_out_id = 0  # the id of the request for which the connection is being replaced
        self._responses_until_move = 0

    @property
    def watched(self) -> list[Connection]:
        """The connections whose sockets the engine must wait for."""
        watched = [] if self.connection is None else [self.connection]
        if self.search.dials:
            watched += [dial.connection for dial in self.search.dials.values()]
        return watched

    @property
    def rank(self) -> Rank:
        if self.connection is None or self._timed_out_id:
            return Rank.UNUSABLE
        return Rank.of(self.connection)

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

    def check_silence(self, window: Window) -> float:
        """Pings, or times out the window's oldest request. Returns when to call it again."""
        connection = self.connection
        if connection is None or self._timed_out_id or not self._can_hang:
            return inf
        waiting_since = max(next(iter(window.unanswered.values())).sent, self._timed_from)
        quiet_since = max(waiting_since, self.received_at)
        silence = self._with_backoff(_SILENCE, self._limit / 2)
        silence_end = max(quiet_since, self._pinged_at) + silence if self._is_open else inf
        timeout = self._with_backoff(self.failover.first_timeout, self._limit)
        due = min(silence_end, max(waiting_since, self._reported_at) + timeout)
        if now() < due:
            return due
        if due != self._passed_deadline:
            self._passed_deadline = due  # read the socket first: this process might have stalled
        elif due == silence_end and self._pinged_at <= quiet_since:
            connection.ping()
            self._pinged_at = now()
        elif due < silence_end and connection.role is Role.LEADERLESS:
            # An outage, but no reason to move to a node that has no leader either.
            self._reported_at = now()
            self.failover.record_error(connection.address, TimedOut("the node has no leader"))
            self.failover.report_outage()
        else:  # it stays in use until there is another, because the network might be slow
            self._timed_out_id = window.mark
            self._timeouts = min(self._timeouts + 1, len(_BACKOFF_FACTORS) - 1)
            self._slow_at = now()
            self._limit = self._request_limit
            is_silent = due == silence_end or self.received_at <= waiting_since
            self.failover.record_timeout(connection, is_silent=is_silent and self._is_open)
            self._begin_search()
        return 0

    def improve(self, ready: Sequence[int], wake: Callable[[], None]) -> bool:
        """Continues the dials, and returns whether one has replaced the connection.

        Helper threads call `wake` once they have addresses or credentials.
        """
        if self._timed_out_id and self.search.lacks_descriptor:
            self.close_connection()
        better = self.search.advance(self.connection, self.rank, ready, wake)
        if better is not None:
            self.connect(better)
        return better is not None

    def dial_next(self, wake: Callable[[], None]) -> float:
        """Follows `improve`, and returns when to call both again."""
        search = self.search
        if self.rank.can_serve and not search.is_optional:
            return search.due  # the dials continue until the node has responded
        self.failover.failing_since = min(self.failover.failing_since, now())
        is_postponed = search.is_optional and _BACKOFF_FACTORS[self._timeouts] > 1
        due = inf if is_postponed else min(search.dial_next(wake), search.due)
        if due == inf and search.is_optional:  # the move must wait, or has found no leader
            self._end_search()
            self._responses_until_move = 0
        return due

    def handle_error(self, event: Message, session: Session) -> Error | None:
        """Returns why the node refuses, or None if the client has joined its cluster instead."""
        connection = self.connection
        if event["status"] == "wrong_cluster" and connection is not None:
            node = Membership(connection.cluster, connection.fleet)
            if self.fleet.includes(node):
                error = self.fleet.join(node, self.search.cluster, session)
                if error is None:
                    self.search.cluster = node.cluster
                return error
        return error_for(event["status"], event["error"])

    def record_opened(self, cluster: str) -> None:
        self.fleet.start_over()
        self.search.cluster = cluster
        if self.connection is not None:  # its cluster might have replaced the client's
            self.search.learn(self.connection)
        self._is_open = True
        self._timed_from = now()  # opening has used one commit

    def record_response(self, request: Request, window: Window) -> None:
        self.failover.record_response(self.connection)
        if self._timeouts and request.id == window.mark:  # or an older one is still slow
            took = now() - request.sent
            if took < self._lease_limit:  # otherwise every request would time out
                self._limit = self._lease_limit
            if took >= min(_SILENCE, self.failover.first_timeout / 2):
                self._slow_at = now()
            elif now() - self._slow_at >= _SLOW_MEMORY:
                self._timeouts = 0
        if not self.search.is_optional:
            if request.id == self._timed_out_id or self._timed_out_id not in window.unanswered:
                self._mark_healthy()
        elif self._responses_until_move:
            self._responses_until_move -= 1
            if not self._responses_until_move:
                self.search_at = 0

    def change_members(self, cluster: str, members: object) -> None:
        if self.connection is not None:
            self.connection.cluster = cluster
            self.connection.members = parse_members(members)
            self.search.learn(self.connection)

    def change_obstacle(self, obstacle: str) -> None:
        if self.connection is not None:
            self.connection.obstacle = obstacle
            self.failover.record_obstacle(self.connection.address, obstacle)

    def rejection(self, *, has_connected: bool) -> Error | None:
        """Returns why no address will serve the client. A member that has accepted it might."""
        if self.connection is not None and self.connection.address.is_learned:
            return None
        return self.failover.rejection(has_connected=has_connected)

    def change_role(self, role: Role) -> None:
        if self.connection is None:
            return
        if Role.LEADERLESS in (role, self.connection.role):  # which explains a missing response
            self._timed_out_id = 0
            self._timed_from = now()
        self.connection.role = role
        self._await_election(self.connection)
        if not role.can_serve or not self.search.is_optional:
            self._begin_search()
        elif role is Role.LEADER or not self.search.dials:  # otherwise a move continues
            self._end_search()

    def connect(self, connection: Connection) -> None:
        self._replace(connection)
        self._await_election(connection)
        self._timed_from = now()

    def disconnect(self, error: Error) -> None:
        if self.connection is None:  # the search itself has failed, and must not spin
            self.search.stop()
            self.failover.pause_search()
        else:
            if not self._timed_out_id:
                self.failover.record_failure(self.connection.address, error)
            if not self.search.is_optional:
                self.failover.pause(self.connection.address)
            self.close_connection()
        self.failover.report_outage()

    def close_connection(self) -> None:
        """The dials continue."""
        self._replace(None)

    def disown(self) -> None:
        """In a forked child, closes the sockets without a close frame, which is the parent's."""
        if self.connection is not None:
            self.connection.socket.close()
        for connection in self.search.connections:
            connection.socket.close()
        self.connection = None
        self.search.forget()
        self.failover.dialer.disown()

    def _with_backoff(self, first: float, limit: float, at_least: float = 0) -> float:
        """Lengthens a time for a slow cluster. The limit never shortens it."""
        return max(first, min(max(first * _BACKOFF_FACTORS[self._timeouts], at_least), limit))

    def _await_election(self, connection: Connection) -> None:
        if connection.role is Role.LEADERLESS:  # an election might end before another dial would
            wait = self._with_backoff(SEARCH_PAUSE, self._lease_limit / 2, connection.dial_seconds)
            self.failover.pause_search(wait)

    def _replace(self, connection: Connection | None) -> None:
        if self.connection is not None:
            self.connection.close()
        self.connection = connection
        self._is_open = False
        self._timed_out_id = 0
        self._begin_search()

    def _mark_healthy(self) -> None:
        """Keeps a connection that was only slow, or whose address had failed before."""
        if self._timed_out_id:
            self._timed_out_id = 0
            self._timed_from = now()  # later requests are as slow
        if self.connection is not None:
            self.connection.is_unverified = False
            self.failover.clear_failure(self.connection.address)
        if self.rank.can_serve:
            self._end_search()

    def _end_search(self) -> None:
        """Ends the search, because a node serves the client."""
        self.search.stop()
        self.search.is_optional = True
        self.failover.reset_pauses()
        is_follower = self.rank is Rank.FOLLOWER
        self.search_at = now() + random.uniform(*_MOVE_DELAYS) if is_follower else inf
        self._responses_until_move = _BUSY_RESPONSES if is_follower else 0

    def _begin_search(self) -> None:
        self.search.is_optional = False
        self.search_at = 0
        if self.rank is Rank.UNUSABLE:
            self.failover.resume_search()
