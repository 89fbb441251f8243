"""Connects clients to a node in the same process."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from .._native import new_mutex, socket_pair, start_thread, wait_for_io
from .._protocol.addresses import Address
from .._protocol.connection import Connection, Role, parse_lines
from .._protocol.credentials import Credentials
from .._protocol.dialer import Dialer
from .._protocol.messages import Message
from ..errors import Unsupported
from .node import CLUSTER_ID, Node

_TICK = 0.01  # seconds between checks for timeouts


class _Lines(Connection):
    """Carries lines without WebSocket frames."""

    _partial_line = b""

    def send(self, lines: bytes | bytearray) -> None:
        self.write(lines)

    def receive(self) -> list[Message]:
        lines, _, self._partial_line = (self._partial_line + self.read()).rpartition(b"\n")
        return parse_lines(lines)


class FakeDialer(Dialer):
    """Each connection is a pair of sockets, and has a thread that ends when its client closes."""

    endpoints: Sequence[str] = ("fake",)
    endpoints_only = True
    is_fake = True

    def __init__(self) -> None:
        self.files: Mapping[str, str] = {}
        self.node = Node()
        self.mutex = new_mutex()  # guards the node, and its side of all connections
        self._pid = os.getpid()

    def look_up(self, endpoint: str) -> list[Address]:
        return [Address(endpoint, "", 0, ())]

    def connect(self, address: Address, credentials: Credentials) -> Connection:
        if os.getpid() != self._pid:
            raise Unsupported("a FakeCluster serves one process: run `lockd dev` for several")
        ours, theirs = socket_pair()
        start_thread(partial(self._serve, _Lines(ours, address)))
        return _Lines(theirs, address)

    def upgrade(self, connection: Connection, credentials: Credentials) -> Iterator[None]:
        connection.cluster = CLUSTER_ID
        connection.role = Role.LEADER
        yield from ()

    def _serve(self, connection: Connection) -> None:
        def send(message: Message) -> None:
            connection.write(json.dumps(message).encode() + b"\n")
            with suppress(OSError):  # its own thread notices that the client has closed
                connection.flush()

        try:
            while True:
                wait_for_io([connection.socket.fileno()], [], _TICK)
                lines = connection.receive()
                with self.mutex:
                    for line in lines:
                        self.node.handle(send, dict(line))
                    self.node.advance()
                    connection.flush()
        except OSError:
            pass  # the client has closed the connection
        finally:
            with self.mutex:
                self.node.disconnect(send)
                self.node.advance()
                connection.close()
