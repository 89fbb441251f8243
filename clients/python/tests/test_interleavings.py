"""Threads, tasks, generators and KeyboardInterrupt share a few handles at random.

A holder checks its grant until it ends it, so a release by any other caller fails the test. At the
end, the cluster must have neither holders nor waiters. STEPS sets the size of the test.
"""

import asyncio
import contextlib
import gc
import itertools
import os
import random
import signal
import sys
import time
from collections import Counter, deque
from contextvars import copy_context
from unittest import mock

from world import IS_CPYTHON, Case, in_thread, lockd, sized

STEPS = int(os.environ.get("STEPS", 5000))
THREADS = 4
TASKS = 4
SUSPENDED_MAX = 3

# Blocks nest and are suspended at random, so waits can fail.
REFUSALS = (lockd.NotAcquired, lockd.Deadlock)


def handles(client, name):
    both = client.rwlock(name + "/rwlock")
    slots = client.semaphore(name + "/slots", 8)
    return [client.lock(name + "/lock"), both.read, both.read, both.write, slots, slots, slots]


def timeout():
    return random.choice([0, 0, 0.002, 0.02])


def assert_released(grant):
    with contextlib.suppress(lockd.NotHeld):
        grant.check()
        raise AssertionError("a grant outlived its block")


def assert_nothing_to_release(lock):
    """The caller has no grant, except perhaps in a suspended generator."""
    with contextlib.suppress(lockd.Ambiguous, lockd.NotHeld):
        lock.release()
        raise AssertionError("a stranger released a grant")


class Threads:
    """The steps of a thread. Any thread can end a block that another has suspended."""

    def __init__(self, locks):
        self.locks = locks
        self.suspended = deque()

    def step(self):
        actions = [self.block, self.by_hand, self.suspend, self.resume, assert_nothing_to_release]
        with contextlib.suppress(*REFUSALS):
            random.choice(actions)(random.choice(self.locks))

    def block(self, lock, depth=0):
        with lock(timeout()) as grant:
            time.sleep(random.random() / 1000)
            if depth < 2 and random.random() < 0.3:
                with contextlib.suppress(*REFUSALS):
                    self.block(random.choice(self.locks), depth + 1)
            with contextlib.suppress(lockd.Ambiguous):  # it has other blocks
                assert lock.grant is grant
            grant.check()
        assert_released(grant)

    def by_hand(self, lock):
        if lock.acquire(timeout()):
            grant = lock.grant
            time.sleep(random.random() / 1000)
            grant.check()
            lock.release()
            assert_released(grant)

    def suspend(self, lock):
        def dependency():
            with lock() as grant:
                yield
                grant.check()
            assert_released(grant)

        if len(self.suspended) >= SUSPENDED_MAX or not isinstance(lock, lockd.Semaphore):
            self.resume(lock)
            return
        generator = dependency()
        if random.random() < 0.5:
            next(generator)
        else:
            copy_context().run(next, generator)
        self.suspended.insert(random.randrange(2), generator)

    def resume(self, _):
        try:
            generator = self.suspended.pop()
        except IndexError:
            return
        copy_context().run(next, generator, None)

    def release_what_was_acquired(self):
        """As with threading.Lock, an interrupt between two calls leaves the caller its grant."""
        for lock in self.locks:
            with contextlib.suppress(lockd.NotHeld, lockd.Ambiguous):
                lock.release()


class Tasks:
    """The steps of a task, a third of which are canceled."""

    def __init__(self, locks):
        self.locks = locks

    async def step(self):
        action = random.choice([self.block, self.by_hand, self.in_generator])
        lock = random.choice(self.locks)
        task = asyncio.create_task(action(lock))
        if random.random() < 0.3:
            asyncio.get_running_loop().call_later(random.random() / 300, task.cancel)
        await asyncio.sleep(0)
        assert not lock.owned()
        assert_nothing_to_release(lock)
        with contextlib.suppress(asyncio.CancelledError, *REFUSALS):
            await task

    async def block(self, lock):
        async with lock(timeout()) as grant:
            await asyncio.sleep(random.random() / 1000)
            assert lock.grant is grant
            grant.check()
        assert_released(grant)

    async def by_hand(self, lock):
        if await lock.acquire(timeout()):
            try:
                await asyncio.sleep(random.random() / 1000)
                lock.grant.check()
            finally:
                await lock.release()

    async def in_generator(self, lock):
        @contextlib.asynccontextmanager
        async def dependency():
            async with lock(timeout()) as grant:
                yield grant

        async with contextlib.AsyncExitStack() as stack:
            grant = await stack.enter_async_context(dependency())
            await asyncio.sleep(random.random() / 1000)
            grant.check()
        assert_released(grant)


class InterleavingTest(Case):
    def setUp(self):
        super().setUp()
        self.steps_taken = itertools.count()
        self.counts = Counter()
        self.is_interruptible = False

    def has_steps(self):
        return next(self.steps_taken) < self.steps

    def run_thread(self, threads):
        while self.has_steps():
            threads.step()

    async def run_tasks(self, tasks):
        async def run_task():
            while self.has_steps():
                await tasks.step()

        await asyncio.gather(*(run_task() for _ in range(TASKS)))

    def interrupt(self, *_):
        if self.is_interruptible:
            self.is_interruptible = False
            self.counts["interrupts"] += 1
            raise KeyboardInterrupt

    def run_with_interrupts(self, threads):
        signal.signal(signal.SIGALRM, self.interrupt)
        while self.has_steps():
            try:
                self.is_interruptible = IS_CPYTHON  # see "Ctrl-C" in the guide
                signal.setitimer(signal.ITIMER_REAL, random.expovariate(300) + 1e-6)
                threads.step()
                self.is_interruptible = False
            except KeyboardInterrupt:
                threads.release_what_was_acquired()
        signal.setitimer(signal.ITIMER_REAL, 0)

    def record_unraisable(self, unraisable):
        if unraisable.exc_type is not KeyboardInterrupt:  # it can strike in a finalizer
            self.counts["errors in finalizers"] += 1

    @sized(STEPS, 1000)
    def test_only_owners_release_and_nothing_remains(self, steps):
        self.steps = steps
        events = []
        client = self.client(on_report=events.append)
        async_client = self.client(kind=lockd.asyncio.Client, on_report=events.append)
        threads = Threads(handles(client, self.name))
        tasks = Tasks(handles(async_client, self.name))

        with mock.patch.object(sys, "unraisablehook", self.record_unraisable):
            joins = [in_thread(self.run_thread, threads) for _ in range(THREADS)]
            joins.append(in_thread(asyncio.run, self.run_tasks(tasks)))
            self.run_with_interrupts(threads)
            for join in joins:
                join()
            while threads.suspended:
                threads.resume(None)
            gc.collect()

        for lock in threads.locks:
            self.until_lock_has(holders=0, waiters=0, name=lock.name)
        self.counts.update(event.outcome for event in events)
        print(f"{steps} steps: {dict(self.counts)}", file=sys.stderr)
        self.assertEqual(self.counts.pop("interrupts", 0) > 0, IS_CPYTHON)
        self.assertEqual(set(self.counts), {"acquired", "not_acquired", "failed"})
