"""Hands a lock on with a ticket. The same cases run on a real node and on the fake."""

import asyncio
import base64
import contextlib
import dataclasses
import traceback
from unittest import mock

from world import (
    PATIENCE,
    Case,
    FakeCase,
    TicketHelpers,
    expire,
    free_address,
    in_thread,
    lockd,
    outage,
    start_nodes,
    until,
)

LONG = 10 * PATIENCE
KEY = "000102030405060708090a0b0c0d0e0f"


def encoded(name):
    return base64.urlsafe_b64encode(name.encode()).decode().rstrip("=")


class TicketTest(FakeCase):
    def test_spelling(self):
        client = self.client()
        locks = [client.semaphore("b", 8, 2), client.rwlock("a").read, "c"]
        with client.all(locks) as grant:
            ticket = grant.detach(LONG)
        self.assertRegex(ticket, r"^lockd2\.1\.2of8\.Yg\.s\.YQ\.x\.Yw\.[0-9a-f]{32}$")
        with client.resume(ticket) as grant:
            second = grant.hand_off(str, max_hold=LONG)
        self.assertEqual(second, ticket.replace("lockd2.1.", "lockd2.2."))
        with client.resume(second.replace(".2.", ".2147483647.")) as grant:
            self.assertRaisesRegex(lockd.Invalid, "stages", grant.hand_off, str, max_hold=LONG)

    def test_forms_that_queues_and_files_deliver(self):
        ticket = f"lockd1.w6l0w6kvPz8_Pj4-.{KEY}"
        for form in ticket, f" {ticket}\r\n", f"\ufeff{ticket}", f"\ufeff{ticket}\n".encode():
            lock = self.client().resume(form)
            self.assertEqual(repr(lock), "<ResumableLock 'été/???>>>'>")
            with self.assertRaises(lockd.HoldEnded) as raised:
                lock.acquire()
            self.assertNotIn(KEY, str(raised.exception))
            self.assertNotIsInstance(raised.exception, lockd.NotAcquired)

    def test_malformed(self):
        client = self.client()
        names = ["", "YQ==", "YR", "Y", "Pz8/", "Y Q", "AA", "_w", "é", "YWFh" * 172, "YQ.YQ"]
        keys = [KEY[1:], KEY + "0", KEY.upper()]
        tickets = [None, 5, "", b"\xff", KEY, f"lockd2.YQ.{KEY}", f"lockd1.{KEY}"]
        tickets += [f"lockd1.{name}.{KEY}" for name in names] + [f"lockd1.YQ.{k}" for k in keys]
        stages = ["", "0", "01", "+1", "-1", "2147483648", "\u0661", "9" * 5000]
        modes = ["", "X", "e", "0of1", "2of1", "01of2", "1of02", "1of4294967296", "of", "1of"]
        bodies = [f"{stage}.x.YQ" for stage in stages] + [f"1.{mode}.YQ" for mode in modes]
        bodies += [f"1.x.{name}" for name in names] + ["1", "1.x", "1.x.YQ.s.YQ", "1.x.YQ.x"]
        bodies.append("1" + "".join(f".x.{encoded(str(i))}" for i in range(65)))
        tickets += [f"lockd2.{body}.{KEY}" for body in bodies] + [f"lockd3.1.x.YQ.{KEY}"]
        for locks in ["export-17"], ["one", "two"]:
            with self.client().all(locks) as grant:
                ticket = grant.detach(LONG)
            tickets += [ticket[:size] for size in range(len(ticket))]
        for ticket in tickets:
            with self.subTest(ticket), self.assertRaises(lockd.Invalid) as raised:
                client.resume(ticket)
            self.assertRaises(lockd.Invalid, client.discard, ticket)
            text = "".join(traceback.format_exception(lockd.Invalid, raised.exception, None))
            self.assertNotIn(KEY[1:], text.lower())
        self.assertFalse(client._engine.is_running)


class Cases(TicketHelpers):
    def test_lock_is_never_free_in_between(self):
        sender, worker, rival = self.client(), self.client(), self.client().lock(self.name)
        with sender.lock(self.name) as grant:
            lost = grant.lost
            waiting = in_thread(lambda: rival.acquire() and rival.grant)
            self.until_lock_has(1, 1)
            ticket = grant.detach(max_hold=LONG)
            self.assertRaisesRegex(lockd.NotHeld, "was detached", grant.check)
            self.assertRaises(lockd.NotHeld, grant.detach, LONG)
            self.assertFalse(lost.wait())
            self.assertTrue(grant.release())
        sender.close()
        self.assertEqual([holder.why for holder in rival.holders()], ["detached for a worker"])
        with worker.resume(ticket, who="ann") as resumed:
            self.assertGreater(resumed.token, grant.token)
            self.assertIn("ann", [holder.who for holder in rival.holders()])
            resumed.store("half")
        self.assertGreater(waiting().token, resumed.token)

    def test_one_worker_at_a_time(self):
        ticket, client = self.ticket(), self.client()
        lock = client.resume(ticket)
        with lock:
            self.assertFalse(self.client().resume(ticket).acquire(timeout=LONG))
            with self.assertRaisesRegex(lockd.NotAcquired, "another worker"), lock(LONG):
                self.fail("it has re-entered")
        self.assert_freed(ticket)

    # fault:python-failed-block-frees-hold
    def test_failed_blocks_leave_the_hold(self):
        for error in KeyError, SystemExit, KeyboardInterrupt, GeneratorExit, asyncio.CancelledError:
            ticket = self.ticket()
            with self.assertRaises(error), self.client().resume(ticket) as grant:
                raise error
            self.assertFalse(grant.release())  # a second release frees nothing
            self.finish_work(ticket)

    def test_closed_generator_leaves_the_hold(self):
        def work():
            with self.client().resume(ticket):
                yield

        ticket = self.ticket()
        generator = work()
        next(generator)
        generator.close()
        self.finish_work(ticket)

    def test_lost_grants_leave_the_hold(self):
        ticket = self.ticket()
        with self.assertRaises(lockd.LockLost), self.client().resume(ticket) as grant:
            with outage(grant):
                pass
            grant.check()  # it is valid again, but the work had a gap
        lock = self.client().resume(ticket)
        until(lock.acquire)
        expire(lock.grant)
        self.assertRaises(lockd.LockLost, lock.grant.detach, LONG)
        self.assertRaises(lockd.LockLost, lock.release)
        self.finish_work(ticket)

    def test_close_leaves_the_hold_but_overtakes_no_release(self):
        ticket = self.ticket()
        with self.client() as client:
            lock = client.resume(ticket)
            self.assertTrue(lock.acquire())
        with self.client(background_release=True) as client, client.resume(ticket):
            pass
        self.assert_freed(ticket)

    def test_block_that_a_close_has_stopped_leaves_the_hold(self):
        ticket, client = self.ticket(), self.client()
        with self.assertRaises(lockd.Closed), client.resume(ticket) as grant:
            client.close()
            self.assertTrue(grant.lost)
        self.finish_work(ticket)

    def test_block_inside_a_lost_lock_leaves_the_hold(self):
        ticket, client = self.ticket(), self.client()
        outer = client.lock(f"{self.name}/outer")
        with self.assertRaises(lockd.LockLost), outer as enclosing, client.resume(ticket) as grant:
            enclosing._hold.revoke(lockd.LockLost("revoked"))
            self.assertTrue(grant.lost)
        self.finish_work(ticket)

    def test_each_stage_has_its_own_ticket(self):
        first = self.ticket()
        with self.client().resume(first) as grant:
            second = grant.detach(LONG)
        self.assertRaises(lockd.HoldEnded, self.client().resume(first).acquire)
        self.finish_work(second)

    def test_max_hold_and_revocation_end_the_ticket(self):
        self.assert_freed(self.ticket(max_hold=0.05))
        ticket = self.ticket()
        self.revoke()
        self.assert_freed(ticket)

    def test_release_by_handle_does_nothing_after_a_detach(self):
        for lock in self.client().lock(self.name), self.client().rlock(self.name):
            lock.acquire()
            ticket = lock.grant.detach(LONG)
            self.assertFalse(lock.owned())
            self.assertTrue(lock.release())
            self.assertFalse(lock.acquire(timeout=0))
            self.finish_work(ticket)

    def test_managers(self):
        manager, other = lockd.LockManager(self.client()), self.name + "2"
        with manager.hold([self.name, other]) as grants:
            ticket = grants[self.name].detach(LONG)
            grants[other].check()
        self.finish_work(ticket)
        manager.acquire_all([self.name])
        ticket = manager.grant(self.name).detach(LONG)
        manager.acquire_all([other])
        self.assertTrue(manager.release_all([self.name, other]))
        self.assertEqual([manager.stats[k] for k in ("held", "lost", "releases")], [0, 0, 4])
        manager.register_lock(self.name, self.client().resume(ticket))
        with self.assertRaises(KeyError), manager.hold([self.name]):
            raise KeyError
        self.finish_work(ticket)

    def test_decorated_function(self):
        lock = self.client().lock(self.name)
        self.finish_work(lock(lambda: lock.grant.detach(LONG))())

    def test_later_acquires_are_not_nested(self):
        client = self.client()
        with client.lock(self.name) as grant:
            ticket = grant.detach(LONG)
            self.assertFalse(client.lock(self.name).acquire(timeout=0))  # instead of Deadlock
            with client.resume(ticket) as resumed:
                resumed.check()
        self.assert_freed(ticket)

    def test_unsuitable_grants_stay_valid(self):
        client, name = self.client(), self.name
        for lock, advice in (
            (client.lock(name + "5", min_hold=LONG), "min_hold"),
            (client.election(name + "6", "ann"), "leader"),
        ):
            with lock as grant:
                self.assertRaisesRegex(lockd.Invalid, advice, grant.detach, LONG)
                grant.check()
        job = client.job(name + "7")(lambda: lockd.job_grant().detach(LONG))
        self.assertRaisesRegex(lockd.Invalid, "job", job)
        with client.rlock(name) as outer:
            with client.rlock(name) as inner:
                for grant in outer, inner:
                    self.assertRaisesRegex(lockd.Invalid, "re-entered", grant.detach, LONG)
            for max_hold in 0, -1, float("inf"), float("nan"):
                self.assertRaisesRegex(lockd.Invalid, "max_hold", outer.detach, max_hold)
            self.finish_work(outer.detach(LONG))

    def test_resume_never_turns_into_a_plain_acquire(self):
        client = self.client()
        lock = client.resume(self.ticket())
        self.assertRaises(lockd.Invalid, client.all, [lock])
        self.assertRaises(lockd.Invalid, lambda: client.job("job", lock=lock)(lambda: None)())
        self.assertRaises(TypeError, lock, lambda: None)

    def test_asyncio(self):
        client = self.client(kind=lockd.asyncio.Client)

        async def work(ticket, started):
            async with client.resume(ticket):
                started.set()
                await asyncio.Event().wait()

        async def main():
            async with client.lock(self.name) as grant:
                ticket = await grant.detach(max_hold=LONG)
            started = asyncio.Event()
            task = asyncio.create_task(work(ticket, started))
            await started.wait()
            self.assertFalse(await client.resume(ticket).acquire())
            task.cancel()
            await asyncio.wait([task])
            async with client.resume(ticket):
                pass
            return ticket

        self.assert_freed(asyncio.run(main()))

    def with_ticket_ready(self, end):
        """Calls `end` after a detach's response, before its task has had a turn."""
        client = self.client(kind=lockd.asyncio.Client)

        async def main():
            lock = client.lock(self.name)
            await lock.acquire()
            grant = lock.grant
            steps = grant._detach(LONG, None)
            with contextlib.suppress(StopIteration):
                next(steps)
                until(lambda: grant._hold.is_detached)
                await end(client, steps)
                self.assertRaises(lockd.LockLost, grant.check)
                return True
            self.revoke()  # the response was faster than this thread

        until(lambda: asyncio.run(main()))
        self.until_lock_has(0, 0)

    def test_cancellation_after_the_response(self):
        async def cancel(client, steps):
            await client.lock(self.name).is_locked()  # it must not settle the detach
            steps.close()

        self.with_ticket_ready(cancel)

    def test_close_after_the_response(self):
        async def close(client, steps):
            await client.close()
            self.assertRaises(lockd.Closed, next, steps)

        self.with_ticket_ready(close)

    def test_cancellation_at_each_turn(self):
        client = self.client(kind=lockd.asyncio.Client)

        async def send(tickets):
            async with client.lock(self.name) as grant:
                tickets.append(await grant.detach(LONG))

        async def cancel_after(turns):
            tickets = []
            task = asyncio.create_task(send(tickets))
            for _ in range(turns):
                await asyncio.sleep(0.0002)
            task.cancel()
            await asyncio.wait([task])
            return tickets

        turns = 0
        while not (tickets := asyncio.run(cancel_after(turns))):
            turns += 1 + turns // 10  # the next acquire would wait for anything that is left
        self.finish_work(*tickets)

    def test_release_races_with_a_detach(self):
        client = self.client()
        for _ in range(20):
            with client.lock(self.name) as grant:
                detaching = in_thread(grant.detach, LONG)
            with contextlib.suppress(lockd.NotHeld):
                self.finish_work(detaching())
        self.until_lock_has(0, 0)


class FakeTest(Cases, FakeCase):
    def test_max_hold_spares_a_worker(self):
        ticket = self.ticket()
        with self.client().resume(ticket) as grant:
            [holder] = self.cluster._dialer.node.table.holders(self.name)
            holder.ticket = dataclasses.replace(holder.ticket, deadline=0)
            self.assertFalse(self.client().resume(ticket).acquire())
            self.assertFalse(self.client().lock(self.name).acquire(timeout=0))
            ticket = grant.detach(LONG)
        self.finish_work(ticket)

    def test_block_cannot_succeed_after_an_unknown_outcome(self):
        node = self.cluster._dialer.node
        handle, wait_for, executed = node.handle, lockd._core.calls.wait_for, []

        def drop_response(session, line):
            if line["op"] == "detach":
                executed.append(node._execute(session, line))
            else:
                handle(session, line)

        def wait_once_executed(*args):
            until(lambda: executed)  # a detach that times out unsent has a known outcome
            return wait_for(*args)

        node.handle = drop_response
        with (
            self.assertRaisesRegex(lockd.LockLost, "did not return a ticket"),
            self.client().lock(self.name) as grant,
        ):
            with mock.patch.object(lockd._core.calls, "wait_for", wait_once_executed):
                self.assertRaises(lockd.Unavailable, grant.detach, LONG, timeout=0.05)
            self.assertTrue(grant.lost)
            self.until_lock_has(0, 0)


class NodeTest(Cases, Case):
    def test_exit_and_fork(self):
        program = self.program("""
            with client.lock(name) as grant:
                if os.fork() == 0:
                    try:
                        grant.detach(600)
                    except lockd.LockLost:
                        os._exit(0)
                assert os.wait()[1] == 0
                ticket = grant.detach(1200)
            print(ticket)
            with client.resume(ticket) as grant:
                if os.fork() == 0:
                    sys.exit()  # leaves the block, and runs the exit handlers
                os.wait()
                grant.store("the parent still has it")
                sys.exit()
        """)
        ticket = self.finish(program).strip()
        self.finish(self.program(f"assert client.resume({ticket!r}).acquire()"), "")
        program = self.program(f"""
            client = lockd.Client(ttl={PATIENCE}, timeout={PATIENCE}, background_release=True)
            with client.resume({ticket!r}):
                pass
        """)
        self.finish(program, "")
        self.assert_freed(ticket)

    def test_outage_in_which_nothing_is_sent_keeps_the_grant(self):
        address = free_address()
        [node] = start_nodes([address])
        client = self.client([address])
        lock = client.lock(self.name)
        lock.acquire()
        node.kill()
        node.wait()
        until(lambda: client._engine._connector.connection is None)
        with mock.patch("lockd._core.grant.SLEEP_MAX", PATIENCE):
            self.assertRaises(lockd.Unavailable, lock.grant.detach, LONG, timeout=0.05)
        lock.grant.check()

    def test_dropped_client_returns_its_ticket(self):
        lock = lockd.Client([self.address], ttl=PATIENCE, timeout=PATIENCE).lock(self.name)
        lock.acquire()
        grant = lock.grant
        del lock
        self.finish_work(grant.detach(LONG))
