"""Dials for a better connection, by the rules of "Dial" in test/conformance/PROTOCOL.md."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Sequence
from enum import IntEnum
from math import inf

from .._native import now
from ..errors import Error, Unavailable
from .addresses import Address
from .connection import Connection, Role
from .credentials import CredentialCache
from .dialer import Dial, Dialer, NoDescriptor, TimedOut
from .failover import Failover, random
from .fleet import Fleet, Membership

# All in seconds.
_STAGGERS = (0.05, 0.25, 1.5)  # between dials, by the number of handshakes in progress
_CLUSTER_WAIT = 0.5
_LOOKUP_PAUSE = 0.4

_SPARE = "the node is a spare, which has no log: add a member to the endpoints"


class Rank(IntEnum):
    """How good a connection is. Higher is better."""

    UNUSABLE = 0  # missing or unhealthy
    LEADERLESS = 1
    DRAINING = 2
    UNVERIFIED = 3  # its address has failed, and a deposed leader still calls itself the leader
    FOLLOWER = 4
    LEADER = 5

    @property
    def can_serve(self) -> bool:
        return self >= Rank.UNVERIFIED

    @classmethod
    def of(cls, connection: Connection) -> Rank:
        if connection.is_unverified and connection.role.can_serve:
            return cls.UNVERIFIED
        if connection.role is Role.SPARE:
            return cls.LEADERLESS
        return cls[connection.role.name]


class Search:
    """Has at most one dial per address, and waits for it. It never blocks the engine's thread."""

    def __init__(
        self,
        dialer: Dialer,
        failover: Failover,
        credentials: CredentialCache,
        log: Callable[[int, str], None],
    ) -> None:
        self.cluster = ""  # its ID, once known; it outlives sessions
        self.fleet = Fleet(failover.directory, failover.members, log)
        self.dials: dict[Address, Dial] = {}
        self.is_optional = False  # a node serves the client, which only prefers the leader
        self.lacks_descriptor = False
        self._dialer = dialer
        self._failover = failover
        self._credentials = credentials
        self._log = log
        self._has_begun = False
        self._current: Connection | None = None
        self._rank = Rank.UNUSABLE  # of `_current`
        self._upgraded: dict[Address, Connection] = {}  # until the cluster can be chosen
        self._attempts: Counter[Address] = Counter()
        self._dialed_at: dict[Address, float] = {}
        self._outcomes: set[Address] = set()  # it starts over once every address has had one
        self._dialed_since_refresh: set[Address] = set()
        self._refreshed_at = 0.0
        self._choose_at = inf
        self._clusters: dict[Address, str] = {}
        self._logged_clusters: set[str] = set()

    @property
    def connections(self) -> list[Connection]:
        return [*(dial.connection for dial in self.dials.values()), *self._upgraded.values()]

    @property
    def due(self) -> float:
        """When to call `advance`, unless a socket is ready earlier."""
        times = [min(self._deadline(dial), dial.late_at) for dial in self.dials.values()]
        return min([self._choose_at, *times])

    def advance(
        self,
        current: Connection | None,
        rank: Rank,
        ready: Sequence[int],
        wake: Callable[[], None],
    ) -> Connection | None:
        """Continues the dials, and returns a connection that is better than `current`, if any."""
        self._current = current
        self._rank = rank
        for dial in list(self.dials.values()):
            self._continue(dial, ready, wake)
        return self._choose(wake)

    def dial_next(self, wake: Callable[[], None]) -> float:
        """Starts a dial if one is due, and returns when to call it again. It follows `advance`."""
        if now() < self._failover.search_paused_until:
            return self._failover.search_paused_until
        if not self._has_begun:
            self._has_begun = True
            self._refresh(wake)
        times = {address: self._dial_at(address) for address in self._candidates(wake)}
        due = [address for address, time in times.items() if time <= now()]
        if not due:
            lookup_at = inf if self._failover.directory.addresses else self._await_addresses(wake)
            return min([lookup_at, *times.values()])
        random.shuffle(due)
        members = self._failover.members.targets  # a name can list many spares
        due.sort(key=lambda a: a.target not in members)
        address = min(due, key=self._dial_order)
        if address in self._dialed_since_refresh:
            self._refresh(wake)
        ready_at = self._credentials.ready_at(self._refreshed_at + self._failover.first_timeout)
        if now() < ready_at:
            return ready_at
        self._start(address, wake)
        return 0

    def learn(self, connection: Connection) -> None:
        """Remembers the members that a node has named, if it is in the client's cluster."""
        # fault:python-learns-from-any-cluster connection.cluster == self.cluster -> True
        is_own = bool(self.cluster) and connection.cluster == self.cluster
        node = Membership(connection.cluster, connection.fleet)
        self.fleet.record(connection.address, node, self.cluster)
        if is_own:
            self.fleet.label = connection.fleet
        if is_own and not self._dialer.endpoints_only:
            self._failover.members.learn(connection.members, is_current=connection.role.can_serve)

    def stop(self) -> None:
        for connection in self.connections:
            connection.close()
        self.forget()

    def forget(self) -> None:
        """Ends the search without closing its connections."""
        self._has_begun = False
        self.lacks_descriptor = False
        self.dials.clear()
        self._upgraded.clear()
        self._attempts.clear()
        self._dialed_at.clear()
        self._outcomes.clear()
        self._clusters.clear()
        self._choose_at = inf

    def _refresh(self, wake: Callable[[], None]) -> None:
        self._refreshed_at = now()
        self._dialed_since_refresh.clear()
        self._failover.directory.refresh(wake)
        self._credentials.refresh(wake)

    def _await_addresses(self, wake: Callable[[], None]) -> float:
        failover = self._failover
        pause = failover.first_timeout if failover.directory.is_incomplete else _LOOKUP_PAUSE
        if now() >= self._refreshed_at + pause:
            self._report_outage()
            self._refresh(wake)
        return self._refreshed_at + pause

    def _candidates(self, wake: Callable[[], None]) -> list[Address]:
        """A learned address waits until each endpoint has had its turn, so a proxy stays in use."""
        addresses = self._failover.directory.addresses
        if self.is_optional:
            needs_members = self._current is not None and self._current.address.is_learned
        else:
            needs_members = all(self._attempts[address] for address in addresses)
        if needs_members:
            self._failover.members.refresh(wake)
            addresses = addresses + self._failover.members.learned
        idle = [a for a in addresses if a not in self.dials and a not in self._upgraded]
        if self.is_optional:
            undialed = [a for a in idle if not self._attempts[a] and not self._is_own(a)]
            return [a for a in undialed if not self._failover.has_failed(a)]
        return idle

    def _dial_at(self, address: Address) -> float:
        # An address that its name no longer lists is probably dead, and delays no other.
        dials = [self.dials[a] for a in self._failover.directory.addresses if a in self.dials]
        if address.is_learned:  # it might lead to any program, so its dial delays no endpoint
            dials += [self.dials[a] for a in self._failover.members.learned if a in self.dials]
        handshakes = sum(dial.is_handshake for dial in dials)
        paused_until = self._failover.paused_until(address, handshakes)
        if self._attempts[address] or self._is_own(address):
            paused_until = max(paused_until, self._failover.repeats_paused_until)
        if not self.cluster:  # once a node has named one, the choice needs all other addresses
            return 0 if self._clusters and address not in self._outcomes else paused_until
        if not dials:
            return paused_until
        latest = max(self._dialed_at.get(address, 0), *(dial.waiting_since for dial in dials))
        return max(paused_until, latest + _STAGGERS[min(handshakes, 2)])

    def _is_own(self, address: Address) -> bool:
        return self._current is not None and self._current.address == address

    def _dial_order(self, address: Address) -> tuple[float, bool, bool]:
        dialed_at = self._dialed_at.get(address, 0)
        return dialed_at, self._is_own(address), self._failover.has_failed(address)

    def _deadline(self, dial: Dial) -> float:
        is_endpoint = not dial.connection.address.is_learned
        is_only_endpoint = is_endpoint and len(self._failover.directory.addresses) == 1
        is_only = self.lacks_descriptor or is_only_endpoint
        return dial.waiting_since + self._failover.dial_timeout(dial, is_only=is_only)

    def _start(self, address: Address, wake: Callable[[], None]) -> None:
        try:
            dial = Dial(self._dialer, address, self._credentials.get())
        except Error as error:
            if isinstance(error, NoDescriptor) and not self.is_optional:
                # The address keeps its turn, or a hung node would get the next free descriptor.
                self.lacks_descriptor = True
                self._failover.record_error(address, error)
                self._report_outage()
                self._failover.pause_search()
                return
            self._fail_dial(address, error, wake)
        else:
            dial.late_at = now() + self._failover.first_timeout
            self.dials[address] = dial
            self._continue(dial, (), wake)
        self._attempts[address] += 1
        self._dialed_at[address] = now()
        self._dialed_since_refresh.add(address)

    def _continue(self, dial: Dial, ready: Sequence[int], wake: Callable[[], None]) -> None:
        address = dial.connection.address
        try:
            dial.advance(ready, self._deadline(dial))
        except Error as error:
            del self.dials[address]
            self._failover.record_dial(dial, has_timed_out=isinstance(error, TimedOut))
            self._fail_dial(address, error, wake)
            return
        if dial.is_done:
            self._admit(dial.connection)
            del self.dials[address]
            self._failover.record_dial(dial, has_timed_out=False)
        elif now() >= dial.late_at:  # the dial continues, but callers must learn of an outage
            dial.late_at = now() + self._failover.first_timeout
            if self._rank is Rank.UNUSABLE:
                self._outcomes.add(address)
                self._failover.record_error(address, TimedOut("timed out"))
                self._failover.directory.refresh(wake)
                self._report_outage()

    def _fail_dial(self, address: Address, error: Error, wake: Callable[[], None]) -> None:
        self.fleet.record(address, Membership(), self.cluster)
        self._failover.record_obstacle(address, "")
        self._clusters.pop(address, None)  # it might return in its fleet's next cluster
        self._fail(address, error, wake)

    def _fail(self, address: Address, error: Error, wake: Callable[[], None]) -> None:
        if self.is_optional:
            self._log(logging.DEBUG, f"no better node at {address}: {error}")
            return
        self._outcomes.add(address)
        self._failover.record_failure(address, error)
        if not isinstance(error, TimedOut):
            self._failover.record_refusal(address)
        self._failover.pause(address)
        self._failover.directory.refresh(wake)

    def _admit(self, connection: Connection) -> None:
        address = connection.address
        has_failed = self._failover.has_failed(address)
        connection.is_unverified = has_failed or self._is_foreign(connection)
        self._failover.record_obstacle(address, connection.obstacle)
        self._upgraded[address] = connection
        self._outcomes.add(address)
        if connection.cluster and not address.is_learned:
            self._clusters[address] = connection.cluster
        if not self.cluster:
            self._failover.resume_search()  # the choice needs the other addresses
            self._choose_at = min(self._choose_at, now() + _CLUSTER_WAIT)

    def _choose(self, wake: Callable[[], None]) -> Connection | None:
        directory = self._failover.directory
        # This precedes the list of addresses, because a lookup can finish at any time.
        is_incomplete = directory.is_incomplete
        has_all = bool(self._outcomes) and self._outcomes.issuperset(directory.addresses)
        if not self._upgraded:
            if has_all:
                self._outcomes.clear()
                self._report_outage()
            return None
        if not self.cluster and (is_incomplete or not has_all) and now() < self._choose_at:
            return None
        self._choose_at = inf
        self._compare_clusters()
        for connection in list(self._upgraded.values()):
            self.learn(connection)
            self._drop_if_useless(connection, wake)
        if not self._upgraded:
            return self._choose(wake)
        best = max(self._upgraded.values(), key=lambda c: (not self._is_foreign(c), Rank.of(c)))
        if self._is_foreign(best) and self._rank is Rank.UNUSABLE and not has_all:
            return None  # a last resort: only the node knows whether it was restored from ours

        is_usable = self._rank is Rank.UNUSABLE or not self._is_foreign(best)
        chosen = best if is_usable and Rank.of(best) > self._rank else None
        for address, connection in self._upgraded.items():
            if self._is_foreign(connection):
                self._failover.pause(address)
            if connection is not chosen:
                connection.close()
        self._upgraded.clear()
        self._outcomes.clear()
        self._pause_after(best)
        return chosen

    def _drop_if_useless(self, connection: Connection, wake: Callable[[], None]) -> None:
        """Only an endpoint can lead to another cluster, even one that was restored from ours."""
        if self._is_foreign(connection):
            # fault:python-uses-a-foreign-member not connection.address.is_learned -> True
            if not connection.address.is_learned:
                return
            reason = "the node is not in the client's cluster"
        elif connection.role is Role.SPARE:
            reason = _SPARE + "".join(f", such as {member}" for member in connection.members[:1])
            self._pause_after(connection)
        else:
            return
        del self._upgraded[connection.address]
        connection.close()
        self._fail(connection.address, Unavailable(reason), wake)

    def _pause_after(self, connection: Connection) -> None:
        if not connection.role.can_serve and not self.is_optional:
            is_repeat = self._attempts[connection.address] > 1 or self._is_own(connection.address)
            self._failover.pause_repeats(connection.dial_seconds, is_repeat=is_repeat)

    def _is_foreign(self, connection: Connection) -> bool:
        return bool(self.cluster) and connection.cluster != self.cluster

    def _report_outage(self) -> None:
        if self._rank is Rank.UNUSABLE and self._choose_at == inf:
            self._failover.report_outage()

    def _compare_clusters(self) -> None:
        """A new client takes the lowest address's cluster, as all with these endpoints do."""
        listed_now = self._failover.directory.addresses
        clusters = {a: cluster for a, cluster in self._clusters.items() if a in listed_now}
        if clusters and not self.cluster:
            self.cluster = clusters[min(clusters)]
        ids = set(clusters.values())
        if len(ids) > 1 and not ids <= self._logged_clusters:
            self._logged_clusters.update(ids)
            listed = ", ".join(f"{address} to {clusters[address]}" for address in sorted(clusters))
            text = (
                "the endpoints belong to different clusters, which would grant the same locks: "
                f"{listed}. Using only {self.cluster}; remove the others"
            )
            self._log(logging.ERROR, text)
