"""A byte stream to a node, with or without TLS."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .._native import Socket, now, wait_for_io

if TYPE_CHECKING:
    import ssl

_READ_SIZE = 1 << 16


class Connection:
    """A non-blocking connection. Its methods raise OSError once it has failed."""

    def __init__(self, socket: Socket) -> None:
        self.socket = socket
        self.cluster = ""  # the ID of the node's cluster, if it has one yet
        self.leads = False  # the node was the leader when it accepted the connection
        self.unsent = bytearray()  # what the kernel has not accepted yet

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
        """Returns what has arrived, which might be nothing."""
        try:
            data = self.socket.recv(_READ_SIZE)
        except BlockingIOError:
            return b""
        if not data:
            raise ConnectionError("the node closed the connection")
        return data

    def wait(self, deadline: float) -> None:
        """Flushes, and waits until there might be something to read. Raises TimeoutError."""
        self.flush()
        descriptor = self.socket.fileno()
        writing = [descriptor] if self.unsent else []
        if not wait_for_io([descriptor], writing, max(deadline - now(), 0)):
            raise TimeoutError("timed out")

    def close(self) -> None:
        self.socket.close()  # without a shutdown, which would affect a parent process


class TLSConnection(Connection):
    """Encrypts in memory, because gevent and eventlet replace `ssl.SSLSocket`."""

    def __init__(self, socket: Socket, context: ssl.SSLContext, host: str) -> None:
        import ssl

        super().__init__(socket)
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._needs_input = ssl.SSLWantReadError
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)

    def handshake(self, deadline: float) -> None:
        while True:
            try:
                self._tls.do_handshake()
            except self._needs_input:
                self.unsent += self._outgoing.read()
                self.wait(deadline)
                self._incoming.write(super().read())
            else:
                return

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
        self.unsent += self._outgoing.read()  # a key update has a reply
        return data
