"""A task that waits for the lock of the block that has started it."""

import asyncio
import unittest
from unittest import mock

from world import PATIENCE, lockd, until


class ParentTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.cluster = lockd.testing.FakeCluster()
        self.addCleanup(self.cluster.close)
        self.client = self.cluster.async_client(ttl=PATIENCE)

    async def child(self, lock, timeout=None):
        async with lock(timeout):
            return "done"

    async def test_awaited_child_gets_an_error(self):
        async def indirectly(child):
            return await asyncio.create_task(asyncio.wait_for(asyncio.gather(child), None))

        both = self.client.rwlock("a")
        heavy = self.client.semaphore("a", 3, 2)
        for outer, inner in [self.client.rlock("a")] * 2, (both.read, both.write), (heavy, heavy):
            for start in asyncio.create_task, asyncio.gather, indirectly:
                async with outer:
                    with self.assertRaisesRegex(lockd.Deadlock, "'a' is held by the block"):
                        await start(self.child(inner))

    async def test_children_can_share_their_parents_lock(self):
        for lock in self.client.rwlock("a").read, self.client.semaphore("b", 2):
            async with lock:
                results = await asyncio.gather(*(self.child(lock) for _ in range(3)))
            self.assertEqual(results, ["done"] * 3)

    async def test_child_that_is_not_awaited_warns_and_gets_the_lock(self):
        lock = self.client.lock("a")
        with mock.patch("lockd._core.parent._QUIET_WAIT", 0), self.assertLogs("lockd") as logs:
            async with lock:
                child = asyncio.create_task(self.child(lock))
                await asyncio.to_thread(until, lambda: logs.output)
        self.assertEqual(await child, "done")
        self.assertRegex(logs.output[0], "waiting for 'a', which is held by the block")

    async def test_limited_wait_keeps_its_result(self):
        lock = self.client.lock("a")
        with mock.patch("lockd._core.lock._RESPONSE_ALLOWANCE", PATIENCE):
            async with lock:
                with self.assertRaisesRegex(lockd.NotAcquired, "by the block in which"):
                    await asyncio.gather(self.child(lock, timeout=0.01))
