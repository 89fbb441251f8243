"""Remembers how each address has failed, and decides when to dial and how long to wait."""

from __future__ import annotations

from math import inf
from random import SystemRandom

from .._native import now
from ..errors import Error, Unavailable, Unsupported
from .addresses import Address, Directory
from .connection import Role
from .dialer import NoDescriptor, NotLockd, Refused, TimedOut

# All in seconds.
_TIMEOUT_MIN = 0.25
_FIRST_TIMEOUT_MAX = 2.0
_TIMEOUT_MAX = 16.0
_REQUEST_LIMIT_MIN = 4.0  # opening takes two commits, which slow disks stretch
_GRACE_MAX = 0.5
_PAUSE_PER_SETBACK = 0.02
_PAUSE_MAX = 0.4
_SUSPICION = 10.0
_SUCCESSION = 0.9  # by then, a silent leader usually has a successor
_SLOW_MEMORY = 15.0  # longer than the time between two renewals
_QUIET_OUTAGE = 1.0  # a failover is shorter, and is not worth a warning
_RESTART_MAX = 2.5  # a try outlasts a quick restart, and fails within another pause
# The first and the longest pause between optional rounds, for the roles that have any.
_SEARCH_PAUSES = {
    Role.FOLLOWER: (10.0, 60.0),
    Role.DRAINING: (1.0, 30.0),
    Role.LEADERLESS: (0.25, 4.0),
}

random = SystemRandom()
"""The shared generator belongs to the application, which might seed all its processes alike."""


class Failover:
    """A setback is a round without a connection, or a connection that has failed or timed out."""

    def __init__(self, directory: Directory, ttl: float) -> None:
        self.directory = directory
        self.dial_at = 0.0  # the earliest time for a required round
        self.search_at = dict.fromkeys(Role, inf) | dict.fromkeys(_SEARCH_PAUSES, 0.0)
        """The earliest time for an optional round, by the current node's role."""
        self.failing_since = inf
        self._refused_since = inf  # by every address
        self._warn_at = inf
        self.setbacks = 0  # since the last response
        self._first_timeout = min(max(ttl / 6, _TIMEOUT_MIN), _FIRST_TIMEOUT_MAX)
        self.timeout = self._first_timeout
        """How long a node has to respond. If all time out, the cluster might just be slow."""
        self._errors: dict[Address, Error] = {}  # since the last response
        self._suspects: dict[Address, float] = {}  # each until a time
        self._request_limit = max(ttl / 3, _REQUEST_LIMIT_MIN)
        self._searches = 0  # since the node or its role has changed
        self._role = Role.FOLLOWER  # of the latest node
        self._slow_until = 0.0

    @property
    def grace(self) -> float:
        """How long a round that has a connection waits for a better one."""
        return min(self._first_timeout / 2, _GRACE_MAX)

    @property
    def request_timeout(self) -> float:
        """It grows less than a dial's, because a hung node would otherwise outlast the lease."""
        return min(self.timeout, self._request_limit)

    @property
    def is_down(self) -> bool:
        """Whether every address keeps refusing connections, which no election explains."""
        return now() - self._refused_since >= _RESTART_MAX

    def start_over(self) -> None:
        """Lets a new session dial immediately, and gives it the whole timeout."""
        self.dial_at = 0
        self.failing_since = inf

    def double_timeout(self) -> None:
        self.timeout = min(2 * self.timeout, _TIMEOUT_MAX)

    def acquit(self, address: Address) -> None:
        self._suspects.pop(address, None)

    def suspicion(self, address: Address) -> float:
        """Returns 0 unless the address has failed recently, and more for a later failure."""
        end = self._suspects.get(address, 0)
        return end if now() < end else 0

    def successor_search_at(self, sent: float) -> float:
        """Returns when a leader's silence about a request is a reason to look for another.

        It is none in a slow cluster, whose leader might have a second address to move to.
        """
        return inf if sent < self._slow_until else sent + _SUCCESSION

    def record_slowness(self) -> None:
        self._slow_until = now() + _SLOW_MEMORY

    def record_role(self, role: Role) -> None:
        """Notes a change of role. All of a node's clients learn of it together, so they spread."""
        self._searches = 0
        self._role = role
        if role is Role.LEADERLESS:
            self._postpone_search(role, 0)  # an election might end first
        elif role in _SEARCH_PAUSES:
            soon = now() + random.uniform(0, _SEARCH_PAUSES[role][0] / 10)
            earliest = 0 if role is Role.DRAINING else self.search_at[role]
            self.search_at[role] = max(earliest, soon)

    def record_search(self, role: Role, *, is_fruitless: bool) -> None:
        """Notes that a round has left the client at a node with the given role."""
        is_fruitless |= role is self._role is Role.LEADERLESS
        self._role = role
        self._searches = min(self._searches + 1, 6) if is_fruitless else 0
        self._postpone_search(role, max(self._searches - 1, 0))

    def record_response(self, sent: float) -> None:
        if self.setbacks or self._errors:
            self.setbacks = 0
            self._errors = {}
            self._refused_since = inf
        took = now() - sent
        if took >= _SUCCESSION:
            self.record_slowness()
        if took < self._first_timeout / 2:
            self.timeout = self._first_timeout

    def record_overdue(self, address: Address) -> None:
        """Notes that a request has timed out, and waits longer if moving on cannot help."""
        is_repeat = isinstance(self._errors.get(address), TimedOut)
        self.record_failure(address, TimedOut("timed out"))
        if is_repeat or all(other in self._errors for other in self.directory.addresses):
            self.double_timeout()

    def record_failure(self, address: Address, error: Error) -> None:
        self._suspects = {other: end for other, end in self._suspects.items() if now() < end}
        if not isinstance(error, NoDescriptor):  # otherwise a hung node would be dialed first
            self._suspects[address] = now() + _SUSPICION
        self._errors[address] = error
        if isinstance(error, TimedOut):
            self._postpone_search(Role.FOLLOWER, 0)  # that node might be the leader

    def record_setback(self) -> None:
        self.dial_at = now() + _jitter(min(_PAUSE_PER_SETBACK * self.setbacks, _PAUSE_MAX))
        if not self.setbacks:
            self._warn_at = now() + _QUIET_OUTAGE
        self.setbacks += 1
        kinds = {type(self._errors.get(address)) for address in self.directory.addresses}
        self._refused_since = min(self._refused_since, now()) if kinds == {Refused} else inf

    def should_warn(self) -> bool:
        """Returns True after one of the setbacks of an outage."""
        if now() < self._warn_at:
            return False
        self._warn_at = inf
        return True

    def rejection(self, *, has_connected: bool) -> Error | None:
        """Returns an error if every address has failed, and none of them only temporarily."""
        # If the endpoints have worked before, a proxy is probably being reconfigured.
        temporary = (Unavailable, NotLockd) if has_connected else Unavailable
        errors = [self._errors.get(address) for address in self.directory.addresses]
        errors += self.directory.unresolved.values()
        final = [error for error in errors if error and not isinstance(error, temporary)]
        if len(final) < len(errors):
            return None
        # A node's reason is more useful than another server's 404.
        public_class = next((type(e) for e in final if not isinstance(e, NotLockd)), Unsupported)
        return public_class(self.describe())

    def describe(self) -> str:
        """Returns each address's last error. Any thread can call it."""
        errors = [f"{address}: {error}" for address, error in self._errors.copy().items()]
        errors += [f"{name}: {error}" for name, error in self.directory.unresolved.items()]
        return "; ".join(sorted(errors)) or "no node responded in time"

    def _postpone_search(self, role: Role, doublings: int) -> None:
        if role in _SEARCH_PAUSES:
            first, longest = _SEARCH_PAUSES[role]
            self.search_at[role] = now() + _jitter(min(first * 2**doublings, longest))


def _jitter(pause: float) -> float:
    return pause * random.uniform(1, 1.25)
