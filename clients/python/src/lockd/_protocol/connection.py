"""A WebSocket to a node, with or without TLS."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from enum import IntEnum
from typing import TYPE_CHECKING

from .._native import Socket, native_call
from ..errors import Forbidden
from .addresses import Address
from .messages import Message
from .websocket import CLOSE, PING, PONG, TEXT, Decoder, Encoder

if TYPE_CHECKING:
    import ssl

_READ_SIZE = 1 << 16

_OTHER_CA = (
    "this client's files are from another CA, or from a retired fleet key: "
    'issue new ones with "lockd cert client"'
)
_EXPIRED = (
    "this client's certificate has expired, or is not valid yet by the node's clock: "
    'issue a new one with "lockd cert client"'
)
_ALONE_MARK = "lockd: Alone without a Key"  # in the issuer of a replica with an unshared key
_ALONE = (
    "the replica is Alone and has no Key, so it admits no other process: set Key in its "
    "fleet.Config, and give this program files that lockd cert client issues from that key"
)
_UNKNOWN_ISSUER = (19, 20, 21)  # OpenSSL's codes for a chain without a trusted CA
_REJECTIONS = {  # by OpenSSL's names for a node's alerts
    "TLSV1_ALERT_UNKNOWN_CA": _OTHER_CA,
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": _EXPIRED,
}
_NORMAL_CLOSURE = (1000).to_bytes(2, "big")

_parse_json = json.JSONDecoder().raw_decode


class Role(IntEnum):
    """How well a node can serve a session. Lower is better."""

    LEADER = 0
    FOLLOWER = 1
    DRAINING = 2
    LEADERLESS = 3
    SPARE = 4  # it has no log, and only names the members

    @property
    def can_serve(self) -> bool:
        return self <= Role.FOLLOWER

    @classmethod
    def parse(cls, name: str) -> Role:
        return cls.__members__.get(name.upper(), cls.FOLLOWER)


class Connection:
    """A non-blocking connection. Its methods raise OSError or ValueError once it has failed."""

    def __init__(self, socket: Socket, address: Address) -> None:
        self.socket = socket
        self.address = address
        self.cluster = ""  # the ID of the node's cluster, if it has one yet
        self.fleet = ""  # the label of that cluster's fleet, unless it has fixed members
        self.role = Role.FOLLOWER
        self.obstacle = ""  # why nothing is granted through the node, in its own words
        self.members: Sequence[str] = ()  # of that cluster, each as HOST:PORT
        self.is_upgraded = False  # from HTTP
        self.is_unverified = False  # until it responds to a request
        self.dial_seconds = 0.0
        self.unsent = bytearray()  # what the kernel has not accepted yet
        self.decoder = Decoder()
        self._encoder = Encoder()

    def send(self, lines: bytes | bytearray) -> None:
        """Writes complete lines, as one message."""
        self.write(self._encoder.frame(TEXT, lines))

    def ping(self) -> None:
        self.write(self._encoder.frame(PING, b""))
        self.flush()

    def receive(self) -> list[Message]:
        """Returns the responses and events that have arrived, and answers a ping."""
        decoder = self.decoder
        messages: list[Message] = []
        for text in decoder.feed(self.read()):
            messages += parse_lines(text)
        if decoder.ping is not None:
            self.write(self._encoder.frame(PONG, decoder.ping))
            decoder.ping = None
        return messages

    def write(self, data: bytes | bytearray) -> None:
        self.unsent += data

    def flush(self) -> None:
        """Sends as much as the kernel accepts without blocking."""
        if self.unsent:
            try:
                sent = self.socket.send(self.unsent)
            except BlockingIOError:
                return
            del self.unsent[:sent]

    def read(self) -> bytes:
        """Returns the bytes that have arrived, which might be none."""
        try:
            data = self.socket.recv(_READ_SIZE)
        except BlockingIOError:
            return b""
        if not data:
            raise ConnectionError("the node closed the connection")
        return data

    def secure(self) -> Iterator[None]:
        """Runs the TLS handshake, if there is one, and yields whenever it needs input."""
        yield from ()

    def close(self) -> None:
        """Closes without waiting. A forked child must close only the socket."""
        # Unsent requests are dropped, because a later connection repeats those that still apply.
        if self.is_upgraded and not self.unsent:
            with suppress(OSError):
                self.write(self._encoder.frame(CLOSE, _NORMAL_CLOSURE))
                self.flush()
        self.socket.close()


class TLSConnection(Connection):
    """Encrypts in memory, because gevent and eventlet replace `ssl.SSLSocket`."""

    def __init__(self, socket: Socket, address: Address, context: ssl.SSLContext) -> None:
        import ssl

        super().__init__(socket, address)
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._needs_input = ssl.SSLWantReadError
        with native_call():
            self._tls = context.wrap_bio(
                self._incoming, self._outgoing, server_hostname=address.host
            )

    def secure(self) -> Iterator[None]:
        import ssl

        while True:
            try:
                with native_call():
                    self._tls.do_handshake()
                return
            except ssl.SSLCertVerificationError as error:
                raise Forbidden(self._explain(error)) from None
            except self._needs_input:
                self.unsent += self._outgoing.read()
            yield
            self._incoming.write(super().read())

    def _explain(self, error: ssl.SSLCertVerificationError) -> str:
        reason = f"its certificate is not trusted: {error.verify_message}"
        if error.verify_code not in _UNKNOWN_ISSUER:
            return reason
        issuer = self._claimed_issuer()
        if issuer is None:
            return f"{reason}: {_OTHER_CA}. Or {_ALONE}"
        return _ALONE if _ALONE_MARK in issuer else f"{reason}: {_OTHER_CA}"

    def _claimed_issuer(self) -> list[str] | None:
        """Returns the parts of a rejected certificate's issuer, which only choose a message.

        The method is public from Python 3.13, and missing in 3.9. Then the result is None.
        """
        try:
            certificate = self._tls._sslobj.get_unverified_chain()[0]  # type: ignore[attr-defined]
            return [value for part in certificate.get_info()["issuer"] for _, value in part]
        except (AttributeError, LookupError, TypeError, ValueError):
            return None

    def write(self, data: bytes | bytearray) -> None:
        self._tls.write(data)
        self.unsent += self._outgoing.read()

    def read(self) -> bytes:
        self._incoming.write(super().read())
        data = b""
        try:
            while record := self._tls.read(_READ_SIZE):
                data += record
        except self._needs_input:
            pass
        except OSError as error:  # in TLS 1.3, a node checks the certificate after the handshake
            if reason := _REJECTIONS.get(getattr(error, "reason", "")):
                raise Forbidden(reason) from None
            raise
        self.unsent += self._outgoing.read()  # a key update has a reply
        return data


def parse_lines(lines: bytes | bytearray) -> list[Message]:
    """Decodes JSON lines as one array, which halves the cost of a line."""
    text = lines.decode().rstrip("\n").replace("\n", ",")
    messages: list[Message] = _parse_json(f"[{text}]")[0]
    return messages
