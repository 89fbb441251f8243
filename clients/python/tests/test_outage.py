"""What threads and tasks see of an outage. test_protocol.py tests when a grant is revived."""

import asyncio
from unittest import mock

from world import Case, FakeCase, expire, in_thread, lockd, outage, run, until


class OutageTests:
    def plain(self, lock):
        lock.acquire()
        return lock.grant

    def test_release_returns_false_and_logs_once(self):
        lock = self.client().lock(self.name)
        grant = self.plain(lock)
        unanswered = mock.patch("lockd._core.calls.wait_for", return_value=iter(()))
        unsent = mock.patch.object(type(grant._engine), "submit")
        with outage(grant), unanswered, unsent, self.assertLogs("lockd", "ERROR") as logs:
            self.assertEqual([lock.release(), grant.release()], [False, False])
        self.assertEqual(len(logs.output), 1)
        self.assertRaises(lockd.LockLost, grant.check)

    def test_close_does_not_confirm_an_interrupted_release(self):
        client = self.client()
        grant = self.plain(client.lock(self.name))
        with outage(grant), mock.patch.object(type(grant._engine), "submit"):
            release = grant._release()  # as in asyncio, which can await it later
        client.close()
        until(lambda: grant._engine.stopped.done)
        unanswered = mock.patch("lockd._core.calls.wait_for", return_value=iter(()))
        with unanswered, self.assertLogs("lockd", "ERROR"):
            self.assertIs(run(release), False)

    def test_grants_can_be_recovered_meanwhile(self):
        lock = self.client().lock(self.name)
        with outage(self.plain(lock)):
            [grant] = lock.grants
        self.assertIs(grant.release(), True)
        self.assertRaises(lockd.NotHeld, grant.check)

    # fault:python-block-hides-interruption
    def test_block_fails_although_it_never_looked(self):
        lock = self.client().lock(self.name)
        for releases_early in False, True:
            with self.assertRaises(lockd.LockLost), lock as grant:
                with outage(grant):
                    pass
                self.assertTrue(lock.owned())
                if releases_early:
                    self.assertRaises(lockd.LockLost, grant.release)
            self.assertFalse(lock.is_locked())

    def test_reentry_after_the_revival_succeeds(self):
        lock = self.client().rlock(self.name)
        first, second = self.plain(lock), self.plain(lock)
        with outage(first), self.assertLogs("lockd", "ERROR"):
            self.assertRaises(lockd.LockLost, lock.acquire)
            self.assertIs(second.release(), False)
        with lock as third:
            self.assertFalse(third.lost)
        self.assertRaises(lockd.LockLost, second.check)
        self.assertIs(first.release(), True)

    # fault:python-signal-resets
    def test_signal_stays_set_but_ignores_earlier_outages(self):
        client = self.client()
        early, late = (self.plain(client.lock(self.name + suffix)) for suffix in "12")
        self.assertFalse(early.lost)
        with outage(early, late):
            pass
        self.assertTrue(early.lost.wait() and early.check())
        self.assertFalse(late.lost)
        early.release()
        self.assertTrue(early.lost)

    def test_waits_end_even_if_their_task_runs_only_after_the_revival(self):
        async def main():
            client = self.client(kind=lockd.asyncio.Client)
            async with client.lock(self.name) as grant:
                calls = grant.lost.wait(), grant.wanted.wait(), client.lock(busy.name).acquire()
                waits = asyncio.gather(*calls, return_exceptions=True)
                await asyncio.sleep(0)
                with outage(grant):
                    pass
                results.extend(map(type, await waits))

        results = []
        busy = self.client().lock(self.name + "/busy")
        busy.acquire()
        self.assertRaises(lockd.LockLost, asyncio.run, main())
        self.assertEqual(results, [bool, lockd.LockLost, lockd.LockLost])

    def test_questions_do_not_stop_a_leader(self):
        election = self.client().election(self.name, "anna")
        grant = self.plain(election)
        with outage(grant):
            for call in grant.check, grant.wanted.wait, lambda: grant.store("value"):
                self.assertRaises(lockd.LockLost, call)
            self.assertFalse(election.extend(5) or election.owned() or election.is_leader())
            repr([grant, grant.lost, election.grants, election.leader()])
        self.assertTrue(election.is_leader())
        self.assertIs(election.resign(), True)

    def test_leader_that_finds_its_signal_set_is_lost_again(self):
        election = self.client().election(self.name, "anna")
        grant = self.plain(election)
        self.assertFalse(grant.lost)
        with outage(grant):
            pass
        self.assertTrue(election.is_leader() and grant.lost)
        self.assertFalse(election.is_leader())
        self.assertIs(election.resign(), True)

    def test_client_resigns_without_a_further_call(self):
        election = self.client().election(self.name, "anna")
        grant = self.plain(election)
        short = mock.patch.multiple("lockd._protocol.retention", _GRACE_MIN=0, _GRACE_TTLS=0)
        expire(grant)
        with short, self.assertLogs("lockd", "ERROR") as logs:
            self.assertTrue(in_thread(grant.lost.wait)())
            until(lambda: logs.output)
        self.until_lock_has(holders=0, waiters=0)
        self.assertRaises(lockd.LockLost, election.resign)


class NodeTest(OutageTests, Case):
    pass


class FakeTest(OutageTests, FakeCase):
    pass
