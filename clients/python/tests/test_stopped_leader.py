"""A leader whose last check has failed, and that never asks again, makes way."""

import asyncio
import logging
from contextlib import suppress
from math import inf
from unittest import mock

from scripted import ScriptedCase
from world import FakeCase, lockd, outage

from lockd._protocol.checks import Checks


class WaitTest(ScriptedCase):
    def setUp(self):
        super().setUp()
        self.hold = self.delivered(candidate="anna")
        self.leader = lockd.Grant(self.engine, self.hold)
        for _ in range(4):  # the first stands for its delivery
            self.leader.check()

    def outage(self, *, checks=True):
        renewal = self.renewal_after(9.5)
        if checks:
            self.assertRaises(lockd.LockLost, self.leader.check)
        self.confirm(renewal)

    def idle(self, seconds):
        """Renews in time, and returns after how many seconds the client has resigned, if it has."""
        for second in range(1, seconds + 1):
            self.time += 1
            for line in self.sent():
                if line["op"] == "release":
                    return second
                self.confirm(line["id"])
        return None

    # fault:python-stopped-leader-stays
    # fault:python-leader-in-a-step-resigned
    def test_client_logs_early_and_resigns_late(self):
        def errors():
            return [notice.text for notice in self.logged if notice.level == logging.ERROR]

        self.outage()
        self.assertIsNone(self.idle(29))
        self.assertEqual(errors(), [])
        self.assertIsNone(self.idle(1))
        self.assertRegex(errors()[0], "blocks its standby: 'a'.* in 270 s")
        self.assertEqual(self.idle(400), 270)
        self.assertEqual(len(errors()), 2)
        self.assertRegex(self.logged[-1].text, "has stopped, because its last check failed.*'a'")
        self.assertRaisesRegex(lockd.LockLost, "resigned", self.leader.check)

    def test_leader_that_never_looks_keeps_its_lock(self):
        self.outage(checks=False)
        self.assertIsNone(self.idle(400))
        self.assertEqual([notice.text for notice in self.logged], ["grant is valid again: 'a'"])

    # fault:python-checking-leader-resigned
    def test_one_successful_check_keeps_the_lock(self):
        self.outage()
        self.assertIsNone(self.idle(299))
        self.leader.check()
        self.logged.clear()
        self.assertIsNone(self.idle(1000))
        self.assertEqual(self.logged, [])

    # fault:python-slow-leader-resigned
    def test_wait_is_three_of_the_longest_intervals(self):
        self.idle(120)  # until its first check
        self.leader.check()
        self.outage()
        self.assertEqual(self.idle(400), 360)

    def test_another_outage_starts_the_wait_over(self):
        self.outage()
        self.idle(24)
        renewal = self.renewal_after(9.5)
        self.time += 5
        self.assertEqual(self.sent(), [])
        self.confirm(renewal)
        self.assertEqual(self.idle(400), 300)

    def test_late_failure_starts_the_wait(self):
        self.outage(checks=False)
        self.idle(10)
        self.hold.fail_check()
        self.assertEqual(self.idle(400), 300)

    # fault:python-check-races-resignation
    def test_check_during_the_resignation_keeps_the_lock_or_fails(self):
        stopped_at = Checks.stopped_at
        for position in range(4):  # before and after each of the engine's two looks
            self.setUp()
            self.outage()
            self.idle(299)
            steps, passed = iter(range(4)), []

            def check(steps=steps, passed=passed, position=position):
                if next(steps, None) == position:
                    passed.append(self.leader._may_continue())

            def look(checks, grace, check=check):
                check()
                time = stopped_at(checks, grace)
                check()
                return time

            with mock.patch.object(Checks, "stopped_at", look):
                has_resigned = self.idle(1) is not None
            self.assertEqual(len(passed), 1)
            self.assertFalse(passed[0] and has_resigned, position)


class WhatCountsTest(FakeCase):
    def setUp(self):
        super().setUp()
        self.locks = self.client()
        self.election = self.locks.election("leader", "anna")

    def has_failed(self, grant):
        return grant._hold.checks.failed_at < inf

    def test_every_question_is_a_check(self):
        with suppress(lockd.LockLost), self.election as leader, self.locks.lock("a") as inner:
            for ask in [
                leader.check,
                self.election.is_leader,
                self.election.owned,
                lambda: leader.extend(5),
                lambda: leader.store("value"),
                lambda: self.locks.lock("b")(lambda: None)(),
                inner.check,
                lambda: leader.wanted.wait(0),
            ]:
                with outage(leader, inner), suppress(lockd.LockLost):
                    repr([leader, self.election.grants, self.election.leader()])
                    self.assertFalse(self.has_failed(leader))
                    ask()
                self.assertTrue(self.has_failed(leader), ask)
                ask()
                self.assertFalse(self.has_failed(leader), ask)

    def test_inner_signal_stays_a_failed_check(self):
        with suppress(lockd.LockLost), self.election as leader, self.locks.lock("a") as inner:
            self.assertFalse(inner.lost)
            with outage(leader):
                pass
            self.assertTrue(inner.lost and self.has_failed(leader))

    # fault:python-inner-loss-is-no-check
    def test_inner_work_that_fails_for_the_outage_is_a_failed_check(self):
        lock = self.locks.lock("a")

        def work(take_grant):
            with outage(leader, take_grant()):
                pass

        with suppress(lockd.LockLost), self.election as leader:
            for function, take in (
                (lock, lambda: lock.grant),
                (self.locks.job("b"), lockd.job_grant),
            ):
                self.assertRaises(lockd.LockLost, function(work), take)
                self.assertTrue(self.has_failed(leader))
                leader.check()
            self.assertRaises(lockd.LockLost, lock(lambda: self.revoke("a")))
            self.assertFalse(self.has_failed(leader))

    def test_waiting_acquire_that_fails_after_the_revival_is_a_failed_check(self):
        async def main():
            client = self.client(kind=lockd.asyncio.Client)
            async with client.election("leader", "anna") as leader:
                waiting = asyncio.ensure_future(client.lock("a").acquire())
                await asyncio.sleep(0)
                with outage(leader):
                    pass
                await asyncio.wait([waiting])
                self.assertIsInstance(waiting.exception(), lockd.LockLost)
                self.assertTrue(self.has_failed(leader))

        with self.locks.lock("a"):
            self.assertRaises(lockd.LockLost, asyncio.run, main())
