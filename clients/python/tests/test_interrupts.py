"""KeyboardInterrupt strikes as each function begins, which is where CPython runs signal handlers.

Unlike test_interleavings.py, this tries every such point, including the way into `__exit__`.
"""

import asyncio
import contextlib
import itertools
import sys
import warnings

from world import FakeCase, cpython_only, lockd


def interrupt_at(point, action):
    """Returns the interrupt, with its frames as in a notebook, or None if `action` ends first."""
    calls = itertools.count()

    def trace(frame, *_):
        if sys.version_info < (3, 11) and frame.f_lasti >= 0:
            return  # it resumes a `yield from`, where CPython runs no handler
        if frame.f_globals.get("__name__", "").startswith("lockd") and next(calls) == point:
            raise KeyboardInterrupt(frame.f_code.co_name)

    try:
        sys.settrace(trace)
        action()
    except KeyboardInterrupt as interrupt:
        return interrupt
    finally:
        sys.settrace(None)
    return None if next(calls) <= point else KeyboardInterrupt("in a finalizer")


def in_loop(coroutine):
    async def catch():
        try:
            await coroutine
        except KeyboardInterrupt as interrupt:
            return interrupt

    if interrupt := asyncio.run(catch()):
        raise interrupt


@cpython_only
class InterruptTest(FakeCase):
    def setUp(self):
        super().setUp()
        self.locks = self.client()
        self.async_locks = self.client(kind=lockd.asyncio.Client)
        self.addCleanup(setattr, sys, "unraisablehook", sys.unraisablehook)
        sys.unraisablehook = lambda _: None  # an interrupt can strike in a finalizer
        warnings.filterwarnings("ignore", "coroutine .* was never awaited")

    def await_requests(self):
        for client in self.locks, self.async_locks:
            if not client._engine.closed:  # the response follows all earlier requests
                lockd.DistributedLock(client, client.lock("other")._spec).is_locked()

    def assert_nothing_is_held(self, interrupt):
        for client in self.locks, self.async_locks:
            self.assertFalse(client._engine.work, f"close() would wait, after {interrupt!r}")
        self.await_requests()
        left = [(self.cluster.holders(name), self.cluster.waiters(name)) for name in "ab"]
        self.assertEqual(left, [(0, 0), (0, 0)], repr(interrupt))

    def interrupt_everywhere(self, action, then=lambda: None):
        action()
        then()
        for point in itertools.count():
            interrupt = interrupt_at(point, action)
            then()
            self.assert_nothing_is_held(interrupt)
            if interrupt is None:
                break
        self.assertGreater(point, 5)

    # fault:python-interrupt-skips-exit
    def test_block(self):
        lock = self.locks.lock("a")

        def action():
            with lock:
                pass

        self.interrupt_everywhere(action)

    def test_nested_and_reentered_blocks(self):
        outer, inner = self.locks.rlock("a"), self.locks.lock("b")

        def action():
            with outer as grant:
                try:
                    with outer, inner:
                        pass
                except KeyboardInterrupt:
                    grant.check()  # the first entry keeps the lock
                    raise

        self.interrupt_everywhere(action)

    def test_block_in_a_generator(self):
        @contextlib.contextmanager
        def locked():
            with self.locks.lock("a"):
                yield

        self.interrupt_everywhere(locked()(lambda: None))

    def test_long_block(self):
        """Its instruction has a prefix in some versions."""
        code = compile("with lock:" + "\n    x = 1" * 300, "long", "exec")
        self.interrupt_everywhere(lambda: exec(code, {"lock": self.locks.lock("a")}))

    def test_async_block(self):
        async def action():
            async with self.async_locks.lock("a"):
                pass

        self.interrupt_everywhere(lambda: in_loop(action()))

    def test_decorated_functions(self):
        self.interrupt_everywhere(self.locks.lock("a")(lambda: None))
        function = self.locks.lock("a")(asyncio.sleep)
        self.interrupt_everywhere(lambda: in_loop(function(0)))

    def test_jobs(self):
        self.interrupt_everywhere(self.locks.job("a")(lambda: None))
        job = self.async_locks.job("a")(asyncio.sleep)
        self.interrupt_everywhere(lambda: in_loop(job(0)))
        self.assertRaises(lockd.NotHeld, lockd.job_grant)

    def interrupt_acquire(self, acquire, release):
        """An acquire that raises has left nothing to release."""
        results = []
        self.interrupt_everywhere(
            lambda: results.append(acquire()), lambda: results and results.pop() and release()
        )

    def test_acquire(self):
        lock = self.locks.lock("a")
        self.interrupt_acquire(lock.acquire, lock.release)

    def free(self, tickets):
        """A detach that raises has left nothing, so only a returned ticket needs this."""
        while tickets:
            with contextlib.suppress(lockd.HoldEnded), self.locks.resume(tickets.pop()):
                pass

    def test_detach(self):
        tickets = []

        def action():
            with self.locks.lock("a") as grant:
                tickets.append(grant.detach(600))

        async def async_action():
            async with self.async_locks.lock("a") as grant:
                tickets.append(await grant.detach(600))

        for run in action, lambda: in_loop(async_action()):
            self.interrupt_everywhere(run, lambda: self.free(tickets))

    def test_resume_frees_only_finished_work(self):
        def action():
            with self.locks.resume(ticket):
                steps.append("done")

        async def async_action():
            async with self.async_locks.resume(ticket):
                steps.append("done")

        for run in action, lambda: in_loop(async_action()):
            for point in itertools.count():
                with self.locks.lock("a") as grant:
                    ticket, steps = grant.detach(600), []
                interrupt = interrupt_at(point, run)
                self.await_requests()
                self.assertIn(self.cluster.holders("a"), (0, 1) if steps else (1,), repr(interrupt))
                if interrupt is None:
                    break
                self.free([ticket])
                self.assert_nothing_is_held(interrupt)
            self.assert_nothing_is_held(None)

    def test_manager_acquires_all_or_nothing(self):
        manager = lockd.LockManager(self.locks)
        self.interrupt_acquire(lambda: manager.acquire_all(["a", "b"]), manager.release_all)
        self.assertEqual((manager.stats["held"], manager.stats["waiting"]), (0, 0))

    def test_releases_can_be_repeated(self):
        manager = lockd.LockManager(self.locks)

        def action():
            manager.acquire_all(["a", "b"])
            manager.release_all()

        self.interrupt_everywhere(action, manager.release_all)

    def test_close_can_be_repeated(self):
        for is_used in False, True:
            for point in itertools.count():
                client = self.locks = self.client()
                if is_used:
                    client.lock("a").acquire()
                interrupt = interrupt_at(point, client.close)
                client.close()
                self.assert_nothing_is_held(interrupt)
                if interrupt is None:
                    break

    def test_exit_that_is_taken_by_hand_can_be_dropped(self):
        lock = self.locks.lock("a")
        end = lock.__exit__
        grant = lock.__enter__()
        del end
        lock.is_locked()
        grant.check()
        lock.__exit__(None, None, None)
