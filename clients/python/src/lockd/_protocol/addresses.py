"""Resolves endpoints and members into addresses, which are the unit of failure and of failover."""

from __future__ import annotations

import _socket
from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from typing import Any, NamedTuple

from .._config_file import is_endpoint
from .._native import native_call, now
from ..errors import Error, Unavailable
from .refreshed import Refreshed

PENDING_LOOKUP = "the lookup of its name has not finished"

_MEMBERS_MAX = 16  # as many as a node names
_MEMBER_SIZE_MAX = 260  # the longest host name, and a port
_MEMBER_LOOKUP_PAUSE = 1.0  # seconds


class Address(NamedTuple):
    endpoint: str  # as the user wrote it, or as a node has named it
    ip: str
    family: int
    target: tuple[Any, ...]  # the argument of `connect`
    is_learned: bool = False  # from a node, and no endpoint has it

    @property
    def host(self) -> str:
        return _split(self.endpoint)[0]

    def __str__(self) -> str:
        text = self.endpoint if self.ip == self.host else f"{self.endpoint} ({self.ip})"
        return f"member {text}" if self.is_learned else text


class Directory:
    """The last known addresses of each endpoint."""

    def __init__(
        self,
        endpoints: Sequence[str],
        look_up: Callable[[str], list[Address]],
        pending: str = PENDING_LOOKUP,
    ) -> None:
        self._pending = pending
        self._literals: list[Address] = []
        self._names: dict[str, Refreshed[list[Address]]] = {}
        for endpoint in dict.fromkeys(endpoints):
            if address := _literal(endpoint):
                self._literals.append(address)
            else:
                self._names[endpoint] = Refreshed(partial(look_up, endpoint))

    @property
    def addresses(self) -> list[Address]:
        resolved = [address for name in self._names.values() for address in name.value or ()]
        return self._literals + resolved

    @property
    def unresolved(self) -> dict[str, Error]:
        """The endpoints that have never had an address, each with the reason."""
        pending = Unavailable(self._pending)
        names = self._names.items()
        return {endpoint: name.error or pending for endpoint, name in names if not name.value}

    @property
    def is_incomplete(self) -> bool:
        """Whether an endpoint's first addresses might be about to arrive."""
        return any(name.is_reading and not name.value for name in self._names.values())

    def refresh(self, notify: Callable[[], None], *, may_block: bool = True) -> None:
        for name in self._names.values():
            name.refresh(notify, can_block=may_block and not self.addresses)


class Members:
    """The addresses that the cluster's nodes have named. They are hints, unlike the endpoints."""

    def __init__(self, endpoints: Directory, look_up: Callable[[str], list[Address]]) -> None:
        self.named: tuple[str, ...] = ()  # each as HOST:PORT; any thread can read it
        self._endpoints = endpoints
        self._look_up = look_up
        self._directories: dict[str, Directory] = {}
        self._refreshed_at: dict[str, float] = {}

    @property
    def targets(self) -> set[tuple[Any, ...]]:
        return {a.target for directory in self._directories.values() for a in directory.addresses}

    @property
    def learned(self) -> list[Address]:
        """The addresses that no endpoint has."""
        given = {address.target for address in self._endpoints.addresses}
        found = {a.target: a for each in self._directories.values() for a in each.addresses}
        return [a._replace(is_learned=True) for a in found.values() if a.target not in given]

    @property
    def is_incomplete(self) -> bool:
        """Whether a member's first lookup has not ended."""
        return any(
            not directory.addresses and (directory.is_incomplete or name not in self._refreshed_at)
            for name, directory in self._directories.items()
        )

    def learn(self, named: Sequence[str], *, is_current: bool) -> None:
        """Keeps the earlier members too, unless the node `is_current`: it might be cut off."""
        if named:
            earlier = () if is_current else self.named
            self.named = tuple(dict.fromkeys([*named, *earlier]))[:_MEMBERS_MAX]
            self._directories = {
                name: self._directories.get(name) or Directory([name], self._look_up)
                for name in self.named
            }
            self._refreshed_at = {n: t for n, t in self._refreshed_at.items() if n in self.named}

    def forget(self) -> None:
        self.named = ()
        self._directories = {}
        self._refreshed_at = {}

    def refresh(self, notify: Callable[[], None]) -> None:
        """Looks up each name at most once per `_MEMBER_LOOKUP_PAUSE`."""
        for name, directory in self._directories.items():
            if now() >= self._refreshed_at.get(name, -inf) + _MEMBER_LOOKUP_PAUSE:
                self._refreshed_at[name] = now()
                directory.refresh(notify, may_block=False)


def parse_members(named: object) -> list[str]:
    """Returns the valid addresses in a node's list."""
    items = named[:_MEMBERS_MAX] if isinstance(named, list) else []
    return [item for item in items if is_endpoint(item) and len(item) <= _MEMBER_SIZE_MAX]


def look_up(endpoint: str) -> list[Address]:
    """Blocks, and returns at least one address. A green library replaces only `socket`'s lookup."""
    host, port = _split(endpoint)
    with native_call():
        records = _socket.getaddrinfo(host.encode(), int(port), 0, _socket.SOCK_STREAM)
    if not records:
        raise Unavailable("its name has no address")
    found = (Address(endpoint, str(target[0]), family, target) for family, *_, target in records)
    return list(dict.fromkeys(found))


def _literal(endpoint: str) -> Address | None:
    host, port = _split(endpoint)
    family = _socket.AF_INET6 if ":" in host else _socket.AF_INET
    try:
        _socket.inet_pton(family, host)
    except (OSError, ValueError):
        return None
    return Address(endpoint, host, family, (host, int(port)))


def _split(endpoint: str) -> tuple[str, str]:
    host, _, port = endpoint.rpartition(":")
    return host.strip("[]"), port
