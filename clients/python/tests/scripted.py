"""Runs the engine without its thread, against a scripted node in virtual time."""

import json
import unittest
from math import inf
from unittest import mock

import world  # noqa: F401  # it makes lockd importable

from lockd._protocol.addresses import Directory
from lockd._protocol.connection import Role
from lockd._protocol.engine import Engine
from lockd._protocol.options import EngineOptions, SessionOptions
from lockd._protocol.requests import Acquire
from lockd._protocol.spec import Part, Spec, Terms

ENDPOINTS = ["192.0.2.1:1", "192.0.2.2:1"]
ADDRESSES = Directory(ENDPOINTS, None).addresses


def acquire(deadline=inf, within=(), **terms):
    return Acquire(Spec([Part("a")], Terms(**terms)), deadline, within)


class ScriptedCase(unittest.TestCase):
    """The TTL is 10 s, so the safety margin is 1 s. Machine time equals the local time."""

    def setUp(self):
        self.time = 1000.0
        clock = mock.patch("time.clock_gettime", lambda _: self.time)
        clock.start()
        self.addCleanup(clock.stop)
        dialer = mock.Mock(endpoints=ENDPOINTS, files={}, is_fake=False, diagnosis="")
        dialer.for_engine.return_value = dialer
        self.engine = Engine(EngineOptions(dialer, SessionOptions(10, lambda: "test"), 10), "")
        self.logged = []
        self.session.retention._log = self.engine._retries._log = self.logged.extend
        self.engine._finishes._log = self.logged.extend
        [self.hello] = self.connect()
        self.receive(event="opened", session="7", cluster="c1")

    @property
    def session(self):
        return self.engine._session

    def ms(self, ahead=0):
        return round((self.time + ahead) * 1000)

    def connect(self, address=ADDRESSES[0]):
        self.engine._connector.connect(mock.Mock(address=address, role=Role.LEADER, obstacle=""))
        self.session.connected(self.engine.cluster)
        return self.sent()

    def sent(self, op=None):
        """Returns the lines that the client has written since the last call."""
        self.session.advance()
        lines = [json.loads(line) for line in self.session.window.output.splitlines()]
        self.session.window.output.clear()
        return [line for line in lines if op in (None, line["op"])]

    def receive(self, **message):
        self.engine._handle(message)

    def submit(self, request):
        self.session.submit(request)
        return request

    def request(self, request=None):
        request = self.submit(request or acquire())
        [self.line] = self.sent(request.op)
        return request

    def respond(self, request, status="ok", **fields):
        self.receive(id=request.id, status=status, **{"at_ms": self.ms(), **fields})

    def grant(self, request, **fields):
        self.respond(request, grant=str(request.id), tokens=["5"], count=1, **fields)
        return request.hold

    def hand_over(self, request, seen=1, **fields):
        result = {"status": "ok", "grant": "9", "tokens": ["5"], "count": 1, **fields}
        self.receive(event="done", seen=seen, id=request.id, **result)

    def answer(self, op):
        lines = self.sent(op)
        self.assertEqual(len(lines), 1, f"want one {op}, got {lines}")
        line = lines[0]
        self.receive(id=line["id"], status="ok", at_ms=self.ms())
        return line

    def delivered(self, until_ms=inf, **terms):
        hold = self.grant(self.request(acquire(**terms)), until_ms=until_ms)
        hold.is_delivered = True
        return hold

    def renewal_after(self, seconds):
        """Returns the ID of a renewal, which is all that the client sends after that time."""
        self.time += seconds
        lines = self.sent()
        self.assertEqual([line["op"] for line in lines], ["renew"])
        return lines[0]["id"]

    def confirm(self, renewal, **fields):
        self.receive(id=renewal, status="ok", **{"at_ms": self.ms(), "last_event": 0, **fields})
        self.session.advance()

    def renew_after(self, seconds, **fields):
        self.confirm(self.renewal_after(seconds), **fields)
