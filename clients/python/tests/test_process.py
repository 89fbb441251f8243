"""What a Python process can do to its client: fork, exit, signals, the GIL and sleep."""

import gc
import re
import signal
import sysconfig
import time
import unittest
from unittest import mock

from world import (
    PATIENCE,
    Case,
    cpython_only,
    free_address,
    in_thread,
    large,
    lockd,
    start_nodes,
    until,
)

CLOCK_BOOTTIME = 7


class ProcessTest(Case):
    def test_child_has_its_own_session(self):
        program = self.program("""
            with client.lock(name) as grant:
                session = client._engine._session.id
                if os.fork() == 0:
                    print(bool(grant.lost), client.lock(name).acquire(timeout=0))
                    client.lock(name + "2").acquire()
                    sys.exit()  # leaves the block, and runs the exit handlers
                os.wait()
                print(client.lock(name + "2").acquire(timeout=60))  # sooner than the child's TTL
                print(client.lock(name).is_locked(), bool(grant.lost))
                print(client._engine._session.id == session)
        """)
        self.finish(program, "True False\nTrue\nTrue False\nTrue\n")

    @large
    def test_fork_while_threads_lock(self):
        program = self.program("""
            import multiprocessing, threading

            def cycle(times):
                for _ in range(times):
                    with client.lock(name):
                        pass

            threads = [threading.Thread(target=cycle, args=(100,)) for _ in range(4)]
            context = multiprocessing.get_context("fork")
            children = [context.Process(target=cycle, args=(5,)) for _ in range(6)]
            for worker in threads + children:
                worker.start()
            for worker in threads + children:
                worker.join()
            print({child.exitcode for child in children})
        """)
        self.finish(program, "{0}\n")

    def test_connecting_imports_nothing(self):
        """A fork during an import leaves that module locked in the child."""
        program = self.program("""
            before = set(sys.modules)
            client.lock(name).is_locked()
            print(set(sys.modules) - before)
        """)
        self.finish(program, "set()\n")

    def test_interrupted_start(self):
        lock = self.client().lock(self.name)
        with mock.patch("threading.Thread.start", side_effect=KeyboardInterrupt):
            self.assertRaises(KeyboardInterrupt, lock.is_locked)
        self.assertFalse(lock.is_locked())

    def test_dropped_grant_warns_and_stays_held(self):
        program = self.program("""
            import gc, threading, warnings
            del warnings.filters[0]  # the prelude's

            def acquire(suffix):
                lock = client.lock(name + suffix)
                lock.acquire()
                return lock

            kept = acquire("/kept").grant, acquire("/listed").grants
            acquire("/released").release()
            acquire("/handle")
            shared = client.lock(name + "/thread")
            thread = threading.Thread(target=shared.acquire)
            thread.start()
            thread.join()
            del thread
            for _ in range(3):
                gc.collect()
            assert shared.is_locked()
        """)
        dropped = re.findall(r"/(\w+)' was dropped", self.finish(program))
        self.assertCountEqual(dropped, ["handle", "thread"])

    def test_exit_releases(self):
        self.finish(self.program("lock = client.lock(name); lock.acquire()"), "")
        self.until_lock_has(holders=0, waiters=0)  # the TTL is too long to explain that

    def test_exit_leaves_all_locks_to_expire_while_work_runs(self):
        program = self.program("""
            import threading

            def work():
                with client.lock(name):
                    inside.set()
                    threading.Event().wait()

            inside = threading.Event()
            threading.Thread(target=work, daemon=True).start()
            inside.wait()
            client.lock(name + "/main").acquire()
        """)
        self.finish(program, "")
        for name in self.name, self.name + "/main":
            self.assertEqual(self.http(name)["holder_count"], 1)

    def test_exit_releases_a_plain_grant_only_if_its_thread_has_ended(self):
        for pause, holders in (0, 0), (1000, 1):
            program = self.program(f"""
                import queue, threading, time

                def work():
                    lock = client.lock(name)
                    lock.acquire()
                    grants.put(lock.grant)
                    time.sleep({pause})

                grants = queue.Queue()
                threading.Thread(target=work, daemon={pause > 0}).start()
                grant = grants.get()
            """)
            self.finish(program, "")
            self.assertEqual(self.http(self.name)["holder_count"], holders)

    def test_exit_handler_can_lock(self):
        prelude = "import atexit\natexit.register(lambda: print(lock.acquire()))\n"
        program = self.program(
            "client = lockd.Client(ttl=120, timeout=120)\nlock = client.lock(name)", prelude
        )
        self.finish(program, "True\n")

    def test_interrupt_leaves_the_queue(self):
        with self.client().lock(self.name):
            waiter = self.program("""
                import signal

                def interrupt_once(*_):
                    signal.signal(signal.SIGINT, lambda *_: None)
                    raise KeyboardInterrupt

                signal.signal(signal.SIGINT, interrupt_once)
                try:
                    client.lock(name).acquire()
                except KeyboardInterrupt:
                    sys.stdin.read()
            """)
            self.until_lock_has(holders=1, waiters=1)
            # Python misses a signal that arrives just as a thread begins to block.
            until(
                lambda: (
                    waiter.send_signal(signal.SIGINT) or not self.http(self.name)["waiter_count"]
                )
            )
        self.finish(waiter, "")

    def test_signal_handler_can_lock(self):
        program = self.program("""
            import signal
            handled = []

            def handle(*_):
                with client.lock(name + "2"):
                    handled.append(True)
                signal.setitimer(signal.ITIMER_REAL, 0.001 if len(handled) < 50 else 0)

            signal.signal(signal.SIGALRM, handle)
            signal.setitimer(signal.ITIMER_REAL, 0.001)
            while len(handled) < 50:
                with client.lock(name):
                    pass
        """)
        self.finish(program, "")

    def test_unreferenced_client_closes_unless_it_holds_a_lock(self):
        def engine_after(method):
            client = lockd.Client([self.address], ttl=PATIENCE, timeout=PATIENCE)
            method(client.lock(self.name))
            return client._engine

        holding = engine_after(lockd.DistributedLock.acquire)
        idle = engine_after(lockd.DistributedLock.is_locked)
        gc.collect()
        until(lambda: not idle.is_running)
        self.assertTrue(holding.unreferenced and not holding.closed)
        self.revoke()
        until(lambda: not holding.is_running)

    def test_finalizer_on_the_engines_thread_does_not_stall_it(self):
        client = self.client()
        lock = client.lock(self.name)
        lock.acquire()
        grant = lock.grant

        def finalize():
            with self.assertLogs("lockd", "ERROR"):  # it cannot wait for the confirmation
                grant.release()

        client._engine._post(finalize)
        self.assertTrue(lock.acquire(timeout=PATIENCE / 2))

    def test_client_survives_a_lack_of_descriptors(self):
        lock = self.client().lock(self.name)
        with mock.patch("_socket.socketpair", side_effect=OSError("too many open files")):
            self.assertRaises(OSError, lock.acquire)
        self.assertTrue(lock.acquire(timeout=PATIENCE))

    @large
    @cpython_only
    @unittest.skipIf(sysconfig.get_config_var("Py_GIL_DISABLED"), "there is no GIL")
    def test_check_fails_after_the_gil_was_held(self):
        holder = self.program(
            """
            import ctypes
            lock = client.lock(name)
            lock.acquire()
            print("held")
            ctypes.PyDLL(None).getchar()  # C code that keeps the GIL
            print(lock.owned(), bool(lock.grant.lost))
        """,
            prelude="client = lockd.Client(ttl=1, timeout=120)\n",
        )
        self.assertEqual(holder.stdout.readline(), "held\n")
        with self.client().lock(self.name):
            self.finish(holder, "False True\n")

    def test_clock_counts_system_sleep(self):
        def after_sleep(clock, read=time.clock_gettime):
            return read(clock) + (PATIENCE if clock == CLOCK_BOOTTIME else 0)

        lock = self.client().lock(self.name)
        lock.acquire()
        with mock.patch("time.clock_gettime", after_sleep):
            self.assertRaises(lockd.LockLost, lock.grant.check)

    @large
    def test_wait_outlives_its_node(self):
        addresses = [free_address() for _ in range(3)]
        nodes = start_nodes(addresses)
        self.address = addresses[2]
        lock = self.client(addresses[1:]).lock(self.name)
        with lock as grant:
            waiter = self.client(addresses).lock(self.name)
            first = in_thread(waiter.acquire)
            self.until_lock_has(holders=1, waiters=1)
            in_thread(lock.acquire)
            self.until_lock_has(holders=1, waiters=2)
            nodes[0].kill()
            self.assertTrue(waiter.is_locked())  # a waiter that is still away could be skipped
            grant.check()
        self.assertTrue(first())
