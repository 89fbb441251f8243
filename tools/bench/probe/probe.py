"""The Python twin of main.go, which has the protocol. Its argument is sync or asyncio."""

from __future__ import annotations

import asyncio
import random
import sys
import time
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack
from typing import Any

import lockd
import lockd.asyncio

__all__: list[str] = []  # a program

# An operation is a coroutine for both APIs. With the synchronous one, it never suspends.
Operation = Callable[[], Awaitable[object]]

IS_ASYNC = sys.argv[1] == "asyncio"
PERMITS_LIMIT = 100_000

library: Any = lockd.asyncio if IS_ASYNC else lockd
client = library.Client(ttl=300, timeout=60)


def fresh() -> str:
    return f"tenant/{random.randrange(500)}/order/{random.getrandbits(64):x}"


async def result_of(call: Any) -> Any:
    return await call if IS_ASYNC else call


async def cycle(lock: Any) -> None:
    if IS_ASYNC:
        async with lock:
            pass
    else:
        with lock:
            pass


async def enter(stack: AsyncExitStack, lock: Any) -> Any:
    return await stack.enter_async_context(lock) if IS_ASYNC else stack.enter_context(lock)


def manage(names: list[str]) -> Operation:
    manager = library.LockManager(client)

    async def operation() -> None:
        if not await result_of(manager.acquire_all(names)):
            raise TimeoutError(names)
        await result_of(manager.release_all(names))

    return operation


def tick(**terms: object) -> Operation:
    async def nothing() -> None:
        pass

    job = client.job(fresh(), **terms)(nothing if IS_ASYNC else lambda: None)
    return lambda: result_of(job())


async def prepare(feature: str, size: int, stack: AsyncExitStack) -> Operation | None:
    name, queue = fresh(), f"crowd/queue/{size}"
    if feature == "reenter":
        lock = client.rlock(name)
        await enter(stack, lock)
        return lambda: cycle(lock)
    if feature == "store":
        grant = await enter(stack, client.lock(name))
        return lambda: result_of(grant.store(f"{random.getrandbits(64):0{size}x}"))
    if feature == "manager":
        return manage([fresh() for _ in range(size)])
    if feature == "job":
        return tick()
    if feature == "tick":
        return tick(schedule="*/10 * * * *", tz="Europe/Berlin", window=600)
    operations: dict[str, Operation] = {
        "mutex": lambda: cycle(client.lock(fresh())),
        "contended": lambda: cycle(client.lock(name)),
        "reader": lambda: cycle(client.rwlock(f"crowd/readers/{size}").read),
        "permits": lambda: cycle(client.semaphore(f"crowd/permits/{size}", PERMITS_LIMIT, 3)),
        "set": lambda: cycle(client.all([fresh() for _ in range(size)])),
        "campaign": lambda: cycle(client.election(fresh(), "web-1")),
        "is_locked": lambda: result_of(client.lock(queue).is_locked()),
        "load": lambda: result_of(client.lock(queue).load()),
        "holders": lambda: result_of(client.lock(queue).holders()),
    }
    return operations.get(feature)


def complete(coroutine: Coroutine[Any, Any, int]) -> int:
    """Runs a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return int(stop.value)
    raise RuntimeError("the synchronous API has suspended")


async def repeat(operation: Operation, callers: int, seconds: float) -> int:
    """Runs each caller at least once, and until the time is up."""
    end = time.monotonic() + seconds

    async def loop() -> int:
        count = 0
        while not count or time.monotonic() < end:
            await operation()
            count += 1
        return count

    if callers == 1:  # a reentrant lock belongs to this thread or task
        return await loop()
    if IS_ASYNC:
        return sum(await asyncio.gather(*(loop() for _ in range(callers))))
    with ThreadPoolExecutor(callers) as threads:
        return sum(threads.map(complete, [loop() for _ in range(callers)]))


async def exchange(feature: str, size: int, seconds: float) -> str:
    """Serves one request, and returns its last line."""
    callers = size if feature == "contended" else 1
    async with AsyncExitStack() as stack:
        operation = await prepare(feature, size, stack)
        if operation is None:
            return "lacks"
        await repeat(operation, callers, 0)
        print("ready", flush=True)
        input()
        before = time.process_time()
        count = await repeat(operation, callers, seconds)
        print(count, time.process_time() - before, flush=True)
        input()
    return "stopped"


async def main() -> int:
    for line in sys.stdin:
        feature, size, seconds = line.split()
        print(await exchange(feature, int(size), float(seconds)), flush=True)
    return 0


sys.exit(asyncio.run(main()) if IS_ASYNC else complete(main()))
