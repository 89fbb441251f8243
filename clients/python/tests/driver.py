"""Lets `lockd jepsen --client` drive this package through JSON lines: see docs/reference/client-protocol.md.

With --asyncio, each request is a task. Otherwise it gets a thread, which runs the same coroutine
without ever suspending it.
"""
import asyncio
import inspect
import json
import os
import queue
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "src"))
import lockd  # noqa: E402

ASYNC = "--asyncio" in sys.argv
FEATURES = ["shared", "permits", "all", "max_hold", "lost", "inspect", "election", "within"] + ["cancel"] * ASYNC
ERRORS = {lockd.Deadlock: "deadlock", lockd.Invalid: "invalid", lockd.Forbidden: "forbidden", lockd.LockLost: "lost",
          lockd.Unavailable: "unavailable", lockd.Unsupported: "unsupported"}
grants, tasks, printing = {}, {}, threading.Lock()
requests, idle = queue.SimpleQueue(), threading.Semaphore(0)
client = None


def emit(**message):
    data = json.dumps(message).encode() + b"\n"
    with printing:  # not through sys.stdout, which a daemon thread must not hold at exit
        while data:
            data = data[os.write(1, data):]


async def result(value):
    return await value if inspect.isawaitable(value) else value


def lock_of(spec, max_hold=None):
    if spec.get("mode") == "permits":
        return client.semaphore(spec.get("name", ""), spec.get("limit", 0), spec.get("permits", 0), max_hold=max_hold)
    both = client.rwlock(spec.get("name", ""), max_hold=max_hold)
    return both.read if spec.get("mode") == "shared" else both.write


async def connect(endpoints, ttl_ms=0, **_):
    global client
    client = (lockd.asyncio if ASYNC else lockd).Client(endpoints, ttl=ttl_ms / 1000 or 10)
    return {"ok": True, "features": FEATURES}


async def acquire(id, locks=(), wait_ms=0, max_hold_ms=0, within=(), candidate="", **_):
    max_hold = max_hold_ms / 1000 or None
    if candidate:
        lock = client.election(locks[0]["name"], candidate)
    elif len(locks) == 1:
        lock = lock_of(locks[0], max_hold)
    else:
        lock = client.all([lock_of(spec) for spec in locks], max_hold=max_hold)
    # Pose as the inside of these grants' `with` blocks.
    lockd.asyncio._nested.set(tuple(grants[outer] for outer in within if outer in grants))
    for outer in lockd.asyncio._nested.get():
        outer._caller = client._caller()
    if not await result(lock.acquire(None if wait_ms < 0 else wait_ms / 1000)):
        return {"ok": False}
    grant = grants[id] = lock.grant
    return {"ok": True, "tokens": [str(token) for token in grant.tokens.values()]}


def watch(id, grant):
    """Reports a loss through the callback that wakes `grant.lost.wait()`, to save a thread per grant."""
    once = iter([True])

    def notify(_):
        if next(once, False):
            emit(lost=id)

    grant._hold.callbacks.append(notify)
    if grant._hold.value:
        notify(None)


async def while_held(grant, action):
    try:
        return {"ok": grant is not None and await result(action(grant)) is not None}
    except (lockd.LockLost, lockd.NotHeld):
        return {"ok": False}


async def check(grant, **_):
    return await while_held(grants.get(grant), lambda held: held.check())


async def extend(grant, max_hold_ms=0, **_):
    return await while_held(grants.get(grant), lambda held: held.extend(max_hold_ms / 1000))


async def release(grant, **_):
    async def confirmed(held):
        if not await result(held.release()):
            raise lockd.Unavailable("the release continues in the background")
        return True

    return await while_held(grants.pop(grant, None), confirmed)


async def cancel(grant, **_):
    if grant in tasks:
        tasks[grant].cancel()
    return {"ok": True}


async def is_locked(name, **_):
    return {"ok": await result(client.lock(name).is_locked())}


async def leader(name, **_):
    candidate = await result(client.election(name, "observer").leader())
    return {"ok": candidate is not None, "candidate": candidate or ""}


async def close(**_):
    await result(client.close())
    return {"ok": True}


OPERATIONS = {"connect": connect, "acquire": acquire, "check": check, "extend": extend, "release": release,
              "cancel": cancel, "inspect": is_locked, "leader": leader, "close": close}


async def serve(request):
    id = request["id"]
    try:
        if request["op"] not in OPERATIONS:
            return emit(id=id, error="unsupported")
        response = await OPERATIONS[request["op"]](**request)
        grant = grants.get(id)
        emit(id=id, **response)
        if grant:
            watch(id, grant)
    except asyncio.CancelledError:
        emit(id=id, error="canceled")
    except lockd.Error as error:
        closed = "client was closed" in str(error)
        emit(id=id, error="closed" if closed else ERRORS.get(type(error), "other"), message=str(error))
    finally:
        tasks.pop(id, None)


def run(coroutine):
    next(coroutine.__await__(), None)


def work():
    """Serves one request after another, because starting a thread for each is slow."""
    while True:
        run(serve(requests.get()))
        idle.release()


def start(request):
    tasks[request["id"]] = asyncio.ensure_future(serve(request))


async def main():
    loop, ended = asyncio.get_running_loop(), asyncio.Event()

    def read():
        for line in sys.stdin.buffer:
            loop.call_soon_threadsafe(start, json.loads(line))
        loop.call_soon_threadsafe(ended.set)

    threading.Thread(target=read, daemon=True).start()
    await ended.wait()


if ASYNC:
    asyncio.run(main())
else:
    threading.stack_size(512 << 10)
    for request in map(json.loads, sys.stdin.buffer):
        if request["op"] == "check":  # never blocks
            run(serve(request))
            continue
        if not idle.acquire(blocking=False):
            threading.Thread(target=work, daemon=True).start()
        requests.put(request)
