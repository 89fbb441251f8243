"""Distributed locks for asyncio. The synchronous classes in `lockd` run these same coroutines."""
from __future__ import annotations

import asyncio
import copy
import os
import socket
import sys
import weakref
from collections import Counter
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from math import ceil, inf
from operator import index
from threading import RLock
from typing import Any, Generic, Sequence, TypeVar, Union

from ._connect import configure
from ._engine import Engine
from ._session import Hold, Promise, Request, Session, now
from .errors import Error, Invalid, NotAcquired, NotHeld, Unavailable

_L = TypeVar("_L", bound="Lock")
_E = TypeVar("_E", bound="Lock")
_File = Union[str, "os.PathLike[str]", None]
_YEAR = 365 * 86400
_nested: ContextVar[tuple[Grant, ...]] = ContextVar("lockd", default=())  # the grants of `with` blocks


def _milliseconds(hold: float, margin: float = 0) -> int:
    if not margin < hold <= _YEAR:
        raise Invalid(f"a hold must last more than {margin} s, and at most a year")
    return ceil(hold * 1000)


class Lost:
    """An event that is set once a grant is lost. It is also true from then on."""
    def __init__(self, client: _Client[Any, Any], hold: Hold) -> None:
        self._client, self._hold = client, hold

    def is_set(self) -> bool:
        return not self._hold.remaining() and self._hold.value is not None
    __bool__ = is_set

    async def wait(self, timeout: float | None = None) -> bool:
        if not self.is_set():  # in a forked child, nothing else would notice
            await self._client._wait(self._hold, inf if timeout is None else timeout)
        return self.is_set()


class Grant:
    """A successful acquire. Send its fencing `token` with each write; `tokens` has one for each name."""
    def __init__(self, lock: Lock, hold: Hold, lost: Lost) -> None:
        self._lock, self._hold, self._client, self._in_block = lock, hold, lock._client, False
        self.tokens: dict[str, int] = {spec["name"]: int(token) for spec, token in zip(lock._specs, hold.tokens)}
        self.token, self.lost, self._caller = int(hold.tokens[0]), lost, lock._client._caller()

    def __repr__(self) -> str: return f"<Grant {self.tokens}, {self._hold.remaining():.1f} s left>"

    def check(self) -> float:
        """Reads the clock, and returns the seconds for which the lock is certainly held, or raises LockLost."""
        if left := self._hold.remaining():
            return left
        error = self._hold.value or NotHeld("it was released")
        raise type(error)(f"{self._lock.name!r} is no longer held: {error}")

    async def extend(self, ttl: float) -> float:
        """Moves the end of `max_hold` to `ttl` seconds from now, but never earlier. Returns `check()`."""
        self.check()
        await self._client._call(Request("extend", grant=self._hold.id, max_hold_ms=_milliseconds(ttl)))
        return self.check()

    async def release(self) -> bool:
        """Releases the lock, or raises LockLost. False means that no node responded: it continues in the background."""
        hold, engine, request = self._hold, self._client._engine, Request("release", grant=self._hold.id)
        if self not in self._lock._grants:
            return True
        hold.released = hold.released or hold.remaining() > 0
        engine.post(lambda session: session.release(hold, request))
        self._lock._grants.pop(self, None)  # last, so that a release can be repeated after KeyboardInterrupt
        if hold.released and not engine.closed:
            await self._client._wait(request, engine.timeout)
        if isinstance(request.value, Error) or not hold.released:
            hold.value = hold.value or request.value
            self.check()
        return request.value is not None


class Lock:
    """A handle on a lock. Threads and tasks can share it: each acquire is a separate holder."""
    def __init__(self, client: _Client[Any, Any], specs: list[Any], max_hold: float | None, owner: str = "") -> None:
        if not 0 < len(specs) <= 64 or not all(0 < len(str.encode(spec["name"])) <= 512 for spec in specs):
            raise Invalid("an acquire takes 1 to 64 names, of 1 to 512 bytes each")
        self.name: str = ", ".join(spec["name"] for spec in specs)
        self._client, self._specs, self._owner, self._timeout = client, specs, owner, inf
        self._max_hold_ms = 0 if max_hold is None else _milliseconds(max_hold, client._engine.session.margin)
        self._grants: dict[Grant, None] = {}  # not yet released, in order

    async def acquire(self, timeout: float | None = None) -> bool:
        """Waits in the queue for `timeout` seconds (0 tries, None waits), and returns whether the lock is held.
        False means that another holder has it. After that or an exception, no hold or queue position remains."""
        return await self._take(timeout) is not None

    async def release(self) -> bool:
        """Releases `grant`. Raises NotHeld if there is none, and LockLost if it was lost."""
        return await Grant.release(self.grant)

    async def extend(self, ttl: float) -> float:
        """Extends `grant`. A lock without `max_hold` needs no extension, because its session is renewed."""
        return await Grant.extend(self.grant, ttl)

    async def is_locked(self) -> bool:
        """Asks the cluster whether the lock is taken: by holders, a prefix lock or an earlier waiter. See `owned`."""
        locks = [(await self._client._call(Request("inspect", name=spec["name"])))["lock"] for spec in self._specs]
        if any("blocker" in lock for lock in locks):
            return True
        return any(lock["holders"] and sum(h["permits"] for h in lock["holders"]) >= lock["limit"] for lock in locks)

    def owned(self) -> bool:
        """Returns whether `grant` exists and is valid, without asking the cluster."""
        with suppress(Error):
            return self.grant.check() > 0
        return False

    @property
    def grant(self) -> Grant:
        """This thread's or task's latest grant, or else the oldest, preferably of no `with` block. Raises NotHeld."""
        if not (grants := list(self._grants.copy())):
            raise NotHeld(f"{self.name!r} is not acquired")
        own = [grant for grant in grants if grant._caller == self._client._caller()]
        return own[-1] if own else min(grants, key=lambda grant: grant._in_block)

    def __call__(self: _L, timeout: float | None) -> _L:
        """`with lock(timeout=5):` raises NotAcquired instead of waiting longer."""
        (lock := copy.copy(self))._timeout = inf if timeout is None else timeout
        return lock

    async def __aenter__(self) -> Grant:
        if (grant := await self._take(self._timeout)) is None:
            raise NotAcquired(f"{self.name!r} was still held after {self._timeout} s")
        grant._in_block, _ = True, _nested.set((*(outer for outer in _nested.get() if outer._in_block), grant))
        return grant

    async def __aexit__(self, kind: object, error: object, traceback: object) -> None:
        own = [grant for grant in _nested.get() if grant._lock._grants is self._grants and grant._in_block]
        for grant in own[-1:] or [grant for grant in self._grants.copy() if grant._in_block][:1]:  # entered elsewhere
            grant._in_block = False
            with suppress(*[Error] if kind else []):  # do not hide the block's own exception
                await Grant.release(grant)

    async def _take(self, timeout: float | None) -> Grant | None:
        client, grant, wait = self._client, None, inf if timeout is None or timeout >= _YEAR else timeout
        if not wait >= 0 or isinstance(wait, bool):
            raise Invalid("timeout must be None to wait indefinitely, 0 to try, or a number of seconds")
        within = [outer._hold.id for outer in _nested.get()
                  if outer._client is client and outer._caller == client._caller() and outer._hold.remaining()]
        request = Request("acquire", wait and now() + wait, locks=self._specs, max_hold_ms=self._max_hold_ms,
                          owner=self._owner, within=within[-64:])
        try:  # the cluster ends the wait; the local timeout is for when it cannot
            if isinstance(hold := await client._call(request, wait and wait + 1), Hold):
                self._grants.setdefault(grant := client._Grant(self, hold, client._Lost(client, hold)))
            return grant
        finally:  # also after KeyboardInterrupt, or a task's cancellation
            if grant is None:
                client._engine.post(lambda session: session.cancel(request))


class Election(Lock):
    """A candidate's handle on an election. The leader holds the lock of the same name."""
    campaign, resign, is_leader = Lock.acquire, Lock.release, Lock.owned

    async def leader(self) -> str | None:
        """Asks the cluster which candidate leads, if any."""
        lock = (await self._client._call(Request("inspect", name=self.name)))["lock"]
        return next((holder["owner"] for holder in lock["holders"]), None)


@dataclass(frozen=True)
class RWLock(Generic[_L]):
    read: _L
    write: _L


class _Client(Generic[_L, _E]):
    _Lock: type[_L]
    _Election: type[_E]
    _Grant, _Lost, _caller = Grant, Lost, staticmethod(lambda: asyncio._get_running_loop() and asyncio.current_task())

    def __init__(self, endpoints: Sequence[str] | None = None, *, ttl: float = 10, timeout: float = 10,
                 label: str = "", ca: _File = None, cert: _File = None, key: _File = None, token_file: _File = None,
                 config: _File = None, cluster: str = "") -> None:
        """Connects on first use. Locks expire `ttl` seconds after a crash. Calls wait `timeout` for a node.
        With `cluster`, only the nodes of the cluster with that ID serve this client."""
        if not 0.5 <= ttl <= 86400 or not 0 < timeout <= _YEAR or endpoints is not None and not endpoints:
            raise Invalid("ttl must be 0.5 seconds to a day, timeout must be positive, and endpoints not empty")
        given = {"endpoints": endpoints, "ca": ca, "cert": cert, "key": key, "token-file": token_file}
        host, program = socket.gethostname()[:64], ascii(os.path.basename(sys.argv[0]))[1:-1][:50]
        self._use(Engine(configure(given, config), str(cluster or ""), float(timeout),
                         lambda: Session(float(ttl), str(label or f"{host}/{os.getpid()}/{program}"))))

    def _use(self, engine: Engine) -> None:
        self._last_engine = engine
        weakref.finalize(self, setattr, engine, "unreferenced", True)

    @property
    def _engine(self) -> Engine:
        """This process's engine. A forked child gets its own, with its own session."""
        engine = self._last_engine
        if engine.is_inherited():
            engine = engine.successor()
            self._use(engine)
        return engine

    def lock(self, name: str, *, max_hold: float | None = None) -> _L:
        """Returns a handle on an exclusive lock. With `max_hold`, each grant ends after that many seconds."""
        return self._Lock(self, [{"name": name}], max_hold)

    def rwlock(self, name: str, *, max_hold: float | None = None) -> RWLock[_L]:
        """Returns a lock that many can hold through `read`, or one through `write`."""
        return RWLock(*(self._Lock(self, [{"name": name, "mode": mode}], max_hold) for mode in ("shared", "exclusive")))

    def semaphore(self, name: str, limit: int, permits: int = 1, *, max_hold: float | None = None) -> _L:
        """Returns a handle that acquires `permits` of the `limit` permits of a semaphore."""
        return self._Lock(self, [dict(name=name, mode="permits", permits=index(permits), limit=index(limit))], max_hold)

    def all(self, locks: Sequence[str | _L], *, max_hold: float | None = None) -> _L:
        """Returns a handle that acquires up to 64 names, locks and semaphores together, or none of them."""
        parts = [self.lock(lock) if isinstance(lock, str) else lock for lock in locks]
        if isinstance(locks, str) or any(p._client is not self or p._owner or p._max_hold_ms for p in parts):
            raise Invalid("pass a list of names, or of this client's locks and semaphores without a max_hold")
        return self._Lock(self, [spec for part in parts for spec in part._specs], max_hold)

    def election(self, name: str, candidate: str) -> _E:
        """Returns a handle on an election, for a candidate whose name other clients can read."""
        if not 0 < len(str.encode(candidate)) <= 128:
            raise Invalid("a candidate's name must have 1 to 128 bytes")
        return self._Election(self, [{"name": name}], None, candidate)

    async def close(self) -> None:
        """Releases all locks and fails all waits. If no node responds, the locks expire after the TTL."""
        await self._wait(self._engine.close(self._engine.timeout), self._engine.timeout + 1)

    async def _call(self, request: Request, timeout: float = 0) -> Any:
        """Returns the request's value, or None if an acquire is still queued after the timeout."""
        engine = self._engine
        engine.post(lambda session: session.backlog.append(request))
        if engine.closed:  # checked second, because the thread might stop at any time
            raise Unavailable("the client was closed")
        await self._wait(request, timeout or engine.timeout)
        if isinstance(value := request.value, Error) or value is None and not (request.queued and request.deadline):
            raise copy.copy(value) or Unavailable(engine.trouble())  # threads can share an error
        return value

    async def _wait(self, promise: Promise, timeout: float) -> None:
        def wake(_: object) -> object:
            with suppress(RuntimeError):  # the loop is closed
                return loop.call_soon_threadsafe(done.set)
            return False
        loop, done = asyncio.get_running_loop(), asyncio.Event()
        promise.callbacks.append(wake)
        timer = loop.call_later(0 if promise.value is not None else timeout, done.set)
        try:
            await done.wait()
        finally:
            timer.cancel()
            promise.callbacks.remove(wake)


class Client(_Client[Lock, Election]):
    """A session with a cluster. Its own thread renews it, so a blocked event loop loses no lock."""
    _Lock, _Election = Lock, Election
    async def __aenter__(self) -> Client: return self
    async def __aexit__(self, *exception: object) -> None: await self.close()


class LockManager:
    """Acquires sets of locks, remembers their `grants`, and counts the outcomes."""
    def __init__(self, client: _Client[Any, Any]) -> None:
        self.grants: list[Grant] = []
        self._client, self._mutex = client, RLock()
        self._counts = Counter(held=0, waiting=0, acquisitions=0, timeouts=0, failures=0, releases=0, lost=0)

    async def acquire_all(self, locks: Sequence[str | Lock], timeout: float | None = None) -> bool:
        """Acquires `client.all(locks)`, and returns whether they are held. It holds none while it waits."""
        with self._mutex:
            self._counts["waiting"], outcome = self._counts["waiting"] + 1, "failures"
        try:
            if grant := await self._client.all(locks)._take(timeout):
                self.grants.append(grant)
            return (outcome := "acquisitions" if grant else "timeouts") == "acquisitions"
        finally:
            with self._mutex:
                self._counts.update({"waiting": -1, outcome: 1})

    async def release_all(self) -> None:
        """Releases all `grants`, and then raises LockLost if one was lost."""
        for grant in (grants := self.grants.copy()):
            with suppress(Error):
                await Grant.release(grant)
            with self._mutex, suppress(ValueError):  # another thread has removed it
                self.grants.remove(grant)
                self._counts["lost" if grant.lost else "releases"] += 1
        for grant in filter(lambda grant: grant.lost, grants):
            grant.check()

    def stats(self) -> dict[str, int]:
        """Returns the grants that are `held` and the calls that are `waiting` now, and how all others ended."""
        with self._mutex:
            states = Counter("lost" if g.lost else "releases" if g._hold.released else "held" for g in self.grants)
            return {key: count + states[key] for key, count in self._counts.items()}

Semaphore = Lock
