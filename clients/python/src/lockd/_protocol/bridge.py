"""Runs `lockd bridge` for a backend's URL: see "The bridge" in test/conformance/PROTOCOL.md.

Safety:
    Invariant: only the client's own bridge can grant it a lock.

    It assumes that no other program knows a bridge's proof, which `upgrade` checks. The bridge's
    death frees nothing: see cmd/lockd/internal/bridge.
"""

from __future__ import annotations

import _socket
import json
import os
import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache
from typing import TypedDict

from .._native import now, posix_spawn, socket_pair, start_thread, wait_for_io, waitpid
from ..errors import Error, Unavailable, Unsupported
from .addresses import Address
from .connection import Connection
from .credentials import Credentials
from .dialer import Dialer, Refused, connect, upgrade
from .messages import error_for
from .releases import is_forked_worker

_PROGRAM = "lockd"
_LOOPBACK = "127.0.0.1"
_READ_SIZE = 4096
_OUTPUT_SIZE_MAX = 300  # of what an error quotes
_EXITED = "it has exited"
_GO_CRASH_CODE = 2
_EXIT_TIMEOUT = 1.0  # seconds for which the program's exit waits for its bridges
_LAST = -1000  # the priority of a finalizer that follows those of multiprocessing itself

_unreaped: dict[_Process, tuple[BridgeDialer, int]] = {}  # each with its parent's PID


class _Line(TypedDict, total=False):
    """A line of a bridge's output."""

    port: int
    auth_token: str
    proof: str
    no_values: str
    warning: str
    diagnosis: str
    status: str
    error: str


class _Process:
    """One bridge. A socket is its standard input and output."""

    def __init__(self) -> None:
        self.hello: _Line = {}  # empty until it listens, and after it has exited
        self._socket, self._theirs = socket_pair()
        self._pid = 0
        self._status: int | None = None  # once it has been reaped
        self._unread = b""
        self._other_output = b""

    def start(self, url: str) -> None:
        """Blocks until the bridge listens. Call `reap` after an error, or the end of `lines`."""
        program = self._spawn()
        with suppress(OSError):  # it has exited, and its output says why
            self._socket.sendall(json.dumps({"url": url}).encode() + b"\n")
        first = next(self.lines(), None)
        if first is not None and "port" in first:
            self.hello = first
        elif first is not None:
            raise error_for(first["status"], first["error"])
        elif output := " ".join(self._other_output.decode(errors="replace").split()):
            if self._has_crashed():  # as at the limit of threads
                raise Unavailable(f"{_EXITED}: {output}")
            raise Unsupported(f"{program} is no bridge: install this client's version: {output}")
        else:
            raise Unavailable(_EXITED)

    def lines(self) -> Iterator[_Line]:
        """Blocks for each line, and ends when the bridge exits."""
        while True:
            while b"\n" not in self._unread:
                try:
                    data = self._socket.recv(_READ_SIZE)
                except OSError:
                    return
                if not data:
                    return
                self._unread += data
            line, _, self._unread = self._unread.partition(b"\n")
            if line.startswith(b'{"'):
                yield json.loads(line)
            else:
                self._other_output = (self._other_output + b" " + line)[:_OUTPUT_SIZE_MAX]

    def stop(self) -> None:
        """Ends the bridge's input, even if a forked child has a copy of the socket."""
        with suppress(OSError):
            self._socket.shutdown(_socket.SHUT_WR)

    def reap(self) -> None:
        self.stop()
        self.disown()
        self._wait()
        _unreaped.pop(self, None)

    def disown(self) -> None:
        self.hello = {}
        for socket in self._socket, self._theirs:
            with suppress(OSError):  # the program has closed all descriptors
                socket.close()

    def _has_crashed(self) -> bool:
        status = self._wait()
        return os.WIFSIGNALED(status) or os.WEXITSTATUS(status) == _GO_CRASH_CODE

    def _wait(self) -> int:
        """Returns the wait status, or 0 if that is unknown."""
        if self._pid and self._status is None:
            try:
                _, self._status = waitpid(self._pid, 0)
            except ChildProcessError:  # the program reaps all its children
                self._status = 0
        return self._status or 0

    def _spawn(self) -> str:
        """Avoids `subprocess`, whose green replacements work only on the main thread."""
        program = shutil.which(_PROGRAM)
        if posix_spawn is None:
            raise Unsupported("a backend's URL needs os.posix_spawn: use a lockd cluster here")
        if program is None:
            raise Unsupported(f"a backend's URL needs the program {_PROGRAM}: install it in PATH")
        self._socket.setblocking(True)
        self._theirs.setblocking(True)
        actions = [(os.POSIX_SPAWN_DUP2, self._theirs.fileno(), target) for target in range(3)]
        try:
            # In its own process group, it outlasts a Ctrl-C, and can pass on the releases.
            arguments = [program, "bridge"]
            self._pid = posix_spawn(
                program, arguments, dict(os.environ), file_actions=actions, setpgroup=0
            )
        except (BlockingIOError, InterruptedError) as error:  # at the limit of processes
            raise Unavailable(f"cannot run {program}: {error}") from None
        except OSError as error:
            raise Unsupported(f"cannot run {program}: {error}") from None
        finally:
            self._theirs.close()
        return program


class BridgeDialer(Dialer):
    """Each engine has a bridge of its own. A lookup starts one, unless the last still runs."""

    endpoints_only = True
    pending_lookup = "it has not started yet"

    def __init__(self, url: str, warn: Callable[[str], None] = lambda _: None) -> None:
        self.endpoints = [f"the bridge to {url.partition('://')[0]}"]  # without a password
        self.files = {}
        self._url = url
        self._warn = warn
        self._process: _Process | None = None
        self._failure: Error = Refused(_EXITED)  # why there is no bridge
        self._is_closed = False

    def for_engine(self, warn: Callable[[str], None]) -> Dialer:
        return BridgeDialer(self._url, warn)

    def close(self) -> None:
        self._is_closed = True
        if self._process is not None:
            self._process.stop()

    def disown(self) -> None:
        if self._process is not None:
            self._process.disown()

    def look_up(self, endpoint: str) -> list[Address]:
        """Never replaces a bridge that is only slow, because the session is in its memory."""
        if not self._hello:
            try:
                self._start()
            except Error as error:
                self._failure = error
                raise
        return [Address(endpoint, "", _socket.AF_INET, ())]

    def connect(self, address: Address, credentials: Credentials) -> Connection:
        if hello := self._hello:
            return connect(address, (_LOOPBACK, hello["port"]), credentials)
        raise type(self._failure)(str(self._failure))

    def upgrade(self, connection: Connection, credentials: Credentials) -> Iterator[None]:
        hello = self._hello
        if not hello:
            raise Refused(_EXITED)
        try:
            headers = yield from upgrade(connection, _LOOPBACK, Credentials(hello["auth_token"]))
        except Error:  # not final, because the next dial finds another bridge
            headers = {}
        # fault:python-trusts-any-bridge headers.get("lockd-bridge") -> hello["proof"]
        if headers.get("lockd-bridge") != hello["proof"]:
            raise Unavailable("the program at its port is not this client's bridge")

    @property
    def _hello(self) -> _Line:
        return {} if self._process is None else self._process.hello

    def _start(self) -> None:
        process = _Process()
        self._process = process
        try:
            _unreaped[process] = self, os.getpid()
            if is_forked_worker():
                _end_bridges_with_worker(os.getpid())
            if self._is_closed:  # otherwise `close` finds the process
                raise Unavailable("the client was closed")
            process.start(self._url)
            self.no_values = process.hello.get("no_values", "")
            self._failure = Refused(_EXITED)
            start_thread(lambda: self._follow(process))
        except BaseException:
            process.reap()
            raise

    def _follow(self, process: _Process) -> None:
        try:
            for line in process.lines():
                self.diagnosis = line.get("diagnosis", self.diagnosis)
                if text := line.get("warning") or line.get("error"):
                    self._warn(text)
        finally:
            self.diagnosis = ""
            process.reap()


def own_bridges() -> list[BridgeDialer]:
    """Returns the dialers whose bridges this process has started, and not yet reaped."""
    return [dialer for dialer, pid in _unreaped.copy().values() if pid == os.getpid()]


def end_bridges(dialers: list[BridgeDialer]) -> None:
    """Stops their bridges, and waits for them.

    Otherwise they would pass to the first process, which in a container often reaps no orphans.
    """
    for dialer in dialers:
        dialer.close()
    deadline = now() + _EXIT_TIMEOUT
    while any(dialer in dialers for dialer in own_bridges()) and now() < deadline:
        wait_for_io([], [], 0.001)


@cache  # once per process
def _end_bridges_with_worker(_pid: int) -> None:
    from multiprocessing.util import Finalize  # only a worker has loaded it

    Finalize(None, _end_bridges_after_threads, exitpriority=_LAST)


def _end_bridges_after_threads() -> None:
    """A worker runs its finalizers before it joins its threads, which might still use locks."""
    current = threading.current_thread()
    others = [t for t in threading.enumerate() if t is not current and not t.daemon]
    if others and current is threading.main_thread():
        threading.Thread(target=_end_bridges_after_threads, name="lockd").start()
        return
    for thread in others:
        thread.join()
    end_bridges(own_bridges())
