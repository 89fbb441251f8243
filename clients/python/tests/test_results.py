"""Work that ends inside a valid lease has its result, whatever becomes of its release."""

import asyncio
import contextlib
import unittest
from unittest import mock

from scripted import ScriptedCase
from world import PATIENCE, SlowNode, in_thread, lockd, until

from lockd._core import calls
from lockd._protocol.requests import Release, RunReport


class VerdictTest(ScriptedCase):
    def is_revoked(self, after, message, **terms):
        self.setUp()
        hold = self.delivered(**terms)
        release = Release(hold)
        release.valid_until = hold.deadline()
        hold.released = True
        self.request(release)
        self.time += after
        self.receive(id=release.id, **message)
        self.assertTrue(release.done)
        return release.is_revoked

    # fault:python-revocation-passes-for-expiry
    def test_only_what_cannot_be_an_expiry_is_a_revocation(self):
        not_held, ended = {"status": "not_held", "error": "gone"}, {"event": "ended"}
        for message in not_held, ended:
            self.assertTrue(self.is_revoked(8.9, message))
            self.assertTrue(self.is_revoked(1.7, message, until_ms=1_002_000))
            self.assertFalse(self.is_revoked(1.9, message, until_ms=1_002_000))
        self.assertTrue(self.is_revoked(9.1, not_held))
        self.assertFalse(self.is_revoked(9.1, ended))

    def test_revocation_is_not_taken_for_the_max_hold(self):
        hold = self.delivered(until_ms=1_002_000)
        release = Release(hold)
        release.valid_until = hold.deadline()
        hold.released = True
        self.request(release)
        self.receive(event="lost", seen=1, grant=hold.id, status="forced", error="revoked")
        self.time += 3
        self.receive(id=release.id, status="not_held", error="gone")
        self.assertTrue(release.is_revoked)


class OutageTest(unittest.TestCase):
    """No release gets a response, and each wait for one runs out at once."""

    def setUp(self):
        self.node = SlowNode(self)
        self.client = self.node.cluster.client(ttl=PATIENCE)
        self.waits = []
        wait_for = calls.wait_for

        def record(engine, promise, timeout):
            if isinstance(promise, (Release, RunReport)):
                self.waits.append(timeout)
            else:
                yield from wait_for(engine, promise, timeout)

        self.patch = mock.patch.object(calls, "wait_for", record)
        self.patch.start()
        self.addCleanup(self.patch.stop)

    def test_block_waits_for_half_of_the_lease_and_logs_nothing(self):
        with mock.patch.object(calls.logger, "handle") as logged:
            self.assertEqual(self.client.lock("a")(lambda: "done")(), "done")
        logged.assert_not_called()
        self.assertLessEqual(self.waits[0], 0.9 * PATIENCE / 2)

    # fault:python-release-spends-outer-lease
    def test_every_release_leaves_enclosing_work_its_time(self):
        manager = lockd.LockManager(self.client)
        plain = self.client.lock("plain")

        async def in_task():
            async with self.node.cluster.async_client(ttl=PATIENCE).lock("task"):
                pass

        other = self.node.cluster.client(ttl=10 * PATIENCE)
        with self.assertLogs("lockd") as logs, other.lock("outer", max_hold=PATIENCE):
            with self.client.lock("block"):
                pass
            self.assertEqual(self.client.job("job")(lambda: "done")(), "done")
            self.assertTrue(plain.acquire() and manager.acquire_all(["a", "b"]))
            self.assertEqual([plain.release(), manager.release_all()], [False, False])
            asyncio.run(in_task())
            self.assertEqual(len(self.waits), 6)
            self.assertLessEqual(max(self.waits), 0.9 * PATIENCE / 2)
            self.assertLessEqual(max(self.waits[0], self.waits[-1]), 0.9 * PATIENCE / 10)
        self.assertRegex(logs.output[0], "job 'job' .* might run again")

    def test_plain_release_of_other_callers_waits_as_long_as_it_can(self):
        lock = self.client.lock("b")
        lock.acquire()
        with self.client.lock("a"), self.assertLogs("lockd", "ERROR"):
            in_thread(lock.grant.release)()
        self.assertGreater(self.waits[0], PATIENCE)

    def test_later_try_waits_for_the_release(self):
        with self.client.lock("a"):
            pass
        attempt = in_thread(self.client.lock("a").acquire, 0)
        until(lambda: self.client._engine._releases.deferred)
        self.node.recover()
        self.assertTrue(attempt())

    def test_later_revocation_is_logged_without_a_further_call(self):
        with self.client.lock("a"):
            pass
        until(lambda: self.node.held_back)
        with self.assertLogs("lockd", "WARNING") as logs:
            self.node.cluster._dialer.node.table.grants.clear()
            self.node.recover()
            until(lambda: logs.output)
        self.assertRegex(logs.output[0], "release of 'a' failed: the grant has ended")

    def respond_to_releases(self, status):
        def handle(session, line):
            if line["op"] == "release":
                session({"id": line["id"], "status": status, "error": "the reason"})
            else:
                self.node._execute(session, line)

        self.patch.stop()
        self.node.cluster._dialer.node.handle = handle

    def test_release_without_a_verdict_is_not_confirmed(self):
        self.respond_to_releases("abandoned")
        lock = self.client.lock("a")
        lock.acquire()
        with self.assertLogs("lockd", "WARNING"):
            self.assertIs(lock.release(), False)

    def test_other_failures_are_only_logged(self):
        self.respond_to_releases("forbidden")
        with self.assertLogs("lockd", "WARNING") as logs:
            self.assertEqual(self.client.lock("a")(lambda: "done")(), "done")
        self.assertRegex(logs.output[0], "'a' has failed: the reason")

    def test_work_fails_for_a_revocation_but_not_for_a_later_expiry(self):
        self.respond_to_releases("not_held")
        for name, clock in ("early", -1e9), ("late", 1e18):
            lock = self.client.lock(name, max_hold=PATIENCE)
            job = self.client.job(name, lock=self.client.lock(name + "/job", max_hold=PATIENCE))
            for decorator in lock, job:
                fails = self.assertRaises(lockd.LockLost)
                with (
                    mock.patch("lockd._protocol.requests.now", return_value=clock),
                    fails if name == "early" else contextlib.nullcontext(),
                ):
                    self.assertEqual(decorator(lambda: "done")(), "done")
