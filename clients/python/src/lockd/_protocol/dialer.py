"""Connects to one address without blocking, and upgrades the connection to a WebSocket."""

from __future__ import annotations

import _socket
import errno
import importlib
import json
import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import suppress
from math import inf
from typing import Any, NamedTuple

from .._config_file import Settings
from .._native import Socket, now, wait_for_io
from ..errors import Error, Invalid, Unavailable, Unsupported
from .addresses import PENDING_LOOKUP, Address, look_up, parse_members
from .connection import Connection, Role, TLSConnection
from .credentials import Credentials, uses_tls
from .messages import error_for
from .websocket import accept_for, new_key

_RESPONSE_SIZE_MAX = 1 << 16
_THIS_HOST = ("::1", "::", "0.0.0.0")  # besides 127.0.0.0/8
_PROXY_ADVICE = "a proxy in front of the node must pass WebSockets"
_TLS_ADVICE = "if the endpoint expects TLS, set LOCKD_CA (see lockd cert client --help)"
_NOT_A_NODE = "not a lockd node, or a proxy that does not pass /v1/stream: check the endpoint"
# The HTTP statuses that suggest a wrong endpoint, or a proxy that is not set up for lockd.
_MISCONFIGURED = (400, 401, 403, 404, 426)


class TimedOut(Unavailable):
    """A node did not respond, as opposed to refusing the connection."""


class Refused(Unavailable):
    """Nothing listens at an address."""


class NoDescriptor(Unavailable):
    """A dial has failed at the limit of open files, which says nothing about the node."""


class NotLockd(Unsupported):
    """A proxy or another server has refused the WebSocket."""


class Dialer(ABC):
    """The way to a cluster's nodes, to a bridge, or to a fake."""

    endpoints: Sequence[str]
    endpoints_only: bool
    """Whether to ignore the members that nodes name."""
    files: Mapping[str, str]
    """The files with the credentials, by their keys in the configuration."""
    is_fake = False
    """Whether it is a fake, whose silent connections need no replacement."""
    pending_lookup = PENDING_LOOKUP
    """What errors say while the first `look_up` is in progress."""
    is_default = False
    """Whether the user has named no endpoint."""
    diagnosis = ""
    """Why the store behind a bridge fails, if it does."""
    no_values = ""
    """Why stored values cannot be read, once connected to a backend that has none."""

    def for_engine(self, warn: Callable[[str], None]) -> Dialer:
        """Returns the dialer for one engine, which must `close` or `disown` it."""
        return self

    def close(self) -> None:
        """Ends what `look_up` has started."""
        return

    def disown(self) -> None:
        """In a forked child, leaves to the parent what `look_up` has started."""
        return

    @abstractmethod
    def look_up(self, endpoint: str) -> list[Address]:
        """Blocks, and returns at least one address."""

    @abstractmethod
    def connect(self, address: Address, credentials: Credentials) -> Connection:
        """Starts to connect."""

    @abstractmethod
    def upgrade(self, connection: Connection, credentials: Credentials) -> Iterator[None]:
        """Prepares a connection for `open`, and yields whenever it must wait for the socket."""


class Dial:
    """One attempt. Of the errors that it raises, only Unavailable is temporary."""

    def __init__(self, dialer: Dialer, address: Address, credentials: Credentials) -> None:
        self._started_at = now()
        self.waiting_since = self._started_at  # for TCP, and then for the handshake
        self.late_at = inf  # when its search next reports that it has no response
        self.is_handshake = False  # its TCP connection is established
        self.is_done = False
        try:
            self.connection = dialer.connect(address, credentials)
        except Exception as error:
            raise _translate(error) from None
        self._steps = dialer.upgrade(self.connection, credentials)
        self._has_begun = False
        self._passed_deadline = 0.0

    def advance(self, ready: Sequence[int], deadline: float) -> None:
        """Continues if its descriptor is `ready`. After an error, the connection is closed."""
        try:
            if not self._has_begun:
                self._has_begun = True
                self._step()
            elif self.connection.socket.fileno() in ready:
                self.connection.flush()
                self._step()
                if not self.is_handshake:
                    self.is_handshake = True
                    self.waiting_since = now()
                    return  # a handshake has another deadline
            if not self.is_done and now() >= deadline:
                if deadline == self._passed_deadline:
                    raise TimedOut("timed out")
                self._passed_deadline = deadline  # poll first: this process might have stalled
        except Exception as error:  # the peer can be any program
            self.connection.close()
            raise _translate(error) from None

    def finish(self, timeout: float) -> Connection:
        """Blocks until the connection is upgraded."""
        deadline = self._started_at + timeout
        self.advance([], deadline)
        while not self.is_done:
            reading = [self.connection.socket.fileno()]
            writing = reading if self.connection.unsent else []
            self.advance(wait_for_io(reading, writing, max(deadline - now(), 0)), deadline)
        return self.connection

    def _step(self) -> None:
        try:
            next(self._steps)
        except StopIteration:
            self.is_done = True
            self.connection.dial_seconds = now() - self._started_at


class _Response(NamedTuple):
    status: int
    headers: dict[str, str]  # by their names in lowercase
    body: bytes  # as much as has arrived


class NetworkDialer(Dialer):
    def __init__(self, settings: Settings) -> None:
        self.endpoints = settings.endpoints
        self.is_default = settings.is_default
        self.files = settings.files
        # Without TLS, nothing shows who listens at a member's address before it has the auth token.
        # fault:python-auth-token-goes-to-members "auth-token-file" in self.files -> False
        is_exposed = "auth-token-file" in self.files and not uses_tls(self.files)
        self.endpoints_only = bool(settings.endpoints_only) or is_exposed
        if uses_tls(self.files):
            # Not at the top, because gevent must patch ssl before its first import. And not on the
            # engine's thread, because a fork during an import leaves the module locked.
            importlib.import_module("ssl")
            importlib.import_module("encodings.idna")

    def look_up(self, endpoint: str) -> list[Address]:
        return look_up(endpoint)

    def connect(self, address: Address, credentials: Credentials) -> Connection:
        is_loopback = address.ip.startswith(("127.", "::ffff:127.")) or address.ip in _THIS_HOST
        if credentials.auth_token and credentials.tls is None and not is_loopback:
            raise Invalid("refusing to send the auth token over an unencrypted connection: use TLS")
        return connect(address, address.target, credentials)

    def upgrade(self, connection: Connection, credentials: Credentials) -> Iterator[None]:
        yield from upgrade(connection, connection.address.endpoint, credentials)


def connect(address: Address, target: tuple[Any, ...], credentials: Credentials) -> Connection:
    """Starts a TCP connection to `target`."""
    socket = Socket(address.family, _socket.SOCK_STREAM)
    try:
        socket.setblocking(False)
        socket.setsockopt(_socket.IPPROTO_TCP, _socket.TCP_NODELAY, 1)
        with suppress(BlockingIOError):  # the first send reports the outcome
            socket.connect(target)
        if credentials.tls is None:
            return Connection(socket, address)
        return TLSConnection(socket, address, credentials.tls)
    except BaseException:
        socket.close()
        raise


def upgrade(
    connection: Connection, host: str, credentials: Credentials
) -> Generator[None, None, Mapping[str, str]]:
    """Upgrades a connection, and returns the response's headers by their names in lowercase."""
    yield from connection.secure()
    key = new_key()
    lines = [
        "GET /v1/stream HTTP/1.1",
        f"Host: {host}",
        "Connection: Upgrade",
        "Upgrade: websocket",
        "Sec-WebSocket-Version: 13",
        f"Sec-WebSocket-Key: {key}",
    ]
    if credentials.auth_token:
        lines.append(f"Authorization: Bearer {credentials.auth_token}")
    connection.write("\r\n".join([*lines, "", ""]).encode())

    response = yield from _read_response(connection)
    if response.status != 101:
        raise _refusal(response)
    if response.headers.get("sec-websocket-accept") != accept_for(key):
        raise Unavailable(f"the WebSocket handshake is wrong: {_PROXY_ADVICE}")
    connection.is_upgraded = True
    connection.decoder.buffer += response.body
    connection.cluster = response.headers.get("lockd-cluster", "")
    connection.fleet = response.headers.get("lockd-fleet", "")
    connection.role = Role.parse(response.headers.get("lockd-role", ""))
    connection.obstacle = response.headers.get("lockd-obstacle", "")
    connection.members = parse_members(response.headers.get("lockd-members", "").split(","))
    return response.headers


def _translate(error: Exception) -> Error:
    if isinstance(error, Error):
        return error
    if isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE):
        return NoDescriptor(str(error))
    kind = Refused if isinstance(error, ConnectionRefusedError) else Unavailable
    return kind(f"{error}: is lockd running there?")


def _refusal(response: _Response) -> Error:
    status = response.status
    details = _details(response)
    if status in (401, 403) and "code" in details:
        return error_for(details["code"], details["error"])
    text = details.get("error") or " ".join(response.body.decode(errors="replace").split())
    text = f"HTTP {status}: {text[:300]}" if text else f"HTTP {status}"
    if status not in _MISCONFIGURED:
        return Unavailable(text)
    advice = {400: f"{_TLS_ADVICE}; {_PROXY_ADVICE}", 404: _NOT_A_NODE}.get(status, _PROXY_ADVICE)
    return NotLockd(f"{text} ({advice})")


def _details(response: _Response) -> dict[str, str]:
    """Returns the body's JSON object once it is complete, even if a proxy sends it as a chunk."""
    text = response.body.decode(errors="replace")
    try:
        details: dict[str, str] = json.JSONDecoder().raw_decode(text, text.index("{"))[0]
    except ValueError:
        return {}
    return details


def _read_response(connection: Connection) -> Generator[None, None, _Response]:
    """Waits for a body only if it explains a node's rejection. A proxy's might never end."""
    data = b""
    while len(data) < _RESPONSE_SIZE_MAX:
        yield
        data += connection.read()
        head, separator, body = data.partition(b"\r\n\r\n")
        if not separator:
            continue
        status = re.match(rb"HTTP/1\.[01] (\d{3})", head)
        if not status:
            raise ValueError("the response is not HTTP")
        headers = {}
        for line in head.decode(errors="replace").split("\r\n")[1:]:
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        response = _Response(int(status[1]), headers, body)
        is_rejection = response.status in (401, 403) and "json" in headers.get("content-type", "")
        if not is_rejection or _details(response):
            return response
    raise ValueError("the response is too long")
