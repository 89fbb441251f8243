"""What is specific to asyncio."""
import asyncio
import time

from world import PATIENCE, SHORT, Case, lockd


class AsyncioTest(Case):
    def setUp(self):
        super().setUp()
        self.async_client = self.client(kind=lockd.asyncio.Client)
        self.lock = self.async_client.lock(self.name)

    def test_contract(self):
        async def main():
            self.assertTrue(await asyncio.wait_for(self.lock.acquire(timeout=PATIENCE), PATIENCE))
            self.assertEqual([await self.lock.is_locked(), await self.lock.acquire(0)], [True, False])
            self.assertGreater(await self.lock.extend(5), 0)
            self.assertTrue(await self.lock.release())
            manager = lockd.asyncio.LockManager(self.async_client)
            self.assertTrue(await manager.acquire_all([self.lock, self.name + "2"]))
            await manager.release_all()
            async with self.async_client as client, client.election(self.name, "anna") as grant:
                self.assertEqual(await client.election(self.name, "ben").leader(), "anna")
                self.assertFalse(await grant.lost.wait(0.01))

        asyncio.run(main())

    def test_tasks_exclude_each_other(self):
        inside = []

        async def work():
            async with self.lock as grant:
                inside.append(grant)
                await asyncio.sleep(0)
                self.assertEqual([inside.pop()], [grant] + inside)

        async def main():
            async with self.lock:
                with self.assertRaises(lockd.Deadlock):
                    await self.lock.acquire()
                count = 20 if SHORT else 1500
                tasks = [asyncio.ensure_future(work()) for _ in range(count)]  # not nested: they outlive the block
                await asyncio.sleep(0)
            await asyncio.gather(*tasks)

        asyncio.run(main())

    def test_release_spares_another_tasks_block(self):
        async def borrow(slots):
            await asyncio.ensure_future(slots.acquire())  # as wait_for does before Python 3.12
            self.assertTrue(await asyncio.to_thread(slots.owned))
            await slots.release()

        async def main():
            async with (slots := self.async_client.semaphore(self.name, 2)) as grant:
                await asyncio.ensure_future(borrow(slots))
                grant.check()

        asyncio.run(main())
        self.assertEqual(self.http(self.name)["holders"], [])

    def test_loss_wakes_a_task(self):
        async def main():
            async with self.lock as grant:
                asyncio.get_running_loop().call_soon(self.http, self.name, "/force-release")
                self.assertTrue(await grant.lost.wait())

        self.assertRaises(lockd.LockLost, asyncio.run, main())

    def test_blocked_loop_keeps_renewing(self):
        async def outlasts(ttl):
            lock = self.client(kind=lockd.asyncio.Client, ttl=ttl).lock(f"{self.name}/{ttl}")
            await lock.acquire()
            time.sleep(ttl)
            return lock.owned()

        # A stall of the host can end a short lease.
        self.assertTrue(any(asyncio.run(outlasts(ttl)) for ttl in (1, 2, 4, 8, 16)))

    def test_end_of_run_releases_and_withdraws(self):
        async def hold():
            async with self.lock:
                await asyncio.sleep(PATIENCE)

        async def main():
            self.tasks = [asyncio.ensure_future(hold()) for _ in range(3)]
            await asyncio.to_thread(self.until_lock_has, holders=1, waiters=2)

        asyncio.run(main())
        self.until_lock_has(holders=0, waiters=0)

    def test_grant_for_a_closed_loop_is_released(self):
        loop = asyncio.new_event_loop()
        loop.set_exception_handler(lambda *_: None)  # the task is destroyed while it is pending
        with self.client().lock(self.name):
            self.task = loop.create_task(self.lock.acquire())
            loop.run_until_complete(asyncio.sleep(0))
            self.until_lock_has(holders=1, waiters=1)
            loop.close()
        self.until_lock_has(holders=0, waiters=0)

    def test_synchronous_client_in_a_notebook(self):
        async def cell():
            with self.client().lock(self.name) as grant:
                return grant.check()

        self.assertGreater(asyncio.run(cell()), 0)
