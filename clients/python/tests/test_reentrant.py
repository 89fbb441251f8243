"""A reentrant lock behaves like threading.RLock."""

import asyncio
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context

from world import Case, FakeCase, expire, in_thread, lockd, until


class ReentrantTests:
    def test_agrees_with_the_standard_library(self):
        def step(lock, acquires):
            try:
                return lock.acquire(blocking=False) if acquires else lock.release() in (None, True)
            except RuntimeError:
                return "not held"

        locks = self.client().rlock(self.name), threading.RLock()
        choose = random.Random(0).choice
        with ThreadPoolExecutor(1) as first, ThreadPoolExecutor(1) as second:
            for _ in range(300):
                thread, acquires = choose([first, second]), choose([True, False, False])
                self.assertEqual(*(thread.submit(step, lock, acquires).result() for lock in locks))

    def test_blocks_decorators_and_calls_nest(self):
        client = self.client()
        lock = client.rlock(self.name)

        @client.rlock("{name}")
        def descend(name, depth):
            return descend(name, depth - 1) if depth else lock.holders()

        with lock as outer:
            with lock as inner:
                self.assertTrue(lock.owned())
                inner.release()
                inner.release()
            self.assertEqual([holder.token for holder in descend(self.name, 70)], [outer.token])
            lock.acquire()
        self.assertFalse(in_thread(lock.acquire, 0)())
        lock.release()
        self.assertFalse(lock.is_locked())

    def test_reentry_fails_while_the_lost_hold_is_retained_and_then_once(self):
        lock = self.client().rlock(self.name)
        for _ in range(2):
            self.assertTrue(lock.acquire())
            expire(lock.grant)
            self.assertRaises(lockd.LockLost, lock.acquire, 0)
            self.assertRaises(lockd.LockLost, lock.acquire, 0)
            self.revoke()
            until(lambda: not lock._all_grants())
            self.assertRaises(lockd.LockLost, lock.acquire, 0)

    def test_reentry_has_the_holds_options_or_is_refused(self):
        client = self.client()
        with client.rlock(self.name, max_hold=60, who="anna"):
            for option, value in {"max_hold": 90, "min_hold": 1, "who": "ben", "why": "x"}.items():
                lock = client.rlock(self.name, **{option: value})
                self.assertRaisesRegex(lockd.Invalid, option, lock.acquire)
            with client.rlock(self.name, max_hold=60) as entry:
                pass
            self.assertRaises(lockd.NotHeld, entry.check)
        self.assertFalse(lock.is_locked())

    def test_holder_reenters_in_a_copy_of_its_context(self):
        lock = self.client().rlock(self.name)
        token = lock(timeout=0)(lambda: lock.grant.token)
        with lock as grant:
            self.assertEqual(copy_context().run(token), grant.token)
            self.assertRaises(lockd.NotAcquired, in_thread(copy_context().run, token))
        self.assertTrue(copy_context().run(lock.acquire, 0))
        self.assertRaises(lockd.NotAcquired, copy_context().run, token)  # a sibling

    def test_block_that_released_early_does_not_release_another(self):
        lock = self.client().rlock(self.name)

        def generate():
            with lock as grant:
                yield grant

        for finish in list, lambda generator: generator.close():
            generator = generate()
            early = next(generator)
            with lock as grant:
                early.release()
                finish(generator)
                grant.check()
            self.assertFalse(lock.is_locked())

    def test_recovered_grant_ends_all_levels(self):
        lock = self.client().rlock(self.name)
        in_thread(lambda: lock.acquire() and lock.acquire())()
        lock.grants[0].release()
        self.assertFalse(lock.is_locked())

    def test_each_task_is_a_holder(self):
        lock = self.client(kind=lockd.asyncio.Client).rlock(self.name)

        async def attempt():
            async with lock(timeout=0):
                pass

        async def main():
            async with lock, lock:
                await attempt()
                with self.assertRaises(lockd.NotAcquired):
                    await asyncio.create_task(attempt())
            await asyncio.create_task(attempt())

        asyncio.run(main())

    def test_reentrancy_is_never_dropped_silently(self):
        client = self.client()
        lock = client.rlock(self.name)
        self.assertRaises(lockd.Invalid, client.all, [lock])
        self.assertRaises(lockd.Invalid, client.job, "a", lock=lock)


class NodeTest(ReentrantTests, Case):
    pass


class FakeTest(ReentrantTests, FakeCase):
    pass
