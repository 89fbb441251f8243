"""A ticket is `lockd1.NAME.KEY`: the lock's name in base64url, and a secret in hexadecimal.

The key comes last, so that a ticket that is cut short is malformed, and does not name another lock.
No message quotes a ticket, because even a malformed one might contain a key.
"""

from __future__ import annotations

import os
import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from typing import NoReturn

from ..errors import Invalid
from .spec import NAME_SIZE_MAX

_VERSION = "lockd1"
_KEY_SIZE = 16


def new_key() -> str:
    return os.urandom(_KEY_SIZE).hex()


def format_ticket(key: str, name: str) -> str:
    return f"{_VERSION}.{_encode(name)}.{key}"


def parse_ticket(ticket: object) -> tuple[str, str]:
    """Returns the key and the name, or raises Invalid."""
    if isinstance(ticket, (bytes, bytearray)):
        ticket = ticket.decode(errors="replace")
    if not isinstance(ticket, str):
        _refuse(f"it must be str or bytes, not {type(ticket).__name__}")
    parts = ticket.strip().removeprefix("\ufeff").strip().split(".")
    if parts == [""]:
        _refuse("it is empty")
    if parts[0] != _VERSION:
        _refuse(f'it does not begin with "{_VERSION}."')
    if len(parts) != 3:
        _refuse("it must have three parts, with dots between them")
    _, encoded, key = parts
    if not re.fullmatch(f"[0-9a-f]{{{2 * _KEY_SIZE}}}", key):
        _refuse(f"its key must be {2 * _KEY_SIZE} lowercase hexadecimal digits")
    name = _decode(encoded)
    if name is None:
        _refuse("its name is not UTF-8 in base64url without padding")
    if not 0 < len(name.encode()) <= NAME_SIZE_MAX or "\0" in name:
        _refuse(f"its name must have 1 to {NAME_SIZE_MAX} bytes, and no NUL")
    return key, name


def _encode(name: str) -> str:
    return urlsafe_b64encode(name.encode()).decode().rstrip("=")


def _decode(encoded: str) -> str | None:
    try:
        name = urlsafe_b64decode(encoded + "==").decode()
    except ValueError:
        return None
    return name if _encode(name) == encoded else None  # the decoder skips foreign characters


def _refuse(cause: str) -> NoReturn:
    raise Invalid(f"malformed ticket: {cause}. Pass the result of grant.detach() unchanged")
