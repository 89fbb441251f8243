"""What is specific to asyncio."""

import asyncio
import inspect
import time

from world import PATIENCE, Case, lockd, sized, until


class AsyncioTest(Case):
    def setUp(self):
        super().setUp()
        self.async_client = self.client(kind=lockd.asyncio.Client)
        self.lock = self.async_client.lock(self.name)

    def test_contract(self):
        async def main():
            self.assertTrue(await asyncio.wait_for(self.lock.acquire(timeout=PATIENCE), PATIENCE))
            self.assertEqual(
                [await self.lock.is_locked(), await self.lock.acquire(0)], [True, False]
            )
            self.assertTrue(await self.lock.extend(5))
            await self.lock.grant.store("value")
            self.assertEqual((await self.lock.load()).text, "value")
            await asyncio.shield(self.lock.release())

            both = self.async_client.rwlock(self.name)
            self.assertTrue(await both.acquire_read())
            self.assertFalse(await both.acquire_write(blocking=False))
            await both.release_read()
            self.assertTrue(await both.acquire_write(0) and await both.is_locked())
            await both.release_write()

            manager = lockd.asyncio.LockManager(self.async_client)
            manager.register_lock("mine", self.lock)
            self.assertTrue(await manager.acquire_all(["mine", self.name + "2"]))
            await manager.release_all(["mine", self.name + "2"])

            async with self.async_client as client, client.election(self.name, "anna") as grant:
                self.assertEqual(await client.election(self.name, "ben").leader(), "anna")
                self.assertFalse(await grant.lost.wait(0.01))
                self.assertFalse(await grant.wanted.wait(0.01))

        asyncio.run(main())

    @sized(1500, 20)
    def test_tasks_exclude_each_other(self, count):
        inside = []

        async def work():
            async with self.lock as grant:
                inside.append(grant)
                await asyncio.sleep(0)
                self.assertEqual(inside, [grant])
                inside.clear()

        async def main():
            async with self.lock:
                with self.assertRaises(lockd.Deadlock):
                    await self.lock.acquire()
                # They are not nested, because they outlive the block.
                tasks = [asyncio.ensure_future(work()) for _ in range(count)]
                await asyncio.sleep(0)
            await asyncio.gather(*tasks)

        asyncio.run(main())

    def test_release_spares_another_tasks_block(self):
        async def borrow(slots):
            self.assertRaises(lockd.NotHeld, slots.release)
            await asyncio.ensure_future(slots.acquire())  # as wait_for does before Python 3.12
            self.assertFalse(await asyncio.to_thread(slots.owned))
            await slots.release()

        async def main():
            async with (slots := self.async_client.semaphore(self.name, 2)) as grant:
                await asyncio.ensure_future(borrow(slots))
                grant.check()

        asyncio.run(main())
        self.assertEqual(self.http(self.name)["holders"], [])

    def test_blocks_in_generators_end_in_any_task(self):
        slots = self.async_client.semaphore(self.name, 2)

        async def dependency():
            async with slots() as grant:
                yield grant

        async def main():
            first = dependency()
            second = dependency()
            ended = await asyncio.ensure_future(first.__anext__())
            kept = await asyncio.ensure_future(second.__anext__())
            await asyncio.ensure_future(first.aclose())
            self.assertRaises(lockd.NotHeld, ended.check)
            kept.check()

        asyncio.run(main())
        self.until_lock_has(holders=0, waiters=0)

    def test_classes_mirror_the_synchronous_ones(self):
        def methods(cls):
            public = (name for name in dir(cls) if not name.startswith("_"))
            members = {name: getattr(cls, name) for name in public}
            for name, member in members.items():
                self.assertTrue(inspect.getdoc(member), f"{cls.__name__}.{name} has no docstring")
            return {
                name: callable(member) and inspect.signature(member).parameters
                for name, member in members.items()
            }

        for name in lockd.asyncio.__all__:
            self.assertEqual(methods(getattr(lockd.asyncio, name)), methods(getattr(lockd, name)))

    def test_missing_await_is_not_true(self):
        with self.assertRaisesRegex(TypeError, "await"):
            bool(self.lock.acquire(0))

    def test_block_does_not_start_with_a_grant_that_has_ended(self):
        async def work():
            async with self.lock:
                self.fail("it runs without the lock")

        async def main():
            task = asyncio.ensure_future(work())
            with self.client().lock(self.name):
                await asyncio.to_thread(self.until_lock_has, holders=1, waiters=1)
            until(lambda: self.async_client._engine._session.holds)  # this blocks the task
            self.revoke()
            until(lambda: not self.async_client._engine._session.holds)
            await task

        self.assertRaises(lockd.LockLost, asyncio.run, main())

    def test_acquire_in_a_new_task_can_outlive_the_block(self):
        async def main():
            async with self.lock:
                later = asyncio.ensure_future(self.lock.acquire())
                await asyncio.to_thread(self.until_lock_has, holders=1, waiters=1)
            return await later

        self.assertTrue(asyncio.run(main()))

    def test_synchronous_wait_for_another_task_is_a_deadlock(self):
        lock = self.client().lock(self.name)

        async def request():
            with lock(timeout=PATIENCE / 2):
                await asyncio.sleep(0)

        async def main():
            await asyncio.gather(request(), request())

        self.assertRaises(lockd.Deadlock, asyncio.run, main())

    def test_loss_wakes_a_task(self):
        async def main():
            async with self.lock as grant:
                asyncio.get_running_loop().call_soon(self.revoke)
                self.assertTrue(await grant.lost.wait())

        self.assertRaises(lockd.LockLost, asyncio.run, main())

    def test_blocked_loop_keeps_renewing(self):
        async def outlasts(ttl):
            lock = self.client(kind=lockd.asyncio.Client, ttl=ttl).lock(f"{self.name}/{ttl}")
            try:
                await lock.acquire()
            except lockd.LockLost:
                return False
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
