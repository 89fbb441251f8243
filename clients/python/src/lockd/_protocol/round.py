"""Dials all addresses, and picks the best node. See docs/reference/client-protocol.md."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

from .._native import now
from ..errors import Error
from .addresses import Address
from .connection import Connection, Role
from .credentials import CredentialCache
from .dialer import Dial, Dialer, NoDescriptor, TimedOut
from .failover import Failover, random

_STAGGER = 0.02  # seconds between dials
_HEDGE_INTERVAL = 0.5  # seconds
_DIALS_PER_ADDRESS_MAX = 4


@dataclass(frozen=True)
class RoundContext:
    """What a client's rounds share."""

    dialer: Dialer
    failover: Failover
    credentials: CredentialCache
    log: Callable[[int, str], None]
    logged_clusters: set[str] = field(default_factory=set)


class _Rank(NamedTuple):
    """Lower is better."""

    # A last resort, because only the node knows whether it was restored from the client's cluster.
    is_foreign: bool
    readiness: Role  # the same for a leader and a follower
    suspicion: float  # it outweighs the role, because a deposed leader can still claim that
    role: Role


class Round:
    """Runs on the engine's thread and never blocks, so it needs no thread of its own."""

    def __init__(self, context: RoundContext, cluster: str, current: Connection | None) -> None:
        """With a `current` connection, it is optional: it finds a leader or a better role."""
        self.cluster = cluster  # without one, the round waits for all nodes, and chooses it
        self.is_optional = current is not None
        self.dials: list[Dial] = []  # in progress
        self.has_timed_out = False  # any dial, unless the round is optional
        self.lacks_descriptor = False  # likewise
        self._context = context
        self._failover = context.failover
        self._current = current
        self._timeout = context.failover.timeout
        self._deadline = now() + self._timeout  # for the first addresses and the first credentials
        self._upgraded: list[Connection] = []
        self._tried: dict[Address, Dial | None] = {}  # each with its first dial
        self._dial_at = 0.0
        self._hedge_at = inf if self.is_optional else now() + _HEDGE_INTERVAL
        self._settle_at = inf

    @property
    def connections(self) -> list[Connection]:
        return [dial.connection for dial in self.dials] + self._upgraded

    def advance(self, ready: Sequence[int]) -> float | None:
        """Does what is due, and returns when to call it again, or None once the round is over."""
        if not self._tried:
            ready_at = self._context.credentials.ready_at(self._deadline)
            if now() < ready_at:
                return ready_at
        for dial in self.dials.copy():
            self._continue(dial, ready)
        # This precedes the list of addresses, because a lookup can finish at any time.
        is_incomplete = self._failover.directory.is_incomplete
        untried = self._untried()
        while untried and now() >= self._dial_at and not self._is_decided(untried):
            self._start(untried.pop(0))

        if now() >= self._settle_at or self._is_decided(untried):
            return None
        if untried or any(dial in self.dials for dial in self._tried.values()):
            self._hedge()
            deadlines = [dial.deadline for dial in self.dials]
            return min(
                self._settle_at, self._hedge_at, self._dial_at if untried else inf, *deadlines
            )
        if is_incomplete and self._upgraded and not self.cluster:
            return self._settle_at
        if is_incomplete and not self._tried and now() < self._deadline:
            return self._deadline
        return None

    def finish(self) -> Connection | None:
        """Returns the best connection, if there is any, and closes the others."""
        self._compare_clusters()
        usable = [connection for connection in self._upgraded if self._is_usable(connection)]
        best = min(usable, key=self._rank, default=None)
        if best is not None:
            self._upgraded.remove(best)
        self.cancel()
        return best

    def cancel(self) -> None:
        for connection in self.connections:
            connection.close()

    def _untried(self) -> list[Address]:
        """Returns them in random order, with suspects last."""
        untried = [a for a in self._failover.directory.addresses if a not in self._tried]
        if self._current is not None and self._current.role is not Role.LEADERLESS:
            # A draining node's address might be a load balancer's, which has other nodes.
            own = None if self._current.role is Role.DRAINING else self._current.address
            untried = [a for a in untried if a != own and not self._failover.suspicion(a)]
        random.shuffle(untried)
        return sorted(untried, key=self._failover.suspicion)

    def _start(self, address: Address) -> None:
        self._tried.setdefault(address, None)
        if self.cluster:
            self._dial_at = now() + _STAGGER
        context = self._context
        try:
            dial = Dial(context.dialer, address, context.credentials.get(), self._timeout)
        except Error as error:
            self._fail(address, error)
        else:
            self._tried[address] = self._tried[address] or dial
            self.dials.append(dial)
            self._continue(dial, [])

    def _hedge(self) -> None:
        """Dials again: a node might have returned, or a load balancer might choose another."""
        if now() < self._hedge_at:
            return
        self._hedge_at = now() + _HEDGE_INTERVAL
        if any(c.role.can_serve and not self._is_foreign(c) for c in self._upgraded):
            return
        pending = [dial.connection.address for dial in self.dials]
        for address in list(self._tried):
            if pending.count(address) < _DIALS_PER_ADDRESS_MAX:
                self._start(address)

    def _continue(self, dial: Dial, ready: Sequence[int]) -> None:
        try:
            dial.advance(ready)
        except Error as error:
            self.dials.remove(dial)
            self._fail(dial.connection.address, error)
            return
        if dial.is_done:
            self._upgraded.append(dial.connection)
            self.dials.remove(dial)
            self._admit(dial.connection)

    def _admit(self, connection: Connection) -> None:
        if not self._is_usable(connection):
            self._upgraded.remove(connection)
            connection.close()
            self._dial_at = 0
        elif not self._is_foreign(connection):
            self._settle_at = min(self._settle_at, now() + self._failover.grace)

    def _fail(self, address: Address, error: Error) -> None:
        self._dial_at = 0
        if self.is_optional:
            self._context.log(logging.DEBUG, f"no better node at {address}: {error}")
        else:
            self._failover.record_failure(address, error)
            self.has_timed_out |= isinstance(error, TimedOut)
            self.lacks_descriptor |= isinstance(error, NoDescriptor)

    def _is_usable(self, connection: Connection) -> bool:
        if self._current is None:
            return True
        is_better = connection.role < self._current.role or connection.role is Role.LEADER
        return is_better and not self._is_foreign(connection)

    def _is_foreign(self, connection: Connection) -> bool:
        return bool(self.cluster) and connection.cluster != self.cluster

    def _rank(self, connection: Connection) -> _Rank:
        return _Rank(
            is_foreign=self._is_foreign(connection),
            readiness=max(connection.role, Role.FOLLOWER),
            suspicion=self._failover.suspicion(connection.address),
            role=connection.role,
        )

    def _is_decided(self, untried: list[Address]) -> bool:
        """Returns whether no remaining address could beat a connection that the round has."""
        if not self.cluster or not self._upgraded:
            return False
        best = min(map(self._rank, self._upgraded))
        remaining = untried + [dial.connection.address for dial in self.dials]
        suspicion = min(map(self._failover.suspicion, remaining), default=inf)
        return best <= _Rank(False, Role.FOLLOWER, suspicion, Role.LEADER)

    def _compare_clusters(self) -> None:
        """A new client takes the lowest address's cluster, as all with these endpoints do."""
        clusters = {c.address: c.cluster for c in self._upgraded if c.cluster}
        if clusters and not self.cluster:
            self.cluster = clusters[min(clusters)]
        ids = set(clusters.values())
        if len(ids) > 1 and not ids <= self._context.logged_clusters:
            self._context.logged_clusters.update(ids)
            listed = ", ".join(f"{address} to {clusters[address]}" for address in sorted(clusters))
            text = (
                "the endpoints belong to different clusters, which would grant the same locks: "
                f"{listed}. Using only {self.cluster}; remove the others"
            )
            self._context.log(logging.ERROR, text)
