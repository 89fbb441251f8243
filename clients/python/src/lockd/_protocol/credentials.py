"""Reads the client's auth token and certificates for each search, so that they can be rotated."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from .._files import read_text
from .._native import native_call
from ..errors import Invalid, Unavailable
from .refreshed import Refreshed

if TYPE_CHECKING:
    import ssl

_STALL = 0.1  # seconds, after which a read is not awaited if an earlier one has succeeded


class Credentials(NamedTuple):
    auth_token: str = ""
    tls: ssl.SSLContext | None = None
    digest: int | None = None  # of the files that `tls` was made from, if known


class CredentialCache:
    """Falls back on the last credentials that could be read."""

    def __init__(self, read: Callable[[], Credentials] | None, warn: Callable[[str], None]) -> None:
        """Without `read`, the client has no credentials."""
        self._latest = None if read is None else Refreshed(read)
        self._warn = warn
        self._has_warned = False

    def refresh(self, notify: Callable[[], None]) -> None:
        if self._latest is not None:
            self._latest.refresh(notify, can_block=self._latest.value is None)

    def ready_at(self, deadline: float) -> float:
        """Returns until when to wait for a read in progress, which is `deadline` for the first."""
        if self._latest is None or not self._latest.is_reading:
            return 0
        return deadline if self._latest.value is None else self._latest.started_at + _STALL

    def get(self) -> Credentials:
        """Raises an `Error` if no read has ever succeeded."""
        latest = self._latest
        if latest is None:
            return Credentials()
        stalled = Unavailable("reading the credentials' files has stalled")
        error = stalled if latest.is_reading else latest.error
        if latest.value is None:
            raise error or stalled
        if error and not self._has_warned:
            self._warn(f"using the credentials that were read earlier: {error}")
        self._has_warned = error is not None
        return latest.value


def uses_tls(files: Mapping[str, str]) -> bool:
    return bool(files.keys() & {"ca", "cert", "key"})


def read_credentials(files: Mapping[str, str], previous: Credentials) -> Credentials:
    """Blocks. Raises Invalid if a file cannot be used."""
    auth_token = _read_auth_token(files["auth-token-file"]) if "auth-token-file" in files else ""
    if not uses_tls(files):
        return Credentials(auth_token)
    digest = _digest(files)
    if digest is not None and digest == previous.digest:
        return previous._replace(auth_token=auth_token)  # a CA bundle is slow to parse
    context = _read_certificates(files)
    return Credentials(auth_token, context, digest if digest == _digest(files) else None)


def _digest(files: Mapping[str, str]) -> int | None:
    """Ignores errors, which loading reports, and leaves a pipe unread."""
    paths = [Path(files[key]) for key in ("ca", "cert", "key") if key in files]
    with suppress(OSError):
        if all(path.is_file() for path in paths):
            return hash(tuple(map(read_text, paths)))
    return None


def _read_auth_token(file: str) -> str:
    try:
        words = read_text(file).split()
    except OSError as error:
        raise Invalid(f"cannot read the auth token file: {error.strerror}") from None
    if len(words) != 1 or not words[0].isascii():
        raise Invalid("the auth token file must contain exactly one auth token")
    return words[0].decode()


@native_call()
def _read_certificates(files: Mapping[str, str]) -> ssl.SSLContext:
    import ssl

    try:
        for key in files.keys() & {"ca", "cert", "key"}:
            if Path(files[key]).is_file():
                read_text(files[key])  # OpenSSL takes only a name, and has no limit
        context = ssl.create_default_context(cafile=files.get("ca"))
        if "cert" in files:
            # With a password, OpenSSL never prompts for one.
            context.load_cert_chain(files["cert"], files.get("key"), password="")
    except OSError as error:
        raise Invalid(f"cannot load the certificates: {error}") from None
    return context
