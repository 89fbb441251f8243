"""What a handle acquires, checked and encoded once for all its acquires."""

from __future__ import annotations

import json
import socket
import time
from collections.abc import Sequence
from datetime import datetime, tzinfo
from math import ceil
from typing import NamedTuple

from .._records import Mode
from ..errors import Invalid

YEAR = 365 * 86400
NAME_SIZE_MAX = 512
LOCKS_MAX = 64
PERMITS_MAX = 2**32 - 1  # a node counts them in 32 bits

_to_json = json.JSONEncoder(separators=(",", ":")).encode


class Part(NamedTuple):
    """One of the locks of an acquire."""

    name: str
    mode: Mode = "exclusive"
    permits: int = 0
    limit: int = 0


class Terms(NamedTuple):
    """What applies to all locks of an acquire. The zero values are not sent."""

    max_hold_ms: int = 0
    min_hold_ms: int = 0
    candidate: str = ""
    who: str = ""
    why: str = ""


class JobTerms(NamedTuple):
    """What makes an acquire a run of a job. The zero values are not sent."""

    name: str
    max_run_ms: int = 0
    schedule: str = ""
    tz: str = ""
    zone: tzinfo | None = None  # this host's rules for `tz`, of which only the offset is sent
    days: str = ""
    window_ms: int = 0
    attempts: int = 0
    force: bool = False
    catch_up: bool = False
    caller: str = ""
    work: str = ""

    def encode(self) -> str:
        """Returns the JSON for a new request, which has the current wall-clock time."""
        members = {key: value for key, value in self._asdict().items() if value and key != "zone"}
        members["host"] = socket.gethostname()
        if self.schedule:
            clock = time.time()
            members["clock_ms"] = int(clock * 1000)
            offset = datetime.fromtimestamp(clock, self.zone).utcoffset()
            if offset is not None:
                members["offset_s"] = int(offset.total_seconds())
        return json.dumps(members)


class Spec:
    __slots__ = (
        "fields",
        "hold_key",
        "is_resume",
        "job",
        "leaves_trace",
        "name",
        "parts",
        "stage",
        "terms",
    )

    def __init__(
        self,
        parts: Sequence[Part],
        terms: Terms,
        job: JobTerms | None = None,
        *,
        hold_key: str = "",
        stage: int = 0,
    ) -> None:
        """With a ticket's `hold_key` and `stage`, the acquire resumes detached locks."""
        if not 0 < len(parts) <= LOCKS_MAX:
            raise Invalid(f"an acquire takes 1 to {LOCKS_MAX} locks")
        names = []
        locks = []
        for part in parts:
            names.append(check_text("a lock's name", part.name, NAME_SIZE_MAX))
            locks.append(_encode(part))
        self.parts = tuple(parts)
        self.terms = terms
        self.job = job
        self.name = ", ".join(names)
        self.leaves_trace = terms.min_hold_ms > 0 or job is not None  # a min hold, or a run
        self.fields = f',"locks":[{",".join(locks)}]'
        if any(terms):
            self.fields += f",{_encode_nonzero(terms)[1:-1]}"
        self.is_resume = bool(hold_key)
        self.hold_key = hold_key
        self.stage = stage
        if hold_key:
            self.fields += f',"resume":true,"hold_key":"{hold_key}"'
        if stage:
            self.fields += f',"stage":{stage}'

    @property
    def is_exclusive(self) -> bool:
        """Whether two grants of it cannot exist together."""
        return any(part.mode == "exclusive" for part in self.parts)


def _encode(part: Part) -> str:
    if part.mode == "exclusive":
        return f'{{"name":{_to_json(part.name)}}}'
    return _encode_nonzero(part)


def _encode_nonzero(record: Part | Terms) -> str:
    return _to_json({key: value for key, value in record._asdict().items() if value})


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
