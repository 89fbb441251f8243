"""Lets `lockd-jepsen client` drive this package: see test/conformance/PROTOCOL.md.

With --asyncio, each request is a task. Otherwise each gets a thread, which runs the same coroutine
without ever suspending it.
"""

import _socket
import asyncio
import json
import os
import queue
import sys
import threading
import time
from concurrent.futures import Future
from contextvars import ContextVar

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "src"))

from callers import Program, result

import lockd
import lockd.asyncio
import lockd.testing
from lockd._core.owner import Claim, current_owner
from lockd._protocol.requests import Acquire

FEATURES = [
    "all",
    "background_release",
    "fleet",
    "block",
    "callers",
    "detach",
    "election",
    "hosts",
    "inspect",
    "job_arguments",
    "jobs",
    "lost",
    "manager",
    "manager_handles",
    "max_hold",
    "min_hold",
    "note",
    "blocker",
    "permits",
    "python",
    "reentrant",
    "shared",
    "untyped_names",
    "values",
    "wanted",
    "within",
    "work",
]

ERROR_CODES = {
    lockd.BadTick: "bad_tick",
    lockd.Closed: "closed",
    lockd.Deadlock: "deadlock",
    lockd.Forbidden: "forbidden",
    lockd.HoldEnded: "hold_ended",
    lockd.Invalid: "invalid",
    lockd.LockLost: "lost",
    lockd.Unavailable: "unavailable",
    lockd.Unsupported: "unsupported",
}

output_mutex = threading.Lock()


def emit(**message):
    data = json.dumps(message).encode() + b"\n"
    with output_mutex:  # not through sys.stdout, which a daemon thread must not hold at exit
        while data:
            data = data[os.write(1, data) :]


def seconds(milliseconds):
    return milliseconds / 1000 if milliseconds else None


def timeout_of(request):
    return seconds(max(request.get("wait_ms", 0), 0))


class Listener:
    """Calls a function once a promise is done. The suite has too many grants for a thread each."""

    def __init__(self, promise, function):
        self._functions = [function]
        promise.waiters.append(self)
        if promise.done:
            self.wake()

    def wake(self):
        try:
            function = self._functions.pop()
        except IndexError:
            return True
        function()
        return True


def pose_as_inside(grants):
    """Makes the next acquire look nested in these grants' blocks, which other requests opened."""
    owner = current_owner()
    owner.blocks.clear()
    for grant in grants:
        running = (request for request in grant._engine.work.copy() if request.hold is grant._hold)
        request = next(running, Acquire(grant._spec, deadline=None))
        request.hold = grant._hold
        claim = Claim(owner, grant._engine, request, 0.0)
        claim.grant = grant
        owner.blocks[claim] = None


class Resolver:
    """Stands in for the system's resolver, for the names that the suite gives it."""

    def __init__(self):
        self.request = {}
        self._system = _socket.getaddrinfo
        _socket.getaddrinfo = self._getaddrinfo

    def _getaddrinfo(self, host, port, family=0, type=0, proto=0, flags=0):
        request = self.request
        name = host.decode() if isinstance(host, bytes) else host
        addresses = request.get("hosts", {}).get(name)
        if addresses is None or flags & _socket.AI_NUMERICHOST:
            return self._system(host, port, family, type, proto, flags)
        time.sleep(request.get("lookup_ms", 0) / 1000)
        if not addresses:
            raise _socket.gaierror(_socket.EAI_NONAME, "Name or service not known")
        return [info for a in addresses for info in self._system(a, port, family, type, proto)]


class OrderedFailure(Exception):
    """What the program's function raises for a `release` or a `hand_off` with `fail`."""


class OrderedStop(asyncio.CancelledError):
    """What it raises for a `release` with `stop`."""


class Work:
    """Runs a block or a job in the background, until `finish`."""

    _current = ContextVar("call")  # a job would take each call's `self` or closure for other work

    def __init__(self, uses_asyncio):
        self._uses_asyncio = uses_asyncio
        self._started = Future()
        self._orders = asyncio.Queue() if uses_asyncio else queue.SimpleQueue()
        self._returned = Future()

    async def enter(self, lock, within):
        async def block():
            pose_as_inside(within)
            if self._uses_asyncio:
                async with lock as grant:
                    await self._obey(grant)
            else:
                with lock as grant:
                    await self._obey(grant)

        return await self._start(block)

    async def tick(self, job, terms):
        function = job(self._run_async if self._uses_asyncio else self._run)
        tick = function.force if terms.get("force") else function
        return await self._start(lambda: tick(terms.get("argument")))

    async def call_inside(self, function):
        done = Future()

        async def order():
            done.set_result(await result(function()))

        self._orders.put_nowait(order)
        await self._wait(done)

    async def _start(self, function):
        """Returns the grant, or None if the job is not due."""
        call = self._call(function)
        if self._uses_asyncio:
            self._task = asyncio.create_task(call)
        else:
            threading.Thread(target=next, args=(call.__await__(), None), daemon=True).start()
        try:
            return await self._wait(self._started)
        except asyncio.CancelledError:
            self._task.cancel()
            await asyncio.wait([self._task])
            raise

    async def finish(self, failure, stop):
        def end():
            if stop:
                raise OrderedStop(failure)
            if failure:
                raise OrderedFailure(failure)
            return True

        self._orders.put_nowait(end)
        try:
            await self._wait(self._returned)
        except OrderedFailure:
            if self._started.result().lost:
                raise lockd.LockLost from None

    async def _obey(self, grant):
        """Calls each order, until one returns True or raises."""
        self._started.set_result(grant)
        while True:
            order = await result(self._orders.get())
            if await result(order()):
                return

    @staticmethod
    def _run(_argument):
        next(Work._current.get()._obey(lockd.job_grant()).__await__(), None)

    @staticmethod
    async def _run_async(_argument):
        await Work._current.get()._obey(lockd.asyncio.job_grant())

    async def _call(self, function):
        self._current.set(self)
        try:
            await result(function())
        except OrderedStop as stop:
            self._returned.set_exception(OrderedFailure(stop))
        except Exception as error:
            self._outcome().set_exception(error)
        else:
            self._outcome().set_result(None)

    def _outcome(self):
        return self._returned if self._started.done() else self._started

    async def _wait(self, future):
        if self._uses_asyncio:
            return await asyncio.shield(asyncio.wrap_future(future))
        return future.result()


class Driver:
    """Each method named op_* serves one op, and returns the response's fields."""

    def __init__(self, uses_asyncio):
        self.uses_asyncio = uses_asyncio
        self.clients = {}
        self.programs = {}
        self.grants = {}
        self.tasks = {}
        self.work = {}
        self.fake = None
        self.resolver = Resolver()

    async def serve(self, request):
        request_id = request["id"]
        operation = getattr(self, "op_" + request["op"], None)
        try:
            if "step" in request:  # its caller responds
                self.programs[request["client"]].submit(request)
                return
            if operation is None:
                emit(id=request_id, error="unsupported")
                return
            response = await operation(request)
            grant = self.grants.get(request_id)
            emit(id=request_id, **response)
            if grant is not None:
                lost = grant.lost
                Listener(grant._hold.stretch, lambda: lost and self.notify(request_id, grant))
                if "job" in request:
                    job = request_id, grant
                    threading.Thread(target=self.await_close, args=job, daemon=True).start()
        except asyncio.CancelledError:
            emit(id=request_id, error="canceled")
        except lockd.Error as error:
            code = next((ERROR_CODES[c] for c in type(error).__mro__ if c in ERROR_CODES), "other")
            emit(id=request_id, error=code, message=str(error))
        finally:
            self.tasks.pop(request_id, None)

    def notify(self, grant_id, grant):
        if grant_id in self.work:
            emit(stop=grant_id)
        if grant._hold.loss():
            emit(lost=grant_id)

    @staticmethod
    def await_close(grant_id, grant):
        """A job learns of a close only from its checks."""
        try:
            while grant.check():
                time.sleep(0.02)
        except lockd.Closed:
            emit(stop=grant_id)
        except lockd.Error:
            pass

    def client(self, request):
        return self.clients[request.get("client", 0)]

    def lock(self, request):
        client = self.client(request)
        if "ticket" in request:
            return client.resume(
                request["ticket"],
                max_hold=seconds(request.get("max_hold_ms")),
                who=request.get("who"),
                why=request.get("why"),
            )
        specs = request.get("locks", [])
        if "candidate" in request:
            return client.election(specs[0]["name"], request["candidate"])
        locks = []
        for spec in specs:
            name = spec.get("name", "")
            if spec.get("mode") == "permits":
                locks.append(client.semaphore(name, spec.get("limit", 0), spec.get("permits", 0)))
            elif spec.get("mode") == "shared":
                locks.append(client.rwlock(name).read)
            else:
                locks.append(client.lock(name))
        return client.all(
            locks,
            max_hold=seconds(request.get("max_hold_ms")),
            min_hold=seconds(request.get("min_hold_ms")),
            who=request.get("who"),
            why=request.get("why"),
        )

    async def while_held(self, grant, action):
        if grant is None:
            return {"ok": False}
        try:
            return {"ok": await result(action(grant)) is not False}
        except (lockd.LockLost, lockd.NotHeld):
            return {"ok": False}

    async def op_hosts(self, request):
        self.resolver.request = request
        return {"ok": True}

    async def op_connect(self, request):
        self.resolver.request = request
        options = {
            "ttl": seconds(request.get("ttl_ms")) or 10,
            "background_release": request.get("background_release", False),
        }
        if request.get("fake"):
            self.fake = self.fake or lockd.testing.FakeCluster()
            create = self.fake.async_client if self.uses_asyncio else self.fake.client
            client = create(**options)
        else:
            package = lockd.asyncio if self.uses_asyncio else lockd
            client = package.Client(request["endpoints"], cluster=request.get("cluster"), **options)
        self.clients[request.get("client", 0)] = client
        self.programs[request.get("client", 0)] = Program(client, emit)
        return {"ok": True, "features": [*FEATURES, "cancel"] if self.uses_asyncio else FEATURES}

    async def start_job(self, request):
        terms = request["job"]
        job = self.client(request).job(
            terms["name"],
            schedule=terms.get("schedule"),
            tz=terms.get("tz"),
            days=terms.get("days"),
            window=seconds(terms.get("window_ms")),
            attempts=terms.get("attempts"),
            lock=self.lock(request),
        )
        call = Work(self.uses_asyncio)
        try:
            grant = await call.tick(job, terms)
        except lockd.NotRun:
            return {"ok": False}
        if grant is None:
            return {"ok": False, "not_due": True}
        self.grants[request["id"]] = grant
        self.work[request["id"]] = call
        slot_ms = round(grant.slot.timestamp() * 1000) if grant.slot else 0
        return {"ok": True, "tokens": [str(grant.token)], "slot_ms": slot_ms}

    async def op_acquire(self, request):
        if "job" in request:
            return await self.start_job(request)
        lock = self.lock(request)
        wait_ms = request.get("wait_ms", 0)
        timeout = None if wait_ms < 0 else wait_ms / 1000
        within = [self.grants[i] for i in request.get("within", []) if i in self.grants]
        if request.get("work"):
            work = Work(self.uses_asyncio)
            try:
                grant = await work.enter(lock(timeout), within)
            except lockd.NotAcquired as error:
                return {"ok": False, "message": str(error)}
            self.work[request["id"]] = work
        else:
            pose_as_inside(within)
            try:
                if not await result(lock.acquire(timeout)):
                    return {"ok": False}
            finally:
                pose_as_inside([])  # the thread serves other requests next
            grant = lock.grant
        self.grants[request["id"]] = grant
        return {"ok": True, "tokens": [str(token) for token in grant.tokens.values()]}

    async def op_check(self, request):
        try:
            return await self.while_held(self.grants.get(request["grant"]), lambda g: g.check())
        except lockd.Closed:  # work must stop, but its grant stays valid
            return {"ok": request["grant"] in self.work}

    async def op_extend(self, request):
        max_hold = request.get("max_hold_ms", 0) / 1000
        return await self.while_held(
            self.grants.get(request["grant"]), lambda g: g.extend(max_hold)
        )

    async def op_store(self, request):
        value = request.get("value", "")
        return await self.while_held(self.grants.get(request["grant"]), lambda g: g.store(value))

    async def op_detach(self, request):
        if (grant := self.grants.get(request["grant"])) is None:
            return {"ok": False}
        max_hold = request.get("max_hold_ms", 0) / 1000
        try:
            ticket = await result(grant.detach(max_hold, timeout=timeout_of(request)))
        except (lockd.LockLost, lockd.NotHeld):
            return {"ok": False}
        return {"ok": True, "ticket": ticket}

    async def op_hand_off(self, request):
        def enqueue(ticket):
            if request.get("fail"):
                raise OrderedFailure(ticket)
            return ticket

        if (grant := self.grants.get(request["grant"])) is None:
            return {"ok": False}
        max_hold = request.get("max_hold_ms", 0) / 1000
        try:
            ticket = await result(
                grant.hand_off(enqueue, max_hold=max_hold, timeout=timeout_of(request))
            )
        except (lockd.LockLost, lockd.NotHeld):
            return {"ok": False}
        except OrderedFailure as failure:
            return {"error": "failed", "message": str(failure)}
        return {"ok": True, "ticket": ticket}

    async def op_discard(self, request):
        ticket = request.get("ticket", "")
        await result(self.client(request).discard(ticket, timeout=timeout_of(request)))
        return {"ok": True}

    async def op_release(self, request):
        grant = self.grants.pop(request["grant"], None)
        if call := self.work.pop(request["grant"], None):
            failure, stop = request.get("fail"), request.get("stop")
            return await self.while_held(grant, lambda _: call.finish(failure, stop))
        try:
            return await self.while_held(grant, lambda g: g.release())
        except lockd.Closed:  # it has not freed a resumed grant's locks
            return {"ok": False}

    async def op_watch(self, request):
        def watch(grant):
            wanted = grant.wanted
            Listener(grant._hold.wanted, lambda: wanted and emit(wanted=request["grant"]))

        return await self.while_held(self.grants.get(request["grant"]), watch)

    async def op_cancel(self, request):
        if task := self.tasks.get(request["grant"]):
            task.cancel()
        return {"ok": True}

    async def op_inspect(self, request):
        name = request["name"]
        response = {"ok": await result(self.client(request).lock(name).is_locked())}
        if self.fake:
            response.update(holders=self.fake.holders(name), waiters=self.fake.waiters(name))
        return response

    async def op_load(self, request):
        stored = await result(self.client(request).lock(request["name"]).load())
        if stored is None:
            return {"ok": False}
        return {"ok": True, "value": stored.text, "token": str(stored.token)}

    async def op_leader(self, request):
        leader = await result(self.client(request).election(request["name"], "observer").leader())
        return {"ok": leader is not None, "candidate": leader or ""}

    async def op_revoke(self, request):
        self.fake.revoke(request["name"])
        return {"ok": True}

    async def op_close(self, request):
        close = self.client(request).close
        if work := self.work.get(request.get("grant")):
            await work.call_inside(close)
        else:
            await result(close())
        return {"ok": True}


async def serve_with_tasks():
    driver = Driver(uses_asyncio=True)
    loop = asyncio.get_running_loop()
    ended = asyncio.Event()

    def start(request):
        driver.tasks[request["id"]] = asyncio.create_task(driver.serve(request))

    def read():
        for line in sys.stdin.buffer:
            loop.call_soon_threadsafe(start, json.loads(line))
        loop.call_soon_threadsafe(ended.set)

    threading.Thread(target=read, daemon=True).start()
    await ended.wait()


def serve_with_threads():
    driver = Driver(uses_asyncio=False)
    requests = queue.SimpleQueue()
    idle = threading.Semaphore(0)

    def serve(request):
        next(driver.serve(request).__await__(), None)

    def work():
        """Serves one request after another, because starting a thread for each is slow."""
        while True:
            serve(requests.get())
            idle.release()

    threading.stack_size(512 << 10)
    for request in map(json.loads, sys.stdin.buffer):
        if request["op"] in ("check", "step"):  # they never block
            serve(request)
            continue
        if not idle.acquire(blocking=False):
            threading.Thread(target=work, daemon=True).start()
        requests.put(request)


if "--asyncio" in sys.argv:
    asyncio.run(serve_with_tasks())
else:
    serve_with_threads()
