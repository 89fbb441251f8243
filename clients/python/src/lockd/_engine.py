"""The thread that owns a client's session and connection. Others append to its inbox, which needs no mutex."""
from __future__ import annotations

import atexit
import json
import logging
import os
import selectors
import socket
import ssl
import threading
import weakref
from collections import deque
from contextlib import suppress
from math import inf
from typing import Any, Callable

from ._connect import Connection, choose_cluster, dial
from ._session import Promise, Request, Session, now
from .errors import Error, LockLost, Unavailable, error_for

_engines: weakref.WeakSet[Engine] = weakref.WeakSet()
_Selector = getattr(selectors, "PollSelector", selectors.SelectSelector)  # a child would share an epoll
_would_block = suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Engine:
    def __init__(self, settings: dict[str, Any], cluster: str, timeout: float,
                 new_session: Callable[[], Session]) -> None:
        self.settings, self.timeout, self.new_session = settings, timeout, new_session
        self.nodes: deque[str] = deque(settings["endpoints"])  # the current one first
        self.closed = self.unreferenced = self.reached = False
        self.cluster = cluster  # its ID, once known; it outlives sessions
        self.successors: dict[int, Engine] = {}  # by the PID of a forked child
        self.inbox: deque[Callable[[Session], object]] = deque()
        self.wakeup: tuple[socket.socket, ...] = ()
        self.sock: Any = None  # a socket, while connected
        self.errors: dict[str, Error] = {}  # by node, since the last response
        self.session, self.started, self.stopped, self.idle = self.new_session(), threading.Lock(), Promise(), False
        self.partial, self.failures, self.timeouts, self.thread = b"", 0, 0, threading.Thread()  # run sets thread
        self.dial_at, self.connected_at, self.failing_since, self.stop_at = 0.0, 0.0, inf, inf
        _engines.add(self)

    def is_inherited(self) -> bool:
        """Returns whether a parent process created this engine. uWSGI forks without running Python's hooks."""
        return self.session.pid != os.getpid()

    def successor(self) -> Engine:
        """Returns the engine that replaces an inherited one. Threads that race for it all get the same."""
        self.close_sockets()
        engine = Engine(self.settings, self.cluster, self.timeout, self.new_session)
        engine.closed = self.closed
        engine.reached = self.reached
        if self.closed:
            engine.started.acquire()  # so that no thread starts
            engine.stopped.set(True)
        return self.successors.setdefault(os.getpid(), engine)

    def post(self, action: Callable[[Session], object]) -> None:
        self.inbox.append(action)
        if not self.started.locked():  # run locks it, because a signal can interrupt this caller
            threading.Thread(target=self.run, args=socket.socketpair(), name="lockd", daemon=True).start()
        elif self.idle:
            with suppress(OSError):  # a full buffer wakes the thread too
                self.wakeup[1].send(b"!")

    def close(self, timeout: float) -> Promise:
        self.closed = True
        self.post(lambda session: self.shut_down(session, timeout))
        return self.stopped

    def trouble(self) -> str:
        return "; ".join(f"{node}: {why}" for node, why in self.errors.copy().items()) or "no node responded in time"

    def run(self, *wakeup: Any) -> Any:
        if not self.started.acquire(blocking=False):
            return [sock.close() for sock in wakeup]  # another caller was first
        self.thread, self.wakeup = threading.current_thread(), wakeup
        self.wakeup[1].setblocking(False)
        while now() < self.stop_at:
            while self.inbox:
                self.inbox.popleft()(self.session)
            if self.unreferenced and not (self.session.holds or self.closed):
                self.close(self.timeout)
            try:
                self.exchange(min(self.session.advance(), self.maintain(), self.stop_at))
            except (OSError, ValueError, LookupError, RuntimeError) as error:  # the last if no thread can start
                self.disconnect(Unavailable(str(error)))
        self.close_sockets()
        self.stopped.set(True)

    def close_sockets(self) -> None:
        for sock in filter(None, (self.sock, *self.wakeup)):
            sock.close()  # without a shutdown, which would affect a parent process

    def exchange(self, deadline: float) -> None:
        """Writes, waits and reads. It waits for a second at most, because timers stop while the system sleeps."""
        sock, out, selector, wait = self.sock, self.session.out, _Selector(), min(deadline - now(), 1)
        selector.register(self.wakeup[0], selectors.EVENT_READ)
        if sock:
            with _would_block:
                del out[:sock.send(out) if out else 0]
            selector.register(sock, selectors.EVENT_READ | (selectors.EVENT_WRITE if out else 0))
        self.idle = True
        ready, self.idle = [key.fileobj for key, _ in selector.select(0 if self.inbox else wait)], False
        if self.wakeup[0] in ready:
            self.wakeup[0].recv(4096)
        if sock and sock in ready:
            with _would_block:
                self.receive(sock.recv(1 << 16))  # more than a TLS record, so none stays half read

    def receive(self, data: bytes) -> None:
        if not data:
            raise ConnectionError("the node closed the connection")
        *lines, self.partial = (self.partial + data).split(b"\n")
        for message in map(json.loads, lines):
            if message.get("event") == "error":
                return self.disconnect(error_for(message["status"], message["error"]))
            if self.proves_copy(message):  # send nothing more: it could release the other copy's locks
                return self.restart(LockLost("a copy of this process uses the same session"))
            if message.get("event") == "ended":
                return self.restart(LockLost("its session expired, or an operator ended it"))
            if message.get("event") == "opened":  # that took a commit, and the requests need another
                self.reached, self.connected_at = True, now()
                self.cluster = message.get("cluster", self.cluster)
            if (request := self.session.unanswered.get(message.get("id"))) and message["status"] != "retry":
                self.errors, self.failures = {}, 0
                self.timeouts = self.timeouts if now() - request.sent > self.patience(0) else 0
            self.session.receive(message)

    def proves_copy(self, message: dict[str, Any]) -> bool:
        """Returns whether another process has used the id of one of this session's requests."""
        status = message.get("status")
        return status == "seq_reused" or status == "old_seq" and message.get("id") in self.session.unanswered

    def patience(self, timeouts: int) -> float:
        """Returns how long a node has to respond. If all time out, the cluster might just be slow."""
        return min(min(max(self.session.ttl_ms / 6000, 0.25), 2) * 2.0 ** min(timeouts // len(self.nodes), 5), 8)

    def maintain(self) -> float:
        """Replaces a missing or silent connection, and returns when to call it again."""
        session, patience = self.session, self.patience(self.timeouts)
        if self.sock and session.unanswered:
            if (deadline := max(session.unanswered[session.mark()].sent, self.connected_at) + patience) > now():
                return deadline
            self.disconnect(Unavailable("timed out"))
        if self.sock or not (self.session.id or self.session.unanswered and not self.closed):
            return inf
        if now() >= self.dial_at:  # on another thread, so that grants expire on time meanwhile
            self.dial_at, self.failing_since = inf, min(self.failing_since, now())
            threading.Thread(target=self.dial, args=(patience,), name="lockd", daemon=True).start()
        return self.dial_at

    def dial(self, timeout: float) -> None:
        result, rounds = dial(self.nodes[0], self.settings, timeout), self.failures / len(self.nodes)
        if isinstance(result, Connection) and not self.cluster:
            try:
                self.cluster = choose_cluster(self.nodes[0], result.cluster, self.settings)
            except RuntimeError as error:  # no thread can start
                result.sock.close()
                result = Unavailable(str(error))
        self.post(lambda _: self.disconnect(result) if isinstance(result, Error) else self.connect(result.sock))
        if rounds == 10:  # here, because a logger can block
            logging.getLogger("lockd").warning("lockd is unavailable; retrying: %s", self.trouble())

    def connect(self, sock: socket.socket) -> None:
        self.sock, self.partial, self.connected_at = sock, b"", now()
        self.session.connected(self.cluster)

    def disconnect(self, why: Error) -> None:
        self.errors[self.nodes[0]], self.failures = why, self.failures + 1
        self.sock, self.timeouts = self.sock and self.sock.close(), self.timeouts + ("timed out" in str(why))
        self.nodes.rotate(-1)
        rounds, rest = divmod(self.failures, len(self.nodes))
        self.dial_at = 0 if rest else now() + min(0.02 * rounds, 0.4) * (1 + os.urandom(1)[0] / 512)
        permanent = not any(isinstance(error, Unavailable) for error in self.errors.values())
        if not rest and permanent and now() >= self.session.deadline():
            self.restart(type(why)(self.trouble()), give_up=True)
        elif not rest and not self.reached and now() - self.failing_since >= self.timeout:
            self.restart(Unavailable(self.trouble()), give_up=True)

    def restart(self, why: Error, give_up: bool = False) -> None:
        """Replaces the session. Unless give_up is set, acquires and reads continue in the next."""
        unfinished, self.session = self.session.end(LockLost(why)), self.new_session()
        self.sock, self.dial_at, self.failing_since = self.sock and self.sock.close(), 0, inf
        for request in unfinished:
            if request.op in ("acquire", "inspect") and not give_up:
                request.queued, request.fields["within"] = False, []  # those grants have ended
                self.session.backlog.append(request)
            else:
                request.set({} if request.op == "release" else why)

    def shut_down(self, session: Session, timeout: float) -> None:
        if self.stop_at == inf:
            for request in session.end(LockLost("the client was closed")):
                request.set({} if request.op == "release" else Unavailable("the client was closed"))
            session.send(request := Request("close"))
            request.callbacks.append(lambda _: setattr(self, "stop_at", 0))
        self.stop_at = min(self.stop_at, now() + (timeout if session.id or self.sock else 0))


@atexit.register
def _close_all() -> None:
    running = [engine for engine in list(_engines) if not engine.is_inherited() and engine.thread.is_alive()]
    for engine in running:
        engine.close(1)
    for engine in running:
        engine.thread.join(2)


def _after_fork() -> None:
    """Closes the parent's sockets in a child that might never use a client, so that nodes see the parent exit."""
    for engine in list(_engines):
        engine.session.pid = 0  # in a new PID namespace, the child can have its parent's PID
        engine.close_sockets()


getattr(os, "register_at_fork", lambda **_: None)(after_in_child=_after_fork)  # Windows cannot fork
