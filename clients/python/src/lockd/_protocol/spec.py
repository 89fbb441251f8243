"""What a handle acquires, checked and encoded once for all its acquires."""

from __future__ import annotations

import json
from collections.abc import Sequence
from math import ceil
from typing import Literal, NamedTuple

from ..errors import Invalid

YEAR = 365 * 86400

_LOCKS_MAX = 64
_NAME_SIZE_MAX = 512


class Part(NamedTuple):
    """One of the locks of an acquire."""

    name: str
    mode: Literal["exclusive", "shared", "permits"] = "exclusive"
    permits: int = 0
    limit: int = 0


class Terms(NamedTuple):
    """What applies to all locks of an acquire. The zero values are not sent."""

    max_hold_ms: int = 0
    min_hold_ms: int = 0
    owner: str = ""
    who: str = ""
    why: str = ""


class Spec:
    __slots__ = ("fields", "has_min_hold", "name", "parts", "terms")

    def __init__(self, parts: Sequence[Part], terms: Terms) -> None:
        if not 0 < len(parts) <= _LOCKS_MAX:
            raise Invalid(f"an acquire takes 1 to {_LOCKS_MAX} locks")
        for part in parts:
            check_text("a lock's name", part.name, _NAME_SIZE_MAX)
        self.parts = tuple(parts)
        self.terms = terms
        self.name = ", ".join(part.name for part in parts)
        self.has_min_hold = terms.min_hold_ms > 0
        members = {"locks": [_encode(part) for part in parts]}
        members.update((key, value) for key, value in terms._asdict().items() if value)
        self.fields = "," + json.dumps(members, separators=(",", ":"))[1:-1]


def _encode(part: Part) -> dict[str, object]:
    if part.mode == "exclusive":
        return {"name": part.name}
    return {key: value for key, value in part._asdict().items() if value}


def check_text(what: str, text: object, size_max: int) -> str:
    """Returns text if it is a string of 1 to `size_max` bytes in UTF-8."""
    if not isinstance(text, str):
        raise TypeError(f"{what} must be a str, not {type(text).__name__}")
    try:
        size = len(text.encode())
    except UnicodeEncodeError:
        raise Invalid(f"{what} must be valid Unicode") from None
    if not 0 < size <= size_max:
        raise Invalid(f"{what} must have 1 to {size_max} bytes")
    return text


def to_milliseconds(what: str, seconds: float, *, above: float = 0) -> int:
    if not above < seconds <= YEAR:
        raise Invalid(f"{what} must be more than {above:g} seconds, and at most a year")
    return ceil(seconds * 1000)
