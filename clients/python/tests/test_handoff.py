"""Handoffs, discards and tickets of several locks, on a real node and on the fake."""

import asyncio
import os
import shutil
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from world import (
    BINARY,
    PATIENCE,
    Case,
    FakeCase,
    TicketHelpers,
    directory,
    free_address,
    in_thread,
    lockd,
    outage,
    start_nodes,
    until,
)

from lockd._protocol.bridge import own_bridges

LONG = 10 * PATIENCE


class Queue(list):
    """It keeps each ticket, even if it then raises."""

    def __init__(self, error=None):
        super().__init__()
        self.error = error

    def __call__(self, ticket):
        self.append(ticket)
        if self.error:
            raise self.error
        return "job 1"


class Cases(TicketHelpers):
    def test_every_kind_of_grant_has_one_holder(self):
        client, name = self.client(), self.name
        pool = client.semaphore(name, 3, 2)
        both = client.all([name + "2", client.rwlock(name).read])
        for lock in client.lock(name), client.rwlock(name).read, pool, both:
            with lock as grant:
                ticket = grant.detach(LONG)
            self.until_lock_has(1, 0)
            with self.assertRaises(KeyError), self.client().resume(ticket) as resumed:
                self.assertEqual(list(resumed.tokens), list(grant.tokens))
                for each, token in grant.tokens.items():
                    self.assertGreater(resumed.tokens[each], token)
                self.assertEqual(len(lock.holders()), len(grant.tokens))
                self.assertFalse(client.resume(ticket).acquire())
                raise KeyError
            self.assertEqual(len(lock.holders()), len(grant.tokens))
            self.finish_work(ticket)

    def test_revoking_a_worker_frees_the_lock(self):
        ticket = self.ticket()
        with self.assertRaises(lockd.LockLost), self.client().resume(ticket) as grant:
            self.revoke()
            grant.lost.wait()
        self.assert_freed(ticket)

    def test_max_hold_of_a_worker_leaves_the_ticket(self):
        ticket = self.ticket()
        with self.assertRaises(lockd.LockLost), self.client().resume(ticket, max_hold=0.3) as grant:
            grant.lost.wait()
        self.finish_work(ticket)

    # fault:python-parking-release-succeeds
    def test_release_that_frees_nothing_is_no_success(self):
        ticket = self.ticket()
        with self.client() as client:
            lock = client.resume(ticket)
            lock.acquire()
        self.assertRaisesRegex(lockd.Closed, "stays held", lock.release)
        lock = self.client().resume(ticket)
        lock.acquire()
        with outage(lock.grant):
            self.assertRaisesRegex(lockd.LockLost, "stays held", lock.release)
        self.finish_work(ticket)

    def test_handoff_returns_the_result(self):
        queue = Queue()
        with self.client().lock(self.name) as grant:
            self.assertEqual(grant.hand_off(queue, max_hold=LONG), "job 1")
        self.finish_work(*queue)

    # fault:python-failed-enqueue-keeps-lock
    def test_failed_enqueue_frees_the_lock(self):
        for error in ConnectionError, StopIteration, KeyboardInterrupt:
            queue = Queue(error)
            with self.assertRaises(error), self.client() as client, client.lock(self.name) as grant:
                grant.hand_off(queue, max_hold=LONG)
            self.assertFalse(self.client().lock(self.name).is_locked())
            self.assert_freed(*queue)

    # fault:python-unawaited-enqueue-succeeds
    def test_enqueue_that_has_not_run(self):
        async def coroutine(ticket):
            pass

        def generator(ticket):
            yield

        lock = self.client().lock(self.name)
        with lock as grant:
            for enqueue in None, coroutine:
                self.assertRaises(TypeError, grant.hand_off, enqueue, max_hold=LONG)
            grant.check()
        for enqueue in (lambda ticket: coroutine(ticket)), generator:
            with self.assertRaisesRegex(TypeError, "has not run"), lock as grant:
                grant.hand_off(enqueue, max_hold=LONG)
            self.assertFalse(lock.is_locked())

    # fault:python-failed-stage-frees-lock
    # fault:python-handoff-replaces-key
    # fault:python-fake-handoff-ends-ticket
    def test_stage_is_valid_until_a_later_one_has_resumed(self):
        first, client, queue = self.ticket(), self.client(), Queue(ConnectionError)
        with self.assertRaises(ConnectionError), client.resume(first) as grant:
            grant.hand_off(queue, max_hold=LONG)
        queue.error = None
        redelivery = client.resume(first)
        try:
            self.assertTrue(redelivery.acquire())
        except lockd.HoldEnded:
            self.fail("the failed handoff has ended the ticket")
        redelivery.grant.hand_off(queue, max_hold=LONG)
        self.assertTrue(redelivery.release())
        self.assertEqual(queue[0], queue[1])
        with self.assertRaises(KeyError), client.resume(queue[1]):
            raise KeyError
        self.assertRaises(lockd.HoldEnded, client.resume(first).acquire)
        client.discard(first)
        self.finish_work(queue[1])

    def test_discard(self):
        ticket = self.ticket()
        for _ in range(2):
            self.assertIsNone(self.client().discard(ticket))
            self.assertFalse(self.client().lock(self.name).is_locked())
        with self.client() as client:
            self.assertRaises(lockd.Invalid, client.discard, ticket, timeout=0)
        self.assertRaises(lockd.Closed, client.discard, ticket)

    # fault:python-fake-finish-ends-work
    def test_discard_spares_running_work(self):
        ticket = self.ticket()
        with self.assertRaises(KeyError), self.client().resume(ticket):
            self.client().discard(ticket)
            self.assertTrue(self.client().lock(self.name).is_locked())
            raise KeyError
        self.assert_freed(ticket)

    def test_failed_handoff_of_a_discarded_job_frees_the_lock(self):
        ticket = self.ticket()
        with self.assertRaises(KeyError), self.client().resume(ticket) as grant:
            self.client().discard(ticket)
            grant.hand_off(Queue(KeyError), max_hold=LONG)
        self.assertFalse(self.client().lock(self.name).is_locked())

    def test_deadlock_spares_the_worker(self):
        ticket, worker, other = self.ticket(), self.client(), self.client()

        def request():
            with other.lock(self.name + "2"), other.lock(self.name):
                pass

        outcome = in_thread(request)
        self.until_lock_has(1, 1)
        with worker.resume(ticket), worker.lock(self.name + "2"):
            self.assertRaises(lockd.Deadlock, outcome)

    def test_asyncio(self):
        client = self.client(kind=lockd.asyncio.Client)
        lock, tickets = client.lock(self.name), []

        async def hand_off(enqueue):
            async with lock as grant:
                return await grant.hand_off(enqueue, max_hold=LONG)

        async def echo(ticket):
            return ticket

        async def forget_await(ticket):
            return echo(ticket)

        async def cancel(ticket):
            tickets.append(ticket)
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

        async def main():
            for enqueue in str, echo:
                await client.discard(await hand_off(enqueue))
                self.assertFalse(await lock.is_locked())
            with self.assertRaisesRegex(TypeError, "has not run"):
                await hand_off(forget_await)
            self.assertFalse(await lock.is_locked())
            with self.assertRaises(asyncio.CancelledError):
                await asyncio.create_task(hand_off(cancel))

        asyncio.run(main())
        self.assert_freed(*tickets)


class FakeTest(Cases, FakeCase):
    pass


class NodeTest(Cases, Case):
    def test_dropped_client_outlives_its_handoff(self):
        lock = lockd.Client([self.address], ttl=PATIENCE, timeout=PATIENCE).lock(self.name)
        lock.acquire()
        grant = lock.grant
        del lock

        def enqueue(ticket):
            for _ in range(2):  # the second follows the decision to close
                turn = []
                grant._engine._post(lambda turn=turn: turn.append(True))
                until(lambda turn=turn: turn)
            raise KeyError

        self.assertRaises(KeyError, grant.hand_off, enqueue, max_hold=LONG)
        self.assertFalse(self.client().lock(self.name).is_locked())

    # fault:python-close-hides-unfreed-lock
    def test_close_reports_what_is_left(self):
        ticket = self.ticket()
        for error in None, KeyError:
            client = self.client([free_address()], timeout=0.1)
            with (
                self.assertLogs("lockd", "ERROR") as logs,
                self.assertRaises(error or lockd.Unavailable),
            ):
                with client:
                    self.assertRaises(lockd.Unavailable, client.discard, ticket, timeout=0.01)
                    if error:
                        raise error
                until(lambda logs=logs: logs.output)
            client.close()

    def test_exit_reports_what_is_left(self):
        address = free_address()
        [node] = start_nodes([address])
        work = f"""
            import dataclasses, multiprocessing
            def work(name):
                client = lockd.Client({address!r}, ttl={PATIENCE}, timeout={PATIENCE})
                with client.lock(name) as grant:
                    ticket = grant.detach(600)
                with client.resume(ticket):
                    print("working")
                    os.read(stdin, 1)
                    engine = client._engine  # only now, because the node had to respond in time
                    engine.options = dataclasses.replace(engine.options, timeout=0.1)
            stdin = os.dup(0)
        """
        forked = 'multiprocessing.get_context("fork").Process(target=work, args="b").start()'
        programs = {"a": "work('a')", "b": forked}
        programs = {name: self.program(f"{work}    {call}") for name, call in programs.items()}
        for program in programs.values():
            self.assertEqual(program.stdout.readline(), "working\n")
        node.kill()
        node.wait()
        for name, program in programs.items():
            self.assertIn(f"'{name}' stays held for its ticket", self.finish(program))


@unittest.skipUnless(hasattr(os, "posix_spawn"), "this interpreter cannot run a bridge")
class LevelTwoTest(Case):
    """A new directory is at feature level 2."""

    def setUp(self):
        program = Path(directory(), "lockd")
        program.symlink_to(os.path.abspath(BINARY))
        path = mock.patch.dict(os.environ, PATH=str(program.parent))
        path.start()
        self.addCleanup(path.stop)
        folder = tempfile.mkdtemp(dir="/dev/shm")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        self.url = f"local://{folder}?ephemeral=true"
        self.address, self.name = "", "a"
        self.reports = []
        self.own = self.client(self.url, on_report=self.reports.append)
        self.addCleanup(self.own.close)

    def ticket(self):
        with self.own.lock("a") as grant:
            return grant.hand_off(str, max_hold=LONG)

    def test_failed_enqueue_and_discard(self):
        with self.assertRaises(KeyError), self.own.lock("a") as grant:
            grant.hand_off(Queue(KeyError), max_hold=LONG)
        self.assertFalse(self.own.lock("a").is_locked())
        ticket = self.ticket()
        for _ in range(2):
            self.own.discard(ticket)
            self.assertFalse(self.own.lock("a").is_locked())
        self.assertEqual(len(self.reports), 2)

    def test_discard_waits_for_running_work(self):
        ticket = self.ticket()
        with self.assertRaises(KeyError), self.own.resume(ticket) as grant:
            self.assertRaises(lockd.Unavailable, self.own.discard, ticket, timeout=0.01)
            [finish] = self.own._engine.unfinished()
            until(lambda: finish.pause)
            grant.store("it still holds the lock")
            raise KeyError
        until(lambda: not self.own.lock("a").is_locked())

    # fault:python-exit-ignores-finish
    def test_exit_waits_for_a_finish(self):
        ticket = self.ticket()
        with self.assertRaises(KeyError), self.own.resume(ticket):
            source = f"""
                client = lockd.Client({self.url!r}, ttl={PATIENCE}, timeout={PATIENCE})
                try:
                    client.discard({ticket!r}, timeout=0.01)
                except lockd.Unavailable:
                    def report():
                        while not client._engine.is_ending:
                            time.sleep(0.01)
                        print("exiting")
                    threading.Thread(target=report, daemon=True).start()
            """
            program = self.program(source, prelude="import threading, time\n")
            self.assertEqual(program.stdout.readline(), "exiting\n")
            raise KeyError
        self.finish(program, "")
        self.assertFalse(self.own.lock("a").is_locked())

    def test_what_is_new_is_refused_and_keeps_the_grant(self):
        with self.own.all(["b", "c"]) as grant:
            self.assertRaisesRegex(lockd.Unsupported, "level", grant.detach, LONG)
            grant.check()
        ticket = self.ticket()
        self.assertRaises(lockd.Unsupported, self.own.resume(ticket, max_hold=LONG).acquire)
        with self.own.resume(ticket) as grant:
            self.assertRaises(lockd.Unsupported, grant.hand_off, self.fail, max_hold=LONG)
            ticket = grant.detach(LONG)
        self.own.close()
        until(lambda: not own_bridges())
        with self.client(self.url + "&level=3") as client:
            with client.resume(ticket) as grant:
                ticket = grant.hand_off(str, max_hold=LONG)
            client.discard(ticket)
            self.assertFalse(client.lock("a").is_locked())
