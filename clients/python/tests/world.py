"""Real nodes from the binary in $LOCKD, and the helpers that all tests share."""

import atexit
import contextlib
import functools
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import textwrap
import threading
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request
import warnings
from concurrent.futures import Future
from unittest import mock

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(ROOT, "src"))

import lockd  # noqa: E402
import lockd.asyncio  # noqa: E402
import lockd.testing  # noqa: E402
from lockd._core.calls import call  # noqa: E402
from lockd._protocol.requests import Inspect  # noqa: E402
from lockd._waiting import run  # noqa: E402

BINARY = os.environ.get("LOCKD") or sys.exit("set LOCKD to the path of the lockd binary")
PATIENCE = 120  # seconds; it outlasts any stall of the host
_SHORT = bool(os.environ.get("TEST_SHORT"))  # as go test -short
IS_CPYTHON = sys.implementation.name == "cpython"
cpython_only = unittest.skipUnless(IS_CPYTHON, "needs reference counting or ctypes.PyDLL")

# Keeps the tests away from the developer's clusters, as test/kit/isolate does under go test.
for variable in [name for name in os.environ if name.startswith("LOCKD_")]:
    del os.environ[variable]
os.environ["XDG_CONFIG_HOME"] = os.path.join(os.path.dirname(ROOT), "testdata", "isolated")

_scratch = tempfile.mkdtemp(prefix="lockd-python-")
atexit.register(shutil.rmtree, _scratch, ignore_errors=True)
_shared = []

# Many tests drop a grant on purpose, to keep its lock taken.
_PRELUDE = f"""
import warnings
warnings.filterwarnings("ignore", "a grant of")
client = lockd.Client(ttl={PATIENCE}, timeout={PATIENCE})
lockd._protocol.process._EXIT_TIMEOUT = {PATIENCE}
"""


def large(test):
    """Skips a test under TEST_SHORT."""
    test.is_sized = True  # for run.py
    return unittest.skipIf(_SHORT, "large test: run without TEST_SHORT")(test)


def sized(full, short):
    """Passes a test its size, which is `short` under TEST_SHORT."""

    def decorate(test):
        test.is_sized = True  # for run.py
        return functools.wraps(test)(lambda self: test(self, short if _SHORT else full))

    return decorate


def directory():
    return tempfile.mkdtemp(dir=_scratch)


def command(*args):
    return subprocess.run([BINARY, *args], check=True, capture_output=True, text=True).stdout


def free_address():
    """All of 127/8 is loopback on Linux."""
    host = ".".join(str(random.randrange(1, 255)) for _ in range(3))
    return f"127.{host}:17610"


def start_node(node_id, address, cluster, flags):
    options = {
        "node-id": node_id,
        "data-dir": directory(),
        "listen": address,
        "join": ",".join(cluster),
        "bootstrap-expect": len(cluster),
        "bootstrap-wait": "1ms",
        "log-level": "error",
        "audit-log": os.devnull,
    }
    arguments = [f"--{name}={value}" for name, value in options.items()]
    node = subprocess.Popen([BINARY, "serve", *arguments, *flags], stdout=subprocess.PIPE)
    atexit.register(node.communicate)
    atexit.register(node.kill)
    return node


def start_nodes(addresses, *flags):
    """Starts a cluster, which runs until the tests end."""
    nodes = [start_node(f"n{i}", address, addresses, flags) for i, address in enumerate(addresses)]
    for node in nodes:
        assert node.stdout.readline().startswith(b"ready "), "a node has exited"
    return nodes


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition was never met"
        time.sleep(0.01)
    return value


def in_thread(function, *args):
    """Calls function on a new thread, and returns a function that waits for its result."""
    future = Future()

    def target():
        try:
            future.set_result(function(*args))
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=target, daemon=True).start()
    return lambda: future.result(PATIENCE)


def patient_waits(case):
    """Keeps a short wait from raising Unavailable if the node's response is a second late."""
    patch = mock.patch("lockd._core.lock._RESPONSE_ALLOWANCE", PATIENCE)
    patch.start()
    case.addCleanup(patch.stop)
    return patch


class Case(unittest.TestCase):
    """A test with a lock name of its own, on a node that all such tests share."""

    def setUp(self):
        if not _shared:
            _shared.append(free_address())
            start_nodes(_shared)
        warnings.filterwarnings("ignore", "a grant of")
        self.address = _shared[0]
        self.name = self.id()
        self.patient_waits = patient_waits(self)

    def client(self, endpoints=None, kind=lockd.Client, **options):
        client = kind(
            endpoints or [self.address], **{"ttl": PATIENCE, "timeout": PATIENCE, **options}
        )
        self.addCleanup(client._engine.close, 1)
        return client

    def http(self, name, action=""):
        url = f"http://{self.address}/v1/locks/{urllib.parse.quote(name, safe='')}{action}"
        request = urllib.request.Request(
            url, b"{}" if action else None, {"Content-Type": "application/json"}
        )

        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def attempt():
            try:
                with opener.open(request) as response:
                    return response.read()
            except urllib.error.HTTPError as error:
                if error.code != 503:  # a stall of the host can cause an election
                    raise

        return json.loads(until(attempt))

    def revoke(self, name=None):
        self.http(name or self.name, "/revoke")

    def until_lock_has(self, holders, waiters, name=None):
        def matches():
            lock = self.http(name or self.name)
            return (lock["holder_count"], lock["waiter_count"]) == (holders, waiters)

        until(matches)

    def program(self, source, prelude=_PRELUDE):
        """Starts a program. It has a `client`, and this test's `name`."""
        env = {
            **os.environ,
            "LOCKD_ENDPOINTS": self.address,
            "PYTHONPATH": os.path.join(ROOT, "src"),
        }
        source = f"import os, sys, lockd\nname = {self.name!r}\n{prelude}{textwrap.dedent(source)}"
        process = subprocess.Popen(
            [sys.executable, "-u", "-W", "ignore::DeprecationWarning", "-c", source],
            env=env,
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def finish(self, process, output=None):
        """Waits until a program has succeeded, and returns the rest of its output."""
        rest = process.communicate(timeout=PATIENCE)[0]
        self.assertEqual((process.returncode, rest), (0, rest if output is None else output))
        return rest


class FakeCase(unittest.TestCase):
    """Like Case, on a fake cluster."""

    def setUp(self):
        self.name = self.id()
        warnings.filterwarnings("ignore", "a grant of")
        self.cluster = lockd.testing.FakeCluster()
        self.addCleanup(self.cluster.close)
        patient_waits(self)

    def client(self, kind=lockd.Client, **options):
        create = self.cluster.client if kind is lockd.Client else self.cluster.async_client
        return create(ttl=PATIENCE, **options)

    def revoke(self, name=None):
        self.cluster.revoke(name or self.name)

    def until_lock_has(self, holders, waiters, name=None):
        until(lambda: self.cluster.holders(name or self.name) == holders)
        until(lambda: self.cluster.waiters(name or self.name) == waiters)


class TicketHelpers:
    """For a Case or a FakeCase."""

    def ticket(self, max_hold=10 * PATIENCE):
        with self.client() as client, client.lock(self.name) as grant:
            return grant.detach(max_hold)

    def assert_freed(self, ticket):
        self.until_lock_has(0, 0)
        self.assertRaises(lockd.HoldEnded, self.client().resume(ticket).acquire)

    def finish_work(self, ticket):
        """Shows that the hold has remained."""
        lock = self.client().resume(ticket)
        with contextlib.suppress(lockd.HoldEnded):
            until(lock.acquire)
        self.assertTrue(lock.owned(), "the hold has ended")
        lock.release()
        self.assert_freed(ticket)


class SlowNode:
    """A fake node that holds back every release."""

    def __init__(self, test):
        self.cluster = lockd.testing.FakeCluster()
        self.ops = []
        self.held_back = []
        self._is_slow = True
        self._dialer = self.cluster._dialer
        self._execute = self._dialer.node.handle
        self._dialer.node.handle = self._handle
        test.addCleanup(self.cluster.close)
        test.addCleanup(self.recover)

    def _handle(self, session, line):
        if line["op"] != "renew":
            self.ops.append(line["op"])
        if self._is_slow and line["op"] == "release":
            self.held_back.append((session, line))
        else:
            self._execute(session, line)

    def execute_oldest(self):
        until(lambda: self.held_back)
        with self._dialer.mutex:
            self._execute(*self.held_back.pop(0))

    def recover(self):
        with self._dialer.mutex:
            self._is_slow = False
            while self.held_back:
                self._execute(*self.held_back.pop(0))


def expire(grant):
    """Ends a grant for good, as its max hold would, while the cluster still has the grant."""
    hold = grant._hold

    def pass_deadline():
        hold.until_ms = -1e9
        hold.promised = 0
        hold.lease.changed[hold] = None

    grant._engine._post(pass_deadline)
    until(lambda: hold.stretch.done)


@contextlib.contextmanager
def outage(*grants):
    """Interrupts the grants of one client, which revives none of them until the block has ended.

    Afterward, those that can be valid again are.
    """
    engine = grants[0]._engine
    retention = engine._session.retention
    stretches = [grant._hold.stretch for grant in grants]
    with mock.patch.object(retention, "revive", return_value=[]):
        for stretch in stretches:
            stretch.is_interrupted = True
        retention._lease.changed.update({grant._hold: None for grant in grants})
        engine._wake()
        until(lambda: all(stretch.done for stretch in stretches))
        yield
    engine._wake()
    until(lambda: retention._renewed >= max(stretch.noticed_at for stretch in stretches))
    run(call(engine, Inspect("any"), PATIENCE))  # the engine revives before it sends this
