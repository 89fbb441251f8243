"""The JSON objects that a client and a node exchange."""

from __future__ import annotations

from typing import TypedDict

from .._records import Mode
from ..errors import (
    BadTick,
    Conflict,
    Deadlock,
    Error,
    Forbidden,
    Invalid,
    LockLost,
    Unavailable,
    Unsupported,
)


class HolderView(TypedDict, total=False):
    owner: str
    label: str
    who: str
    why: str
    held_ms: int
    mode: Mode
    permits: int
    token: str


class StoredValue(TypedDict, total=False):
    value: str
    value_base64: str
    token: str
    age_ms: int


class LockView(TypedDict, total=False):
    """The result of `inspect`."""

    holders: list[HolderView]
    holder_count: int
    limit: int
    permits_held: int
    blocker: object
    stored: StoredValue


def has_free_permit(lock: LockView) -> bool:
    """Reports whether a semaphore's holders are known to leave a permit."""
    # Holders without a total prove no room: a node of 0.1.0 sends none.
    return 0 < lock.get("permits_held", 0) < lock.get("limit", 0)


class _TickCause(TypedDict, total=False):
    cause: str


class Tick(_TickCause):
    """What became of an acquire for a scheduled job. Times are in Unix milliseconds."""

    verdict: str
    slot_ms: int
    deadline_ms: int
    next_ms: int


class End(TypedDict, total=False):
    """How a job's run has ended."""

    result: str
    code: int
    output: str
    took_ms: int


class Blocker(TypedDict, total=False):
    """Who was in the way of a refused acquire."""

    name: str
    who: str
    why: str
    role: str
    for_ms: int
    left_ms: int


class Message(TypedDict, total=False):
    """A response, or an event."""

    event: str
    role: str
    seen: int
    last_event: int
    id: int
    status: str
    error: str
    retry_ms: int
    session: str
    cluster: str
    forgets: str
    stamp: str
    at_ms: int
    until_ms: int
    grant: str
    tokens: list[str]
    count: int
    keeps_ticket: bool
    lock: LockView
    tick: Tick
    blocked_by: Blocker


_ERRORS: dict[str, type[Error]] = {
    "abandoned": Unavailable,  # a store has not said whether it had a released key
    "bad_tick": BadTick,
    "deadlock": Deadlock,
    "forbidden": Forbidden,
    "invalid": Invalid,
    "kind_conflict": Conflict,
    "level": Unsupported,
    "mode_conflict": Conflict,
    "not_held": LockLost,
    "retry": Unavailable,
    "unauthenticated": Forbidden,
    "unavailable": Unavailable,
    "unsupported": Unsupported,
    "wrong_cluster": Invalid,
}


def error_for(status: str, text: str) -> Error:
    """Returns the exception for a node's status."""
    return _ERRORS.get(status, Error)(text)
