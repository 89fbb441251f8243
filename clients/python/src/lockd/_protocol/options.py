"""What a client configures for its engine and its sessions."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from .dialer import Dialer


@dataclass(frozen=True)
class SessionOptions:
    ttl: float
    label: Callable[[], str]


@dataclass(frozen=True)
class EngineOptions:
    dialer: Dialer
    session: SessionOptions
    timeout: float  # for a response
    background_release: bool = False
    chain: tuple[str, ...] = ()  # from LOCKD_WITHIN
