"""Remembers how each address has failed, and decides when to dial and how long to wait."""

from __future__ import annotations

from math import inf
from random import SystemRandom

from .._native import now
from ..errors import Error, Unavailable, Unsupported
from .addresses import Address, Directory, Members
from .connection import Connection
from .dialer import Dial, Dialer, NotLockd, Refused, TimedOut

# All in seconds.
_TIMEOUT_MIN = 0.25
_FIRST_TIMEOUT_MAX = 2.0
_CONNECT_TIMEOUT = 2.0
_HUNG_ADDRESS_TIMEOUT = 0.5
_ONLY_ADDRESS_TIMEOUT = 2.0
_DIAL_TIMEOUT_MAX = 16.0
_ADDRESS_PAUSE = 0.05
_ADDRESS_PAUSE_MAX = 1.0
SEARCH_PAUSE = 0.25
_PAUSE_MAX = 4.0  # after a node that cannot serve, or during several handshakes
_FAILURE_MEMORY = 10.0
_QUIET_OUTAGE = 1.0  # a failover is shorter, and is not worth a warning
_RESTART_MAX = 2.5  # a try outlasts a quick restart, and fails within another pause

_NO_ENDPOINT = "no endpoint is configured: run `lockd dev` to try lockd, or set LOCKD_ENDPOINTS"
_MEMBER_ERRORS_MAX = 3  # in a message, after those of the endpoints
_GROWTH_STEPS_MAX = 10  # enough for every pause and timeout to reach its limit

random = SystemRandom()
"""The shared generator belongs to the application, which might seed all its processes alike."""


class Failover:
    """An outage lasts from its first report until a response."""

    def __init__(self, dialer: Dialer, ttl: float) -> None:
        self.dialer = dialer
        self.directory = Directory(dialer.endpoints, dialer.look_up, dialer.pending_lookup)
        self.members = Members(self.directory, dialer.look_up)
        self.first_timeout = min(max(ttl / 6, _TIMEOUT_MIN), _FIRST_TIMEOUT_MAX)
        self.failing_since = inf
        self.search_paused_until = 0.0
        self.repeats_paused_until = 0.0  # for the addresses that a search has already dialed
        self.has_outage_report = False  # until the engine has handled it
        self._in_outage = False  # since the last response
        self._refused_since = inf  # by every address
        self._warn_at = inf
        self._errors: dict[Address, Error] = {}  # since the last response
        self._obstacles: dict[Address, str] = {}  # why each node grants nothing, in its own words
        self._failed: dict[Address, float] = {}  # each until a time
        self._paused: dict[Address, float] = {}  # likewise
        self._refusals: dict[Address, float] = {}  # likewise, but only during several handshakes
        self._pause_counts: dict[Address, int] = {}
        self._repeat_count = 0
        self._hung: dict[Address, float] = {}  # each with its dial's first timeout
        self._timeout_counts: dict[Address, int] = {}  # of consecutive handshakes

    @property
    def is_down(self) -> bool:
        """Whether every address keeps refusing connections, which no election explains."""
        return now() - self._refused_since >= _RESTART_MAX

    def start_over(self) -> None:
        """Lets a new session dial immediately, and gives it the whole timeout."""
        self._paused.clear()
        self.failing_since = inf
        self._errors = {a: error for a, error in self._errors.items() if not a.is_learned}

    def clear_failure(self, address: Address) -> None:
        self._failed.pop(address, None)
        self._hung.pop(address, None)

    def has_failed(self, address: Address) -> bool:
        """Whether the address has failed recently, and has not responded since."""
        return now() < self._failed.get(address, 0)

    def paused_until(self, address: Address, handshakes: int) -> float:
        """A client that is queued at several nodes gains little by redialing a dead one."""
        refusal = self._refusals.get(address, 0) if handshakes > 1 else 0
        return max(self._paused.get(address, 0), refusal)

    def pause(self, address: Address) -> None:
        count = self._pause_counts.get(address, 0)
        self._pause_counts[address] = count + 1
        self._paused[address] = now() + _backoff(_ADDRESS_PAUSE, count, _ADDRESS_PAUSE_MAX)

    def pause_search(self, seconds: float = SEARCH_PAUSE) -> None:
        self.search_paused_until = now() + _jitter(seconds)

    def record_refusal(self, address: Address) -> None:
        """Records a dial that has failed other than by a timeout."""
        self._refusals[address] = now() + _jitter(_PAUSE_MAX)

    def pause_repeats(self, handshake: float, *, is_repeat: bool) -> None:
        """Leaves the nodes time to elect. The longer a `handshake` took, the busier they are."""
        self._repeat_count += is_repeat
        pause = _backoff(SEARCH_PAUSE, self._repeat_count, _PAUSE_MAX)
        self.repeats_paused_until = now() + max(pause, 2 * handshake)

    def resume_search(self) -> None:
        self.search_paused_until = 0
        self.repeats_paused_until = 0

    def reset_pauses(self) -> None:
        self.resume_search()
        self._paused.clear()
        self._refusals.clear()
        self._pause_counts.clear()
        self._repeat_count = 0

    def dial_timeout(self, dial: Dial, *, is_only: bool) -> float:
        """It is short only where another dial might get past a hung node."""
        if not dial.is_handshake:
            return _CONNECT_TIMEOUT
        address = dial.connection.address
        first = self._hung.get(address, _ONLY_ADDRESS_TIMEOUT if is_only else _DIAL_TIMEOUT_MAX)
        return min(first * 1.5 ** self._timeout_counts.get(address, 0), _DIAL_TIMEOUT_MAX)

    def record_dial(self, dial: Dial, *, has_timed_out: bool) -> None:
        address = dial.connection.address
        if not has_timed_out:
            self._hung.pop(address, None)
            self._timeout_counts.pop(address, None)
        elif dial.is_handshake:
            count = self._timeout_counts.get(address, 0)
            self._timeout_counts[address] = min(count + 1, _GROWTH_STEPS_MAX)

    def record_obstacle(self, address: Address, obstacle: str) -> None:
        """`obstacle` is empty if the node has named none, or was not reached."""
        if obstacle:
            self._obstacles[address] = obstacle
        else:
            self._obstacles.pop(address, None)

    def record_response(self, connection: Connection | None) -> None:
        if self._obstacles:  # only the connection's node will report the end of its obstacle
            self._obstacles = {}
            if connection is not None:
                self.record_obstacle(connection.address, connection.obstacle)
        if self._in_outage or self._errors:
            self._in_outage = False
            self._errors = {}
            self._refused_since = inf

    def record_timeout(self, connection: Connection, *, is_silent: bool) -> None:
        if is_silent:
            self._hung[connection.address] = max(_HUNG_ADDRESS_TIMEOUT, 2 * connection.dial_seconds)
        self.record_failure(connection.address, TimedOut("timed out"))
        self.report_outage()

    def record_failure(self, address: Address, error: Error) -> None:
        self._failed = {other: end for other, end in self._failed.items() if now() < end}
        self._failed[address] = now() + _FAILURE_MEMORY
        self.record_error(address, error)

    def record_error(self, address: Address, error: Error) -> None:
        """Keeps an error for callers, without marking its address as failed."""
        self._errors[address] = error

    def report_outage(self) -> None:
        """Follows a failed connection, a late response or dial, or a failure at each address."""
        if not self._in_outage:
            self._warn_at = now() + _QUIET_OUTAGE
        self._in_outage = True
        self.has_outage_report = True
        addresses = self.directory.addresses + self.members.learned
        kinds = {type(self._errors.get(address)) for address in addresses}
        self._refused_since = min(self._refused_since, now()) if kinds == {Refused} else inf

    def should_warn(self) -> bool:
        """Returns True after one of the reports of an outage."""
        if now() < self._warn_at:
            return False
        self._warn_at = inf
        return True

    def rejection(self, *, has_connected: bool) -> Error | None:
        """Returns an error if every address has failed, and no endpoint only temporarily."""
        if self.members.is_incomplete or any(a not in self._errors for a in self.members.learned):
            return None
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
        """Returns each address's last error and its node's obstacle. Any thread can call it."""
        if diagnosis := self.dialer.diagnosis:
            return f"{self.dialer.endpoints[0]}: {diagnosis}"
        by_address: dict[Address, Error | str] = {**self._errors.copy()}
        for address, obstacle in self._obstacles.copy().items():
            by_address[address] = _with_obstacle(by_address.get(address), obstacle)
        latest = by_address.items()
        errors = [f"{address}: {error}" for address, error in latest if not address.is_learned]
        errors += [f"{name}: {error}" for name, error in self.directory.unresolved.items()]
        learned = sorted(f"{address}: {error}" for address, error in latest if address.is_learned)
        text = "; ".join(sorted(errors) + learned[:_MEMBER_ERRORS_MAX])
        if self.dialer.is_default and any(isinstance(error, Refused) for _, error in latest):
            return f"{text} ({_NO_ENDPOINT})"
        return text or "no node responded in time"


def _with_obstacle(error: Error | str | None, obstacle: str) -> str:
    """An obstacle explains a missing response, and only adds to any other error."""
    if error is None or isinstance(error, TimedOut):
        return obstacle
    return str(error) if obstacle in str(error) else f"{obstacle} ({error})"


def _backoff(first: float, count: int, longest: float) -> float:
    return _jitter(min(first * 2.0 ** min(count, _GROWTH_STEPS_MAX), longest))


def _jitter(seconds: float) -> float:
    return seconds * random.uniform(0.8, 1.2)
