"""Warns before the client's certificate expires, by the rule of docs/operate/access.md."""

from __future__ import annotations

import binascii
import logging
import re
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime, timezone
from functools import partial
from pathlib import Path
from time import time
from typing import NamedTuple

from .._files import read_text
from .._native import green_library, now, start_thread
from ..errors import Error
from .addresses import Address
from .credentials import Credentials, read_credentials
from .dialer import Dial, Dialer

CHECK_INTERVAL = 60.0  # seconds
_DIAL_TIMEOUT = 30.0
_DAY = 86400
_STEPS = (30 * _DAY, 7 * _DAY, _DAY, 0)  # the warning is repeated with this much time left
_PEM = re.compile(rb"-----BEGIN CERTIFICATE-----([^-]+)-----END")
_REMEDY = "issue a new one and replace the client's files (lockd cert --help)"


class _Validity(NamedTuple):
    end: float  # Unix time
    start: float


class CertificateWatch:
    """Reads the files on helper threads, because a slow disk must not delay renewals."""

    def __init__(self, dialer: Dialer, notify: Callable[[str], None]) -> None:
        self._dialer = dialer
        self._files = dialer.files
        self._notify = notify  # has the next caller log a warning
        self._checked = now()
        self._warned = ("", 0)
        self._presented: list[_Validity] = []
        self._latest = Credentials()

    def read_credentials(self) -> Credentials:
        """Blocks. It checks new files too, so that even the shortest program warns."""
        previous = self._latest
        self._latest = read_credentials(self._files, previous)
        if self._latest.tls is not previous.tls or now() - self._checked >= CHECK_INTERVAL:
            own = self._check(self._notify)
            self._presented = self._presented or own
        return self._latest

    def poll(self, address: Address) -> None:
        """Starts a check if one is due. `address` is the connection's."""
        if self._files and now() - self._checked >= CHECK_INTERVAL:
            self._checked = now()
            with suppress(RuntimeError):  # no thread is available, or the program is exiting
                start_thread(partial(self._recheck, address))

    def _recheck(self, address: Address) -> None:
        # A leader might make no call for months. But green handlers need a green thread.
        own = self._check(self._notify if green_library() else logging.getLogger("lockd").warning)
        if own != self._presented:
            # The node would otherwise keep reporting the certificate that opened the connection.
            with suppress(Error):  # the next check retries
                credentials = read_credentials(self._files, self._latest)
                Dial(self._dialer, address, credentials).finish(_DIAL_TIMEOUT).close()
                self._presented = own

    def _check(self, warn: Callable[[str], None]) -> list[_Validity]:
        own = _read(self._files.get("cert"))
        warning = _warning(own, _read(self._files.get("ca")), time())
        if warning != self._warned:
            self._warned = warning
            if warning[0]:
                warn(warning[0])
        return own


def _warning(own: list[_Validity], trusted: list[_Validity], at: float) -> tuple[str, int]:
    """Returns a text and its urgency. Of the trusted CAs, only the last to expire counts."""
    chain = own + sorted(trusted)[-1:]
    due = [c for c in chain if c.end - at <= min(_STEPS[0], (c.end - c.start) / 3)]
    if not due:
        return "", 0
    first = min(due)
    what = "certificate" if first in own[:1] else "CA certificate"
    stamp = datetime.fromtimestamp(first.end, timezone.utc).isoformat(" ")[:19] + " UTC"
    when = f"expires at {stamp}" if at < first.end else f"has expired (at {stamp})"
    urgency = sum(first.end - at <= left for left in _STEPS)
    return f"the {what} of this client {when}: {_REMEDY}", urgency


def _read(file: str | None) -> list[_Validity]:
    """Ignores errors, which connecting reports, and leaves a pipe unread."""
    with suppress(OSError, ValueError, IndexError):
        if file and Path(file).is_file():
            blocks = _PEM.findall(read_text(file))
            return [_validity(binascii.a2b_base64(block)) for block in blocks]
    return []


def _validity(der: bytes) -> _Validity:
    """Decodes a certificate's dates (RFC 5280, 4.1). The ssl module only decodes a peer's."""
    signed = _elements(_elements(der)[0])[0]
    has_version = signed[0] == 0xA0
    start, end = _elements(_elements(signed)[4 if has_version else 3])
    return _Validity(_unix_time(end), _unix_time(start))


def _elements(der: bytes) -> list[bytes]:
    """Returns the contents of consecutive DER elements."""
    contents = []
    while der:
        start, size = 2, der[1]
        if size & 0x80:
            start += size & 0x7F
            size = int.from_bytes(der[2:start], "big")
        contents.append(der[start : start + size])
        der = der[start + size :]
    return contents


def _unix_time(text: bytes) -> float:
    if len(text) == len("YYMMDDhhmmssZ"):
        text = (b"19" if text >= b"50" else b"20") + text
    month, day, hour, minute, second = (int(text[i : i + 2]) for i in range(4, 14, 2))
    return datetime(int(text[:4]), month, day, hour, minute, second, 0, timezone.utc).timestamp()
