"""The option background_release, against a fake node that holds back every release."""

import asyncio
import unittest

from world import PATIENCE, Case, SlowNode, lockd, until

from lockd._protocol.releases import PENDING_MAX


class TaskTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.node = SlowNode(self)
        self.client = self.node.cluster.async_client(ttl=PATIENCE, background_release=True)
        self.lock = self.client.lock("a")

    async def start(self, awaitable):
        """Returns a task, and the ops that the node has received because of it."""
        await self.client.lock("other").is_locked()
        self.node.ops.clear()
        task = asyncio.ensure_future(awaitable)
        await asyncio.sleep(0)
        await self.client.lock("other").is_locked()
        return task, self.node.ops[:-1]

    async def hold(self, lock):
        await lock.acquire()
        return lock.grant

    async def release(self, grant, *, waits=False):
        task, ops = await self.start(grant.release())
        self.assertEqual((ops, task.done()), (["release"], not waits))
        self.assertRaises(lockd.NotHeld, grant.check)
        return task

    async def cycle(self, lock):
        await self.release(await self.hold(lock))

    async def test_plain_acquire_queues_behind_the_release(self):
        await self.cycle(self.lock)
        task, ops = await self.start(self.client.rwlock("a").read.acquire())
        self.assertEqual(ops, ["acquire"])
        self.node.recover()
        self.assertTrue(await task)

    async def assert_waits(self, awaitable, result):
        await self.cycle(self.client.all(["b", "a"]))
        task, ops = await self.start(awaitable)
        self.assertEqual(ops, [])
        self.node.recover()
        self.assertEqual(await task, result)

    async def test_try_waits(self):
        await self.assert_waits(self.client.all(["c", "a"]).acquire(timeout=0), True)

    async def test_read_waits(self):
        await self.assert_waits(self.lock.is_locked(), False)

    async def test_other_kind_waits(self):
        await self.assert_waits(self.client.semaphore("a", 2).acquire(), True)

    async def test_campaign_waits(self):
        await self.assert_waits(self.client.election("a", "me").campaign(), True)

    async def test_job_waits_and_so_does_its_release(self):
        await self.cycle(self.lock)
        task, ops = await self.start(self.client.job("a")(asyncio.sleep)(0))
        self.assertEqual(ops, [])
        self.node.execute_oldest()
        await asyncio.to_thread(until, lambda: self.node.held_back)
        self.assertFalse(task.done())
        self.node.recover()
        await task

    async def test_every_call_waits_for_every_pending_release(self):
        read = self.client.rwlock("a").read
        for grant in [await self.hold(read), await self.hold(read)]:
            await self.release(grant)
        attempt, _ = await self.start(self.lock.acquire(timeout=0))
        listing, _ = await self.start(self.lock.is_locked())
        self.node.execute_oldest()
        await self.client.lock("other").is_locked()  # its response follows the release's
        await self.client.lock("other").is_locked()
        self.assertEqual((attempt.done(), listing.done()), (False, False))
        self.node.recover()
        self.assertEqual(await asyncio.gather(attempt, listing), [True, True])

    async def test_later_release_does_not_prolong_a_wait(self):
        read = self.client.rwlock("a").read
        later = await self.hold(read)
        await self.cycle(read)
        task, _ = await self.start(read.is_locked())
        await self.release(later)
        self.node.execute_oldest()
        self.assertTrue(await asyncio.wait_for(task, PATIENCE))

    async def test_canceled_try_is_never_sent(self):
        await self.cycle(self.lock)
        task, _ = await self.start(self.lock.acquire(timeout=0))
        task.cancel()
        await asyncio.wait([task])
        await self.client.lock("other").is_locked()
        self.node.recover()
        self.assertFalse(await self.lock.is_locked())
        self.assertNotIn("acquire", self.node.ops)

    async def test_try_that_gives_up_is_unavailable(self):
        await self.cycle(self.lock)
        object.__setattr__(self.client._engine.options, "timeout", 0.01)
        self.addCleanup(object.__setattr__, self.client._engine.options, "timeout", PATIENCE)
        with self.assertRaises(lockd.Unavailable):
            await self.lock.acquire(timeout=0)

    async def test_resignation_is_confirmed(self):
        await self.release(await self.hold(self.client.election("a", "me")), waits=True)

    async def test_release_around_an_unfinished_acquire_is_confirmed(self):
        await self.hold(self.client.lock("b"))
        outer = asyncio.Future()

        async def nest():
            async with self.lock as grant:
                outer.set_result(grant)
                await self.client.lock("b").acquire()

        task = asyncio.create_task(nest())
        await self.release(await outer, waits=True)
        task.cancel()

    async def test_pending_releases_are_bounded(self):
        grants = [await self.hold(self.client.lock(str(i))) for i in range(PENDING_MAX + 1)]
        for grant in grants[1:]:
            await self.release(grant)
        await self.release(grants[0], waits=True)

    async def test_close_waits(self):
        await self.cycle(self.lock)
        attempt, _ = await self.start(self.lock.acquire(timeout=0))
        closing = asyncio.ensure_future(self.client.close())
        with self.assertRaises(lockd.Closed):
            await asyncio.wait_for(attempt, PATIENCE)
        self.assertNotIn("close", self.node.ops)
        self.node.cluster._dialer.node.table.grants.clear()  # only the response can report that
        with self.assertLogs("lockd", "WARNING") as logs:
            self.node.recover()
            await closing
        self.assertRegex(logs.output[0], "release of 'a' failed: .*the grant has ended")
        self.assertEqual(self.node.ops[-1], "close")

    async def test_known_loss_is_raised(self):
        grant = await self.hold(self.lock)
        self.node.cluster.revoke("a")
        with self.assertRaises(lockd.LockLost):
            await grant.release()

    async def test_end_of_the_session_is_logged(self):
        await self.cycle(self.lock)
        session, _ = self.node.held_back.pop()
        with self.assertLogs("lockd", "WARNING") as logs:
            with self.node.cluster._dialer.mutex:
                session({"event": "ended"})
            await self.lock.is_locked()
        self.assertRegex(logs.output[0], "release of 'a' failed: its session expired")


class ThreadTest(Case):
    def test_blocks_decorators_and_managers_do_not_wait(self):
        node = SlowNode(self)
        client = node.cluster.client(ttl=PATIENCE, background_release=True)
        with client.lock("outer"), client.lock("inner"):
            pass
        client.lock("decorator")(lambda: None)()
        manager = lockd.LockManager(client)
        manager.acquire_all(["a", "b"])
        manager.release_all()
        self.assertEqual((manager.stats["held"], manager.stats["releases"]), (0, 2))
        until(lambda: len(node.held_back) == 5)

    def test_client_never_sees_its_own_release(self):
        with self.client(background_release=True) as client:
            lock = client.lock(self.name)
            for _ in range(20):
                with lock(timeout=0):
                    pass
            self.assertFalse(lock.is_locked())

    def test_forked_worker_leaves_no_release_pending(self):
        source = """
            import multiprocessing
            client = lockd.Client(ttl=120, timeout=120, background_release=True)

            def work():
                with client.lock(name) as grant:
                    print(client._engine.admits_background_release(grant._hold), flush=True)

            worker = multiprocessing.get_context("fork").Process(target=work)
            worker.start()
            worker.join()
            print(client.lock(name).is_locked())
            work()
        """
        self.finish(self.program(source, prelude=""), "False\nFalse\nTrue\n")

    def test_child_inherits_no_release_and_the_exit_logs_a_failure(self):
        source = """
            client = lockd.Client(ttl=120, timeout=120, background_release=True)
            lockd._protocol.process._EXIT_TIMEOUT = 120
            window = client._engine._session.window
            send = window._send
            with client.lock(name):
                window._send = lambda r, *batch: r.op == "release" or send(r, *batch)
            client.lock(name + "2").is_locked()
            if os.fork() == 0:
                print(client.lock(name).is_locked())
                sys.exit()
            os.wait()
            [release] = client._engine._releases.pending
            release.fail(lockd.LockLost("forced"))
        """
        output = f"True\nthe background release of {self.name!r} failed: forced\n"
        self.finish(self.program(source, prelude=""), output)
