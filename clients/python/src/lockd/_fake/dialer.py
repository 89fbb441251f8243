"""Connects clients to a node in the same process."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from .._native import new_mutex, socket_pair, start_thread, wait_for_io
from .._protocol.connection import Connection
from .._protocol.messages import Message
from ..errors import Unsupported
from .node import CLUSTER_ID, Node

_TICK = 0.01  # seconds between checks for timeouts


class FakeDialer:
    """Each connection is a pair of sockets, and has a thread that ends when its client closes."""

    endpoints: Sequence[str] = ("fake",)
    can_hang = False

    def __init__(self) -> None:
        self.node = Node()
        self.mutex = new_mutex()  # guards the node, and its side of all connections
        self._pid = os.getpid()

    def dial(self, endpoint: str, timeout: float) -> Connection:
        if os.getpid() != self._pid:
            raise Unsupported("a FakeCluster serves one process: run `lockd dev` for several")
        ours, theirs = socket_pair()
        start_thread(partial(self._serve, Connection(ours)))
        connection = Connection(theirs)
        connection.cluster = CLUSTER_ID
        return connection

    def _serve(self, connection: Connection) -> None:
        def send(message: Message) -> None:
            connection.write(json.dumps(message).encode() + b"\n")
            with suppress(OSError):  # its own thread notices that the client has closed
                connection.flush()

        partial_line = b""
        try:
            while True:
                wait_for_io([connection.socket.fileno()], [], _TICK)
                *lines, partial_line = (partial_line + connection.read()).split(b"\n")
                with self.mutex:
                    for line in lines:
                        self.node.handle(send, json.loads(line))
                    self.node.advance()
                    connection.flush()
        except OSError:
            pass  # the client has closed the connection
        finally:
            with self.mutex:
                self.node.disconnect(send)
                self.node.advance()
                connection.close()
