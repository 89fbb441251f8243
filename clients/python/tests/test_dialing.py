"""The engine without its thread, against scripted addresses in virtual time."""

import errno
import itertools
import logging
import unittest
from math import inf
from unittest import mock

from world import lockd

from lockd._config_file import Settings
from lockd._native import now
from lockd._protocol.addresses import Address
from lockd._protocol.connection import Role
from lockd._protocol.credentials import Credentials
from lockd._protocol.dialer import Dialer, NetworkDialer, NotLockd
from lockd._protocol.engine import Engine
from lockd._protocol.options import EngineOptions, SessionOptions
from lockd._protocol.process import spare_engine
from lockd._protocol.requests import Acquire, Inspect
from lockd._protocol.spec import Part, Spec, Terms

HUNG = "hung"
UNREACHABLE = "unreachable"
REFUSED = ConnectionRefusedError("refused")
TIMEOUT = 10 / 6
SILENCE = 0.9


class Network(Dialer):
    """One name has all addresses but the `members`' own.

    A node is a role, an exception, HUNG or UNREACHABLE.
    """

    endpoints = ("lockd.test:1",)
    endpoints_only = False

    def __init__(self):
        self.files = {}
        self.nodes = {}
        self.clusters = {}
        self.members = ""  # a letter for each member that the nodes name
        self.unlisted = ""  # likewise, for those that the name omits
        self.dialed = []
        self.descriptors = inf
        self.handshake = 0  # seconds

    def look_up(self, endpoint):
        listed = [ip for ip in self.nodes if ip not in self.unlisted]
        ips = listed if endpoint in self.endpoints else [endpoint[0]]
        return [Address(endpoint, ip, 0, (ip,)) for ip in ips]

    def connect(self, address, credentials):
        if sum(not other.close.called for other in self.dialed) >= self.descriptors:
            raise OSError(errno.EMFILE, "too many open files")
        connection = mock.Mock(address=address, credentials=credentials, started=now())
        connection.obstacle = ""
        connection.receive.return_value = []
        connection.decoder.is_closed = False
        connection.socket.fileno.return_value = 8 if self.nodes[address.ip] is UNREACHABLE else 7
        self.dialed.append(connection)
        return connection

    def upgrade(self, connection, credentials):
        node = self.nodes[connection.address.ip]
        yield
        if node is HUNG:
            yield from itertools.repeat(None)
        if isinstance(node, Exception):
            raise node
        while now() < connection.started + self.handshake:
            yield
        connection.role = node
        connection.cluster = self.clusters.get(connection.address.ip, "c1")
        connection.members = [f"{member}:1" for member in self.members]


class DialingTest(unittest.TestCase):
    def setUp(self):
        self.time = 1000.0
        self.patch("time.clock_gettime", lambda _: self.time)
        self.threads = self.patch("lockd._protocol.refreshed.start_thread")
        self.threads.side_effect = lambda run: run()
        self.network = Network()
        self.patch("lockd._protocol.failover.random.shuffle", list.sort)
        self.patch("lockd._protocol.failover.random.uniform", lambda low, high: (low + high) / 2)

    def patch(self, *args):
        patch = mock.patch(*args)
        self.addCleanup(patch.stop)
        return patch.start()

    def create(self, timeout=60, ttl=10, **nodes):
        self.network.nodes = nodes
        self.engine = Engine(EngineOptions(self.network, SessionOptions(ttl, str), timeout), "")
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
        tick = 0.01 if seconds < 20 else 0.1  # no test measures the intervals in a long wait
        for _ in range(round(seconds / tick)):
            self.step()
            self.time += tick

    def step(self):
        """Runs the engine until it would sleep. A node that is not hung responds to pings."""
        ready = [7]
        for _ in range(100):
            due = self.engine._maintain_connection(ready)
            ready = []
            connection = self.connection
            if connection and connection.ping.called:
                connection.ping.reset_mock()
                if self.network.nodes[connection.address.ip] is not HUNG:
                    self.engine._receive(connection)
            if due > self.time:
                return
        self.fail("the engine spins")

    def serve(self):
        self.engine._handle({"event": "opened", "session": "7"})
        for request in [*self.engine._session.window.unanswered.values(), self.request()]:
            self.respond(request)

    def dialed(self):
        return "".join(connection.address.ip for connection in self.network.dialed)

    def still_open(self):
        return "".join(c.address.ip for c in self.network.dialed if not c.close.called)

    def assert_intervals(self, *expected):
        times = [connection.started for connection in self.network.dialed]
        intervals = [later - earlier for earlier, later in zip(times, times[1:])]
        self.assertEqual(len(intervals), len(expected), intervals)
        for got, want in zip(intervals, expected):
            self.assertAlmostEqual(got, want, delta=0.035, msg=intervals)

    def break_connection(self):
        self.engine._disconnect(lockd.Unavailable("reset"))

    def change_role(self, role):
        self.engine._handle({"event": "role", "role": role})

    @property
    def connection(self):
        return self.engine._connector.connection

    def assert_at(self, ip):
        self.assertEqual(self.connection and self.connection.address.ip, ip)
        still_open = [other for other in self.network.dialed if not other.close.called]
        self.assertIn(still_open, [[], [self.connection]], "the search must close the others")

    def acquire(self, deadline):
        request = Acquire(Spec([Part("a")], Terms()), deadline)
        self.engine._session.submit(request)
        self.engine._session.advance()
        return request

    def start_with_members(self, **members):
        """The name lists only `a`, and the nodes name the others."""
        self.network.members = self.network.unlisted = "".join(members)
        self.start(a=Role.LEADER, **members)

    def named(self):
        return "".join(member[0] for member in self.engine.failover.members.named)

    def test_members_wait_for_the_endpoints(self):
        self.start_with_members(x=Role.LEADER, y=Role.FOLLOWER)
        self.change_role("follower")
        self.wait(120)
        self.break_connection()
        self.request()
        self.wait(0.1)
        self.serve()
        self.assertEqual(self.dialed(), "a")
        self.network.nodes["a"] = HUNG
        self.break_connection()
        self.network.dialed.clear()
        self.request()
        self.wait(0.5)
        self.assertEqual(self.dialed(), "ax")
        self.assert_intervals(0.26)

    def test_hung_members_do_not_delay_an_endpoint(self):
        self.start_with_members(x=HUNG, y=HUNG, z=HUNG)
        self.network.nodes["a"] = REFUSED
        self.break_connection()
        self.request()
        self.wait(5)
        self.assertEqual(self.still_open(), "xyz")
        self.network.nodes["a"] = Role.LEADER
        self.wait(1.1)
        self.assertEqual(self.connection.address.ip, "a")

    def test_members_among_the_endpoints_come_first_and_only_once(self):
        self.network.members = "az"
        self.start(a=Role.LEADER, b=Role.SPARE, c=Role.SPARE, z=Role.FOLLOWER)
        self.engine.failover.members.refresh(lambda: None)
        self.wait(11)
        self.break_connection()
        self.request()
        self.wait(0.1)
        self.assertEqual(self.dialed(), "z")
        self.assertEqual(self.engine.failover.members.learned, [])

    def test_member_is_dialed_before_a_rejection_is_final(self):
        self.start_with_members(x=lockd.Invalid("wrong"))
        self.network.nodes["a"] = lockd.Forbidden("no")
        self.break_connection()
        request = self.request()
        self.wait(1)
        self.assertIs(type(request.error), lockd.Forbidden)
        self.assertEqual(str(request.error), "lockd.test:1 (a): no; member x:1: wrong")
        self.network.nodes["x"] = Role.LEADERLESS
        request = self.request()
        self.wait(10)
        self.assertFalse(request.done)
        self.assertEqual(self.connection.address.ip, "x")

    # fault:python-learns-from-any-cluster
    # fault:python-uses-a-foreign-member
    def test_member_never_fails_a_call_or_leads_to_another_cluster(self):
        self.start_with_members(x=Role.LEADER, y=lockd.Forbidden("no"))
        self.network.nodes["a"] = REFUSED
        self.network.clusters["x"] = "c2"
        self.network.members = "z"
        self.break_connection()
        request = self.request()
        self.wait(10)
        self.assertEqual((self.connection, request.done, self.named()), (None, False, "xy"))
        self.assertNotIn("different clusters", str(self.engine.notices))

    def test_only_a_node_that_can_serve_removes_members(self):
        def announce(members, cluster="c1"):
            self.engine._handle({"event": "members", "cluster": cluster, "members": members})
            return self.named()

        self.start_with_members(x=HUNG)
        self.assertEqual(announce(["y:1", "a", 7, "b:0", "c:1\r\n", "d" * 300 + ":1"]), "y")
        self.assertEqual(announce("z:1"), "y")
        self.assertEqual(announce(["z:1"], "c2"), "y")
        self.change_role("leaderless")
        self.assertEqual(announce(["z:1"]), "zy")
        self.assertEqual(announce([f"n:{port}" for port in range(1, 99)]), "n" * 16)

    def test_spare_is_left_or_explained(self):
        self.network.members = self.network.unlisted = "x"
        self.create(a=Role.SPARE, x=Role.FOLLOWER)
        self.wait(0.1)
        self.assert_at("x")
        self.network.endpoints_only = True
        self.network.dialed.clear()
        request = self.create(timeout=20, a=Role.SPARE, x=Role.FOLLOWER)
        self.wait(25)
        self.assertRegex(str(request.error), r"^lockd.test:1 \(a\): .* a spare.* such as x:1$")
        self.assertLess(len(self.dialed()), 12)

    def test_another_session_inherits_the_members(self):
        self.start_with_members(x=HUNG)
        self.assertEqual(spare_engine(self.engine).failover.members.named, ("x:1",))

    # fault:python-auth-token-goes-to-members
    def test_plaintext_auth_token_goes_only_to_endpoints(self):
        files = {"auth-token-file": "token"}
        self.assertTrue(NetworkDialer(Settings(files=files)).endpoints_only)
        self.assertFalse(NetworkDialer(Settings(files={**files, "ca": "ca"})).endpoints_only)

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

    def test_missing_quorum_is_reported(self):
        request = self.create(timeout=3, a=REFUSED, b=Role.LEADERLESS)
        self.wait(4)
        self.assertRegex(str(request.error), r"\(a\): refused.*\(b\): the node has no leader")
        self.assertEqual([n.level for n in self.engine.notices], [logging.WARNING])

    def test_first_search_takes_the_best_role(self):
        nodes = {"a": HUNG, "b": REFUSED, "c": Role.LEADERLESS}
        for best, role in zip("cdef", reversed([r for r in Role if r is not Role.SPARE])):
            nodes[best] = role
            self.start(**nodes)
            self.assert_at(best)

    def test_hung_node_is_left_although_it_claims_to_lead(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        request = self.request()
        self.wait(TIMEOUT + 0.1)
        self.assert_at("b")
        self.assertIn(request.line, self.engine._session.window.output)

    def test_node_is_left_early_only_if_it_ignores_a_ping(self):
        for node, dialed in (Role.LEADER, ""), (HUNG, "b"):
            self.start(a=Role.LEADER, b=Role.FOLLOWER)
            self.network.nodes["a"] = node
            self.request()
            self.wait(SILENCE + 0.1)
            self.assertEqual(self.dialed(), dialed)

    def test_slow_open_is_not_silence(self):
        self.create(a=Role.LEADER)
        self.wait(0.1)
        self.network.nodes["a"] = HUNG
        self.wait(TIMEOUT + 2.1)
        self.assert_intervals(TIMEOUT, 2 + 0.05)

    def test_stalled_client_reads_before_it_times_out(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        self.request()
        self.wait(TIMEOUT - 0.1)
        self.time += 5
        self.engine._maintain_connection([])
        self.assertFalse(self.engine.failover.has_failed(self.connection.address))

    def test_slow_handshakes_are_awaited_until_a_node_has_served(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER, c=Role.FOLLOWER)
        self.network.nodes["a"] = Role.FOLLOWER
        self.network.handshake = 12
        for order in "bca", "acb":
            self.break_connection()
            self.wait(12.1)
            self.assert_intervals(0.25, 1.5)
            self.assertEqual(self.still_open(), order)
            self.serve()
            self.assert_at(order[0])
            self.network.dialed.clear()

    def test_unreachable_addresses_cost_little_time(self):
        self.start(a=Role.LEADER, b=UNREACHABLE, c=UNREACHABLE)
        self.network.nodes["a"] = UNREACHABLE
        self.break_connection()
        self.wait(2.09)
        self.assert_intervals(0.05, 0.05, 1.95)

    def test_slow_handshake_is_reported_and_outlasts_the_clients_timeout(self):
        self.network.handshake = 8
        request = self.create(timeout=3, a=Role.LEADER, b=Role.FOLLOWER)
        self.wait(4)
        self.assertRegex(str(request.error), r"\(a\): timed out; .*\(b\): timed out")
        self.assertEqual([n.level for n in self.engine.notices], [logging.WARNING])
        self.wait(4.1)
        self.assert_at("a")
        self.assertEqual(self.dialed(), "ab")

    def test_slow_unverified_connections_do_not_replace_each_other(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        self.network.nodes = {"a": REFUSED, "b": REFUSED}
        self.break_connection()
        self.wait(0.04)
        self.network.nodes = {"a": Role.LEADER, "b": Role.FOLLOWER}
        self.network.handshake = 0.5
        self.wait(5)
        self.assertEqual(self.dialed(), "baba")
        self.assert_at("b")

    def test_node_that_closes_each_connection_is_paused(self):
        self.create(a=Role.LEADER)
        for _ in range(300):
            self.wait(0.01)
            if self.connection:
                self.break_connection()
        self.assert_intervals(0.05, 0.1, 0.2, 0.4, 0.8, 1)

    def test_only_descriptor_goes_from_a_hung_node_to_another_but_never_to_a_move(self):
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
        self.wait(60)
        self.assertIs(self.connection, moved)

    def test_hung_handshake_gives_up_the_only_descriptor(self):
        self.start(a=Role.LEADER, b=HUNG, c=Role.FOLLOWER)
        self.network.descriptors = 1
        self.break_connection()
        self.wait(2.5)
        self.assert_at("c")

    def test_failed_addresses_take_turns(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER, c=Role.FOLLOWER)
        visited = []
        for _ in range(6):
            visited.append(self.connection.address.ip)
            self.break_connection()
            self.wait(0.7)
        self.assertEqual((sorted(visited[:3]), visited[3:]), (["a", "b", "c"], visited[:3]))

    def test_slow_connection_stays_only_if_the_late_response_arrives_first(self):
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

    def test_timeout_doubles_from_the_second_time_until_responses_stay_prompt(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        request = self.request()
        for _ in range(15):
            self.wait(1)
            self.respond(self.request())
        self.assert_intervals(TIMEOUT, 2 * TIMEOUT, 4, 4)
        self.respond(request)
        for delays, moves in ([0.4] * 45 + [0.5] + [0.4] * 45, 0), ([0.4] * 51, 1):
            self.network.dialed.clear()
            for delay in *delays, TIMEOUT + 0.1:
                request = self.request()
                self.wait(delay)
                self.respond(request)
            self.assertEqual(len(self.dialed()), moves)

    def slow_down(self, seconds):
        self.request()
        self.wait(seconds)
        self.serve()
        self.network.dialed.clear()

    def test_remembered_slowness_leaves_time_to_renew(self):
        self.start(ttl=3, a=Role.LEADER, b=Role.LEADER)
        for _ in range(2):
            self.slow_down(5)
            self.request()
            self.wait(1.1)
            self.assertEqual(self.dialed(), "")
            self.wait(0.2)
            self.assertEqual(len(self.dialed()), 1)

    def test_client_with_a_short_ttl_connects_although_opening_is_slow(self):
        """Opening takes two commits, so it can exceed the lease limit although renewals do not."""
        self.create(ttl=3, a=Role.LEADER, b=Role.LEADER)
        self.wait(5)
        connections = []
        for _ in range(100):
            self.wait(0.1)
            connections.append(self.connection)
        longest = max(map(connections.count, connections))
        self.assertGreater(longest * 0.1, 2, "no connection lasts until its open has finished")

    def test_slowness_postpones_the_move(self):
        self.start(a=Role.FOLLOWER, b=Role.FOLLOWER)
        self.slow_down(4)
        for dialed in "", "b":
            self.wait(36)
            self.assertEqual(self.dialed(), dialed)
            self.serve()

    def test_election_gets_longer_after_slowness_or_a_slow_handshake(self):
        for delay, handshake, wait in (4, 0, 0.5), (0, 1, 1), (0, 12, 2):
            self.start(a=Role.LEADER, b=Role.LEADER)
            self.slow_down(delay)
            self.connection.dial_seconds = handshake
            self.change_role("leaderless")
            self.wait(wait - 0.05)
            self.assertEqual(self.dialed(), "")
            self.wait(0.1)
            self.assertEqual(self.dialed(), "b")

    def test_move_continues_until_the_clients_node_leads(self):
        self.start(a=Role.FOLLOWER, b=HUNG)
        self.wait(36)
        for role, still_open in ("follower", "b"), ("leader", ""):
            self.change_role(role)
            self.assertEqual(self.still_open(), still_open)

    def test_dead_address_is_rarely_dialed_during_several_handshakes(self):
        self.start(a=Role.LEADER, b=HUNG, c=HUNG)
        self.network.nodes["a"] = REFUSED
        self.break_connection()
        self.wait(10)
        self.assert_intervals(0.25, 1.5, 4, 4)

    def test_finished_dial_delays_only_its_own_address(self):
        self.start(a=Role.LEADER, b=HUNG, c=REFUSED)
        self.network.nodes["a"] = REFUSED
        self.break_connection()
        self.wait(0.7)
        self.assert_intervals(0.25, 0, 0.25, 0)

    def test_late_response_clears_the_failure(self):
        self.start(a=Role.LEADER, b=HUNG)
        request = self.request()
        self.wait(TIMEOUT + 0.1)
        self.assertTrue(self.engine.failover.has_failed(self.connection.address))
        self.respond(request)
        self.assertFalse(self.engine.failover.has_failed(self.connection.address))

    def test_forked_child_closes_each_socket_once(self):
        self.start(a=Role.LEADER, b=HUNG)
        self.network.nodes["a"] = HUNG
        self.request()
        self.wait(SILENCE + 0.4)
        connections = [c for c in [self.connection, *self.network.dialed] if not c.close.called]
        self.engine._connector.disown()
        self.assertEqual([each.socket.close.call_count for each in connections], [1, 1, 1])

    def test_address_of_a_silent_node_gets_short_dials_that_grow(self):
        self.start(a=Role.LEADER)
        for _ in range(2):
            self.network.nodes["a"] = HUNG
            self.request()
            self.wait(SILENCE + 2)
            self.network.nodes["a"] = Role.LEADER
            self.wait(1)
            self.assert_intervals(0.5 + 0.05, 0.75 + 0.1, 1.125 + 0.2)
            self.assert_at("a")
            self.serve()
            self.network.dialed.clear()

    def test_only_address_of_a_slow_node_gets_longer_dials(self):
        self.start(a=Role.LEADER)
        self.network.handshake = 4
        self.request()
        self.wait(TIMEOUT + 9.5)
        self.assert_intervals(2 + 0.05, 3 + 0.1)
        self.assert_at("a")

    def test_failed_dials_pause(self):
        self.create(a=REFUSED)
        self.wait(4)
        self.assert_intervals(0.05, 0.1, 0.2, 0.4, 0.8, 1, 1)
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

    def test_leaderless_node_is_left_for_another_at_the_same_address(self):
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

    def test_search_without_a_quorum_backs_off_and_keeps_its_connection(self):
        self.start(a=Role.LEADER, b=Role.FOLLOWER, c=Role.FOLLOWER)
        self.network.nodes = dict.fromkeys("abc", Role.LEADERLESS)
        for _ in range(2):
            self.change_role("leaderless")
            self.request()
            self.wait(0.2)
            self.assertEqual(self.dialed(), "")
            self.wait(10)
            self.change_role("follower")
            self.wait(TIMEOUT - 0.1)
            self.assert_intervals(0, 0.25, 0.5, 1, 2, 4)
            self.assertEqual((self.dialed(), self.still_open()), ("bcabcab", ""))
            self.serve()
            self.network.dialed.clear()

    def test_many_leaderless_nodes_do_not_hide_one_that_can_serve(self):
        self.start(a=Role.LEADER, **dict.fromkeys("bcdefg", Role.LEADERLESS), h=Role.FOLLOWER)
        self.break_connection()
        self.wait(0.4)
        self.assert_at("h")

    def test_stalled_client_reads_before_it_ends_a_dial(self):
        self.create(a=Role.LEADER)
        self.wait(0.01)
        self.time += 5
        self.engine._maintain_connection([])
        self.wait(0.01)
        self.assert_at("a")

    def test_address_that_has_refused_many_dials_keeps_its_turn(self):
        self.start(a=Role.LEADER, b=REFUSED)
        self.network.nodes["a"] = HUNG
        self.break_connection()
        self.wait(15)
        self.network.nodes["a"] = Role.LEADERLESS
        self.wait(5)
        self.network.nodes["b"] = Role.LEADER
        self.wait(9)
        self.assert_at("b")

    def test_slow_handshake_lengthens_the_pause(self):
        self.start(a=Role.LEADER)
        self.network.nodes["a"] = Role.LEADERLESS
        self.network.handshake = 1
        self.change_role("leaderless")
        self.wait(4)
        self.assert_intervals(3)

    def test_busy_client_looks_for_the_leader_early_only_once(self):
        self.start(a=Role.FOLLOWER, b=Role.FOLLOWER)
        for responses, dialed in (90, ""), (10, "b"), (300, "b"):
            for _ in range(responses):
                self.serve()
            self.wait(1)
            self.assertEqual(self.dialed(), dialed)
        self.network.nodes["b"] = Role.LEADER
        self.wait(60)
        self.assert_at("b")

    def test_fruitless_moves_are_rare_and_cost_nothing(self):
        self.start(a=Role.FOLLOWER, b=REFUSED)
        working = self.connection
        self.wait(110)
        self.assertEqual(self.dialed(), "bbb")
        self.assertIs(self.connection, working)
        self.assertEqual([n.level for n in self.engine.notices], [logging.DEBUG])

    def test_search_needs_no_thread(self):
        self.threads.side_effect = RuntimeError("can't start new thread")
        self.start(a=Role.LEADER, b=Role.FOLLOWER)
        self.network.look_up = self.fail
        self.network.nodes = {"a": Role.FOLLOWER, "b": Role.LEADER, "c": Role.LEADER}
        self.change_role("follower")
        self.wait(60)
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

    def test_names_new_address_does_not_wait_for_its_old_one(self):
        self.start(a=Role.LEADER)
        lookups = []
        self.threads.side_effect = lookups.append
        self.network.nodes["a"] = HUNG
        self.break_connection()
        self.wait(0.05)
        self.network.nodes = {"b": Role.LEADER}
        lookups.pop()()
        self.wait(0.05)
        self.assertEqual(self.dialed(), "ab")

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
