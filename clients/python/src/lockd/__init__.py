"""Distributed locks with fencing tokens. `lockd.asyncio` has the same classes, for asyncio, and their docstrings."""
# mypy: disable-error-code="assignment, no-any-return, override, var-annotated"
from __future__ import annotations

import queue
import threading
from contextlib import suppress
from typing import Any, Coroutine, Sequence

from . import asyncio as _async
from .asyncio import RWLock
from .errors import Deadlock, Error, Forbidden, Invalid, LockLost, NotAcquired, NotHeld, Unavailable, Unsupported

__all__ = ["Client", "Deadlock", "Election", "Error", "Forbidden", "Grant", "Invalid", "Lock", "LockLost",
           "LockManager", "Lost", "NotAcquired", "NotHeld", "RWLock", "Semaphore", "Unavailable", "Unsupported"]


def _run(coroutine: Coroutine[Any, Any, object]) -> Any:
    """Runs a coroutine without an event loop. It never suspends, because Client._wait blocks instead."""
    try:
        coroutine.send(None)
    except StopIteration as returned:
        return returned.value


class Lost(_async.Lost):
    def wait(self, timeout: float | None = None) -> bool: return _run(super().wait(timeout))


class Grant(_async.Grant):
    lost: Lost
    def extend(self, ttl: float) -> float: return _run(super().extend(ttl))
    def release(self) -> bool: return _run(super().release())


class Lock(_async.Lock):
    grant: Grant
    __aenter__ = None  # it would block the event loop
    def acquire(self, timeout: float | None = None) -> bool: return _run(super().acquire(timeout))
    def release(self) -> bool: return _run(super().release())
    def extend(self, ttl: float) -> float: return _run(super().extend(ttl))
    def is_locked(self) -> bool: return _run(super().is_locked())
    def __enter__(self) -> Grant: return _run(super().__aenter__())
    def __exit__(self, *exception: object) -> None: _run(super().__aexit__(*exception))


class Election(Lock, _async.Election):
    def campaign(self, timeout: float | None = None) -> bool: return self.acquire(timeout)
    def resign(self) -> bool: return self.release()
    def leader(self) -> str | None: return _run(super().leader())


class LockManager(_async.LockManager):
    grants: list[Grant]
    def release_all(self) -> None: _run(super().release_all())
    def acquire_all(self, locks: Sequence[str | Lock], timeout: float | None = None) -> bool:
        return _run(super().acquire_all(locks, timeout))


class Client(_async._Client[Lock, Election]):
    """A session with a cluster, which its own thread renews. Share one among a process's threads."""
    _Lock, _Election, _Grant, _Lost, _caller = Lock, Election, Grant, Lost, staticmethod(threading.current_thread)
    def close(self) -> None: _run(super().close())
    def __enter__(self) -> Client: return self
    def __exit__(self, *exception: object) -> None: self.close()

    async def _wait(self, promise: Any, timeout: float) -> None:
        promise.callbacks.append((woken := queue.SimpleQueue()).put)
        with suppress(queue.Empty):
            woken.get(promise.value is None, None if timeout == float("inf") else max(timeout, 0))
        promise.callbacks.remove(woken.put)

Semaphore = Lock
