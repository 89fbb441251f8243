"""Jobs, on a real node and on the fake."""

import asyncio
import concurrent.futures
import contextlib
import inspect
import json
import os
import pickle
import time
import unittest
from datetime import datetime, timedelta, timezone
from unittest import mock

from world import PATIENCE, Case, command, directory, in_thread, lockd, until

from lockd._zone import local_zone

SLOT = datetime.now(timezone.utc).replace(minute=0, second=0, microsecond=0) - timedelta(hours=1)
DAILY = f"0 {SLOT.hour} * * *"  # its window stays open for at least another hour
UNUSED = lockd.Client()


@UNUSED.job("decorated")
def decorated(day=1):
    pass


def work():
    return "worked"


def throw(error):
    raise error


class Contract:
    """What holds for both kinds of cluster."""

    def job(self, client=None, **options):
        return (client or self.client()).job(
            self.name, **{"schedule": DAILY, "tz": "UTC", **options}
        )

    def results(self):
        return [result for result, _ in self.runs()]

    def test_runs_once_unless_forced(self):
        other = self.job()(lambda day: day)
        self.assertEqual(self.job()(lambda day: [other(0), day])(day=1), [None, 1])
        self.assertIsNone(other(2))
        self.assertEqual(other.force(3), 3)
        self.assertEqual(self.results(), ["ok", "repeated"])

    def test_without_a_schedule_every_call_runs(self):
        job = self.client().job(self.name, max_run=60)(lockd.current_run)
        self.assertEqual([job().slot, job().slot, job.force().slot], [None] * 3)
        self.assertEqual(self.results(), ["ok"] * 3)

    def test_exceptions_are_recorded_and_leave_the_slot_due(self):
        job = self.job()(throw)
        long = ValueError("€" * 5000 + "\ud800 end")
        for error in (
            long,
            lockd.LockLost("other"),
            SystemExit(2),
            SystemExit(),
            KeyboardInterrupt(),
        ):
            with self.assertRaises(type(error)) as caught:
                job(error)
            self.assertIs(caught.exception, error)
        self.assertEqual(self.results(), ["failed"] * 3 + ["stopped"] * 2)
        outputs = [output for _, output in self.runs()]
        self.assertRegex(outputs[0], r"^€{1300,1365}\\ud800 end\n")
        self.assertRegex(outputs[1], r"^Traceback.*\n.*in throw\n")

    def test_function_reaches_its_grant(self):
        @self.job(lock=self.name + "/lock")
        def job():
            run = lockd.current_run()
            self.assertEqual((run.job, list(run.grant.tokens)), (self.name, [self.name + "/lock"]))
            self.assertRaises(lockd.Ambiguous, run.grant.release)
            run.grant.store("checkpoint")
            return run

        self.assertRaises(lockd.NotHeld, job().grant.check)
        self.assertRaises(lockd.NotHeld, lockd.current_run)

    def test_taking_the_jobs_own_lock_is_a_deadlock(self):
        client = self.client()
        self.assertRaises(lockd.Deadlock, self.job(client)(client.lock(self.name)(work)))

    def test_end_is_reported_after_a_loss(self):
        @self.job()
        def job(checks):
            grant = lockd.current_run().grant
            self.revoke()
            grant.lost.wait()
            if checks:
                grant.check()

        self.assertRaises(lockd.LockLost, job, checks=True)
        self.assertRaises(lockd.LockLost, job, checks=False)
        self.assertIsNone(job(checks=False))
        self.assertEqual(self.results(), ["forced", "ok"])

    def test_unrecorded_result_is_logged(self):
        client = self.client()
        with self.assertLogs("lockd") as logs:
            self.assertRaises(lockd.LockLost, self.job(client)(client.close))
        self.assertIn("might run again", logs.output[0])
        self.assertEqual(self.results(), ["lost"])

    def test_waits_for_its_lock_and_never_skips_silently(self):
        client = self.client()
        with self.client().lock(self.name):
            impatient = self.job(client, lock=client.lock(self.name)(timeout=0))
            self.assertRaisesRegex(lockd.NotAcquired, "skipped", impatient(work))
            waiting = in_thread(self.job()(work))
            self.until_lock_has(1, 1)
            self.assertIsNone(self.job()(work)())
        self.assertEqual(waiting(), "worked")

    def test_second_schedule_must_replace_the_first(self):
        self.job()(work)()
        self.assertRaisesRegex(lockd.BadTick, "@every 1h", self.job(schedule="@every 1h")(work))
        self.assertRaises(lockd.BadTick, self.job(tz="Asia/Tokyo")(work))
        self.job(schedule="@every 1h", replaces=DAILY)(work)()
        self.assertRaises(lockd.BadTick, self.job()(work))

    def test_hidden_coroutine_is_no_success(self):
        self.assertRaises(TypeError, self.job()(lambda: asyncio.sleep(0)))
        self.assertEqual(self.results(), ["failed"])

    def test_future_is_no_success(self):
        self.assertRaises(TypeError, self.job()(lambda: concurrent.futures.Future()))
        self.assertEqual(self.results(), ["failed"])

    def test_async_function(self):
        async def main():
            started = asyncio.Event()

            async def function(seconds):
                await lockd.asyncio.current_run().grant.store("checkpoint")
                started.set()
                return await asyncio.sleep(seconds, "slept")

            job = self.job(self.client(kind=lockd.asyncio.Client))(function)
            task = asyncio.create_task(job(PATIENCE))
            await started.wait()
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task
            return [await self.job()(function)(0), await job(0), await job.force(0)]

        self.assertEqual(asyncio.run(main()), ["slept", None, "slept"])
        self.assertEqual(self.results(), ["stopped", "ok", "repeated"])

    def test_undelivered_grant_is_no_run(self):
        client = self.client(on_acquire=lambda _: throw(KeyboardInterrupt))
        self.assertRaises(KeyboardInterrupt, self.job(client)(work))
        self.until_lock_has(0, 0)
        self.assertEqual(self.results(), [])


class NodeTest(Contract, Case):
    def runs(self):
        job = json.loads(command("jobs", "--json", "--endpoints", self.address, self.name))
        return [(run["result"], run.get("output", "")) for run in reversed(job.get("runs", []))]

    def test_closed_window_is_logged(self):
        job = self.job(within=60)(lockd.current_run)
        with self.assertLogs("lockd", "WARNING"):
            self.assertIsNone(job())
        self.assertEqual(job.force().slot, SLOT)

    def test_bad_schedule(self):
        self.assertRaises(lockd.BadTick, self.job(schedule="at three")(work))
        self.assertRaises(lockd.BadTick, self.job(tz="Europe/Atlantis")(work))

    def test_skewed_tick_is_retried_only_after_an_outage(self):
        job = self.job()(work)
        with mock.patch("lockd._protocol.spec.time") as clock:
            clock.time.side_effect = [time.time() - 600, time.time() - 600, time.time()]
            self.assertRaises(lockd.BadTick, job)
            with mock.patch("lockd._core.run._STALE_TICK", 0):
                self.assertEqual(job(), "worked")

    def test_late_grant_does_not_run(self):
        with mock.patch("lockd._core.run.time") as clock:
            clock.time.return_value = time.time() + 86400
            self.assertRaises(lockd.NotAcquired, self.job()(self.fail))
        self.assertEqual(self.results(), ["not_started"])

    def test_forced_tick_has_no_deadline(self):
        with mock.patch("lockd._core.run.time") as clock:
            clock.time.return_value = time.time() + 86400
            self.assertEqual(self.job()(work).force(), "worked")
        self.assertEqual(self.results(), ["ok"])

    def test_success_is_reported_in_the_next_session(self):
        client = self.client()

        @self.job(client)
        def job():
            client._engine._post(lambda: client._engine._replace_session(lockd.LockLost()))
            lockd.current_run().grant.lost.wait()

        self.assertRaises(lockd.LockLost, job)
        self.assertEqual(self.results(), ["ok"])


class FakeTest(Contract, unittest.TestCase):
    name = "report"

    def setUp(self):
        self.cluster = lockd.testing.FakeCluster()
        self.addCleanup(self.cluster.close)

    def client(self, kind=lockd.Client, **options):
        create = self.cluster.client if kind is lockd.Client else self.cluster.async_client
        return create(ttl=PATIENCE, **options)

    def runs(self):
        return [(run.result, run.output) for run in self.cluster.runs(self.name)]

    def revoke(self):
        self.cluster.revoke(self.name)

    def until_lock_has(self, *counts):
        until(lambda: (self.cluster.holders(self.name), self.cluster.waiters(self.name)) == counts)

    def test_next_slot(self):
        self.assertRaises(lockd.Invalid, self.cluster.next_slot, self.name)
        job = self.job()(lockd.current_run)
        first = job().slot
        self.cluster.next_slot(self.name)
        with self.client().lock(self.name):
            waiting = in_thread(job)
            self.until_lock_has(1, 1)
            self.cluster.next_slot(self.name)
            self.assertRaises(lockd.NotAcquired, waiting)
        self.assertEqual(job().slot - first, timedelta(minutes=2))
        self.assertEqual(self.cluster.runs(self.name)[0].slot, first)


class DecoratorTest(unittest.TestCase):
    def test_misuse(self):
        def generator():
            yield

        async def async_generator():
            yield

        self.assertRaisesRegex(TypeError, "needs a name", UNUSED.job, work)
        for wrong in generator, async_generator, contextlib.contextmanager(generator), mock.Mock():
            self.assertRaises(TypeError, UNUSED.job("a"), wrong)
        self.assertRaises(TypeError, lockd.asyncio.Client().job("a"), work)
        self.assertRaises(TypeError, UNUSED.job, "a", lock=UNUSED.rwlock("a"))
        self.assertRaises(lockd.Invalid, UNUSED.job, "a", lock=lockd.Client().lock("a"))
        for options in {"tz": "UTC"}, {"within": 5}, {"replaces": DAILY}, {"schedule": ""}:
            self.assertRaises(lockd.Invalid, UNUSED.job, "a", **options)

    def test_name_never_leads_to_the_bare_function(self):
        self.assertEqual(str(inspect.signature(decorated)), "(day=1)")
        for function in decorated, decorated.force:
            self.assertIs(pickle.loads(pickle.dumps(function)), function)
        for function in work, self.setUp:
            self.assertIn("<locals>", UNUSED.job("a")(function).__qualname__)


class ZoneTest(unittest.TestCase):
    def zone(self, variable):
        self.addCleanup(time.tzset)
        with mock.patch.dict(os.environ, TZ=variable):
            time.tzset()
            return local_zone()

    def test_variable(self):
        self.assertEqual(self.zone("Australia/Lord_Howe"), "Australia/Lord_Howe")
        self.assertEqual(self.zone(":/usr/share/zoneinfo/Europe/Berlin"), "Europe/Berlin")
        self.assertEqual(self.zone(""), "UTC")
        for nameless in "CET-1CEST", "Europe/Atlantis":
            self.assertRaisesRegex(lockd.Invalid, "pass tz", self.zone, nameless)

    def test_link_counts_only_if_the_local_time_agrees(self):
        link = os.path.join(directory(), "localtime")
        os.symlink("/usr/share/zoneinfo/Asia/Kathmandu", link)
        with mock.patch.multiple("lockd._zone", _LINK=link, _NAME_FILE=os.devnull):
            self.assertEqual(self.zone(link), "Asia/Kathmandu")
            with mock.patch("os.readlink", return_value="/usr/share/zoneinfo/Etc/UTC"):
                self.assertRaises(lockd.Invalid, self.zone, link)
