"""What only Python's manager does: it takes any `BaseLock`, one at a time."""

import asyncio
import time
from unittest import mock

from world import PATIENCE, Case, FakeCase, expire, in_thread, lockd, outage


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
        manager = manage(one=client.lock(a), rest=client.all([b, c]))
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


class NodeTest(ManagerTests, Case):
    pass


class FakeTest(ManagerTests, FakeCase):
    pass
