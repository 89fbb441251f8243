"""The synchronous API, on a node and on the fake. The conformance suite tests the protocol."""

import os
import pickle
import threading
import time

from world import PATIENCE, Case, FakeCase, in_thread, lockd, until


class LockTests:
    def test_acquire_and_release(self):
        lock = self.client().lock(self.name)
        other = self.client().lock(self.name)
        self.assertFalse(lock.is_locked())
        self.assertRaises(lockd.NotHeld, lock.release)

        self.assertIs(lock.acquire(timeout=PATIENCE), True)
        self.assertTrue(lock.is_locked() and lock.owned())
        self.assertTrue(other.is_locked() and not other.owned())
        self.assertIs(other.acquire(timeout=0), False)
        self.assertIs(other.acquire(timeout=0.01), False)
        self.assertIs(other.acquire(blocking=False), False)
        self.assertIs(lock.extend(5), True)

        grant = lock.grant
        lock.release()
        self.assertFalse(lock.is_locked() or lock.owned() or grant.lost)
        self.assertFalse(grant.lost.wait())
        self.assertRaises(lockd.NotHeld, grant.check)
        self.assertRaises(lockd.NotHeld, lock.release)
        grant.release()
        with other as later:
            self.assertGreater(later.token, grant.token)

    def test_threads_share_a_handle(self):
        lock = self.client().lock(self.name)
        inside = threading.Lock()
        tokens = []

        def work():
            for _ in range(20):
                with lock as grant:
                    self.assertTrue(inside.acquire(blocking=False))
                    self.assertIs(lock.grant, grant)
                    tokens.append(grant.token)
                    inside.release()

        for join in [in_thread(work) for _ in range(8)]:
            join()
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_lost_holder_does_not_release_its_successor(self):
        lock = self.client().lock(self.name)
        lock.acquire()
        self.revoke()
        self.assertTrue(lock.grant.lost.wait(PATIENCE))
        self.assertTrue(in_thread(lock.acquire)())
        self.assertRaisesRegex(lockd.LockLost, "operator", lock.grant.check)
        self.assertRaisesRegex(lockd.LockLost, "operator", lock.release)
        self.assertRaises(lockd.NotHeld, lock.release)
        self.assertTrue(lock.is_locked())

    def test_loss_does_not_hide_an_exception(self):
        lock = self.client().lock(self.name)
        with self.assertRaises(lockd.LockLost), lock:
            self.revoke()
        with self.assertLogs("lockd", "WARNING"), self.assertRaises(KeyError), lock:
            self.revoke()
            raise KeyError

    def test_holders(self):
        client = self.client()
        slots = client.semaphore(self.name, 5, permits=2, who="anna", why="export")
        both = client.rwlock(self.name + "/rw")
        self.assertEqual((slots.limit, slots.permits, slots.holders()), (5, 2, []))
        with slots as first, both.read as second:
            holders = self.client().all([self.name, both.read.name]).holders()
            self.assertEqual([holder.token for holder in both.holders()], [second.token])
        self.assertEqual(
            [(h.name, h.mode, h.permits, h.token, h.who, h.why) for h in holders],
            [
                (self.name, "permits", 2, first.token, "anna", "export"),
                (both.read.name, "shared", 0, second.token, "", ""),
            ],
        )
        self.assertIn(f"/{os.getpid()}/", holders[0].label)

    def test_mutex_lists_all_holders_of_its_name(self):
        first, second = self.client().rwlock(self.name), self.client().rwlock(self.name)
        with first.read, second.read:
            self.assertEqual(len(self.client().lock(self.name).holders()), 2)

    def test_name_that_a_waiter_blocks_is_locked(self):
        client = self.client()
        with client.lock(self.name):
            waiter = in_thread(client.all([self.name, self.name + "2"]).acquire)
            self.until_lock_has(holders=1, waiters=1)
            self.assertTrue(client.lock(self.name + "2").is_locked())
        self.assertTrue(waiter())

    def test_election(self):
        client = self.client()
        anna = client.election(self.name, "anna")
        ben = client.election(self.name, "ben")
        self.assertIsNone(ben.leader())
        self.assertTrue(anna.campaign())
        with self.assertRaisesRegex(lockd.Invalid, "already leads"):
            client.election(self.name, "anna").campaign()
        elected = in_thread(ben.campaign)
        self.assertEqual(ben.leader(), "anna")
        self.assertTrue(in_thread(anna.is_leader)())
        self.assertFalse(ben.is_leader())
        anna.resign()
        self.assertTrue(elected())
        self.assertEqual(anna.leader(), "ben")
        self.assertFalse(anna.is_leader())

    def test_equal_notes_still_exclude(self):
        lock = self.client().lock(self.name, who="anna", why="release 4.2")
        with lock:
            self.assertFalse(in_thread(lock.acquire, 0)())

    def test_wanted(self):
        lock = self.client().lock(self.name)
        with lock as grant:
            self.assertFalse(grant.wanted.wait(0.01))
            self.assertFalse(in_thread(lock.acquire, 0)())  # a try does not count
            self.assertFalse(grant.wanted)
            waiter = in_thread(lock.acquire)
            self.assertTrue(grant.wanted.wait(PATIENCE) and grant.wanted)
        self.assertTrue(waiter())

    def test_semaphore_asks_only_for_what_it_needs(self):
        locks = [self.client().semaphore(self.name, 2) for _ in range(4)]
        with locks[0] as first, locks[1] as second:
            wanted = [first.wanted, second.wanted]
            waiters = [in_thread(locks[2].acquire)]
            until(lambda: any(wanted))
            self.assertFalse(all(event.wait(0.05) for event in wanted))
            waiters.append(in_thread(locks[3].acquire))
            until(lambda: all(wanted))
        self.assertTrue(all(waiter() for waiter in waiters))

    def test_stored_value(self):
        client = self.client()
        lock = client.lock(self.name)
        self.assertIsNone(lock.load())
        with lock as grant:
            grant.store(b"\xff\0")
            self.assertEqual(lock.load().value, b"\xff\0")
            grant.store("page 18")
            self.assertRaises(lockd.Invalid, grant.store, "x" * 4097)
            self.assertRaises(TypeError, grant.store, 18)
        self.assertRaises(lockd.NotHeld, grant.store, "page 19")
        self.assertEqual((lock.load().text, lock.load().token), ("page 18", grant.token))
        with client.rwlock(self.name).read as reader:
            self.assertRaises(lockd.Invalid, reader.store, "page 19")
            self.assertRaises(lockd.Invalid, reader.store, "page 20")
        with client.all([self.name + "2", self.name]) as both:
            self.assertRaises(lockd.Invalid, both.store, "")
            both.store("", name=self.name)
        self.assertIsNone(lock.load())

    def test_hook_reports_each_acquire(self):
        events = []
        lock = self.client(on_report=events.append).lock(self.name)
        start = time.monotonic()
        with lock:
            in_thread(lock.acquire, 0)()
            in_thread(lock.acquire, 0.05)()
            self.assertRaises(lockd.Deadlock, lock.acquire)
        self.assertEqual(
            [(event.outcome, event.queued) for event in events],
            [
                ("acquired", False),
                ("not_acquired", False),
                ("not_acquired", True),
                ("failed", False),
            ],
        )
        self.assertEqual(events[0].names, (self.name,))
        self.assertTrue(0.04 < events[2].wait <= time.monotonic() - start)

    def test_failing_hook_does_not_affect_the_acquire(self):
        lock = self.client(on_report=lambda event: 1 / 0).lock(self.name)
        with self.assertLogs("lockd", "ERROR"), lock as grant:
            grant.check()
        self.assertFalse(lock.is_locked())

    def test_grant_that_is_lost_during_the_hook_is_not_delivered(self):
        def outlast_grant(_):
            self.revoke()
            lock.grant.lost.wait()

        lock = self.client(on_report=outlast_grant).lock(self.name)
        with self.assertRaises(lockd.LockLost), lock:
            self.fail("the block has started without the lock")

    def test_pickling_names_the_remedy(self):
        client = self.client()
        with client.lock(self.name) as grant:
            for value in client, client.lock("a"), client.rwlock("a"), grant:
                self.assertRaisesRegex(TypeError, "workers import", pickle.dumps, value)

    def test_bad_arguments_harm_no_grant(self):
        client = self.client()
        lock = client.lock("a")
        with client.lock(self.name) as grant:
            for action in (
                lambda: client.lock(""),
                lambda: client.lock("é" * 257),
                lambda: client.lock("\ud800"),
                lambda: client.lock("a", max_hold=0),
                lambda: client.lock("a", max_hold=20, min_hold=30),
                lambda: client.lock("a", why="\ud800"),
                lambda: client.semaphore("a", 3, permits=4),
                lambda: client.all(map(str, range(65))),
                lambda: client.all("abc"),
                lambda: client.all(["a", client.lock("b", max_hold=20)], max_hold=30),
                lambda: client.all([self.client().lock("b")]),
                lambda: client.all([lock(timeout=5)]),
                lambda: client.election("a", ""),
                lambda: client.lock("a\0").acquire(),
                lambda: client.all(["a", "a"]).acquire(),
                lambda: lock.acquire(-1),
                lambda: lock.acquire(False),
                lambda: lock.acquire(float("nan")),
                lambda: lock.acquire(5, blocking=False),
                lambda: grant.extend(float("inf")),
            ):
                self.assertRaises(lockd.Invalid, action)
            self.assertRaises(TypeError, client.lock, b"a")
            self.assertRaises(TypeError, client.semaphore, "a", 2.5)
            self.assertRaisesRegex(lockd.Invalid, "4294967295", client.semaphore, "a", 2**32)

    def test_timeout_of_a_handle_is_never_dropped(self):
        self.client().lock(self.name).acquire()
        lock = self.client().lock(self.name)
        self.assertRaises(TypeError, lock, 0, timeout=5)
        self.assertFalse(lock(timeout=0).acquire())
        self.assertRaises(lockd.NotAcquired, lock(timeout=0)().__enter__)
        self.assertRaises(lockd.NotAcquired, lock(self.fail, timeout=0))

    def test_close(self):
        with self.client() as client:
            lock = client.lock(self.name)
            lock.acquire()
            waiter = in_thread(client.lock(self.name).acquire)
            self.until_lock_has(holders=1, waiters=1)
        self.assertFalse(self.client().lock(self.name).is_locked())
        self.assertRaises(lockd.Closed, waiter)
        self.assertRaises(lockd.Closed, lock.grant.check)
        lock.release()
        with self.assertRaises(lockd.Closed) as caught:
            lock.acquire()
        self.assertNotIsInstance(caught.exception, lockd.Unavailable)  # which callers retry
        client.close()
        self.assertFalse(client._engine.is_running)

    def test_close_leaves_no_min_hold_for_a_waiter(self):
        client = self.client()
        client.lock(self.name).acquire()
        waiter = in_thread(client.lock(self.name, min_hold=3600).acquire)
        self.until_lock_has(holders=1, waiters=1)
        client.close()
        self.assertRaises(lockd.Closed, waiter)
        self.assertFalse(self.client().lock(self.name).is_locked())


class NodeTest(LockTests, Case):
    def test_listings_show_the_note(self):
        with self.client().lock(self.name, who="anna", why="release 4.2"):
            [holder] = self.http(self.name)["holders"]
        self.assertEqual((holder["who"], holder["why"]), ("anna", "release 4.2"))


class FakeTest(LockTests, FakeCase):
    def test_loss_is_visible_immediately(self):
        lock = self.client().lock(self.name)
        for _ in range(50):
            lock.acquire()
            self.assertEqual(self.cluster.revoke(self.name), 1)
            self.assertFalse(lock.owned())
