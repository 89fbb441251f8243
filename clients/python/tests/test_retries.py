"""A retry is never silent, and the engine's work does not grow with the number of grants."""

from math import inf
from unittest import mock

from scripted import ScriptedCase, acquire
from world import Case, FakeCase, free_address, in_thread, lockd, until

from lockd._protocol.lease import Hold
from lockd._protocol.requests import Acquire, Inspect, Release
from lockd._protocol.spec import Part, Spec, Terms


class RefusalTest(ScriptedCase):
    def refuse(self, requests, seconds):
        """Returns after how many seconds the client has logged."""
        logged_at = []
        for second in range(seconds):
            for request in requests:
                self.receive(id=request.id, status="retry", retry_ms=0, error="too many")
            logged_at += [second] * len(self.logged)
            self.logged.clear()
            self.time += 1
        return logged_at

    def test_refusal_is_logged_after_two_seconds_and_then_once_a_minute(self):
        self.assertEqual(self.refuse([self.request(), self.request()], 130), [2, 62, 122])

    def test_outage_warning_is_not_repeated(self):
        self.engine._retries.record_outage("lockd is unavailable: node: too many")
        self.assertEqual(self.refuse([self.request()], 61), [60])

    def test_sessions_that_keep_ending_are_logged(self):
        self.request()
        for session in range(8, 18):
            self.receive(event="ended")
            self.connect()
            self.receive(event="opened", session=str(session))
            self.time += 1
        [notice] = self.logged
        self.assertRegex(notice.text, "session has ended again")


class DeclarationTest(Case):
    def test_declaration_that_keeps_failing_is_logged(self):
        quick = mock.patch.multiple("lockd._protocol.declarer", _ATTEMPT=0, _PAUSE=0)
        client = self.client([free_address()])
        with quick, mock.patch("lockd._protocol.retries._QUIET", 0), self.assertLogs() as logs:
            client.job("report", schedule="0 3 * * *", tz="UTC")(lambda: None)
            until(lambda: "job 'report' is not registered yet" in str(logs.output))
            client.close()


class ManagerTest(FakeCase):
    def test_starting_over_is_logged(self):
        client = self.client()
        manager = lockd.LockManager(client)
        is_due = mock.patch("lockd._protocol.retries.Streak.should_log", return_value=True)
        with is_due, self.assertLogs("lockd") as logs:
            with self.client().lock("b"):
                finish = in_thread(manager.acquire_all, ["a", "b"])
                self.until_lock_has(holders=1, waiters=1, name="b")
                self.assertTrue(self.cluster.revoke("a"))
                until(lambda: logs.output)
            self.assertTrue(finish())
        self.assertRegex(logs.output[0], "keeps starting over: .*'a'")


class ManyGrantsTest(ScriptedCase):
    def take(self, count, until_ms=lambda _: inf, **terms):
        holds = []
        for i in range(count):
            request = self.request(Acquire(Spec([Part(str(i))], Terms(**terms)), inf))
            holds.append(self.grant(request, until_ms=until_ms(i)))
            holds[-1].is_delivered = True
        return holds

    def looks(self, action):
        """Returns how often the engine has computed a grant's deadline."""
        with mock.patch.object(Hold, "deadline", autospec=True, side_effect=Hold.deadline) as spy:
            action()
        return spy.call_count

    def test_outage_logs_one_line_per_session(self):
        holds = self.take(100)
        renewal = self.renewal_after(9.5)
        self.time += 10
        self.sent()
        self.confirm(renewal)
        for hold in holds[5:8]:
            hold.fail_check()
        for _ in range(5):
            self.renew_after(4 if self.logged[1:] else 0)
        self.renew_after(4)
        reminder, revival, rest = (notice.text for notice in self.logged)
        self.assertRegex(reminder, "reported lost.*: '0' and 99 more")
        self.assertEqual(revival, "grant is valid again: '0' and 99 more")
        self.assertRegex(rest, "reported lost.*: '5' and 2 more")

    def test_messages_look_at_no_other_grant(self):
        self.take(100, lambda i: self.ms(3600 + i), candidate="anna")
        self.renew_after(9.5)

        def traffic():
            for _ in range(10):
                self.renew_after(4)
                self.respond(self.request(Inspect("a")))
                self.respond(self.request(Release(self.grant(self.request()))))

        self.assertLess(self.looks(traffic), 200)

    def test_max_holds_end_one_at_a_time(self):
        holds = self.take(100, lambda i: self.ms(1 + i / 100))

        def wait():
            while not all(hold.stretch.done for hold in holds):
                self.time = self.session.advance()

        self.assertLess(self.looks(wait), 10 * len(holds))

    def test_burst_of_slow_responses_visits_max_holds_rarely(self):
        holds = self.take(100, lambda _: self.ms(5))

        def burst():
            for _ in range(100):
                self.time += 0.001
                self.respond(self.request(Inspect("a")), at_ms=self.ms(0.005))

        self.assertLess(self.looks(burst), 3 * len(holds))

    def test_released_grants_are_forgotten(self):
        for _ in range(100):
            hold = self.grant(self.request(acquire(candidate="anna")), until_ms=self.ms(3600))
            self.respond(self.request(Release(hold)))
        self.assertLess(len(self.session.retention._distant.times), 20)
        self.assertEqual(self.session.campaigns.terms, {})
