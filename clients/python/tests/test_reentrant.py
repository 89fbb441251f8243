"""A reentrant lock behaves like threading.RLock."""

import asyncio
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context

from world import Case, FakeCase, expire, in_thread, lockd


class ReentrantTests:
    def test_agrees_with_the_standard_library(self):
        def step(lock, acquires):
            try:
                return lock.acquire(blocking=False) if acquires else lock.release()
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

    def test_loss_reaches_every_level_and_frees_nothing_early(self):
        lock = self.client().rlock(self.name)
        with self.assertRaises(lockd.LockLost), lock as lost:
            with self.assertRaises(lockd.LockLost), lock:
                expire(lost)
            self.assertRaises(lockd.LockLost, lock.acquire)
            self.assertTrue(lock.is_locked())
        with lock(timeout=0) as grant:
            self.assertGreater(grant.token, lost.token)

    def test_lost_hold_without_a_release_fails_only_one_acquire(self):
        lock = self.client().rlock(self.name)
        lock.acquire()
        lost = lock.grant
        expire(lost)
        self.assertRaises(lockd.LockLost, lock.acquire)
        self.assertFalse(lock.acquire(blocking=False))  # it is retained for a TTL
        self.assertRaises(lockd.LockLost, lost.release)
        self.assertTrue(lock.acquire())
        lock.release()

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
        self.assertRaises(lockd.Invalid, lockd.LockManager().register_lock, "a", lock)


class NodeTest(ReentrantTests, Case):
    pass


class FakeTest(ReentrantTests, FakeCase):
    pass
