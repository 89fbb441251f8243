"""Jobs, on a real node and on the fake."""

import asyncio
import concurrent.futures
import contextlib
import dataclasses
import functools
import inspect
import json
import os
import pickle
import subprocess
import sys
import time
import unittest
from contextvars import Context
from datetime import datetime, timedelta, timezone
from unittest import mock

from world import (
    PATIENCE,
    Case,
    FakeCase,
    command,
    directory,
    free_address,
    in_thread,
    lockd,
    start_nodes,
    until,
)

from lockd._core.functions import Functions
from lockd._core.job import job_terms
from lockd._core.work import Work
from lockd._native import await_native_calls, native_call, start_thread
from lockd._zone import local_zone

SLOT = datetime.now(timezone.utc).replace(minute=0, second=0, microsecond=0) - timedelta(hours=1)
DAILY = f"0 {SLOT.hour} * * *"  # its window stays open for at least another hour
UNUSED = lockd.Client(free_address())


@UNUSED.job("decorated")
def decorated(day=1):
    pass


def celery_class(module, name, base):
    return type(name, (base,), {"__module__": "celery." + module})


def work():
    return "worked"


def throw(error):
    raise error


def act(steps):
    """Returns a function whose calls all look like the same work, and each take the next step."""
    return lambda: steps.pop(0)()


def throwing(*errors):
    return act([functools.partial(throw, error) for error in errors])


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
        self.assertEqual(self.job()(lambda day: [other(1), day])(day=1), [None, 1])
        self.assertIsNone(other(day=1))
        self.assertEqual(other.force(3), 3)
        self.assertEqual(self.results(), ["ok", "repeated"])

    def test_without_a_schedule_every_call_runs(self):
        job = self.client().job(self.name, max_run=60)(lockd.job_grant)
        self.assertEqual([job().slot, job().slot, job.force().slot], [None] * 3)
        self.assertEqual(self.results(), ["ok"] * 3)

    def test_exceptions_are_recorded_and_leave_the_slot_due(self):
        long = ValueError("€" * 5000 + "\ud800 end")
        errors = long, lockd.LockLost("other"), SystemExit(2)
        job = self.job()(throwing(*errors))
        for error in errors:
            with self.assertRaises(type(error)) as caught:
                job()
            self.assertIs(caught.exception, error)
        self.assertEqual(self.results(), ["failed"] * 3)
        outputs = [output for _, output in self.runs()]
        self.assertRegex(outputs[0], r"^€{1300,1365}\\ud800 end\n")
        self.assertRegex(outputs[1], r"^Traceback.*\n.*in <lambda>\n")

    def test_shutdown_stops_the_run(self):
        errors = KeyboardInterrupt(), SystemExit(), SystemExit(143), SystemExit(-241)
        job = self.job()(throwing(*errors))
        for error in errors:
            self.assertRaises(type(error), job)
        self.assertEqual(self.results(), ["stopped"] * 4)

    def test_function_reaches_its_grant(self):
        @self.job(lock=self.name + "/lock")
        def job():
            grant = lockd.job_grant()
            self.assertEqual(list(grant.tokens), [self.name + "/lock"])
            self.assertRaises(lockd.Ambiguous, grant.release)
            grant.store("checkpoint")
            return grant

        self.assertRaises(lockd.NotHeld, job().check)
        self.assertRaises(lockd.NotHeld, lockd.job_grant)

    def test_taking_the_jobs_own_lock_is_a_deadlock(self):
        client = self.client()
        self.assertRaises(lockd.Deadlock, self.job(client)(client.lock(self.name)(work)))

    def test_end_is_reported_after_a_loss(self):
        checks = [False, True]

        @self.job()
        def job():
            grant = lockd.job_grant()
            self.revoke()
            grant.lost.wait()
            if checks.pop():
                grant.check()

        self.assertRaises(lockd.LockLost, job)
        self.assertRaises(lockd.LockLost, job)
        self.assertIsNone(job())
        self.assertEqual(self.results(), ["forced", "ok"])

    def test_result_outlives_the_exit(self):
        def job(client, checks):
            @self.job(client)
            def exits():
                client._engine.close(PATIENCE, is_exit=True)
                until(lambda: lockd.job_grant()._hold.stretch.done)
                if checks:
                    lockd.job_grant().check()

            return exits

        self.assertRaises(lockd.LockLost, job(self.client(), checks=True))
        self.revoke()  # instead of waiting for the TTL
        self.assertRaises(lockd.LockLost, job(self.client(), checks=False))
        self.assertEqual(self.results(), ["stopped", "ok"])

    def test_close_during_a_run_fails_waiters_and_releases_nothing_until_its_end(self):
        client = self.client()
        held, awaited = self.name + "/held", self.name + "/awaited"
        self.client().lock(awaited).acquire()
        waiting = in_thread(client.lock(awaited).acquire)
        self.until_lock_has(1, 1, name=awaited)

        @self.job(client)
        def job():
            inner = client.lock(held)
            inner.acquire()
            client.close()
            self.assertRaises(lockd.Closed, waiting)
            self.until_lock_has(1, 0, name=awaited)
            self.assertRaises(lockd.Closed, Context().run, client.lock(awaited).acquire, 0)
            self.assertRaises(lockd.Closed, client.job(self.name + "/new")(self.fail))
            with client.lock(self.name + "/later") as later:
                later.store("value")
            inner.grant.check()
            self.assertRaises(lockd.Closed, lockd.job_grant().check)

        job()
        self.assertEqual(self.results(), ["ok"])
        self.until_lock_has(0, 0, name=held)
        until(lambda: client._engine.stopped.done)

    def test_function_does_not_start_after_close(self):
        client = self.client(on_report=lambda _: client.close())
        self.assertRaises(lockd.Closed, self.job(client)(self.fail))

    def test_call_that_cannot_be_bound_does_not_tick(self):
        class Service:
            @self.job(attempts=1)
            def report(self):
                return "worked"

        service = Service()
        for call in service.report.catch_up, service.report.force:
            self.assertRaisesRegex(TypeError, "pass the instance", call)
        self.assertEqual([service.report(), Service.report.force(service)], ["worked"] * 2)

    def test_decorator_can_supply_arguments(self):
        supplied = functools.wraps(throw)(lambda: "worked")
        self.assertEqual(self.job()(supplied)(), "worked")

    def test_celery_task_that_hands_its_work_on_has_succeeded(self):
        ignore = celery_class("exceptions", "Ignore", Exception)
        retry = celery_class("exceptions", "Retry", Exception)
        self.assertRaises(retry, self.job()(lambda: throw(retry)))
        job = self.job()(lambda: throw(ignore))
        self.assertRaises(ignore, job)
        self.assertIsNone(job())
        self.assertEqual(self.results(), ["failed", "ok"])

    def test_attempts(self):
        job = self.job(attempts=2)(lambda: throw(KeyError))
        self.assertRaises(KeyError, job)
        self.assertRaises(KeyError, job)
        with self.assertRaisesRegex(lockd.NotRun, "attempts") as caught:
            job()
        self.assertNotIsInstance(caught.exception, lockd.NotAcquired)
        self.assertRaises(KeyError, job.force)

    def test_other_arguments_are_never_skipped_silently(self):
        self.assertEqual(self.job()(lambda tenant: tenant)("a"), "a")
        other = self.job()(lambda tenant: tenant)
        self.assertIsNone(other("a"))
        self.assertRaisesRegex(lockd.BadTick, "in the name", other, "b")

    def test_other_arguments_do_not_take_over_a_failed_slot(self):
        job = self.job()(lambda tenant: throw(KeyError))
        self.assertRaises(KeyError, job, "a")
        self.assertRaises(lockd.BadTick, job, "b")
        self.assertRaises(KeyError, job, "a")
        self.assertRaises(KeyError, job.force, "b")

    def test_other_functions_are_never_skipped_silently(self):
        client = self.client()

        def send(tenant):
            return self.job(client)(lambda *_: tenant)

        first = send("a")
        with self.client().lock(self.name):
            waiting = in_thread(first)
            self.until_lock_has(1, 1)
            self.assertRaisesRegex(lockd.BadTick, "define each job once", send("b"))
        self.assertEqual(waiting(), "a")
        self.assertRaises(lockd.BadTick, send("b"))
        self.assertRaises(lockd.BadTick, send("b"), object())
        self.assertIsNone(first())
        self.assertEqual(send("b").force(), "b")

    def test_one_function_can_be_decorated_again(self):
        client = self.client()
        self.assertEqual([self.job(client)(self.id)() for _ in "ab"], [self.id(), None])

    def test_name_is_built_from_the_arguments(self):
        @self.client().job(self.name + "/{tenant}", schedule=DAILY, tz="UTC")
        def job(tenant="a"):
            return list(lockd.job_grant().tokens)

        a, b = [self.name + "/a"], [self.name + "/b"]
        self.assertEqual([job(), job("b"), job("a"), job.force("b")], [a, b, None, b])

    def test_waits_for_its_lock_and_never_skips_silently(self):
        client = self.client()
        with self.client().lock(self.name):
            impatient = self.job(client, lock=client.lock(self.name)(timeout=0))
            self.assertRaisesRegex(lockd.NotRun, "blocked", impatient(work))
            waiting = in_thread(self.job()(work))
            self.until_lock_has(1, 1)
            self.assertIsNone(self.job()(work)())
        self.assertEqual(waiting(), "worked")

    def test_schedule_changes_forward_and_back(self):
        for schedule in DAILY, "@every 24h", DAILY:
            self.assertRaises(KeyError, self.job(schedule=schedule, window=86400)(throw), KeyError)

    def test_hidden_coroutine_is_no_success(self):
        self.assertRaises(TypeError, self.job()(lambda: asyncio.sleep(0)))
        self.assertEqual(self.results(), ["failed"])

    def test_future_is_no_success(self):
        self.assertRaises(TypeError, self.job()(lambda: concurrent.futures.Future()))
        self.assertEqual(self.results(), ["failed"])

    def test_async_function(self):
        async def main():
            started = asyncio.Event()

            sleeps = [PATIENCE, 0, 0]

            async def function():
                await lockd.asyncio.job_grant().store("checkpoint")
                started.set()
                return await asyncio.sleep(sleeps.pop(0), "slept")

            job = self.job(self.client(kind=lockd.asyncio.Client))(function)
            task = asyncio.create_task(job())
            await started.wait()
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task
            return [await self.job()(function)(), await job.force()]

        self.assertEqual(asyncio.run(main()), ["slept", "slept"])
        self.assertEqual(self.results(), ["stopped", "ok", "repeated"])

    def test_undelivered_grant_is_no_run(self):
        client = self.client(on_report=lambda _: throw(KeyboardInterrupt))
        self.assertRaises(KeyboardInterrupt, self.job(client)(work))
        self.until_lock_has(0, 0)
        self.assertEqual(self.results(), [])


class NodeTest(Contract, Case):
    def runs(self):
        job = json.loads(command("jobs", "--json", "--endpoints", self.address, self.name))
        return [(run["result"], run.get("output", "")) for run in reversed(job.get("runs", []))]

    def view(self):
        lines = command("jobs", "--json", "--endpoints", self.address).splitlines()
        return next((job for job in map(json.loads, lines) if job["name"] == self.name), None)

    def test_closed_window_is_an_error_unless_it_predates_the_job(self):
        job = self.job(window=60)(lockd.job_grant)
        self.assertIsNone(job())
        self.assertRaises(KeyError, self.job(window=60)(throw).force, KeyError)
        self.assertRaisesRegex(lockd.NotRun, "window", job)
        self.assertEqual(job.force().slot, SLOT)

    def test_catch_up_runs_no_slot_from_before_the_job(self):
        job = self.job()(work)
        with self.assertLogs("lockd", "INFO") as logs:
            self.assertEqual([job.catch_up(), job.catch_up(), job()], [None, None, "worked"])
        self.assertRegex("\n".join(logs.output), "INFO:.*catch_up skips the slot")

    def test_tick_that_ends_in_a_later_slot_warns(self):
        job = self.job()(work)
        yesterday = mock.patch("lockd._core.run.time", time=lambda: SLOT.timestamp() - 3600)
        with yesterday, self.assertLogs("lockd", "WARNING") as logs:
            self.assertEqual(job(), "worked")
        self.assertIn("until a later slot", "".join(logs.output))

    def test_catch_up_takes_over_an_interrupted_run(self):
        def job():  # it is not declared, so it begins with this slot
            return self.client().job("{name}", schedule=DAILY, tz="UTC")

        successor = []

        @job()
        def old(name):
            successor.append(in_thread(job()(lambda name: "worked").catch_up, name))
            self.until_lock_has(1, 1)
            raise SystemExit

        self.assertRaises(SystemExit, old, self.name)
        self.assertEqual(successor[0](), "worked")

    def test_exit_ends_ticks_that_wait_in_a_pool(self):
        with self.client().lock(self.name):
            program = self.program("""
                from concurrent.futures import ThreadPoolExecutor
                import logging
                logging.basicConfig(format="%(message)s")
                pool = ThreadPoolExecutor(1)
                for _ in "ab":
                    future = pool.submit(client.job(name)(lambda: print("ran")))
                    future.add_done_callback(lambda f: print(type(f.exception()).__name__))
                sys.stdin.read()
            """)
            self.until_lock_has(1, 1)
            warning = f"job {self.name!r} did not run: the program is exiting\n"
            self.finish(program, (warning + "NotRun\n") * 2)
            self.until_lock_has(1, 0)

    def test_both_day_fields_need_days(self):
        schedule = f"0 {SLOT.hour} {SLOT.day} * {(SLOT.isoweekday() + 1) % 7}"
        self.assert_rejected(schedule=schedule)
        self.assertEqual(self.job(schedule=schedule, days="either")(work)(), "worked")

    def test_declaration_registers_the_job_and_leaves_the_client_unused(self):
        client = self.client()
        self.job(client)(work)
        until(self.view)
        until(lambda: not client._process_engine._declarer.engine.is_running)
        self.assertFalse(client._engine.is_running)

    def test_every_declaration_registers_its_job(self):
        client = self.client()
        base = self.name
        for names in ["ab", "c"]:  # the last one comes after the declarer has stopped
            for name in names:
                self.name = base + name
                self.job(client)(work)
            until(self.view)
            until(lambda: not client._process_engine._declarer.engine.is_running)

    def assert_rejected(self, **options):
        """Checks that a declaration logs and records the error that a call then raises."""
        with self.assertLogs("lockd", "WARNING") as logs:
            job = self.job(**options)(work)
            until(lambda: logs.output)
        self.assertIn(self.name, logs.output[0])
        self.assertEqual(self.view()["state"], "misconfigured")
        self.assertRaises(lockd.BadTick, job)

    def test_declaration_waits_for_a_cluster(self):
        address = free_address()
        client = self.client([address])
        with mock.patch.multiple("lockd._protocol.declarer", _ATTEMPT=1, _PAUSE=0):
            self.job(client)(work)
            first = until(lambda: client._process_engine._declarer.engine)
            until(lambda: client._process_engine._declarer.engine is not first)
        start_nodes([address])
        self.address = address
        until(self.view)

    def test_declaration_without_a_cluster_is_quiet_and_lets_the_program_end(self):
        prelude = f"client = lockd.Client({free_address()!r})\n"
        self.finish(self.program("client.job(name, schedule='@daily')(lambda: 0)", prelude), "")

    def test_import_then_fork(self):
        program = self.program(f"""
            job = client.job(name, schedule={DAILY!r}, tz="UTC")(lambda tenant: print(tenant))
            for tenant in "aab":
                if os.fork() == 0:
                    try:
                        job(tenant)
                    except lockd.BadTick:
                        print("other work")
                    sys.exit()
                os.wait()
        """)
        self.finish(program, "a\nother work\n")

    def test_second_function_is_other_work_in_every_child(self):
        program = self.program(f"""
            job = client.job(name, schedule={DAILY!r}, tz="UTC")
            def invoices(): print("invoices")
            def reminders(): print("reminders")
            for function in [job(invoices), job(reminders), job(invoices)]:
                if os.fork() == 0:
                    try:
                        function()
                    except lockd.BadTick:
                        print("other work")
                    sys.exit()
                os.wait()
        """)
        self.finish(program, "invoices\nother work\n")

    def test_catch_up_outlasts_an_outage_at_startup(self):
        address = free_address()
        events = []

        def catch_up():
            events.clear()
            client = self.client([address], timeout=0.1, on_report=events.append)
            result = in_thread(self.job(client)(work).catch_up)
            until(lambda: events)
            return client, result

        client, result = catch_up()
        client.close()
        self.assertRaises(lockd.Closed, result)
        _, result = catch_up()
        start_nodes([address])
        self.assertIsNone(result())

    def test_catch_up_is_closed_between_two_attempts(self):
        client = self.client([free_address()], timeout=0.1, on_report=lambda _: client.close())
        self.assertRaises(lockd.Closed, self.job(client)(work).catch_up)

    def test_exit_stops_a_run_on_another_thread(self):
        program = self.program("""
            import threading, time
            started = threading.Event()
            job = client.job(name)(lambda: (started.set(), time.sleep(1000)))
            threading.Thread(target=job, daemon=True).start()
            started.wait()
        """)
        self.finish(program, "")
        self.assertEqual(self.results(), ["stopped"])
        self.assertEqual(self.http(self.name)["holder_count"], 1, "the thread outlives atexit")

    def test_unrecorded_result_is_logged(self):
        client = self.client()
        with (
            self.assertLogs("lockd") as logs,
            mock.patch("lockd._protocol.engine.start_thread") as start,
        ):
            start.side_effect = lambda f: (
                throw(RuntimeError) if client._engine.closed else start_thread(f)
            )

            @client.job(self.name)
            def exits():
                client._engine.close(PATIENCE, is_exit=True)
                until(lambda: client._engine.stopped.done)

            self.assertRaises(lockd.LockLost, exits)
        self.assertIn("might run again", logs.output[0])
        self.assertEqual(self.results(), ["running"])

    def test_bad_schedule(self):
        self.assert_rejected(schedule="at three")
        self.assert_rejected(schedule="0," * 200 + DAILY)

    def test_bad_tz(self):
        self.assert_rejected(tz="Europe/Atlantis")
        with mock.patch("lockd._core.job.local_zone", return_value=""):
            self.assert_rejected(tz=None)

    def test_skewed_tick_is_retried_only_after_an_outage(self):
        job = self.job()(work)
        until(self.view)  # the declaration has read the clock
        with mock.patch("lockd._protocol.spec.time") as clock:
            clock.time.side_effect = [time.time() - 600, time.time() - 600, time.time()]
            self.assertRaises(lockd.BadTick, job)
            with mock.patch("lockd._core.run._STALE_TICK", 0):
                self.assertEqual(job(), "worked")

    def test_late_grant_does_not_run(self):
        with mock.patch("lockd._core.run.time") as clock:
            clock.time.return_value = (SLOT + timedelta(hours=3)).timestamp()  # the deadline
            self.assertRaises(lockd.NotRun, self.job()(self.fail))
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
            lockd.job_grant().lost.wait()

        self.assertRaises(lockd.LockLost, job)
        self.assertEqual(self.results(), ["ok"])


class FakeTest(Contract, FakeCase):
    def runs(self):
        return [(run.result, run.output) for run in self.cluster.runs(self.name)]

    def test_future_tick_is_retried_only_after_an_outage(self):
        future = {"status": "bad_tick", "error": "future", "tick": {"verdict": "future"}}
        job = self.job()(work)
        with mock.patch("lockd._fake.jobs.Job.admit", side_effect=[{**future}, {**future}, None]):
            self.assertRaises(lockd.BadTick, job)
            with mock.patch("lockd._core.run._STALE_TICK", 0):
                self.assertEqual(job(), "worked")

    def test_decorating_again_for_each_slot(self):
        old = self.client()
        for clients in [old], [old, self.client()]:
            results = [self.job(client)(lambda: "worked").catch_up() for client in clients]
            self.assertEqual(results, ["worked", None][: len(clients)])
            self.cluster.next_slot(self.name)

    def test_next_slot(self):
        self.assertRaises(lockd.Invalid, self.cluster.next_slot, self.name)
        job = self.job()(lockd.job_grant)
        first = job().slot
        self.cluster.next_slot(self.name)
        with self.client().lock(self.name):
            waiting = in_thread(job)
            self.until_lock_has(1, 1)
            self.cluster.next_slot(self.name)
            self.assertRaises(lockd.NotRun, waiting)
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
        self.assertRaises(TypeError, lockd.asyncio.Client(free_address()).job("a"), work)
        self.assertRaises(TypeError, UNUSED.job, "a", lock=UNUSED.rwlock("a"))
        self.assertRaises(
            lockd.Invalid, UNUSED.job, "a", lock=lockd.Client(free_address()).lock("a")
        )
        for options in {"tz": "UTC"}, {"window": 5}, {"days": "both"}, {"attempts": 1}:
            self.assertRaises(lockd.Invalid, UNUSED.job, "a", **options)
        for options in {"days": "or"}, {"attempts": 0}, {"attempts": 256}:
            self.assertRaises(lockd.Invalid, UNUSED.job, "a", schedule=DAILY, **options)
        for name in "{tenant}", "{}", "{":
            self.assertRaisesRegex(lockd.Invalid, "brace", UNUSED.job(name), work)
        self.assertRaisesRegex(lockd.Invalid, "address", UNUSED.job("{error}")(throw), object())
        self.assertRaises(lockd.Invalid, UNUSED.job, "a", schedule="")

    def test_name_never_leads_to_the_bare_function(self):
        self.assertEqual(str(inspect.signature(decorated)), "(day=1)")
        for function in decorated, decorated.force, decorated.catch_up:
            self.assertIs(pickle.loads(pickle.dumps(function)), function)
        for function in work, self.setUp:
            self.assertIn("<locals>", UNUSED.job("a")(function).__qualname__)


class WorkTest(unittest.TestCase):
    terms = job_terms("report", DAILY, "UTC", None, None, None, None)

    def setUp(self):
        self.work = Work(self.terms, lambda *args, **kwargs: None)

    def call(self, *args, **kwargs):
        terms = self.work.terms(args, kwargs, "tick")
        return terms.caller, terms.work

    def test_plain_data_is_compared_across_processes(self):
        task = celery_class("app.task", "Task", object)
        first = self.call(task(), (1, {"a", "b"}), day=SLOT, to=None)
        with mock.patch("os.getpid", return_value=1), mock.patch("socket.gethostname"):
            self.assertEqual(self.call(task(), [1, {"b", "a"}], to=None, day=SLOT), first)
        values = (
            1,
            "1",
            b"1",
            True,
            [1],
            ["1,1"],
            ["1", "1"],
            {1: 2},
            {1: 3},
            lockd.Stored(b"", 1, 0),
        )
        self.assertEqual(len({self.call(value) for value in values}), len(values))

    def test_objects_are_compared_within_a_process(self):
        cycle = []
        cycle.append(cycle)
        for value in object(), cycle:
            first = self.call(value)
            self.assertEqual(self.call(value), first)
            with mock.patch("os.getpid", return_value=1):
                self.assertNotEqual(self.call(value)[0], first[0])
        self.assertNotEqual(self.call(object()), self.call(object()))
        self.assertEqual(self.call(range(3)), self.call(range(3)))

    def test_defaults_do_not_count(self):
        first = self.call()
        self.work = Work(self.terms, lambda log=self: None)
        self.assertEqual(self.call(), first)

    def test_argument_that_equals_its_default_does_not_count(self):
        self.work = Work(self.terms, lambda kinds=("daily",), *, copies=1: None)
        self.assertEqual(self.call(["daily"], copies=1), self.call())
        self.assertNotEqual(self.call(["full"]), self.call())

    def test_positions_count_instead_of_names(self):
        self.work = Work(self.terms, lambda tenant=None, day=None: None)
        first = self.call(tenant="a")
        self.work = Work(self.terms, lambda customer=None, day=None: None)
        self.assertEqual(self.call("a"), first)
        self.assertNotEqual(self.call(day="a"), first)

    def test_process_with_the_same_host_and_pid_is_another_caller(self):
        source = """if True:
            import os, sys
            sys.path.insert(0, sys.argv[1])
            from lockd._core.job import Work, job_terms
            os.getpid = lambda: 1
            work = Work(job_terms("a", "@daily", "UTC", None, None, None, None), lambda self: 0)
            print(work.terms((object(),), {}, "tick").caller, flush=True)
            if os.fork() == 0:
                print(work.terms((object(),), {}, "tick").caller)
        """
        arguments = [sys.executable, "-c", source, os.path.dirname(lockd.__path__[0])]
        callers = b"".join(subprocess.check_output(arguments) for _ in "ab").split()
        self.assertEqual(len(set(callers)), 4)

    def test_ended_slots_are_forgotten(self):
        functions = Functions()
        terms = self.work.terms((), {}, "tick")
        functions.begin("waiting", work, terms)
        for name in map(str, range(1000)):
            functions.begin(name, work, terms._replace(name=name))
            functions.end(name, name, {"slot_ms": 0, "next_ms": 60_000})
        self.assertLess(len(functions._uses), 10)
        self.assertNotEqual(functions.begin("other", throw, terms), terms)

    def test_parameters_in_the_name_do_not_count(self):
        first = self.call()
        self.work = Work(self.terms._replace(name="{self.id}"), lambda self: None)
        self.assertEqual(self.call(mock.Mock(id=1)), first)

    def test_self_can_change(self):
        service = dataclasses.make_dataclass("Service", ["runs"])
        instance = service(0)
        self.work = Work(self.terms, lambda self: None)
        first = self.call(instance)
        instance.runs += 1
        self.assertEqual(self.call(instance), first)
        self.assertNotEqual(self.call(service(0)), first)

    def test_another_function_is_other_work_until_the_next_slot_can_begin(self):
        functions = Functions()
        terms = self.work.terms((), {}, "tick")
        functions.begin(1, work, terms)
        functions.end(1, terms.name, {"slot_ms": 0, "next_ms": 60_000})
        with mock.patch("lockd._core.functions.time") as clock:
            clock.time.return_value = 57.9
            self.assertNotEqual(functions.begin(2, throw, terms), terms)
            clock.time.return_value = 58
            self.assertEqual(functions.begin(3, throw, terms), terms)

    def test_bound_arguments_count(self):
        functions = [functools.partial(throw, 1), functools.partial(throw, 2)]
        functions += [functools.partial(throw, error=1), functools.partial(throw, error=2)]
        functions += [mock.patch("a.b").start, mock.patch("a.c").start]
        works = {Work(self.terms, f).terms((), {}, "tick").work for f in functions}
        self.assertEqual(len(works), len(functions))


class ForkTest(unittest.TestCase):
    def test_fork_waits_for_the_resolver_and_openssl(self):
        with contextlib.ExitStack() as call, mock.patch("lockd._native.wait_for_io") as wait:
            call.enter_context(native_call())
            wait.side_effect = lambda *_: call.close()
            with mock.patch("lockd._native._FORK_DELAY_MAX", PATIENCE):
                await_native_calls()
            wait.assert_called()


class ZoneTest(unittest.TestCase):
    def test_tick_has_the_offset_at_its_time(self):
        def sent(schedule, tz, month):
            terms = job_terms("report", schedule, tz, None, None, None, None)
            with mock.patch("lockd._protocol.spec.time") as clock:
                clock.time.return_value = datetime(2024, month, 1).timestamp()
                line = json.loads(terms.encode())
            return line["tz"], line.get("offset_s")

        self.assertEqual(sent(DAILY, "Europe/Berlin", 1), ("Europe/Berlin", 3600))
        self.assertEqual(sent(DAILY, "Europe/Berlin", 7), ("Europe/Berlin", 7200))
        self.assertEqual(sent(DAILY, "UTC", 7), ("UTC", 0))
        self.assertEqual(sent(DAILY, "Europe/Atlantis", 7), ("Europe/Atlantis", None))
        self.assertEqual(sent("CRON_TZ=Asia/Tokyo " + DAILY, None, 7), ("Asia/Tokyo", 32400))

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
            self.assertEqual(self.zone(nameless), "")

    def test_link_counts_only_if_the_local_time_agrees(self):
        link = os.path.join(directory(), "localtime")
        os.symlink("/usr/share/zoneinfo/Asia/Kathmandu", link)
        with mock.patch.multiple("lockd._zone", _LINK=link, _NAME_FILE=os.devnull):
            self.assertEqual(self.zone(link), "Asia/Kathmandu")
            with mock.patch("os.readlink", return_value="/usr/share/zoneinfo/Etc/UTC"):
                self.assertEqual(self.zone(link), "")
