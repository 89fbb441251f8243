"""Distributed locks with fencing tokens. `lockd.asyncio` has the same classes, for asyncio."""
# mypy: disable-error-code="assignment, override"
from __future__ import annotations

import functools
import queue
import threading
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, TypeVar

from . import asyncio as _async
from .asyncio import RWLock
from .errors import Deadlock, Error, Forbidden, Invalid, LockLost, NotAcquired, NotHeld, Unavailable, Unsupported

if TYPE_CHECKING:
    from typing_extensions import ParamSpec
    _P = ParamSpec("_P")
    _T = TypeVar("_T")

__all__ = ["Client", "Deadlock", "Election", "Error", "Forbidden", "Grant", "Invalid", "Lock", "LockLost",
           "LockManager", "Lost", "NotAcquired", "NotHeld", "RWLock", "Semaphore", "Unavailable", "Unsupported"]


def _blocking(method: Callable[_P, Coroutine[Any, Any, _T]]) -> Callable[_P, _T]:
    """Makes a method synchronous. It needs no event loop, because Client._wait blocks and never suspends."""
    def run(*args: _P.args, **kwargs: _P.kwargs) -> Any:
        try:
            method(*args, **kwargs).send(None)
        except StopIteration as returned:
            return returned.value
    return functools.wraps(method)(run)


class Lost(_async.Lost):
    wait = _blocking(_async.Lost.wait)


class Grant(_async.Grant):
    lost: Lost
    extend, release = _blocking(_async.Grant.extend), _blocking(_async.Grant.release)


class Lock(_async.Lock):
    grant: Grant
    acquire, release = _blocking(_async.Lock.acquire), _blocking(_async.Lock.release)
    extend, is_locked = _blocking(_async.Lock.extend), _blocking(_async.Lock.is_locked)
    __enter__: Callable[[], Grant] = _blocking(_async.Lock.__aenter__)
    __exit__, __aenter__ = _blocking(_async.Lock.__aexit__), None


Semaphore = Lock


class Election(Lock, _async.Election):
    campaign, resign, leader = Lock.acquire, Lock.release, _blocking(_async.Election.leader)


class LockManager(_async.LockManager):
    grants: list[Grant]
    acquire_all, release_all = _blocking(_async.LockManager.acquire_all), _blocking(_async.LockManager.release_all)


class Client(_async._Client[Lock, Election]):
    """A session with a cluster, which its own thread renews. Share one among a process's threads."""

    _Lock, _Election, _Grant, _Lost, _caller = Lock, Election, Grant, Lost, staticmethod(threading.current_thread)
    close = __exit__ = _blocking(_async._Client.close)

    def __enter__(self) -> Client:
        return self

    async def _wait(self, promise: Any, timeout: float) -> None:
        promise.callbacks.append((woken := queue.SimpleQueue[object]()).put)
        try:
            if promise.value is None:
                woken.get(timeout=None if timeout == float("inf") else timeout)
        except queue.Empty:
            pass
        finally:
            promise.callbacks.remove(woken.put)
