"""Connects to nodes, and upgrades each connection from HTTP to the session protocol."""

from __future__ import annotations

import _socket
import importlib
import json
import re
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple, Protocol

from .._config_file import Settings
from .._native import Socket, native_call, new_mutex, now, start_thread
from ..errors import Error, Forbidden, Invalid, Unavailable, Unsupported
from .connection import Connection, TLSConnection
from .messages import error_for

_RESPONSE_SIZE_MAX = 1 << 16
_SURVEY_SECONDS = 0.5  # how long a new client waits for its endpoints to name their clusters


class TimedOut(Unavailable):
    """A node did not respond, as opposed to refusing the connection."""


class Dialer(Protocol):
    """The way to a cluster's nodes, or to a fake."""

    endpoints: Sequence[str]
    can_hang: bool
    """Whether a silent connection should be replaced."""

    def dial(self, endpoint: str, timeout: float) -> Connection:
        """Returns a connection that awaits `open`. Only Unavailable is a temporary error."""


class _Response(NamedTuple):
    status: int
    headers: dict[str, str]  # by their names in lowercase
    body: str


class NetworkDialer:
    """Reads the credentials for each connection, so that their files can be rotated."""

    can_hang = True

    def __init__(self, settings: Settings) -> None:
        self.endpoints: Sequence[str] = settings.endpoints
        self.files = settings.files
        self._uses_tls = bool(self.files.keys() & {"ca", "cert", "key"})
        if self._uses_tls:
            # Not at the top, because gevent must patch ssl before its first import. And not on the
            # engine's thread, because a fork during an import leaves the module locked.
            importlib.import_module("ssl")
            importlib.import_module("encodings.idna")

    def dial(self, endpoint: str, timeout: float) -> Connection:
        deadline = now() + timeout
        host, _, port = endpoint.rpartition(":")
        host = host.strip("[]")
        token = self._read_token()
        try:
            socket = _connect(host, int(port), timeout)
            try:
                return self._upgrade(
                    self._secure(socket, host, deadline), endpoint, token, deadline
                )
            except BaseException:
                socket.close()
                raise
        except Error:
            raise
        except (TimeoutError, _socket.timeout):
            raise TimedOut("timed out") from None
        except (OSError, ValueError, LookupError) as error:  # the peer can be any program
            raise Unavailable(f"{error}: is lockd running there?") from None

    def _read_token(self) -> str:
        if "token-file" not in self.files:
            return ""
        try:
            words = Path(self.files["token-file"]).read_bytes().split()
        except OSError as error:
            raise Invalid(f"cannot read the token: {error}") from None
        if len(words) != 1 or not words[0].isascii():
            raise Invalid("the token file must contain exactly one token")
        return words[0].decode()

    @native_call()
    def _secure(self, socket: Socket, host: str, deadline: float) -> Connection:
        if not self._uses_tls:
            return Connection(socket)
        import ssl

        try:
            context = ssl.create_default_context(cafile=self.files.get("ca"))
            if "cert" in self.files:
                # With a password, OpenSSL never prompts for one.
                context.load_cert_chain(self.files["cert"], self.files.get("key"), password="")
        except OSError as error:
            raise Invalid(f"cannot load the certificates: {error}") from None
        connection = TLSConnection(socket, context, host)
        try:
            connection.handshake(deadline)
        except ssl.SSLCertVerificationError as error:
            raise Forbidden(f"its certificate is not trusted: {error.verify_message}") from None
        return connection

    def _upgrade(
        self, connection: Connection, endpoint: str, token: str, deadline: float
    ) -> Connection:
        request = f"GET /v1/stream HTTP/1.1\r\nHost: {endpoint}\r\n"
        if token:
            if not self._uses_tls and not _is_loopback(connection.socket):
                raise Invalid("refusing to send the token over an unencrypted connection: use TLS")
            request += f"Authorization: Bearer {token}\r\n"
        request += "Connection: Upgrade\r\nUpgrade: lockd\r\n\r\n"
        connection.write(request.encode())

        response = _read_response(connection, deadline)
        if response.status == 404:
            raise Unsupported(
                "not a lockd node, or a proxy that does not pass /v1/stream: check the endpoint"
            )
        if response.status in (401, 403) and response.body.startswith("{"):
            rejection = json.loads(response.body)
            raise error_for(rejection["code"], rejection["error"])
        if response.status != 101:
            raise Unavailable(f"HTTP {response.status}: {response.body[:300]}")
        connection.cluster = response.headers.get("lockd-cluster", "")
        connection.leads = "lockd-leader" in response.headers
        return connection


def survey(dialer: Dialer, endpoints: set[str]) -> dict[str, str]:
    """Returns the cluster of each endpoint that names one promptly."""
    clusters: dict[str, str] = {}
    answered = {endpoint: new_mutex() for endpoint in endpoints}

    def ask(endpoint: str) -> None:
        try:
            connection = dialer.dial(endpoint, _SURVEY_SECONDS)
        except Error:
            pass  # the client reports that if it ever needs this node
        else:
            connection.close()
            if connection.cluster:
                clusters[endpoint] = connection.cluster
        finally:
            answered[endpoint].release()

    deadline = now() + _SURVEY_SECONDS
    for endpoint, mutex in answered.items():
        mutex.acquire()
        start_thread(partial(ask, endpoint))
    for mutex in answered.values():
        mutex.acquire(timeout=max(deadline - now(), 0))
    return clusters.copy()


def find_leader(
    dialer: Dialer, endpoints: Sequence[str], cluster: str, timeout: float
) -> tuple[str, Connection] | None:
    """Connects to the cluster's leader, if it is among the endpoints."""
    for endpoint in endpoints:
        try:
            connection = dialer.dial(endpoint, timeout)
        except Error:
            continue  # the client reports that if it ever needs this node
        if connection.leads and connection.cluster == cluster:
            return endpoint, connection
        connection.close()
    return None


def _connect(host: str, port: int, timeout: float) -> Socket:
    """Like `socket.create_connection`, which a green library would have replaced."""
    failure = OSError(f"{host} has no address")
    with native_call():
        addresses = _socket.getaddrinfo(host.encode(), port, 0, _socket.SOCK_STREAM)
    for family, kind, protocol, _, address in addresses:
        try:
            socket = Socket(family, kind, protocol)
        except OSError as error:  # such as a host without IPv6
            failure = error
            continue
        try:
            socket.settimeout(timeout)
            socket.connect(address)
            socket.setsockopt(_socket.IPPROTO_TCP, _socket.TCP_NODELAY, 1)
            socket.setblocking(False)
        except OSError as error:
            socket.close()
            failure = error
        else:
            return socket
    raise failure


def _is_loopback(socket: Socket) -> bool:
    address: str = socket.getpeername()[0]
    return address.startswith("127.") or address == "::1"


def _read_response(connection: Connection, deadline: float) -> _Response:
    """Reads an HTTP response. It cannot read too far, because the client speaks next."""
    data = b""
    while len(data) < _RESPONSE_SIZE_MAX and now() < deadline:
        connection.wait(deadline)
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
        if len(body) >= int(headers.get("content-length", 0)):
            return _Response(int(status[1]), headers, body.decode(errors="replace").strip())
    if len(data) < _RESPONSE_SIZE_MAX:
        raise TimeoutError("timed out")
    raise ValueError("the response is too long")
