"""A client frees no lock under its own running work: R1 to R4 of docs/internals/leases.md."""

import asyncio
import itertools
import threading
from contextlib import ExitStack
from contextvars import Context
from unittest import mock

from world import PATIENCE, Case, FakeCase, expire, in_thread, lockd, until


class WorkTests:
    def assert_taken(self, name=None):
        self.assertFalse(in_thread(self.client().lock(name or self.name).acquire, 0.1)())

    def test_campaign_waits_for_its_retained_term(self):
        election = self.client().election(self.name, "anna")
        lead = election(lambda: election.grant.token)
        with self.assertRaises(lockd.LockLost), election as grant:
            expire(grant)
            next_term = in_thread(lead)
            self.assertRaises(lockd.LockLost, election.campaign)
            self.assertFalse(in_thread(election.campaign, 0.05)())
        self.assertGreater(next_term(), grant.token)

    def test_any_block_among_reentries_is_work(self):
        for forms in itertools.permutations(["block", "plain"]):
            client = self.client()
            lock = client.rlock(self.name)
            with ExitStack() as blocks:
                for form in forms:
                    self.assertTrue(
                        blocks.enter_context(lock) if form == "block" else lock.acquire()
                    )
                client.close()
                self.assertRaises(lockd.Closed, lock.grant.check)
                expire(lock.grant)
                self.assert_taken()
                self.assertRaises(lockd.LockLost, blocks.close)

    def test_close_stops_a_block_and_waits_for_it(self):
        client = self.client()
        plain = client.lock(self.name + "/plain")
        plain.acquire()
        election = client.election(self.name, "anna")
        with election as grant:
            waiter = in_thread(client.lock(self.name).acquire)
            self.until_lock_has(holders=1, waiters=1)
            closed = in_thread(lambda: client.close() or client._engine.stopped.done)
            self.assertTrue(grant.lost.wait())
            self.assertRaises(lockd.Closed, waiter)
            self.assert_taken()
            self.assert_taken(plain.name)
            self.assertRaises(lockd.Closed, grant.check)
            self.assertFalse(election.is_leader())
            grant.store("checkpoint")
            grant.extend(60)
            with client.lock(self.name + "/nested"):
                plain.grant.check()
        self.assertTrue(closed())
        self.assertFalse(grant.lost or self.client().all([self.name, plain.name]).is_locked())

    def test_close_does_not_wait_for_its_caller(self):
        client = self.client()
        with mock.patch("lockd._core.close.wait_for", self.fail), client.lock(self.name):
            client.close()
            Context().run(client.close)
            self.assert_taken()
        until(lambda: client._engine.stopped.done)

    # fault:python-close-releases-under-work
    def test_close_gives_up_waiting_but_releases_nothing(self):
        client = self.client()
        with mock.patch("lockd._core.close._WORK_TIMEOUT", 0.01), client.lock(self.name):
            with self.assertLogs("lockd", "WARNING") as logs:
                in_thread(client.close)()
            self.assertIn(self.name, logs.output[0])
            self.assert_taken()
        until(lambda: client._engine.stopped.done)

    def test_no_block_starts_in_a_closing_session(self):
        def work(client, started):
            with self.assertRaises(lockd.Closed):
                while True:
                    with client.semaphore(self.name, 10):
                        started.set()
                        self.assertFalse(client._engine.is_ending)

        for _ in range(10):
            client, started = self.client(), threading.Event()
            joins = [in_thread(work, client, started) for _ in range(4)]
            started.wait(PATIENCE)
            client.close()
            for join in joins:
                join()

    def test_asyncio_close_waits_for_other_tasks(self):
        client = self.client(kind=lockd.asyncio.Client)

        @client.lock(self.name + "/nested")
        async def clean_up():
            self.assert_taken()

        async def work(started):
            async with client.lock(self.name) as grant:
                started.set()
                await grant.lost.wait()
                self.assert_taken()
                with mock.patch("lockd._core.close.wait_for", self.fail):
                    await asyncio.gather(clean_up(), client.close())

        async def main():
            started = asyncio.Event()
            task = asyncio.create_task(work(started))
            await started.wait()
            await client.close()
            self.assertTrue(client._engine.stopped.done)
            await task

        asyncio.run(main())


class NodeTest(WorkTests, Case):
    # fault:python-release-precedes-result
    def test_standby_does_not_repeat_a_success_after_the_lease(self):
        def job():  # it is not declared, so it begins with this slot
            return self.client().job("{name}", schedule="@every 24h", tz="UTC")

        standby = []

        @job()
        def succeed(name):
            standby.append(in_thread(job()(lambda name: "again").catch_up, name))
            self.until_lock_has(holders=1, waiters=1)
            expire(lockd.job_grant())

        self.assertRaises(lockd.LockLost, succeed, self.name)
        self.assertIsNone(standby[0]())


class FakeTest(WorkTests, FakeCase):
    def test_job_that_obeys_a_close_is_stopped(self):
        client = self.client()

        @client.job(self.name)
        def job():
            client.close()
            while not lockd.job_grant().lost.wait(0.01):  # leaving it would pass for a success
                lockd.job_grant().check()

        self.assertRaises(lockd.Closed, job)
        self.assertEqual([run.result for run in self.cluster.runs(self.name)], ["stopped"])

    def test_no_condition_lets_a_closed_job_pass_for_a_success(self):
        client = self.client()
        election = client.election(self.name + "/leader", "ann")
        lock = client.lock(self.name + "/step")

        @client.job(self.name)
        def job():
            with lock as step:
                client.close()
                self.assertFalse(term.lost.wait(0.01) or in_thread(step.lost.is_set)())
                self.assertTrue(lock.owned() and election.is_leader())
                self.assertRaises(lockd.Closed, step.check)

        with election as term:
            is_stopped = in_thread(term.lost.wait)
            job()
            self.assertTrue(is_stopped())
            self.assertFalse(election.is_leader())

    def test_close_wakes_a_job_that_waits_until_its_lock_is_wanted(self):
        client = self.client()

        @client.job(self.name)
        def job():
            wanted = lockd.job_grant().wanted
            client.close()
            until(lambda: wanted._wanted.done)
            wanted.wait()

        self.assertRaises(lockd.Closed, job)

    def test_close_leaves_a_job_watching_for_a_loss(self):
        async def main():
            client = self.cluster.async_client()

            @client.job(self.name)
            async def job():
                grant = lockd.asyncio.job_grant()
                watcher = asyncio.ensure_future(grant.lost.wait())
                await asyncio.sleep(0)
                await client.close()
                await grant.store("the close has been handled")
                done, _ = await asyncio.wait([watcher], timeout=0.05)
                self.assertFalse(done, "a job that races it against its work would return halfway")
                self.cluster.revoke(self.name)
                self.assertTrue(await watcher)

            await job()

        self.assertRaises(lockd.LockLost, asyncio.run, main())
