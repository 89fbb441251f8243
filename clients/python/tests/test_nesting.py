"""What nesting means for threads, tasks and processes. The contract has the common rules."""

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from world import PATIENCE, Case, FakeCase, expire, in_thread, lockd


class NestingTests:
    def locks(self, **options):
        client = self.client(**options)
        return client.lock(self.name + "/outer"), client.lock(self.name)

    def test_loss_of_a_block_ends_a_nested_wait(self):
        outer, inner = self.locks()
        in_thread(inner.acquire)()
        for lock in inner, self.client().lock(self.name):
            with self.assertRaises(lockd.LockLost), outer as grant:
                in_thread(lambda: self.until_lock_has(holders=1, waiters=1) or expire(grant))
                self.assertRaisesRegex(lockd.LockLost, "/outer", lock.acquire, PATIENCE)
                self.until_lock_has(holders=1, waiters=0)

    # fault:python-starts-inside-lost-lock
    def test_loss_just_before_the_delivery_starts_nothing(self):
        def lose_outer(report):
            if report.names == (self.name,):
                expire(outer.grant)

        outer, inner = self.locks(on_report=lose_outer)
        with self.assertRaises(lockd.LockLost), outer, inner:
            self.fail("the work has started inside a lost lock")
        self.until_lock_has(holders=0, waiters=0)

    # fault:python-inner-work-not-told
    def test_inner_work_is_told_and_keeps_its_lock(self):
        outer, _ = self.locks()
        election = self.client().election(self.name, "anna")
        with self.assertRaises(lockd.LockLost), outer as grant, election as term:
            is_told = in_thread(term.lost.wait)
            expire(grant)
            self.assertRaisesRegex(lockd.LockLost, "/outer", term.check)
            self.assertRaises(lockd.LockLost, term.wanted.wait)
            self.assertTrue(is_told())
            self.assertFalse(election.owned() or election.is_leader())
            term.store("still held")

    def test_job_is_told(self):
        outer, _ = self.locks()

        @self.client().job(self.name)
        def job():
            expire(outer.grant)
            lockd.job_grant().check()

        with self.assertRaises(lockd.LockLost), outer:
            self.assertRaisesRegex(lockd.LockLost, "/outer", job)

    def test_inner_check_covers_the_outer_lock(self):
        client = self.client()
        outer = client.lock(self.name + "/outer", max_hold=60)
        with self.assertRaises(lockd.LockLost), outer as first, client.lock(self.name) as second:
            self.assertLess(second.check(), 60)
            expire(first)
            expire(second)
            self.assertRaises(lockd.LockLost, second.check)

    def test_task_inherits_only_the_blocks_that_have_started_it(self):
        outer, inner = self.locks(kind=lockd.asyncio.Client)

        async def work():
            async with inner:
                return True

        async def main():
            await work()
            earlier = asyncio.create_task(after(lost := asyncio.Event()))
            with self.assertRaises(lockd.LockLost):
                async with outer as grant:
                    later = asyncio.create_task(after(left := asyncio.Event()))
                    expire(grant)
                    lost.set()
                    results = await asyncio.gather(earlier, work(), return_exceptions=True)
                    self.assertEqual(list(map(type, results)), [bool, lockd.LockLost])
            left.set()
            await later

        async def after(event):
            await event.wait()
            return await work()

        asyncio.run(main())

    def test_task_does_not_wait_for_the_thread_that_runs_it(self):
        lock = self.client().rlock(self.name)

        @lock(timeout=5)
        async def work():
            pass

        with lock:
            self.assertRaises(lockd.Deadlock, asyncio.run, work())
        lock.acquire()
        self.assertRaises(lockd.Deadlock, asyncio.run, work())

    def test_try_finds_another_tasks_block_busy(self):
        _, lock = self.locks()

        async def attempt():
            return lock.acquire(blocking=False)

        async def main():
            with lock:
                return await asyncio.create_task(attempt())

        self.assertFalse(asyncio.run(main()))

    def test_plain_hold_is_declared_until_its_grant_is_taken(self):
        _, lock = self.locks()
        for take in lambda: lock.grant, lambda: lock.grants[0]:
            lock.acquire()
            self.assertTrue(lock.owned() and lock.extend(5))
            self.assertRaises(lockd.Deadlock, lock.acquire, 5)
            self.assertFalse(lock.acquire(blocking=False))
            with ThreadPoolExecutor(1) as pool:
                pool.submit(self.until_lock_has, holders=1, waiters=1)
                pool.submit(take().release)
                self.assertTrue(lock.acquire())
            lock.release()

    def test_caller_can_wait_for_the_end_of_its_own_max_hold(self):
        throttle = self.client().semaphore(self.name, 1, max_hold=3600)
        throttle.acquire()
        self.assertFalse(throttle.acquire(0.01))

    def test_lost_plain_hold_causes_no_endless_wait(self):
        both = self.client().rwlock(self.name)
        both.acquire_write()
        grant = both.write._callers_grant()
        expire(grant)
        self.assertRaises(lockd.Deadlock, both.acquire_read, 5)
        self.assertRaises(lockd.Deadlock, both.acquire_write, 5)
        self.assertFalse(both.acquire_write(0))

    def test_many_plain_holds_do_not_displace_a_block(self):
        client = self.client()
        with client.lock(self.name):
            for i in range(70):
                client.lock(f"{self.name}/{i}").acquire()
            for name in self.name, self.name + "/69":
                self.assertRaises(lockd.Deadlock, client.lock(name).acquire, 5)

    def test_plain_holder_passes_a_set_that_it_blocks(self):
        first, second = self.locks()
        first.acquire()
        together = in_thread(self.client().all([first.name, second.name]).acquire)
        self.until_lock_has(holders=0, waiters=1)
        self.assertTrue(second.acquire(5))
        first.release()
        second.release()
        self.assertTrue(together())


class NodeTest(NestingTests, Case):
    def test_program_is_inside_its_lockd_run(self):
        program = self.program("""
            source = f"import lockd; lockd.Client().lock({name!r}).acquire(5)"
            binary = os.environ["LOCKD"]
            os.execv(binary, [binary, "run", name, "--", sys.executable, "-c", source])
        """)
        self.assertRegex(program.communicate(timeout=PATIENCE)[0], "(?s)Deadlock.*LOCKD_WITHIN")

    def test_malformed_or_foreign_chain_is_ignored(self):
        chain = f"7 x:y:z 0:0:0 1:2: {2**64}:1:f 1:{2**64 - 1}:f 1:1:{'f' * 17} " + "1:2:3f " * 63
        with mock.patch.dict(os.environ, LOCKD_WITHIN=chain):
            outer, inner = self.locks()
        with outer, inner:
            self.assertRaises(lockd.Deadlock, outer.acquire)


class FakeTest(NestingTests, FakeCase):
    pass
