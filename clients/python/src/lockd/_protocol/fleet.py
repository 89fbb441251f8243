"""Decides when a client joins its fleet's next cluster.

See "A new fleet" in test/conformance/PROTOCOL.md.

Safety:
    Invariant: a client never relies on two clusters, and leaves its own only for a fleet that a
    restart of the client would join too.

    Assumptions:

    - Its session has no valid lease and no lost grant within its grace period. Enforced by
      `_reliance`.
    - No known address leads to the old cluster. Enforced by `Fleet._obstacle`.
    - A cluster that responds nowhere has ended. Left to the user: "Two clusters" in
      docs/reference/fleet.md.
"""

from __future__ import annotations

from collections.abc import Callable
from logging import WARNING
from typing import NamedTuple

from .._native import now
from ..errors import Error, Unavailable
from .addresses import Address, Directory, Members
from .retention import grace_period
from .session import Session

_PENDING = "an address has yet to respond"
_SETTLE_TIME = 3.0  # seconds; a connect that began in the client's own outage has ended by then


class Membership(NamedTuple):
    """What a node says about its cluster. It is empty if no node has responded."""

    cluster: str = ""
    fleet: str = ""


class Fleet:
    """Only the engine's thread changes it."""

    def __init__(
        self, endpoints: Directory, members: Members, log: Callable[[int, str], None]
    ) -> None:
        self.label = ""  # that of the client's cluster, unless it has fixed members
        self.is_pinned = False  # the user has supplied a cluster ID
        self.joins = 0  # how often the client has joined another cluster
        self._found: dict[Address, Membership] = {}  # by the last dial since a session was opened
        self._settled_at = 0.0  # from when silence counts
        self._endpoints = endpoints
        self._members = members
        self._log = log
        self._last_warning = ""

    def inherit(self, other: Fleet) -> None:
        self.label = other.label
        self.is_pinned = other.is_pinned

    def start_over(self) -> None:
        """Forgets the dials, because the client's cluster has responded."""
        self._found.clear()
        self._last_warning = ""

    def record(self, address: Address, node: Membership, own: str) -> None:
        """When an endpoint first leads to a successor, the other addresses must be dialed again.

        Their failures might have been the client's own outage.
        """
        named = (n for a, n in self._found.items() if not a.is_learned and self.includes(n))
        if all(n.cluster in ("", own) for n in named):
            self._found.clear()
            # fault:python-joins-on-old-failures _SETTLE_TIME -> 0
            self._settled_at = now() + _SETTLE_TIME
        self._found[address] = node
        if not node.cluster and now() < self._settled_at:
            del self._found[address]

    def includes(self, node: Membership) -> bool:
        """Returns whether a node is in the client's fleet, which the client may follow."""
        # fault:python-joins-another-fleet node.fleet == self.label -> True
        return not self.is_pinned and bool(self.label) and node.fleet == self.label

    def join(self, new: Membership, previous: str, session: Session) -> Error | None:
        """Forgets the previous cluster, or returns why the client must wait."""
        # fault:python-joins-under-own-grants _reliance(session) -> ""
        why = self._obstacle(new) or _reliance(session)
        if not why:
            self._members.forget()
            self.joins += 1
            text = f"joined the fleet's new cluster {new.cluster}"
            self._log(WARNING, f"{text}, because the previous one is gone: {previous}")
            return None
        text = f"the fleet has a new cluster, which this client cannot join yet: {why}"
        if why not in (_PENDING, self._last_warning):
            self._last_warning = why
            self._log(WARNING, text)
        return Unavailable(text)

    def _obstacle(self, new: Membership) -> str:
        """Returns why the addresses do not agree on a cluster, or "".

        A silent one does not object, because the fleet can form without it. A learned address
        might have passed to another service, so only the client's own fleet counts there.
        """
        addresses = self._endpoints.addresses + self._members.learned
        self._found = {a: self._found[a] for a in addresses if a in self._found}
        is_named = new.cluster and any(self._found.get(a) == new for a in self._endpoints.addresses)
        if not is_named or self._members.is_incomplete or len(self._found) < len(addresses):
            return _PENDING
        for address, node in self._found.items():
            counts = not address.is_learned or node.fleet == new.fleet
            # fault:python-joins-beside-the-old-cluster node != new -> False
            if counts and node.cluster and node != new:
                return f"{address} belongs to cluster {node.cluster}: run lockd status on each"
        return ""


def _reliance(session: Session) -> str:
    """Returns why the client still needs a session's cluster, or "".

    A retained grant counts for only one grace period, because its program might be waiting for
    another lock, and so for the next cluster.
    """
    has_lease = now() < session.lease.deadline()
    for hold in session.holds.values():
        if hold.remaining():
            has_lease = True
        elif now() < hold.stretch.noticed_at + grace_period(session.lease):
            return f"the program has a grace period to release its lost lock {hold.spec.name!r}"
    return "its lease in the previous cluster has not ended" if has_lease else ""
