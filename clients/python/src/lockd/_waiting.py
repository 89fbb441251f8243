"""Runs an operation on a thread, a green thread or an asyncio task.

An operation is written once, as a generator that yields a `Wait` whenever it needs the engine. The
synchronous classes pass it to `run`, and the asynchronous ones to `run_async`.
"""

from __future__ import annotations

import sys
from collections.abc import Coroutine, Generator
from contextlib import suppress
from typing import TYPE_CHECKING, Any, TypeVar

from ._native import green_library, new_mutex, socket_pair
from ._protocol.promise import Promise
from ._protocol.relay import Relay

if TYPE_CHECKING:
    import asyncio

T = TypeVar("T")


Wait = tuple[Promise, float, Relay]
"""Asks to be resumed once the promise is done, or after some seconds. The relay is its engine's."""

Steps = Generator[Wait, None, T]


def run(steps: Steps[T]) -> T:
    """Runs an operation, and blocks the calling thread or green thread while it waits."""
    try:
        while True:
            promise, timeout, relay = next(steps)
            library = green_library()
            waiter = ThreadWaiter(relay) if library is None else _GREEN_WAITERS[library]()
            waiter.wait(promise, timeout)
    except StopIteration as finished:
        result: T = finished.value
        return result
    except BaseException:
        steps.close()  # after KeyboardInterrupt, for example, it undoes what it has started
        raise


async def run_async(steps: Steps[T]) -> T:
    """Runs an operation, and suspends the calling task while it waits."""
    try:
        while True:
            promise, timeout, _ = next(steps)
            await TaskWaiter().wait(promise, timeout)
    except StopIteration as finished:
        result: T = finished.value
        return result
    except BaseException:
        steps.close()
        raise


def run_inline(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that blocks instead of suspending, and so needs no event loop."""
    try:
        coroutine.send(None)
    except StopIteration as finished:
        result: T = finished.value
        return result
    raise AssertionError("lockd: a synchronous operation was suspended")


class BlockingWaiter:
    """One wait of a synchronous caller."""

    __slots__ = ()

    def wait(self, promise: Promise, timeout: float) -> None:
        promise.waiters.append(self)
        try:
            if not promise.done:
                self._block(timeout)
        finally:
            promise.waiters.remove(self)

    def wake(self) -> bool:
        raise NotImplementedError

    def _block(self, timeout: float) -> None:
        raise NotImplementedError


class ThreadWaiter(BlockingWaiter):
    __slots__ = ("_mutex", "_relay")

    def __init__(self, relay: Relay) -> None:
        self._relay = relay
        self._mutex = new_mutex()
        self._mutex.acquire()

    def wake(self) -> bool:
        self._relay.add(self._mutex)
        return True

    def _block(self, timeout: float) -> None:
        if self._mutex.acquire(True, timeout):
            self._relay.pass_on()


class GeventWaiter(BlockingWaiter):
    def __init__(self) -> None:
        self._loop = sys.modules["gevent.hub"].get_hub().loop
        self._event = sys.modules["gevent.event"].Event()

    def wake(self) -> bool:
        try:
            self._loop.run_callback_threadsafe(self._event.set)
        except (ValueError, AttributeError):  # the loop has been destroyed
            return False
        return True

    def _block(self, timeout: float) -> None:
        self._event.wait(timeout)


class EventletWaiter(BlockingWaiter):
    """Waits on a socket, because another thread has no other way to wake eventlet's hub."""

    def __init__(self) -> None:
        self._reader, self._writer = socket_pair()
        self._mutex = new_mutex()  # keeps `wake` from writing to a reused descriptor

    def wait(self, promise: Promise, timeout: float) -> None:
        try:
            super().wait(promise, timeout)
        finally:
            with self._mutex:
                self._reader.close()
                self._writer.close()

    def wake(self) -> bool:
        with self._mutex, suppress(OSError):  # the wait has already ended
            self._writer.send(b"!")
        return True

    def _block(self, timeout: float) -> None:
        trampoline = sys.modules["eventlet.hubs"].trampoline
        with suppress(_StepEnded):
            trampoline(self._reader.fileno(), read=True, timeout=timeout, timeout_exc=_StepEnded)


class _StepEnded(Exception):
    """Distinguishes a waiter's own timeout from the application's."""


_GREEN_WAITERS: dict[str, type[BlockingWaiter]] = {
    "gevent": GeventWaiter,
    "eventlet": EventletWaiter,
}


class TaskWaiter:
    """One wait of an asyncio task."""

    def __init__(self) -> None:
        import asyncio  # not at the top: it imports ssl, which gevent must patch first

        self._loop = asyncio.get_running_loop()
        self._future: asyncio.Future[None] = self._loop.create_future()

    async def wait(self, promise: Promise, timeout: float) -> None:
        timer = self._loop.call_later(timeout, self._resume)
        promise.waiters.append(self)
        try:
            if not promise.done:
                await self._future
        finally:
            promise.waiters.remove(self)
            timer.cancel()

    def wake(self) -> bool:
        try:
            self._loop.call_soon_threadsafe(self._resume)
        except RuntimeError:  # the loop is closed
            return False
        return True

    def _resume(self) -> None:
        if not self._future.done():
            self._future.set_result(None)
