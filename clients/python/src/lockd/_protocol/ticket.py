"""Writes and reads tickets: see "Detach and resume" in test/conformance/PROTOCOL.md.

A ticket of stage 0 is `lockd1.NAME.KEY`, for one exclusive lock. Any other is
`lockd2.STAGE.MODE.NAME.KEY`, with a `MODE.NAME.` for each lock.

The key comes last, so that a ticket that is cut short is malformed, and does not name another lock.
No message quotes a ticket, because even a malformed one might contain a key.
"""

from __future__ import annotations

import json
import os
import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from dataclasses import dataclass, field
from typing import NoReturn

from ..errors import Invalid
from .spec import LOCKS_MAX, NAME_SIZE_MAX, PERMITS_MAX, Part, Spec, Terms

_KEY_SIZE = 16
_STAGE_MAX = 2**31 - 1
_NUMBER = "([1-9][0-9]{0,9})"


@dataclass(frozen=True)
class Ticket:
    parts: tuple[Part, ...]
    stage: int
    key: str = field(repr=False)

    @property
    def name(self) -> str:
        return ", ".join(part.name for part in self.parts)

    def encode(self) -> str:
        if self.stage == 0:
            return f"lockd1.{_encode_name(self.name)}.{self.key}"
        locks = "".join(f"{_encode_mode(part)}.{_encode_name(part.name)}." for part in self.parts)
        return f"lockd2.{self.stage}.{locks}{self.key}"

    def fields(self) -> str:
        """Returns the JSON members of a detach or a finish. Feature level 2 knows only stage 0."""
        key = f',"hold_key":"{self.key}"'
        if self.stage == 0:
            return f',"name":{json.dumps(self.name)}{key}'
        names = json.dumps([part.name for part in self.parts])
        return f',"names":{names}{key},"stage":{self.stage}'

    def resume_spec(self, terms: Terms) -> Spec:
        return Spec(self.parts, terms, hold_key=self.key, stage=self.stage)

    def next_stage(self) -> Ticket:
        if self.stage == _STAGE_MAX:
            raise Invalid(
                f"cannot hand off {self.name!r}: a ticket has at most {_STAGE_MAX} stages"
            )
        return Ticket(self.parts, self.stage + 1, self.key)


def new_ticket(spec: Spec) -> Ticket:
    """Returns a ticket with a new key."""
    is_mutex = len(spec.parts) == 1 and spec.is_exclusive
    return Ticket(spec.parts, 0 if is_mutex else 1, os.urandom(_KEY_SIZE).hex())


def resumed_ticket(spec: Spec) -> Ticket:
    """Returns the ticket that a spec resumes."""
    return Ticket(spec.parts, spec.stage, spec.hold_key)


def parse_ticket(text: object) -> Ticket:
    """Raises Invalid unless the text is what `Ticket.encode` returns."""
    if isinstance(text, (bytes, bytearray)):
        text = text.decode(errors="replace")
    if not isinstance(text, str):
        _refuse(f"it must be str or bytes, not {type(text).__name__}")
    version, *words = text.strip().removeprefix("\ufeff").strip().split(".")
    if version == "lockd1":
        if len(words) != 2:
            _refuse("it must have three parts, with dots between them")
        return Ticket((Part(_parse_name(words[0])),), 0, _parse_key(words[1]))
    if version != "lockd2":
        _refuse('it does not begin with "lockd1." or "lockd2."' if version else "it is empty")
    locks = words[1:-1]
    if len(locks) % 2 or not 0 < len(locks) // 2 <= LOCKS_MAX:
        _refuse(f"it must have a stage, a mode and a name for 1 to {LOCKS_MAX} locks, and a key")
    if not re.fullmatch(_NUMBER, words[0]) or int(words[0]) > _STAGE_MAX:
        _refuse(f"its stage must be 1 to {_STAGE_MAX}")
    parts = tuple(map(_parse_part, locks[::2], locks[1::2]))
    if len({part.name for part in parts}) < len(parts):
        _refuse("its names must be distinct")
    return Ticket(parts, int(words[0]), _parse_key(words[-1]))


def _parse_key(key: str) -> str:
    if not re.fullmatch(f"[0-9a-f]{{{2 * _KEY_SIZE}}}", key):
        _refuse(f"its key must be {2 * _KEY_SIZE} lowercase hexadecimal digits")
    return key


def _encode_mode(part: Part) -> str:
    if part.mode == "permits":
        return f"{part.permits}of{part.limit}"
    return "s" if part.mode == "shared" else "x"


def _parse_part(mode: str, name: str) -> Part:
    if mode in ("s", "x"):
        return Part(_parse_name(name), "shared" if mode == "s" else "exclusive")
    numbers = re.fullmatch(f"{_NUMBER}of{_NUMBER}", mode)
    if not numbers or not int(numbers[1]) <= int(numbers[2]) <= PERMITS_MAX:
        _refuse("a lock's mode must be x, s, or permits and their limit, as in 2of8")
    return Part(_parse_name(name), "permits", int(numbers[1]), int(numbers[2]))


def _encode_name(name: str) -> str:
    return urlsafe_b64encode(name.encode()).decode().rstrip("=")


def _parse_name(encoded: str) -> str:
    try:
        name = urlsafe_b64decode(encoded + "==").decode()
    except ValueError:
        name = None
    if name is None or _encode_name(name) != encoded:  # the decoder skips foreign characters
        _refuse("a name is not UTF-8 in base64url without padding")
    if not 0 < len(name.encode()) <= NAME_SIZE_MAX or "\0" in name:
        _refuse(f"a name must have 1 to {NAME_SIZE_MAX} bytes, and no NUL")
    return name


def _refuse(cause: str) -> NoReturn:
    advice = "Pass the ticket from grant.hand_off() or grant.detach() unchanged"
    raise Invalid(f"malformed ticket: {cause}. {advice}") from None
