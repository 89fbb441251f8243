"""Copies of a process that Python's fork hooks do not see, and endpoints of two clusters."""

from unittest import mock

from world import PATIENCE, Case, cpython_only, free_address, lockd, start_nodes


class CopyTest(Case):
    @cpython_only
    def test_workers_of_an_unused_client_exclude_each_other(self):
        program = self.program("""
            import ctypes
            for _ in range(3):
                if ctypes.PyDLL(None).fork() == 0:  # as in uWSGI
                    print(client.lock(name).acquire(timeout=0))
                    os._exit(0)
                os.wait()
        """)
        self.finish(program, "True\nFalse\nFalse\n")

    def test_worker_of_a_used_client_has_its_own_session(self):
        program = self.program("""
            # A hook cannot be unregistered.
            lockd._protocol.process._after_fork.__code__ = (lambda: None).__code__
            with client.lock(name) as grant:
                if os.fork() == 0:
                    print(grant.lost.wait(), client.lock(name).acquire(timeout=0), end=" ")
                    print(client.lock(name + "2").acquire())
                    sys.exit()  # leaves the block, and runs the exit handlers
                os.wait()
                print(client.lock(name).is_locked(), bool(grant.lost))
        """)
        self.finish(program, "True False True\nTrue False\n")

    def copies(self):
        """Returns two clients with one session, as if a process's snapshot were restored twice."""
        first = self.client()
        second = self.client()
        first.lock(self.name).is_locked()
        original = first._engine._session
        copy = second._engine._session
        copy.lease.secret = original.lease.secret
        copy.id = original.id
        copy.window.next_id = original.window.next_id
        return first, second

    def test_copy_does_not_get_the_same_grant(self):
        first, second = self.copies()
        self.assertTrue(first.election(self.name, "web").campaign(timeout=0))
        self.assertFalse(second.election(self.name, "web").campaign(timeout=0))
        # The first copy's lease is still valid.
        self.assertFalse(self.client().lock(self.name).acquire(timeout=0))

    def test_copy_that_lags_leaves_the_session(self):
        first, second = self.copies()
        with first.lock(self.name), first.lock(self.name + "2"):
            self.assertFalse(second.lock(self.name).acquire(timeout=0))
            second.close()


class ClustersTest(Case):
    def test_endpoints_of_two_clusters(self):
        low, high = sorted([free_address(), free_address()])
        [node] = start_nodes([low])
        start_nodes([high])
        first = self.client([low, high])
        second = self.client([high, low])
        with (
            self.assertLogs("lockd", "ERROR"),
            mock.patch("lockd._protocol.search._CLUSTER_WAIT", PATIENCE),
        ):
            self.assertTrue(first.lock(self.name).acquire(timeout=0))
            self.assertFalse(second.lock(self.name).acquire(timeout=0))
        node.kill()
        node.wait()
        self.patient_waits.stop()
        self.assertRaises(lockd.Unavailable, second.lock(self.name).acquire, timeout=1)
        pinned = self.client([high], cluster=first._engine.cluster)
        self.assertRaisesRegex(lockd.Invalid, "different clusters", pinned.lock(self.name).acquire)
