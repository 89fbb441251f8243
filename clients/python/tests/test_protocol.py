"""The engine without its thread, against a scripted node in virtual time."""
import json
import unittest
from unittest import mock

from world import lockd

from lockd._engine import Engine
from lockd._session import Hold, Request, Session

WINDOW = 1024


class ProtocolTest(unittest.TestCase):
    """The TTL is 10 s, so the safety margin is 1 s. Machine time equals the local time."""

    def setUp(self):
        self.time = 1000.0
        clock = mock.patch("time.clock_gettime", lambda _: self.time)
        clock.start()
        self.addCleanup(clock.stop)
        self.engine = Engine({"endpoints": ["a:1", "b:1"]}, "", 10, lambda: Session(10, "test"))
        [self.hello] = self.connect()
        self.receive(event="opened", session="7", cluster="c1")

    def ms(self, ahead=0):
        return round((self.time + ahead) * 1000)

    def connect(self):
        self.engine.connect(mock.Mock(close=lambda: None))
        return self.sent()

    def sent(self, op=None):
        """Returns the lines that the client has written since the last call."""
        session = self.engine.session
        session.advance()
        lines = [json.loads(line) for line in session.out.splitlines()]
        session.out.clear()
        return [line for line in lines if op in (None, line["op"])]

    def receive(self, **message):
        self.engine.receive(json.dumps(message).encode() + b"\n")

    def submit(self, op, **fields):
        request = Request(op, **fields)
        self.engine.session.backlog.append(request)
        return request

    def request(self, op="acquire", **fields):
        request = self.submit(op, **fields)
        [self.line] = self.sent(op)
        return request

    def respond(self, request, status="ok", **fields):
        self.receive(id=request.id, status=status, **{"at_ms": self.ms(), **fields})

    def grant(self, request, **fields):
        self.respond(request, grant=str(request.id), tokens=["5"], count=1, **fields)
        return request.value

    def hand_over(self, request, seen=1, **fields):
        self.receive(event="done", seen=seen, id=request.id, status="ok", grant="9", tokens=["5"], count=1, **fields)

    def renew(self):
        [line] = self.sent("renew")
        self.receive(id=line["id"], status="ok", at_ms=self.ms())

    def test_reconnect_resumes_the_session(self):
        self.respond(self.request("inspect"), stamp="02")
        self.receive(event="other", seen=3, stamp="01")
        self.request()
        self.assertEqual(self.line["seen"], 3)
        self.engine.receive(b'{"half a li')
        self.time += 1
        hello, retry, renewal = self.connect()
        self.assertEqual(hello, {**self.hello, "session": "7", "seen": 3, "stamp": "02", "cluster": "c1"})
        self.assertEqual(retry, self.line)
        self.assertEqual(renewal["op"], "renew")
        self.receive(event="opened", session="7")
        self.assertEqual(self.sent(), [])

    def test_message_split_across_reads(self):
        request = self.request()
        response = dict(id=request.id, status="ok", at_ms=self.ms(), grant="9", tokens=["5"], count=1)
        for byte in json.dumps(response).encode() + b"\n":
            self.engine.receive(bytes([byte]))
        self.assertEqual(request.value.id, "9")

    def test_all_rejects_a_part_with_a_max_hold(self):
        client = lockd.Client("127.0.0.1:1")
        self.addCleanup(client.close)
        with self.assertRaisesRegex(lockd.Invalid, "without a max_hold"):
            client.all(["a", client.lock("b", max_hold=5)], max_hold=10)

    def test_lease_counts_from_the_first_attempt(self):
        request = self.request()
        self.time += 1
        self.connect()
        self.time += 1
        self.assertAlmostEqual(self.grant(request).remaining(), 10 - 10 / 1024 - 1 - 2)

    def test_late_response_does_not_shorten_the_lease(self):
        slow = self.request("inspect")
        self.time += 2
        hold = self.grant(self.request())
        left = hold.remaining()
        self.respond(slow, at_ms=self.ms(-1))
        self.assertEqual(hold.remaining(), left)

    def test_each_max_hold_ends_early_without_a_check(self):
        holds = [self.grant(self.request(), until_ms=self.ms(seconds)) for seconds in (3, 2, 4)]
        for hold in holds[1], holds[0], holds[2]:
            woken = []
            hold.callbacks.append(woken.append)
            self.assertLess(self.engine.session.advance(), self.time + 1)
            self.time += 1
            self.assertEqual([line["grant"] for line in self.sent("release")], [hold.id])
            self.assertRegex(str(woken), "max hold")

    def test_extend_never_shortens(self):
        hold = self.grant(self.request(), until_ms=self.ms(2))
        for seconds in 5, 3:
            self.respond(self.request("extend", grant=hold.id), until_ms=self.ms(seconds))
            self.assertAlmostEqual(hold.remaining(), 4, places=1)

    def test_late_renewal_revives_nothing(self):
        hold = self.grant(self.request())
        self.time += 3.3
        self.assertEqual(self.sent(), [])
        self.time += 0.1
        [renewal] = self.sent("renew")
        self.time += 4
        self.assertEqual(self.sent(), [])  # one renewal at a time
        self.time += 2
        self.receive(id=renewal["id"], status="ok", at_ms=self.ms(-6))
        self.assertEqual(hold.remaining(), 0)
        self.assertEqual(len(self.sent("release")), 1)

    def test_stale_grant_needs_a_renewal(self):
        for max_hold, expected in (60, Hold), (0.5, lockd.LockLost):
            request = self.request()
            self.respond(request, "queued")
            self.time += 9.5
            self.hand_over(request, until_ms=self.ms(max_hold))
            self.assertIsNone(request.value)
            self.renew()
            self.assertIsInstance(request.value, expected)

    def test_event_that_overtakes_the_response(self):
        request = self.request()
        self.hand_over(request)
        self.assertIsNone(request.value)
        self.respond(request, "queued")
        self.assertIsInstance(request.value, Hold)

    def test_loss_that_overtakes_the_grant(self):
        request = self.request()
        self.receive(event="lost", seen=1, grant=str(request.id), error="an operator released it")
        self.receive(event="behind")
        self.renew()
        self.assertIsInstance(self.grant(request), lockd.LockLost)
        self.assertEqual([line["target"] for line in self.sent("abandon")], [request.id])

    def test_retry_repeats_the_line_once_after_the_pause(self):
        request = self.request(deadline=self.time + 5)
        self.assertEqual(self.line["wait_ms"], 5000)
        for _ in range(2):
            self.receive(id=request.id, status="retry", retry_ms=500)
            self.assertEqual(self.sent(), [])
            self.time += 0.5
            self.assertEqual(self.sent(), [self.line])

    def test_cancel_at_every_stage(self):
        cancel = self.engine.session.cancel
        cancel(self.submit("acquire"))
        self.assertEqual(self.sent(), [])
        stages = [(lambda _: None, "abandon"), (lambda r: self.respond(r, "queued"), "abandon"),
                  (self.grant, "release")]
        for advance, op in stages:
            request = self.request()
            advance(request)
            cancel(request)
            self.assertEqual([line["op"] for line in self.sent()], [op])

    def test_window_waits_for_its_oldest_request(self):
        requests = [self.submit("inspect") for _ in range(WINDOW + 1)]
        self.assertEqual(len(self.sent()), WINDOW)
        self.respond(requests[1])
        self.assertEqual(self.sent(), [])
        self.respond(requests[0])
        self.assertEqual([line["mark"] for line in self.sent()], [3])

    def test_long_session_retains_nothing(self):
        session = self.engine.session
        for seen in range(1, WINDOW + 10):
            request = self.request()
            self.respond(request, "queued")
            self.hand_over(request, seen=2 * seen - 1)
            release = Request("release", grant="9")
            session.release(request.value, release)
            self.sent()
            self.receive(event="lost", seen=2 * seen, grant="9", error="it crossed the release")
            self.respond(release)
            self.time += 4
            self.renew()
        for table in "backlog", "unanswered", "acquires", "retries", "holds", "unconfirmed", "lost_early":
            self.assertEqual(len(getattr(session, table)), 0, table)

    def test_wait_continues_in_a_new_session(self):
        for end in {"event": "ended"}, {"status": "old_seq"}, {"status": "seq_reused"}:
            hold = self.grant(self.request())
            waiting = self.request(within=[hold.id])
            self.receive(id=waiting.id, **end)
            self.assertIsInstance(hold.value, lockd.LockLost)
            [hello] = self.connect()  # and nothing else until the session is known
            self.assertEqual((hello.get("session"), hello["cluster"]), (None, "c1"))
            self.assertNotEqual(hello["secret"], self.hello["secret"])
            self.receive(event="opened", session="8")
            self.assertEqual([line["within"] for line in self.sent()], [[]])
            self.grant(waiting)

    def test_rejection_by_all_nodes_spares_a_valid_lease(self):
        hold = self.grant(self.request())
        waiting = self.request()
        for _ in self.engine.settings["endpoints"]:
            self.receive(event="error", status="forbidden", error="revoked")
        self.assertGreater(hold.remaining(), 0)
        self.time += 10
        for _ in self.engine.settings["endpoints"]:
            self.assertIsNone(waiting.value)
            self.receive(event="error", status="forbidden", error="revoked")
        self.assertIsInstance(waiting.value, lockd.Forbidden)

    def test_timeout_grows_with_each_silent_round_and_resets(self):
        def times_out_after(seconds, next_node):
            self.assertAlmostEqual(self.engine.maintain(), self.time + seconds)
            self.time += seconds + 0.01
            with mock.patch("threading.Thread"):
                self.engine.maintain()
            self.assertEqual(self.engine.nodes[0], next_node)
            self.connect()

        self.request("inspect")
        times_out_after(10 / 6, "b:1")
        times_out_after(10 / 6, "a:1")
        times_out_after(10 / 3, "b:1")
        for request in list(self.engine.session.unanswered.values()):
            self.respond(request)
        self.respond(self.request("inspect"))
        self.request("inspect")
        times_out_after(10 / 6, "a:1")
