"""The part of the driver that performs the steps of the contract table.

It uses only the public API. It never takes or checks a grant unless a step says so, because that
can change what the client does. Without asyncio, no coroutine here ever suspends.
"""

import asyncio
import inspect
import queue
import threading
from functools import cached_property

import lockd
import lockd.asyncio

OUTCOMES = {"LockLost": "lost", "NotAcquired": "busy", "NotHeld": "not_held"}


class Failed(Exception):
    """What work raises for the step `fail`."""


async def result(value):
    return await value if inspect.isawaitable(value) else value


async def released(value):
    return {} if await result(value) else {"value": "unconfirmed"}


def run(coroutine):
    next(coroutine.__await__(), None)


def duration(step, field):
    return step[field] / 1000 if field in step else None


def names_of(step):
    return [spec["name"] for spec in step["locks"]]


def custom_lock(package, lock):
    """Returns a user's own lock. It wraps a real one, so that the suite can see its state."""

    class Custom(package.BaseLock):
        def acquire(self, timeout=None):
            return lock.acquire(timeout)

        def release(self):
            return lock.release()

        def is_locked(self):
            return lock.is_locked()

    return Custom()


class Held:
    """The result of an acquire, in any form."""

    def __init__(self, take_grant, end=None, token_of=None):
        self._take_grant = take_grant
        self.token_of = token_of or (lambda name: self.grant.tokens[name])
        self.end = end

    @cached_property
    def grant(self):
        return self._take_grant()


class Program:
    """A client, and what its callers share."""

    def __init__(self, client, emit):
        self.uses_asyncio = isinstance(client, lockd.asyncio.Client)
        self.package = lockd.asyncio if self.uses_asyncio else lockd
        self.client = client
        self.emit = emit
        self.manager = self.package.LockManager()
        self.registered = set()
        self.held = {}
        self._callers = {}

    def submit(self, request):
        name = request["step"]["caller"]
        if name not in self._callers:
            self._callers[name] = Caller(self)
        self._callers[name].requests.put_nowait(request)

    def lock(self, step):
        options = {
            "max_hold": duration(step, "max_hold_ms"),
            "min_hold": duration(step, "min_hold_ms"),
            "who": step.get("who"),
        }
        if len(step["locks"]) > 1:
            parts = [self.side({"locks": [spec]}) for spec in step["locks"]]
            return self.client.all(parts, **options)
        spec = step["locks"][0]
        name, mode = spec["name"], spec.get("mode")
        if mode in ("read", "write"):
            return self.client.rwlock(name, **options)
        if mode == "permits":
            limit, permits = spec.get("limit", 0), spec.get("permits", 0)
            return self.client.semaphore(name, limit, permits, **options)
        if mode == "reentrant":
            return self.client.rlock(name, **options)
        if mode == "leader":
            return self.client.election(name, step["caller"])
        lock = self.client.lock(name, **options)
        return custom_lock(self.package, lock) if mode == "custom" else lock

    def side(self, step):
        """Is `lock`, but returns one side of a read-write lock."""
        lock = self.lock(step)
        if isinstance(lock, self.package.ReadWriteLock):
            return getattr(lock, step["locks"][0]["mode"])
        return lock

    def register(self, step):
        for spec in step["locks"]:
            if spec["name"] not in self.registered:
                self.manager.register_lock(spec["name"], self.side({**step, "locks": [spec]}))
                self.registered.add(spec["name"])


class Caller:
    """A thread or a task. Each method named do_* performs one verb, or one form of an acquire."""

    def __init__(self, program):
        self.program = program
        self.current = None
        if program.uses_asyncio:
            self.requests = asyncio.Queue()
            self._task = asyncio.create_task(self.main())
        else:
            self.requests = queue.SimpleQueue()
            threading.Thread(target=run, args=(self.main(),), daemon=True).start()

    async def main(self):
        await self.serve(inside=None)
        self.reply(ok=True)

    def reply(self, **response):
        """Responds to the latest step."""
        self.program.emit(id=self.current["id"], **response)

    async def serve(self, inside):
        """Performs steps inside a hold, until one ends it. It does not respond to that one."""
        while True:
            self.current = await result(self.requests.get())
            step = self.current["step"]
            verb = step.get("form", step["verb"])
            if verb == "quit" or (verb == "end" and step["hold"] == inside):
                return
            if verb == "fail":
                raise Failed
            try:
                response = {"ok": True, **(await getattr(self, "do_" + verb)(step) or {})}
            except Exception as error:
                kind = type(error).__name__
                response = {"error": OUTCOMES.get(kind, kind.lower()), "message": str(error)}
            if self.current["step"]["verb"] == "quit":
                return
            self.reply(**response)

    async def work(self, step, take_grant):
        self.program.held[step["hold"]] = Held(take_grant)
        self.reply(ok=True)
        await self.serve(inside=step["hold"])

    async def take(self, step, acquire, held):
        if not await result(acquire(duration(step, "timeout_ms"))):
            raise lockd.NotAcquired
        self.program.held[step["hold"]] = held

    def grant(self, step):
        return self.program.held[step["hold"]].grant

    async def do_plain(self, step):
        lock = self.program.lock(step)
        if not isinstance(lock, self.program.package.ReadWriteLock):
            side, acquire, release = lock, lock.acquire, lock.release
        elif step["locks"][0]["mode"] == "read":
            side, acquire, release = lock.read, lock.acquire_read, lock.release_read
        else:
            side, acquire, release = lock.write, lock.acquire_write, lock.release_write
        await self.take(step, acquire, Held(lambda: side.grant, release))

    async def do_block(self, step):
        lock = self.program.side(step)(timeout=duration(step, "timeout_ms"))
        if self.program.uses_asyncio:
            async with lock as grant:
                await self.work(step, lambda: grant)
        else:
            with lock as grant:
                await self.work(step, lambda: grant)

    async def do_function(self, step):
        if step["locks"][0].get("mode") == "unordered":
            await self.call_with_a_set(step)
            return
        lock = self.program.side(step)(timeout=duration(step, "timeout_ms"))

        async def function():
            await self.work(step, lambda: lock.grant)

        decorated = lock(function if self.program.uses_asyncio else lambda: run(function()))
        await result(decorated())

    async def call_with_a_set(self, step):
        async def function(regions):
            pass

        lock = self.program.client.lock(names_of(step)[0] + "/{regions}")
        decorated = lock(function if self.program.uses_asyncio else lambda regions: None)
        await result(decorated({"north", "south"}))

    async def do_manager(self, step):
        manager, names = self.program.manager, names_of(step)
        self.program.register(step)
        held = Held(
            lambda: manager.grant(names[0]),
            lambda: manager.release_all(names),
            lambda name: manager.grant(name).token,
        )
        await self.take(step, lambda timeout: manager.acquire_all(names, timeout), held)

    async def do_register(self, step):
        self.program.register(step)

    async def do_free(self, step):
        return await released(self.program.manager.release_all(names_of(step)))

    async def do_stats(self, _step):
        stats = self.program.manager.stats
        return {"value": f"{stats['acquisitions']} acquisitions, {stats['failures']} failures"}

    async def do_status(self, step):
        is_locked = await result(self.program.lock(step).is_locked())
        return {"value": "locked" if is_locked else "unlocked"}

    async def do_close(self, _step):
        await result(self.program.client.close())

    async def do_end(self, step):
        return await released(self.program.held[step["hold"]].end())

    async def do_release(self, step):
        return await released(self.grant(step).release())

    async def do_check(self, step):
        self.grant(step).check()

    async def do_token(self, step):
        return {"tokens": [str(self.grant(step).token)]}

    async def do_tokens(self, step):
        token_of = self.program.held[step["hold"]].token_of
        return {"tokens": [str(token_of(name)) for name in names_of(step)]}

    async def do_extend(self, step):
        await result(self.grant(step).extend(duration(step, "max_hold_ms")))

    async def do_store(self, step):
        await result(self.grant(step).store("value"))

    async def do_listen(self, step):
        return {"value": "told" if self.grant(step).lost else "untold"}

    async def do_await(self, step):
        return {"value": "told" if await result(self.grant(step).lost.wait()) else "untold"}

    async def do_wanted(self, step):
        await result(self.grant(step).wanted.wait())
