"""The engine without its thread, against scripted addresses in virtual time."""

import errno
import itertools
import logging
import unittest
from math import inf
from unittest import mock

from world import lockd

from lockd._protocol.addresses import Address
from lockd._protocol.connection import Role
from lockd._protocol.credentials import Credentials
from lockd._protocol.dialer import NotLockd
from lockd._protocol.engine import Engine
from lockd._protocol.options import EngineOptions, SessionOptions
from lockd._protocol.requests import Acquire, Inspect
from lockd._protocol.spec import Part, Spec, Terms

HUNG = "hung"
REFUSED = ConnectionRefusedError("refused")
TIMEOUT = 10 / 6


class Network:
    """One name has all addresses. A node is a role, an exception or HUNG."""

    endpoints = ("lockd.test:1",)
    can_hang = True

    def __init__(self):
        self.files = {}
        self.nodes = {}
        self.clusters = {}
        self.dialed = []
        self.descriptors = inf

    def look_up(self, endpoint):
        return [Address(endpoint, ip, 0, ()) for ip in self.nodes]

    def connect(self, address, credentials):
        if sum(not other.close.called for other in self.dialed) >= self.descriptors:
            raise OSError(errno.EMFILE, "too many open files")
        connection = mock.Mock(address=address, credentials=credentials)
        connection.socket.fileno.return_value = 7
        self.dialed.append(connection)
        return connection

    def upgrade(self, connection, credentials):
        node = self.nodes[connection.address.ip]
        yield
        if node is HUNG:
            yield from itertools.repeat(None)
        if isinstance(node, Exception):
            raise node
        connection.role = node
        connection.cluster = self.clusters.get(connection.address.ip, "c1")


class DialingTest(unittest.TestCase):
    def setUp(self):
        self.time = 1000.0
        self.patch("time.clock_gettime", lambda _: self.time)
        self.threads = self.patch("lockd._protocol.refreshed.start_thread")
        self.threads.side_effect = lambda run: run()
        self.network = Network()

    def patch(self, *args):
        patch = mock.patch(*args)
        self.addCleanup(patch.stop)
        return patch.start()

    def create(self, **nodes):
        self.network.nodes = nodes
        self.engine = Engine(EngineOptions(self.network, SessionOptions(10, str), 60), "")
        self.engine._post = lambda _: None
        return self.request()

    def start(self, **nodes):
        request = self.create(**nodes)
        self.wait(0.6)
        self.engine._handle({"event": "opened", "session": "7"})
        self.respond(request)
        self.network.dialed.clear()

    def request(self):
        request = Inspect("a")
        self.engine._session.window.send(request)
        return request

    def respond(self, request):
        self.engine._handle({"id": request.id, "status": "ok"})

    def wait(self, seconds):
        for _ in range(round(seconds * 100)):
            self.engine._maintain_connection([7])
            self.time += 0.01

    def break_connection(self):
        self.engine._disconnect(lockd.Unavailable("reset"))

    def change_role(self, role):
        self.engine._handle({"event": "role", "role": role})

    @property
    def connection(self):
        return self.engine._link.connection

    def assert_at(self, ip):
        self.assertEqual(self.connection and self.connection.address.ip, ip)
        still_open = [other for other in self.network.dialed if not other.close.called]
        self.assertIn(still_open, [[], [self.connection]], "the round must close the others")

    def acquire(self, deadline):
        request = Acquire(Spec([Part("a")], Terms()), deadline)
        self.engine._session.submit(request)
        self.engine._session.advance()
        return request

    def test_refusals_fail_a_try_but_not_a_wait(self):
        self.create(a=REFUSED, b=REFUSED)
        attempt, wait = self.acquire(None), self.acquire(inf)
        self.wait(2)
        self.assertFalse(attempt.done)
        self.wait(1.2)
        self.assertIsInstance(attempt.error, lockd.Unavailable)
        self.wait(60)
        self.assertFalse(wait.done)
        self.assertIn(wait, self.engine._session.waiting)
        [notice] = self.engine.notices
        self.assertIn("waiting", notice.text)

    def test_try_outlasts_an_election(self):
        self.create(a=REFUSED, b=Role.LEADERLESS)
        attempt = self.acquire(None)
        self.wait(9)
        self.assertFalse(attempt.done)

    def test_best_role_wins(self):
        nodes = {"a": HUNG, "b": REFUSED, "c": Role.LEADERLESS}
        for best, role in zip("cdef", reversed(Role)):
            nodes[best] = role
            self.start(**nodes)
            self.assert_at(best)

    def test_hung_node_is_left_although_it_claims_to_lead(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        request = self.request()
        self.wait(TIMEOUT + 0.1)
        self.assert_at("b")
        self.assertIn(request.line, self.engine._session.window.output)

    def test_silent_leader_is_left_early_only_for_its_successor(self):
        for role, want in (Role.FOLLOWER, "a"), (Role.LEADER, "b"):
            self.start(a=Role.LEADER, b=Role.FOLLOWER)
            self.network.nodes = {"a": HUNG, "b": role}
            self.request()
            self.wait(TIMEOUT - 0.5)
            self.assert_at(want)
            self.assertEqual(len(self.network.dialed), 1)

    def test_slow_leader_with_two_addresses_costs_one_move(self):
        self.start(a=Role.LEADER, b=Role.LEADER)
        for _ in range(40):
            request = self.request()
            self.wait(1.2)
            self.respond(request)
        self.assertEqual(len(self.network.dialed), 1)
        self.wait(20)
        self.request()
        self.wait(1.2)
        self.assertEqual(len(self.network.dialed), 2)

    def test_only_descriptor_goes_from_a_hung_node_to_another_but_never_to_a_search(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        self.network.dialed.append(self.connection)
        self.network.descriptors = 1
        self.network.nodes["a"] = HUNG
        request = self.request()
        self.wait(TIMEOUT + 0.2)
        self.assert_at("b")
        moved = self.connection
        self.engine._handle({"event": "opened", "session": "7"})
        self.respond(request)
        self.engine._session.window.unanswered.clear()
        self.wait(30)
        self.assertIs(self.connection, moved)

    def test_suspects_take_turns(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER, c=Role.FOLLOWER)
        visited = []
        for _ in range(6):
            visited.append(self.connection.address.ip)
            self.break_connection()
            self.wait(0.7)
        self.assertEqual((sorted(visited[:3]), visited[3:]), (["a", "b", "c"], visited[:3]))

    def test_slow_connection_stays_only_if_the_overdue_response_arrives_first(self):
        self.start(a=Role.LEADER, b=HUNG)
        slow = self.connection
        request = self.request()
        self.wait(TIMEOUT + 0.1)
        self.respond(request)
        self.wait(1)
        self.assertIs(self.connection, slow)
        self.assert_at("a")

        self.request()
        self.wait(TIMEOUT + 0.1)
        self.respond(self.request())
        self.wait(0.6)
        slow.close.assert_called_once()

    def test_timeout_doubles_while_all_time_out_and_resets(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        request = self.request()
        timeouts = [TIMEOUT]
        for _ in range(70):
            self.wait(1)
            if self.engine.failover.timeout != timeouts[-1]:
                timeouts.append(self.engine.failover.timeout)
        self.assertEqual(timeouts, [TIMEOUT, 2 * TIMEOUT, 4 * TIMEOUT, 8 * TIMEOUT, 16])
        self.respond(request)
        self.respond(self.request())
        self.assertEqual(self.engine.failover.timeout, TIMEOUT)

    def test_timeout_doubles_at_once_if_no_other_address_works(self):
        self.start(a=Role.LEADER, b=REFUSED, c=REFUSED)
        self.network.nodes["a"] = HUNG
        self.break_connection()
        self.wait(TIMEOUT + 0.1)
        self.assertEqual(self.engine.failover.timeout, 2 * TIMEOUT)

    def test_only_a_prompt_response_resets_the_timeout(self):
        self.start(a=Role.LEADER)
        request = self.request()
        self.wait(TIMEOUT + 0.1)
        self.respond(request)
        for share, expected in (0.6, 2 * TIMEOUT), (0.4, TIMEOUT):
            request = self.request()
            self.wait(share * TIMEOUT)
            self.respond(request)
            self.assertEqual(self.engine.failover.timeout, expected)

    def test_grown_timeout_does_not_keep_a_request_at_a_hung_node(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        self.engine.failover.timeout = 16
        self.request()
        self.wait(4.1)
        self.assert_at("b")

    def test_overdue_response_acquits_its_node(self):
        self.start(a=Role.LEADER, b=HUNG)
        request = self.request()
        self.wait(TIMEOUT + 0.1)
        self.assertTrue(self.engine.failover.suspicion(self.connection.address))
        self.respond(request)
        self.assertFalse(self.engine.failover.suspicion(self.connection.address))

    def test_forked_child_closes_each_socket_once(self):
        self.start(a=Role.LEADER, b=HUNG)
        self.request()
        self.wait(TIMEOUT + 0.1)
        connections = [c for c in [self.connection, *self.network.dialed] if not c.close.called]
        self.engine._link.disown()
        self.assertEqual([each.socket.close.call_count for each in connections], [1, 1, 1])

    def test_pending_dial_does_not_hide_a_node_that_has_returned(self):
        self.start(a=Role.LEADER)
        self.network.nodes["a"] = HUNG
        self.break_connection()
        self.wait(0.3)
        self.network.nodes["a"] = Role.LEADER
        self.wait(0.3)
        self.assert_at("a")

    def test_failed_rounds_pause(self):
        self.create(a=REFUSED)
        self.wait(10)
        self.assertIn(len(self.network.dialed), range(20, 40))
        self.assertRegex(self.engine.failover.describe(), r"^lockd.test:1 \(a\): refused")

    def test_other_cluster_is_a_last_resort_and_logged_once(self):
        self.network.clusters = {"b": "c2"}
        self.start(a=Role.FOLLOWER, b=Role.LEADER)
        self.wait(60)
        self.assert_at("a")
        for node, expected in (Role.LEADERLESS, "a"), (REFUSED, "b"):
            self.network.nodes["a"] = node
            self.break_connection()
            self.wait(1)
            self.assert_at(expected)
        self.assertIn(b'"cluster": "c1"', self.engine._session.window.output)
        self.assertEqual([n.level for n in self.engine.notices].count(logging.ERROR), 1)

    def test_refusal_is_final_only_if_all_addresses_refuse(self):
        request = self.create(a=NotLockd("404"), b=REFUSED)
        self.wait(2)
        self.assertFalse(request.done)
        self.network.nodes["b"] = lockd.Forbidden("no")
        self.wait(1)
        self.assertIsInstance(request.error, lockd.Forbidden)

    def test_refusal_by_a_proxy_is_final_only_before_the_first_connection(self):
        request = self.create(a=NotLockd("404"))
        self.wait(0.1)
        self.assertIs(type(request.error), lockd.Unsupported)
        self.start(a=Role.LEADER)
        self.network.nodes["a"] = NotLockd("404")
        request = self.request()
        self.wait(20)
        self.assertFalse(request.done)

    def test_draining_node_is_left_for_one_that_can_serve(self):
        self.start(a=Role.LEADER, b=Role.LEADERLESS)
        draining = self.connection
        self.network.nodes["a"] = Role.DRAINING
        self.change_role("draining")
        self.wait(0.3)
        self.assertIs(self.connection, draining)
        self.network.nodes["b"] = Role.FOLLOWER
        self.wait(1.5)
        self.assert_at("b")

    def test_leaderless_node_is_left_for_a_suspect_at_the_same_address(self):
        self.start(a=Role.LEADER)
        self.network.nodes["a"] = Role.LEADERLESS
        self.break_connection()
        self.wait(0.1)
        leaderless = self.connection
        self.wait(0.4)
        self.assertIs(self.connection, leaderless)
        self.network.nodes["a"] = Role.FOLLOWER
        self.wait(0.8)
        self.assertIs(self.connection.role, Role.FOLLOWER)
        self.assertEqual(self.engine.failover.timeout, TIMEOUT)

    def test_searches_without_a_quorum_start_soon_and_back_off(self):
        self.start(a=Role.LEADER)
        self.network.nodes["a"] = Role.LEADERLESS
        self.change_role("leaderless")
        self.wait(0.2)
        self.assertEqual(len(self.network.dialed), 0)
        self.wait(0.2)
        self.assertEqual(len(self.network.dialed), 1)
        self.request()
        self.wait(60)
        self.assertLess(len(self.network.dialed), 30)

    def test_fruitless_searches_back_off_and_cost_nothing(self):
        self.start(a=Role.FOLLOWER, b=REFUSED)
        working = self.connection
        self.wait(110)
        self.assertEqual([other.address.ip for other in self.network.dialed], ["b"] * 4)
        self.assertIs(self.connection, working)
        self.assertEqual([n.level for n in self.engine.notices], [logging.DEBUG])

    def test_round_needs_no_thread(self):
        self.threads.side_effect = RuntimeError("can't start new thread")
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        self.network.look_up = self.fail
        self.network.nodes = {"a": Role.FOLLOWER, "b": Role.LEADER, "c": Role.LEADER}
        self.change_role("follower")
        self.wait(1.1)
        self.assert_at("b")
        self.assertEqual(len(self.engine.failover.directory.addresses), 2)

    def test_slow_lookup_is_awaited_once_and_then_never(self):
        lookups = []
        self.threads.side_effect = lookups.append
        self.create(a=Role.LEADER)
        self.wait(30)
        self.assertRegex(self.engine.failover.describe(), "lookup")
        self.assertEqual(len(lookups), 1)
        lookups.pop()()
        self.wait(0.6)
        self.assert_at("a")
        self.break_connection()
        self.wait(0.6)
        self.assert_at("a")

    def test_earlier_credentials_serve_if_reading_fails_or_stalls(self):
        self.network.files = {"auth-token-file": "token"}
        read = self.patch("lockd._protocol.expiry.read_credentials")
        read.side_effect = [Credentials("first"), lockd.Invalid("gone")]
        self.start(a=Role.LEADER)
        for start_thread in self.threads.side_effect, None:
            self.threads.side_effect = start_thread
            self.break_connection()
            self.wait(0.2)
            self.assertEqual(self.connection.credentials.auth_token, "first")
        self.assertEqual([n.level for n in self.engine.notices], [logging.WARNING])

    def test_idle_leaders_client_sleeps(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        self.assertEqual(self.engine._maintain_connection([]), inf)
