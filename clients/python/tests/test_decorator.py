"""A lock as a decorator either covers the whole call, or is refused."""

import asyncio
import functools
import inspect
from contextlib import asynccontextmanager, contextmanager

from world import Case, lockd


class DecoratorTest(Case):
    def setUp(self):
        super().setUp()
        self.lock = self.client().lock(self.name)
        self.async_lock = self.client(kind=lockd.asyncio.Client).lock(self.name)

    def test_plain_function(self):
        @self.lock
        def charge(order, *, amount):
            """Charges."""
            return order, amount, self.lock.owned()

        self.assertEqual(charge(42, amount=5), (42, 5, True))
        self.assertEqual((charge.__name__, charge.__doc__), ("charge", "Charges."))
        self.assertFalse(self.lock.is_locked())

    def test_timeout(self):
        @self.lock(timeout=0)
        def work():
            self.fail("two holders")

        with self.client().lock(self.name):
            self.assertRaises(lockd.NotAcquired, work)

    def test_async_function_does_not_block_its_loop(self):
        async def run_twice(lock):
            @lock
            async def work():
                await asyncio.sleep(0.01)  # the other task waits meanwhile
                return lock.grant.check() > 0

            self.assertTrue(inspect.iscoroutinefunction(work))
            return await asyncio.gather(work(), work())

        for lock in self.lock, self.async_lock:
            self.assertEqual(asyncio.run(run_twice(lock)), [True, True])
            self.assertFalse(self.lock.is_locked())

    def test_what_would_run_without_the_lock_is_refused(self):
        def generator():
            yield

        async def async_generator():
            yield

        async def coroutine():
            self.fail("it ran without the lock")

        for lock in self.lock, self.async_lock:
            for function in generator, async_generator, dict, staticmethod(len), classmethod(len):
                self.assertRaises(TypeError, lock, function)
            for function in contextmanager(generator), asynccontextmanager(async_generator):
                self.assertRaises(TypeError, lock, function)
        self.assertRaises(TypeError, self.async_lock, lambda: None)
        self.assertRaises(TypeError, self.lock(functools.wraps(coroutine)(lambda: coroutine())))
        self.assertRaises(TypeError, self.lock(lambda: generator()))
