"""The synchronous API. The conformance suite tests the protocol beneath it."""
import threading

from world import PATIENCE, Case, in_thread, lockd, until


class LockTest(Case):
    def test_contract(self):
        lock, other = self.client().lock(self.name), self.client().lock(self.name)
        self.assertFalse(lock.is_locked())
        self.assertRaises(lockd.NotHeld, lock.release)
        self.assertIs(lock.acquire(timeout=PATIENCE), True)
        self.assertEqual([lock.is_locked(), lock.owned(), other.is_locked(), other.owned()], [True, True, True, False])
        self.assertIs(other.acquire(timeout=0), False)
        self.assertGreater(lock.extend(5), 0)
        grant = lock.grant
        self.assertIs(lock.release(), True)
        self.assertEqual([lock.is_locked(), lock.owned(), bool(grant.lost)], [False, False, False])
        self.assertRaises(lockd.NotHeld, grant.check)
        self.assertRaises(lockd.NotHeld, lock.release)
        with other as later:
            self.assertGreater(later.token, grant.token)

    def test_with(self):
        lock = self.client().lock(self.name)
        with self.assertRaises(KeyError), lock:
            with self.assertRaises(lockd.NotAcquired), self.client().lock(self.name)(timeout=0):
                self.fail("two holders")
            raise KeyError
        self.assertFalse(lock.is_locked())

    def test_release_inside_with_spares_the_next_holder(self):
        lock = self.client().lock(self.name)
        with lock as grant:
            grant.release()
            self.assertTrue(in_thread(lock.acquire)())
        self.assertTrue(lock.is_locked())
        lock.release()  # on another thread than the acquire

    def test_block_can_end_on_another_thread(self):
        lock = self.client().lock(self.name)
        in_thread(lock.__enter__)()  # as a web framework runs a dependency
        lock.__exit__(None, None, None)
        self.assertFalse(lock.is_locked())

    def test_threads_share_a_handle(self):
        lock, tokens, inside = self.client().lock(self.name), [], threading.Lock()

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
        grant = lock.grant
        self.http(self.name, "/force-release")
        self.assertTrue(grant.lost.wait(PATIENCE) and grant.lost)
        self.assertTrue(in_thread(lock.acquire)())
        for action in grant.check, lambda: lock.extend(PATIENCE), lock.release:
            self.assertRaisesRegex(lockd.LockLost, "operator", action)
        self.assertTrue(lock.is_locked())

    def test_loss_does_not_hide_an_exception(self):
        lock = self.client().lock(self.name)
        for raised, expected in (None, lockd.LockLost), (KeyError, KeyError):
            with self.assertRaises(expected), lock as grant:
                self.http(self.name, "/force-release")
                grant.lost.wait(PATIENCE)
                if raised:
                    raise raised

    def test_extend(self):
        with self.client().lock(self.name, max_hold=60) as grant:
            self.assertLess(grant.check(), 60)
            self.assertGreater(grant.extend(3600), 60)

    def test_nested_blocks_detect_a_deadlock(self):
        client = self.client()
        with client.lock(self.name):
            self.assertRaises(lockd.Deadlock, client.lock(self.name).acquire)
            self.assertFalse(client.lock(self.name).acquire(timeout=0))
            waiter = in_thread(client.lock(self.name).acquire)  # another thread just waits
            self.until_lock_has(holders=1, waiters=1)
        self.assertTrue(waiter())

    def test_rwlock(self):
        both = self.client().rwlock(self.name)
        with both.read, both.read:
            self.assertFalse(both.write.acquire(timeout=0))
        with both.write:
            self.assertFalse(both.read.acquire(timeout=0))

    def test_semaphore(self):
        client = self.client()
        one, two = client.semaphore(self.name, 3), client.semaphore(self.name, limit=3, permits=2)
        with two:
            self.assertEqual([two.acquire(timeout=0), two.is_locked()], [False, False])
            with one:
                self.assertTrue(one.is_locked())
        self.assertRaises(lockd.Invalid, client.semaphore(self.name, 3, permits=4).acquire)

    def test_name_that_a_waiter_blocks_is_locked(self):
        client = self.client()
        with client.lock(self.name):
            waiter = in_thread(client.all([self.name, self.name + "2"]).acquire)
            self.until_lock_has(holders=1, waiters=1)
            self.assertTrue(client.lock(self.name + "2").is_locked())
        self.assertTrue(waiter())

    def test_election(self):
        client = self.client()
        anna, ben = client.election(self.name, "anna"), client.election(self.name, "ben")
        self.assertIsNone(ben.leader())
        self.assertTrue(anna.campaign())
        self.assertRaisesRegex(lockd.Invalid, "already leads", client.election(self.name, "anna").campaign)
        elected = in_thread(ben.campaign)
        self.assertEqual([ben.leader(), anna.is_leader(), ben.is_leader()], ["anna", True, False])
        anna.resign()
        self.assertEqual([elected(), anna.leader(), anna.is_leader()], [True, "ben", False])

    def test_manager(self):
        client = self.client()
        manager, a, b, c = lockd.LockManager(client), *(f"{self.name}/{part}" for part in "abc")
        self.assertTrue(manager.acquire_all([a, client.rwlock(b).read]))
        self.assertEqual(list(manager.grants[0].tokens), [a, b])
        self.assertFalse(manager.acquire_all([c, a], timeout=0))
        self.assertTrue(manager.acquire_all([c], timeout=0))
        self.assertRaises(lockd.Invalid, manager.acquire_all, "abc")
        self.http(c, "/force-release")
        manager.grants[1].lost.wait(PATIENCE)
        totals = {"waiting": 0, "acquisitions": 2, "timeouts": 1, "failures": 1, "lost": 1}
        self.assertEqual(manager.stats(), {**totals, "held": 1, "releases": 0})
        self.assertRaises(lockd.LockLost, manager.release_all)
        self.assertEqual(manager.stats(), {**totals, "held": 0, "releases": 1})
        self.assertFalse(client.all([a, b, c]).is_locked())

    def test_bad_arguments_harm_no_grant(self):
        client = self.client()
        with client.lock(self.name) as grant:
            for action in (lambda: client.lock(""), lambda: client.lock("é" * 257), lambda: client.lock("\ud800"),
                           lambda: client.lock("a", max_hold=0), lambda: client.all(map(str, range(65))),
                           lambda: client.election("a", ""), client.lock("a\0").acquire, client.all(["a", "a"]).acquire,
                           lambda: client.lock("a").acquire(-1), lambda: client.lock("a").acquire(False),
                           lambda: client.lock("a").acquire(float("nan")), lambda: grant.extend(float("inf"))):
                self.assertRaises(ValueError, action)
            for action in lambda: client.lock(b"a"), lambda: client.semaphore("a", 2.5):
                self.assertRaises(TypeError, action)

    def test_close(self):
        with self.client() as client:
            lock = client.lock(self.name)
            lock.acquire()
            waiter = in_thread(client.lock(self.name).acquire)
            self.until_lock_has(holders=1, waiters=1)
        self.assertEqual(self.http(self.name)["holders"], [])
        self.assertRaisesRegex(lockd.Unavailable, "closed", waiter)
        self.assertRaisesRegex(lockd.LockLost, "closed", lock.release)
        self.assertRaisesRegex(lockd.Unavailable, "closed", lock.acquire)
        client.close()
        until(lambda: not client._engine.thread.is_alive())
