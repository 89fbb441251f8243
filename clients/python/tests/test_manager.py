"""What only Python's manager does: it takes any `BaseLock`, each with its own request."""

import asyncio
import itertools
import json
import sys
import time
from math import inf
from unittest import mock

from world import PATIENCE, Case, FakeCase, expire, in_thread, lockd, outage, until


class Own(lockd.BaseLock):
    """A user's lock, which calls a function in each acquire and release."""

    def __init__(self, on_acquire=lambda timeout: True, on_release=lambda: None):
        self.on_acquire = on_acquire
        self.on_release = on_release
        self.is_held = False

    def acquire(self, timeout=None):
        self.is_held = self.on_acquire(timeout)
        return self.is_held

    def release(self):
        self.is_held = False
        self.on_release()

    def is_locked(self):
        return self.is_held


class AsyncOwn(asyncio.Lock, lockd.asyncio.BaseLock):
    async def acquire(self, timeout=None):
        return await super().acquire()

    async def release(self):
        await asyncio.sleep(0)
        super().release()

    async def is_locked(self):
        return self.locked()


def manage(kind=lockd.LockManager, **locks):
    manager = kind()
    for name, lock in locks.items():
        manager.register_lock(name, lock)
    return manager


def counts(manager):
    return {name: count for name, count in manager.stats.items() if count}


class Wire:
    """Records a connected client's requests, and holds back the steps in `blocked`."""

    def __init__(self, client, *blocked):
        self.engine = client._engine
        self.window = self.engine._session.window
        self.blocked = blocked
        self.steps = []  # such as "try a", "wait a" or "undo a"
        self.round_trips = 0
        self.requests = {}  # the latest for each step
        self._send = self.window._send
        self.window._send = self._record

    def _record(self, request, *batch):
        pending = [r for r in self.window.unanswered.values() if r.op != "renew"]
        written = len(self.window.output)
        self._send(request, *batch)
        if request.op == "acquire":
            verb = "wait" if json.loads(request.line)["wait_ms"] else "try"
            step = f"{verb} {request.spec.name[-1]}"
        elif request.op == "release":
            step = f"undo {request.hold.spec.name[-1]}"
        elif request.op == "abandon":
            step = f"undo {request.target.spec.name[-1]}"
        else:
            return
        if step in self.blocked:
            del self.window.output[written:]
        self.round_trips += not pending
        self.requests[step] = request
        self.steps.append(step)

    def unblock(self):
        self.blocked = ()
        self.engine._post(self.window.open)  # it resends what has no response


async def soon(condition):
    await asyncio.to_thread(until, condition)


class ManagerTests:
    def test_order_is_the_clusters_with_own_locks_last(self):
        calls = []
        client = self.client(on_report=lambda report: calls.append(report.names[0][-1]))
        own = Own(lambda timeout: calls.append(timeout < PATIENCE) or True)
        manager = manage(a=own, b=client.lock(self.name + "2"), c=client.rlock(self.name + "1"))
        self.assertTrue(manager.acquire_all(["a", "b", "c"], PATIENCE))
        self.assertEqual(calls, ["1", "2", True])
        self.assertRaises(lockd.Invalid, manager.grant, "a")
        self.assertEqual(counts(manager), {"held": 3, "acquisitions": 3})

    def test_registered_lock_remains_an_ordinary_one(self):
        first = self.client().lock(self.name + "1", max_hold=60)
        second = self.client().rlock(self.name + "2")
        manager = manage(a=first, b=second)
        with second:
            manager.acquire_all(["a", "b"])
            self.assertGreater(manager.grant("b").check(), 60)
            self.assertTrue(first.extend(90))
            first.release()
            self.assertRaises(lockd.NotHeld, manager.release_all, ["a", "b"])
            self.assertRaises(lockd.NotHeld, in_thread(manager.release_all, ["b"]))
            in_thread(manager.release_all)()
            manager.release_all(["b"])
            self.assertTrue(second.owned())
        self.assertEqual(counts(manager), {"acquisitions": 2, "releases": 2})

    def test_failure_leaves_nothing_not_even_a_min_hold(self):
        def interrupt(_):
            raise KeyboardInterrupt

        own = Own()
        rate = self.client().lock(self.name, min_hold=3600)
        manager = manage(a=rate, b=own, busy=Own(lambda _: False), broken=Own(interrupt))
        self.assertFalse(manager.acquire_all(["a", "b", "busy"], 0))
        self.assertRaises(KeyboardInterrupt, manager.acquire_all, ["a", "b", "broken"], PATIENCE)
        self.until_lock_has(holders=0, waiters=0)
        self.assertFalse(own.is_held or rate.owned())
        self.assertEqual(counts(manager), {"timeouts": 3, "failures": 3})

    def test_free_locks_do_not_prolong_the_timeout(self):
        clock = mock.Mock(return_value=0)
        slow = Own(lambda _: clock.configure_mock(return_value=10) or True)
        with mock.patch("lockd._core.manager.now", clock):
            self.assertRaises(lockd.Unavailable, manage(a=slow, b=Own()).acquire_all, ["a", "b"], 5)
        self.assertFalse(slow.is_held)

    def test_rollback_spares_a_reentered_hold(self):
        lock = self.client().rlock(self.name, min_hold=3600)
        with lock as grant:
            self.assertFalse(manage(a=lock, b=Own(lambda _: False)).acquire_all(["a", "b"]))
            grant.check()
        self.assertTrue(lock.is_locked())

    # fault:python-manager-returns-lost-lock
    def test_lock_that_is_lost_on_the_way_fails_the_call(self):
        lock = self.client().lock(self.name)
        own = Own(lambda _: expire(lock.grant) or True)
        self.assertRaises(lockd.LockLost, manage(a=lock, b=own).acquire_all, ["a", "b"])
        self.assertFalse(own.is_held or lock.is_locked())

    def test_statistics_count_each_loss_once(self):
        manager = lockd.LockManager(self.client())
        names = [self.name + suffix for suffix in "123"]
        manager.acquire_all(names)
        first, second, third = map(manager.grant, names)
        expire(first)
        expire(second)
        third.check()
        self.assertEqual(counts(manager), {"held": 1, "acquisitions": 3, "lost": 2})
        self.assertRaises(lockd.LockLost, manager.release_all)
        self.assertEqual(counts(manager), {"acquisitions": 3, "releases": 1, "lost": 2})

    def test_statistics_across_an_outage(self):
        manager = lockd.LockManager(self.client())
        names = [self.name + suffix for suffix in "123"]
        manager.acquire_all(names)
        with outage(*map(manager.grant, names)):
            self.assertEqual(counts(manager), {"held": 3, "acquisitions": 3})
            self.assertIs(manager.release_all(names[:2]), True)
        self.assertIs(manager.release_all(), True)
        self.assertEqual(counts(manager), {"acquisitions": 3, "releases": 1, "lost": 2})

    def test_max_holds_start_over_after_the_wait(self):
        def wait(_):
            ends.extend(lock.grant._hold.until_ms for lock in (new, entered))
            time.sleep(0.1)
            return True

        ends = []
        new = self.client().lock(self.name + "1", max_hold=3600)
        entered = self.client().rlock(self.name + "2", max_hold=3600)
        with entered:
            manager = manage(a=new, b=entered, c=Own(wait))
            manager.acquire_all(["a", "b", "c"])
            self.assertGreaterEqual(new.grant._hold.until_ms, ends[0] + 90)
            self.assertEqual(entered.grant._hold.until_ms, ends[1])
            manager.release_all()

    def test_failed_release_does_not_keep_the_other_locks(self):
        locks = {"a": self.client().lock(self.name), "b": Own(), "c": Own(on_release=lambda: 1 / 0)}
        manager = manage(**locks)
        manager.acquire_all(locks)
        self.assertRaises(ZeroDivisionError, manager.release_all)
        self.assertFalse(any(lock.is_locked() for lock in locks.values()))

    def test_makes_way_for_a_set_that_it_cannot_pass(self):
        a, b, c = (self.name + suffix for suffix in "abc")
        rivals = []

        def intervene(report):
            if report.names == (a,) and len(rivals) < 2:
                rivals.append(in_thread(self.client().all([a, b])(lambda: True)))
                self.until_lock_has(holders=1, waiters=1, name=a)

        client = self.client(on_report=intervene)
        # With its own timeout, the first lock is not tried together with the rest.
        manager = manage(one=client.lock(a)(PATIENCE), rest=client.all([b, c]))
        self.assertTrue(manager.acquire_all(["one", "rest"]))
        self.assertEqual([rival() for rival in rivals], [True, True])
        manager.release_all(["one"])
        self.assertRaises(lockd.Deadlock, manager.acquire_all, ["one", "rest"])

    def test_invalid_calls_count_as_nothing(self):
        both = self.client().rwlock(self.name)
        manager = manage(read=both.read, write=both.write)
        for names in [], "read", ["other"], ["read", "read"], ["read", "write"]:
            self.assertRaises(lockd.Invalid, manager.acquire_all, names)
        self.assertRaises(lockd.Invalid, manager.register_lock, "read", both.write)
        self.assertRaises(TypeError, manager.register_lock, "both", both)
        self.assertRaises(TypeError, manage, lockd.asyncio.LockManager, a=both.read)
        self.assertEqual(counts(manager), {})

    def test_cancellation_rolls_back_own_locks(self):
        async def main():
            lock = self.client(kind=lockd.asyncio.Client).lock(self.name)
            free, busy = AsyncOwn(), AsyncOwn()
            manager = manage(lockd.asyncio.LockManager, a=lock, b=free, c=busy)
            await manager.acquire_all(["c"])
            task = asyncio.ensure_future(manager.acquire_all(["a", "b", "c"]))
            while not free.locked():
                await asyncio.sleep(0.01)
            task.cancel()
            await asyncio.wait([task])
            self.assertEqual([free.locked(), busy.locked()], [False, True])
            await asyncio.shield(manager.release_all())
            self.assertFalse(busy.locked())

        asyncio.run(main())
        self.until_lock_has(holders=0, waiters=0)


class TryTests:
    """The manager first tries its locks together."""

    def names(self, suffixes):
        return [self.name + suffix for suffix in suffixes]

    def rival(self, suffix):
        lock = self.client().lock(self.name + suffix)
        lock.acquire()
        return lock.grant

    def connected(self, *blocked, **options):
        client = self.client(**options)
        client.lock(self.name + "z")(lambda: None)()
        return client, Wire(client, *blocked)

    async def start(self, suffixes, *blocked):
        """Starts a task that acquires these locks, and returns it and its client's wire."""
        client = self.client(kind=lockd.asyncio.Client)
        self.probe = client.lock(self.name + "z")
        async with self.probe:
            pass
        wire = Wire(client, *blocked)
        self.addCleanup(wire.unblock)  # or a failed test would wait in close
        manager = lockd.asyncio.LockManager(client)
        return asyncio.ensure_future(manager.acquire_all(self.names(suffixes))), wire

    async def assert_stops_at(self, wire, *steps):
        await soon(lambda: len(wire.steps) >= len(steps))
        for _ in range(2):  # the task gets its responses, and its next requests are sent
            await self.probe.is_locked()
        self.assertEqual(wire.steps, list(steps))

    def test_free_locks_take_one_round_trip(self):
        reports = []
        client, wire = self.connected(on_report=reports.append)
        a, b, c, d, e = self.names("abcde")
        locks = {
            "a": client.lock(a, max_hold=3600),
            "b": client.rwlock(b).read,
            "c": client.semaphore(c, 2),
            "de": client.all([d, e]),
        }
        manager = manage(**locks)
        with mock.patch("lockd._core.manager._HOLD_AGE_MAX", PATIENCE):
            self.assertTrue(manager.acquire_all(locks))
        self.assertEqual((wire.steps, wire.round_trips), (["try a", "try b", "try c", "try e"], 1))
        self.assertEqual([report.outcome for report in reports[1:]], ["acquired"] * 4)
        manager.release_all(["b"])
        self.assertEqual([lock.owned() for lock in locks.values()], [True, False, True, True])

    def test_some_locks_are_not_tried_ahead_of_their_turn(self):
        for i, (special, steps) in enumerate(
            [
                (lambda client, name: client.lock(name, min_hold=3600), ["wait c"]),
                (lambda client, name: client.lock(name)(PATIENCE), ["wait c"]),
                (lambda client, name: client.election(name, "me"), ["wait c"]),
                (lambda client, name: client.rlock(name), ["wait c"]),
                (lambda _, name: self.client().lock(name), []),
            ]
        ):
            client, wire = self.connected()
            a, b, c, d = (f"{self.name}{i}{suffix}" for suffix in "abcd")
            manager = lockd.LockManager(client)
            manager.register_lock(c, special(client, c))
            self.assertTrue(manager.acquire_all([a, b, c, d]))
            self.assertEqual(wire.steps, ["try a", "try b", *steps, "wait d"])

    def test_short_call_stops_at_the_first_busy_lock(self):
        self.rival("a")
        client, wire = self.connected()
        for timeout in 0, 0.01:
            self.assertFalse(lockd.LockManager(client).acquire_all(self.names("ab"), timeout))
        self.assertEqual(wire.steps, ["try a", "wait a"])

    def test_later_lock_is_released_while_the_event_loop_is_blocked(self):
        async def main():
            rival.acquire_all(self.names("a"))
            task, wire = await self.start("ab", "try a")
            await soon(lambda: "try b" in wire.steps and wire.requests["try b"].hold)
            wire.unblock()
            self.assertTrue(rival.acquire_all(self.names("b"), PATIENCE))
            rival.release_all()
            self.assertTrue(await task)

        rival = lockd.LockManager(self.client())
        asyncio.run(main())

    # fault:python-manager-waits-with-later-lock
    def test_no_later_lock_is_held_during_a_wait(self):
        async def main():
            task, wire = await self.start("abc", "undo c")
            await self.assert_stops_at(wire, "try a", "try b", "try c", "undo c")
            wire.unblock()
            await soon(lambda: wire.steps[-1] == "wait b")
            for suffix, holders, waiters in ("a", 1, 0), ("b", 1, 1), ("c", 0, 0):
                self.until_lock_has(holders, waiters, self.name + suffix)
            busy.release()
            self.assertTrue(await task)
            self.assertEqual(wire.steps[4:], ["wait b", "wait c"])

        busy = self.rival("b")
        asyncio.run(main())

    def test_wait_follows_the_undoing_of_an_unanswered_try(self):
        async def main():
            task, wire = await self.start("ab", "try b", "undo b")
            await self.assert_stops_at(wire, "try a", "try b", "undo b")
            wire.unblock()
            busy.release()
            self.assertTrue(await task)

        busy = self.rival("a")
        asyncio.run(main())

    def test_try_that_is_lost_is_released_and_repeated(self):
        async def main():
            task, wire = await self.start("abc", "try b", "undo a")
            await soon(lambda: len(wire.steps) == 3 and wire.requests["try c"].done)
            await soon(lambda: wire.requests["try a"].done)
            expire(mock.Mock(_hold=wire.requests["try a"].hold, _engine=wire.engine))
            await soon(lambda: len(wire.steps) == 6)
            self.assertCountEqual(wire.steps[3:], ["undo a", "undo b", "undo c"])
            await self.assert_stops_at(wire, *wire.steps)
            wire.unblock()
            self.assertTrue(await task)
            self.assertEqual(wire.steps[6:], ["wait a", "wait b", "wait c"])

        asyncio.run(main())

    def test_tries_without_a_response_end_with_the_timeout(self):
        reports = []
        client, wire = self.connected("try a", on_report=reports.append)
        manager = lockd.LockManager(client)
        with mock.patch.multiple("lockd._core.manager", _OVERRUN_MAX=0, _TRIES_WAIT_MIN=-inf):
            self.assertRaises(lockd.Unavailable, manager.acquire_all, self.names("ab"), 0.05)
        self.assertEqual([report.outcome for report in reports[1:]], ["failed"])
        until(lambda: "undo a" in wire.steps)
        self.until_lock_has(holders=0, waiters=0, name=self.name + "b")

    def test_enclosing_lock_is_still_watched_and_declared(self):
        client, wire = self.connected("try d")
        manager = lockd.LockManager(client)
        with self.assertRaises(lockd.LockLost), client.lock(self.name + "b"):
            self.assertRaises(lockd.Deadlock, manager.acquire_all, self.names("abc"))
            in_thread(lambda: until(lambda: "try d" in wire.steps) and self.revoke(self.name + "b"))
            self.assertRaises(lockd.LockLost, manager.acquire_all, self.names("cd"))
        for name in self.names("abcd"):
            self.until_lock_has(holders=0, waiters=0, name=name)

    def test_cancellation_undoes_the_tries(self):
        async def main(blocked):
            task, wire = await self.start("abc", blocked)
            await soon(lambda: blocked in wire.steps)
            task.cancel()
            await asyncio.wait([task])
            wire.unblock()
            await self.probe.is_locked()
            for name in self.names("ac"):
                self.until_lock_has(holders=0, waiters=0, name=name)

        self.rival("b")
        for blocked in "try a", "try c", "undo c":
            asyncio.run(main(blocked))

    def test_tries_for_a_closed_loop_are_undone(self):
        loop = asyncio.new_event_loop()
        loop.set_exception_handler(lambda *_: None)  # the task is destroyed while it is pending
        self.task, wire = loop.run_until_complete(self.start("ab", "try b"))
        loop.run_until_complete(soon(lambda: "try b" in wire.steps))
        loop.close()
        wire.unblock()
        until(lambda: "undo b" in wire.steps)
        for name in self.names("ab"):
            self.until_lock_has(holders=0, waiters=0, name=name)

    def test_interrupt_at_any_line_leaves_no_lock(self):
        def trace(frame, event, _):
            nonlocal left
            if frame.f_code.co_name not in ("_take_free", "call"):
                return None
            left -= event == "line"
            if left == 0:
                raise KeyboardInterrupt
            return trace

        self.rival("c")
        client = self.client()
        manager = lockd.LockManager(client)
        for line in itertools.count(1):
            left = line
            tracer = sys.gettrace()
            sys.settrace(trace)
            try:
                with mock.patch.multiple(
                    "lockd._core.manager", _OVERRUN_MAX=PATIENCE, _TRIES_WAIT_MIN=-inf
                ):
                    self.assertFalse(manager.acquire_all(self.names("abcd"), 0.001))
                break
            except KeyboardInterrupt:
                pass
            finally:
                sys.settrace(tracer)
            with client.all(self.names("abd"))(PATIENCE):
                pass
        self.assertGreater(line, 20)


class NodeTest(ManagerTests, TryTests, Case):
    pass


class FakeTest(ManagerTests, TryTests, FakeCase):
    pass
