"""A backend's URL, through `lockd bridge`. test/bridge has the tests with several processes."""

import base64
import hashlib
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from world import BINARY, PATIENCE, ROOT, directory, free_address, lockd, until

_ACCEPT_SUFFIX = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"


def bridge_of(client):
    return client._engine.failover.dialer._process


def is_reaped(pid):
    assert pid > 0
    return not os.path.exists(f"/proc/{pid}")


@unittest.skipUnless(hasattr(os, "posix_spawn"), "this interpreter cannot run a bridge")
class BridgeTest(unittest.TestCase):
    def setUp(self):
        self.program = Path(directory(), "lockd")
        self.program.symlink_to(os.path.abspath(BINARY))
        path = mock.patch.dict(os.environ, PATH=str(self.program.parent))
        path.start()
        self.addCleanup(path.stop)
        self.dir = tempfile.mkdtemp(dir="/dev/shm")
        self.addCleanup(shutil.rmtree, self.dir, ignore_errors=True)

    def client(self, url=None, timeout=PATIENCE):
        client = lockd.Client(url or f"local://{self.dir}", ttl=10 * PATIENCE, timeout=timeout)
        self.addCleanup(client.close)
        return client

    def test_end_of_its_input_frees_nothing(self):
        client = self.client()
        with client.lock("a") as grant:
            first = bridge_of(client)
            first.stop()
            until(lambda: is_reaped(first._pid))
            self.assertFalse(self.client().lock("a").acquire(timeout=0))
            grant.store(b"the session continues", ephemeral=True)
        self.assertEqual(client.lock("a").load().value, b"the session continues")
        client.close()
        until(lambda: is_reaped(bridge_of(client)._pid))

    def test_value_needs_consent_to_its_loss(self):
        client = self.client()
        with client.lock("a") as grant:
            with self.assertRaisesRegex(lockd.Unsupported, "DataDir.*ephemeral=True"):
                grant.store("refused")
            self.assertIsNone(client.lock("a").load())
            grant.store("")
        with client.election("b", "me") as leadership:
            leadership.store("address")
        with self.client(f"local://{self.dir}?ephemeral=true").lock("a") as grant:
            grant.store("accepted")

    def test_program_and_its_workers_wait_for_their_bridges(self):
        source = f"""if True:
            import lockd, multiprocessing, os, threading
            lockd._protocol.bridge._EXIT_TIMEOUT = {PATIENCE}
            client = lockd.Client("local://{self.dir}", ttl={PATIENCE}, timeout={PATIENCE})
            wait = lockd._protocol.bridge._Process._wait

            def note(process):
                wait(process)
                os.write(1, b"reaped " if process._pid else b"")

            lockd._protocol.bridge._Process._wait = note

            def work():
                with client.lock("a"):
                    os.write(1, b"worked ")

            def work_late():
                client.lock("a").is_locked()
                threading.Thread(target=lambda: threading.main_thread().join() or work()).start()

            for target in work, work_late:
                worker = multiprocessing.get_context("fork").Process(target=target)
                worker.start()
                worker.join()
            work()
        """
        env = {**os.environ, "PYTHONPATH": os.path.join(ROOT, "src")}
        output = subprocess.check_output([sys.executable, "-c", source], env=env, timeout=PATIENCE)
        self.assertEqual(output, b"worked reaped " * 3)

    def test_ignores_the_signals_that_stop_its_program(self):
        client = self.client()
        with client.lock("a") as grant:
            first = bridge_of(client)
            for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT:
                os.kill(first._pid, number)
                grant.store(number.name.encode(), ephemeral=True)
        self.assertIs(bridge_of(client), first)

    def test_keeps_no_descriptor_of_the_program(self):
        reading, writing = os.pipe()
        self.addCleanup(os.close, reading)
        os.set_inheritable(writing, True)
        self.client().lock("a").is_locked()
        os.close(writing)
        os.set_blocking(reading, False)
        self.assertEqual(os.read(reading, 1), b"")

    def test_deleted_directory_is_a_loss(self):
        lock = self.client().lock("a")
        lock.acquire()
        shutil.rmtree(self.dir, ignore_errors=True)
        self.assertTrue(lock.grant.lost.wait(PATIENCE))

    # fault:python-trusts-any-bridge
    def test_other_program_at_its_port_gets_no_session(self):
        client = self.client()
        client.lock("a").is_locked()
        impostor = self.enter(socket.create_server(("127.0.0.1", 0)))
        bridge_of(client).hello["port"] = impostor.getsockname()[1]
        client._engine._connector.connection.socket.shutdown(socket.SHUT_RDWR)
        connection = self.enter(impostor.accept()[0])
        key = re.search(rb"Key: (\S+)", connection.recv(4096))[1]
        accept = base64.b64encode(hashlib.sha1(key + _ACCEPT_SUFFIX).digest())
        connection.sendall(b"HTTP/1.1 101 OK\r\nSec-WebSocket-Accept: " + accept + b"\r\n\r\n")
        self.assertNotEqual(connection.recv(1), b"\x81", "the client has sent its secret")
        os.kill(bridge_of(client)._pid, signal.SIGKILL)
        self.assertFalse(client.lock("a").is_locked())

    def enter(self, resource):
        self.addCleanup(resource.close)
        return resource

    def test_missing_or_old_program(self):
        self.program.unlink()
        lock = self.client().lock("a")
        self.assertRaisesRegex(lockd.Unsupported, "needs the program lockd", lock.acquire)
        self.program.write_text("#!/bin/sh\necho unknown command >&2\n")
        self.program.chmod(0o700)
        lock = self.client().lock("a")
        self.assertRaisesRegex(lockd.Unsupported, "is no bridge.*unknown command", lock.acquire)

    def test_crash_at_startup_is_temporary(self):
        self.program.unlink()
        self.program.write_text("#!/bin/sh\necho fatal error >&2\nexit 2\n")
        self.program.chmod(0o700)
        self.assertRaises(lockd.Unavailable, self.client().lock("a").acquire, timeout=1)

    def test_ticket_outlives_its_bridge(self):
        with self.client(f"local://{self.dir}?level=1") as sender, sender.lock("a") as grant:
            self.assertRaisesRegex(lockd.Unsupported, "level=2", grant.detach, 600)
            grant.check()
            pid = bridge_of(sender)._pid
        until(lambda: is_reaped(pid))  # the level rises only while no process has the directory
        url = f"local://{self.dir}?level=2&ephemeral=true"
        with self.client(url) as sender, sender.lock("a") as grant:
            ticket = grant.detach(10 * PATIENCE)
        worker = self.client(url)
        self.assertFalse(worker.lock("a").acquire(timeout=0))
        with self.assertRaises(KeyError), worker.resume(ticket):
            self.assertFalse(self.client(url).resume(ticket).acquire())
            raise KeyError
        with worker.resume(ticket) as resumed:
            self.assertGreater(resumed.token, grant.token)
        self.assertRaises(lockd.HoldEnded, worker.resume(ticket).acquire)
        self.assertFalse(worker.lock("a").is_locked())

    def test_wrong_url(self):
        lock = self.client("redis://:hunter2@host?mode=wrong&sentinel_password=hunter2").lock("a")
        self.assertRaisesRegex(lockd.Invalid, "^(?!.*hunter2).*mode", lock.acquire)

    def test_errors_name_the_backend_and_its_last_response(self):
        url = f"redis://{free_address()}"
        job = self.client(url).job("a")(lambda: None)
        self.assertRaisesRegex(lockd.Unsupported, '"redis" does not support jobs', job)
        lock = self.client(url, timeout=0.5).lock("a")

        def error():
            with self.assertRaises(lockd.Unavailable) as caught:
                lock.acquire(timeout=0)
            return str(caught.exception)

        until(lambda: re.search("bridge to redis: .*connection refused", error()))
