"""Resolves endpoints into addresses, which are the unit of failure and of failover."""

from __future__ import annotations

import _socket
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple

from .._native import native_call
from ..errors import Error, Unavailable
from .refreshed import Refreshed


class Address(NamedTuple):
    endpoint: str  # as the user wrote it
    ip: str
    family: int
    target: tuple[Any, ...]  # the argument of `connect`

    @property
    def host(self) -> str:
        return _split(self.endpoint)[0]

    def __str__(self) -> str:
        return self.endpoint if self.ip == self.host else f"{self.endpoint} ({self.ip})"


class Directory:
    """The last known addresses of each endpoint."""

    def __init__(self, endpoints: Sequence[str], look_up: Callable[[str], list[Address]]) -> None:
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
        pending = Unavailable("the lookup of its name has not finished")
        names = self._names.items()
        return {endpoint: name.error or pending for endpoint, name in names if not name.value}

    @property
    def is_incomplete(self) -> bool:
        """Whether an endpoint's first addresses might be about to arrive."""
        return any(name.is_reading and not name.value for name in self._names.values())

    def refresh(self, notify: Callable[[], None]) -> None:
        for name in self._names.values():
            name.refresh(notify, can_block=not self.addresses)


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
