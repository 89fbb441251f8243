"""The engine without its thread, against a scripted node in virtual time."""

from collections import deque
from math import inf
from unittest import mock

from scripted import ADDRESSES, ScriptedCase, acquire
from world import lockd

from lockd._protocol.lease import Hold
from lockd._protocol.requests import Acquire, Extend, Inspect, Release, RunReport, Store, Watch
from lockd._protocol.spec import JobTerms, Part, Spec, Terms
from lockd._protocol.window import WINDOW_SIZE


class ProtocolTest(ScriptedCase):
    def test_reconnect_reattaches_the_session(self):
        self.respond(self.request(Inspect("a")), stamp="02")
        self.receive(event="other", seen=3, stamp="01")
        self.request()
        self.assertEqual(self.line["seen"], 3)
        self.time += 1
        hello, retry, renewal = self.connect()
        self.assertEqual(
            hello, {**self.hello, "session": "7", "seen": 3, "stamp": "02", "cluster": "c1"}
        )
        self.assertEqual(retry, self.line)
        self.assertEqual(renewal["op"], "renew")
        self.receive(event="opened", session="7")
        self.assertEqual(self.sent(), [])

    def test_read_is_brief_on_request_even_in_a_retry(self):
        self.request(Inspect("a", is_brief=True))
        self.assertIs(self.line["brief"], True)
        self.request(Inspect("b"))
        self.assertNotIn("brief", self.line)
        retries = [line for line in self.connect() if line["op"] == "inspect"]
        self.assertEqual([line.get("brief") for line in retries], [True, None])

    def release_run(self):
        hold = self.grant(self.request())
        return self.request(Release(hold, RunReport("job", hold, {"result": "ok"})))

    def test_release_reports_its_run(self):
        release = self.release_run()
        self.assertEqual(self.line["end"], {"result": "ok"})
        self.respond(release)
        self.assertTrue(release.report.done)
        self.assertEqual(self.sent(), [])

    def test_report_follows_a_failed_release(self):
        release = self.release_run()
        self.respond(release, "not_held", error="gone")
        self.assertFalse(release.report.done)
        self.answer("report")
        self.assertTrue(release.report.done)

    def test_report_outlives_sessions(self):
        self.release_run()
        for session in "8", "9":
            self.receive(event="ended")
            self.connect()
            self.receive(event="opened", session=session)
            [line] = self.sent("report")
            self.assertEqual((line["token"], line["secret"]), ("5", self.hello["secret"]))

    # fault:python-lease-from-response
    def test_lease_counts_from_the_first_attempt(self):
        request = self.request()
        self.time += 1
        self.connect()
        self.time += 1
        self.assertAlmostEqual(self.grant(request).remaining(), 10 - 1 - 2)

    def test_lease_counts_from_the_start_of_a_batch(self):
        def slow_fields(_):
            self.time += 1
            return ""

        batch = [self.submit(acquire()) for _ in range(3)]
        with mock.patch.object(Acquire, "fields", slow_fields):
            self.assertEqual(len(self.sent("acquire")), 3)
        self.assertEqual([self.grant(request).remaining() for request in batch], [10 - 1 - 3] * 3)

    def test_late_response_does_not_shorten_the_lease(self):
        slow = self.request(Inspect("a"))
        self.time += 2
        hold = self.grant(self.request())
        left = hold.remaining()
        self.respond(slow, at_ms=self.ms(-1))
        self.assertEqual(hold.remaining(), left)

    def test_slow_request_does_not_cut_a_max_hold_short(self):
        holds = [self.grant(self.request(), until_ms=self.ms(seconds)) for seconds in (4, 5)]
        self.time += 0.5
        slow = self.request(Inspect("a"))
        self.time += 2
        self.respond(slow)
        self.assertGreater(self.session.advance(), self.time + 0.5)  # it does not spin meanwhile
        self.assertEqual([round(hold.remaining(), 3) for hold in holds], [1.1, 2])

    def test_each_max_hold_ends_early_without_a_check(self):
        holds = [self.grant(self.request(), until_ms=self.ms(seconds)) for seconds in (2, 1, 3)]
        for hold, ends in (holds[1], 1000.8), (holds[0], 1001.8), (holds[2], 1002.7):
            self.time = self.session.advance()
            self.assertAlmostEqual(self.time, ends)
            self.assertEqual([line["grant"] for line in self.sent("release")], [hold.id])
            self.assertTrue(hold.stretch.done)
            self.assertRegex(str(hold.error), "max hold")

    def test_extend_never_shortens(self):
        hold = self.grant(self.request(), until_ms=self.ms(2))
        for seconds in 5, 3:
            self.respond(self.request(Extend(hold, 1)), until_ms=self.ms(seconds))
            self.assertAlmostEqual(hold.remaining(), 4.5, places=1)

    def test_undelivered_grant_is_not_retained(self):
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

    def test_interrupted_grant_is_unusable_until_its_revival(self):
        hold = self.delivered()
        for _ in range(2):
            stretch = hold.stretch
            renewal = self.renewal_after(9.5)
            self.assertTrue(stretch.done and hold.is_lost())
            for request in Extend(hold, 5000), Store(hold, "a", b""):
                self.assertIsInstance(self.submit(request).error, lockd.LockLost)
            self.respond(self.request(Watch(hold)))
            self.confirm(renewal)
            self.assertEqual(hold.remaining(), 9)
            self.assertTrue(hold.is_lost(stretch))
            self.assertEqual(self.logged[-1].text, "grant is valid again: 'a'")

    # fault:python-revoked-grant-revived
    def test_revival_waits_for_the_events_before_the_renewal(self):
        kept, revoked = self.delivered(), self.delivered()
        self.renew_after(9.5, last_event=2)
        self.receive(event="wanted", seen=1, grant=kept.id)
        self.renew_after(4, last_event=1)
        self.assertEqual([kept.remaining(), revoked.remaining()], [0, 0])
        self.receive(event="lost", seen=2, grant=revoked.id, error="revoked")
        self.submit(Release(revoked))
        self.assertEqual(self.sent(), [])
        self.assertEqual([kept.remaining(), revoked.remaining()], [9, 0])
        self.assertTrue(kept.wanted.is_set)

    # fault:python-response-hides-interruption
    def test_other_responses_revive_nothing(self):
        hold = self.delivered()
        other = self.request(Inspect("a"))
        self.time += 2
        later = self.request(Inspect("a"))
        self.time += 7.5  # the process is paused, so no timer has fired
        self.respond(later)
        self.respond(other)
        self.answer("renew")  # without last_event
        self.session.advance()
        self.assertEqual(hold.remaining(), 0)

    # fault:python-old-renewal-revives
    def test_renewal_from_before_the_interruption_revives_nothing(self):
        hold = self.delivered()
        old = self.renewal_after(8.5)
        self.time += 1
        self.confirm(old)
        self.assertEqual(hold.remaining(), 0)
        self.renew_after(0)  # although the last one is recent
        self.assertEqual(hold.remaining(), 9)

    # fault:python-stale-renewal-revives
    def test_stale_renewal_revives_nothing(self):
        hold = self.delivered()
        stale = self.renewal_after(9.5)
        self.time += 9
        self.respond(self.request(Inspect("a")))
        self.confirm(stale)
        self.assertEqual(hold.remaining(), 0)
        self.renew_after(0)
        self.assertEqual(hold.remaining(), 9)

    def test_check_that_is_paused_across_an_interruption_fails(self):
        hold = self.delivered()
        deadline = Hold.deadline

        def pause(_):
            with mock.patch.object(Hold, "deadline", deadline):
                self.renew_after(9.5, last_event=1)
            return deadline(hold)

        with mock.patch.object(Hold, "deadline", pause):
            self.assertEqual(hold.remaining(), 0)

    # fault:python-max-hold-revived
    def test_max_hold_ends_a_grant_for_good(self):
        start = self.ms()
        before, during, after = (self.delivered(self.ms(seconds)) for seconds in (5, 11, 60))
        self.renew_after(9.5, at_ms=start, last_event=1)  # the cluster's clock has stood still
        self.assertRegex(str(before.error), "max hold")
        self.renew_after(4, at_ms=start + 10_900)
        self.receive(event="other", seen=1)
        self.session.advance()
        self.assertEqual([hold.remaining() for hold in (before, during, after)], [0, 0, 9])
        self.assertRegex(str(during.error), "max hold")

    # fault:python-job-revived
    def test_job_is_not_revived(self):
        hold = self.delivered()
        hold.spec.job = JobTerms("job")
        self.renew_after(9.5)
        self.assertEqual(hold.remaining(), 0)

    # fault:python-wind-down-revived
    def test_wind_down_is_final(self):
        hold = self.delivered(min_hold_ms=1000)
        renewal = self.renewal_after(9.5)
        self.receive(event="lost", seen=1, grant=hold.id, status="ending", error="stopping")
        self.confirm(renewal, last_event=1)
        self.assertEqual(hold.remaining(), 0)
        self.request(Release(hold))
        self.assertNotIn("void", self.line)

    # fault:python-closing-client-revives
    def test_closing_client_revives_nothing(self):
        hold = self.delivered()
        renewal = self.renewal_after(9.5)
        self.engine.closed = True
        self.engine._drain_inbox()
        self.confirm(renewal)
        self.assertEqual(hold.remaining(), 0)

    # fault:python-release-under-work
    # fault:python-any-holder-resigned
    def test_client_frees_nothing_but_warns_at_doubling_intervals(self):
        hold = self.delivered()
        hold.tell()  # it is no leader
        renewal = self.renewal_after(9.5)
        hold.fail_check()
        self.confirm(renewal)
        warned_after = []
        for seconds in range(5, 200, 5):
            self.logged.clear()
            self.renew_after(5)
            for notice in self.logged:
                self.assertRegex(notice.text, "reported lost, because the program has not.*'a'")
                warned_after.append(seconds)
        self.assertEqual(warned_after, [10, 30, 70, 150])
        self.assertGreater(self.session.advance(), self.time + 1)  # it does not spin

    # fault:python-leader-never-resigned
    # fault:python-told-leader-revived
    def test_client_resigns_a_grace_period_after_the_leader_was_told(self):
        hold = self.delivered(candidate="anna")
        self.renew_after(9.5)
        for _ in range(20):
            self.renew_after(4)
        self.assertEqual(hold.remaining(), 9)
        for _ in range(7):
            self.assertTrue(self.submit(acquire(None, candidate="anna", why="another")).done)
            self.renew_after(4)
            self.assertEqual(hold.remaining(), 0)
        self.time += 1
        self.assertEqual(self.session.advance(), self.time + 1)
        self.time += 1
        self.assertEqual(self.answer("release")["grant"], hold.id)
        self.assertRegex(self.logged[-1].text, "grace period of 30 s: 'a'")
        self.assertRegex(str(hold.error), "resigned")

    # fault:python-campaign-tells-running-work
    def test_campaign_waits_for_the_revival_of_running_work(self):
        hold = self.delivered(candidate="anna")
        hold.has_work = True
        renewal = self.renewal_after(9.5)
        self.submit(acquire(candidate="anna"))
        self.assertEqual(self.sent(), [])
        self.confirm(renewal)
        self.assertEqual(hold.remaining(), 9)
        self.assertEqual(len(self.sent("acquire")), 1)

    def test_campaign_behind_a_retained_term_continues_in_a_new_session(self):
        self.delivered(candidate="anna")
        self.renew_after(9.5)
        self.submit(acquire(candidate="anna"))
        self.session.withdraw(self.submit(acquire(candidate="anna")))
        self.renew_after(4)
        self.receive(event="ended")
        self.connect()
        self.receive(event="opened", session="8")
        self.assertEqual(len(self.sent("acquire")), 1)

    def test_stale_grant_needs_a_renewal(self):
        for max_hold, expected in (60, True), (0.1, False):
            request = self.request()
            self.respond(request, "queued")
            self.time += 9.5
            self.hand_over(request, until_ms=self.ms(max_hold))
            self.assertFalse(request.done)
            self.answer("renew")
            self.assertTrue(request.done)
            self.assertEqual(request.hold is not None, expected)
        self.assertIsInstance(request.error, lockd.LockLost)

    def test_margin_of_a_max_hold_after_a_wait(self):
        for wait, lasts, renews, left in (1, 1, False, 0.8), (2, 1, True, 0.8), (2, 3, False, 2.5):
            request = self.request()
            self.respond(request, "queued")
            self.time += wait
            self.hand_over(request, until_ms=self.ms(lasts))
            if renews:
                self.answer("renew")
            self.assertAlmostEqual(request.hold.remaining(), left)

    def test_event_that_overtakes_the_response(self):
        request = self.request()
        self.hand_over(request)
        self.assertFalse(request.done)
        self.respond(request, "queued")
        self.assertIsNotNone(request.hold)

    def test_loss_that_overtakes_the_grant(self):
        request = self.request()
        self.receive(event="lost", seen=1, grant=str(request.id), error="an operator released it")
        self.receive(event="behind")
        self.answer("renew")
        self.assertIsNone(self.grant(request))
        self.assertIsInstance(request.error, lockd.LockLost)
        self.assertEqual([line["target"] for line in self.sent("abandon")], [request.id])

    def test_release_reports_a_loss_that_the_client_had_not_noticed(self):
        release = self.request(Release(self.grant(self.request())))
        self.respond(release, "not_held", error="not held")
        self.assertIsInstance(release.error, lockd.LockLost)

    def test_client_that_is_behind_renews_immediately_and_once(self):
        self.receive(event="behind")
        self.assertEqual(len(self.sent("renew")), 1)
        self.receive(event="behind")
        self.assertEqual(self.sent("renew"), [])

    def test_close_does_not_overtake_a_void_release(self):
        request = self.request(acquire(min_hold_ms=60_000))
        self.grant(request)
        self.session.withdraw(request)
        [release] = self.sent("release")
        self.session.close()
        self.assertEqual(self.sent("close"), [])
        self.receive(id=release["id"], status="ok")
        self.assertEqual(len(self.sent("close")), 1)

    def test_loss_that_overtakes_the_release(self):
        hold = self.grant(self.request())
        hold.released = True  # by the caller's thread, whose request is still on its way
        self.receive(event="lost", grant=hold.id, error="revoked")
        self.assertIsInstance(self.submit(Release(hold)).error, lockd.LockLost)

    def test_retry_repeats_the_line_once_after_the_pause(self):
        request = self.request(acquire(deadline=self.time + 5))
        self.assertEqual(self.line["wait_ms"], 5000)
        for _ in range(2):
            self.receive(id=request.id, status="retry", retry_ms=500)
            self.assertEqual(self.sent(), [])
            self.time += 0.5
            self.assertEqual(self.sent(), [self.line])

    def test_withdrawal_at_every_stage(self):
        self.session.withdraw(self.submit(acquire()))
        self.assertEqual(self.sent(), [])
        for advance, op in [
            (lambda request: None, "abandon"),
            (lambda request: self.respond(request, "queued"), "abandon"),
            (self.grant, "release"),
        ]:
            request = self.request(acquire(min_hold_ms=60_000))
            advance(request)
            self.session.withdraw(request)
            [line] = self.sent()
            self.assertEqual((line["op"], line.get("void", False)), (op, op == "release"))

    def test_close_first_withdraws_a_min_hold(self):
        self.request()
        waiting = self.request(acquire(min_hold_ms=60_000))
        self.session.close()
        self.assertIsInstance(waiting.error, lockd.Closed)
        [abandon] = self.sent()
        self.assertEqual((abandon["op"], abandon["target"]), ("abandon", waiting.id))
        self.assertEqual(self.sent(), [])
        self.receive(id=abandon["id"], status="ok")
        self.assertEqual([line["op"] for line in self.sent()], ["close"])

    def tick(self):
        return self.request(Acquire(Spec([Part("a")], Terms(), JobTerms("job")), inf))

    def close_with_a_result(self):
        hold = self.grant(self.tick())
        hold.is_delivered = True
        report = RunReport("job", hold, {"result": "ok"})
        release = self.request(Release(hold, report))
        self.engine.closed = True
        self.engine._shut_down(10)
        self.assertEqual(self.sent(), [])
        return release, report

    def test_close_first_abandons_a_tick(self):
        tick = self.tick()
        self.session.close()
        self.assertEqual(
            [(line["op"], line["target"]) for line in self.sent()], [("abandon", tick.id)]
        )

    def test_close_first_delivers_a_result(self):
        release, report = self.close_with_a_result()
        self.assertIn(self.line, self.connect())
        self.receive(id=release.id + 1, status="ok")  # the renewal
        self.respond(release, "not_held", error="revoked")
        self.answer("report")
        self.assertEqual(report.response["status"], "ok")
        self.assertEqual([line["op"] for line in self.sent()], ["close"])

    def test_result_outlives_a_session_that_expires_during_close(self):
        _, report = self.close_with_a_result()
        self.receive(event="ended", status="expired")
        self.assertGreater(self.engine._stop_at, self.time)
        self.assertEqual(self.sent(), [])
        self.assertTrue(self.engine._needs_node())
        self.connect()
        self.receive(event="opened", session="8")
        self.answer("report")
        self.assertEqual(report.response["status"], "ok")
        self.assertEqual([line["op"] for line in self.sent()], ["close"])

    def test_grant_that_its_caller_has_not_received_leaves_no_min_hold(self):
        expiring = self.grant(self.request(acquire(min_hold_ms=1000)), until_ms=self.ms(2))
        waiting = self.grant(self.request(acquire(min_hold_ms=1000)))
        self.grant(self.request(acquire(min_hold_ms=1000))).is_delivered = True
        self.time += 1.9
        self.assertEqual(
            [(line["grant"], line["void"]) for line in self.sent()], [(expiring.id, True)]
        )
        self.session.close()
        self.assertEqual(
            [(line["grant"], line["void"]) for line in self.sent()], [(waiting.id, True)]
        )
        self.assertIsInstance(waiting.error, lockd.LockLost)

    def test_stores_of_a_name_go_one_at_a_time(self):
        hold = self.grant(self.request())
        first, second, third = (self.submit(Store(hold, "a", b"%d" % i)) for i in range(3))
        self.assertEqual([line["id"] for line in self.sent()], [first.id])
        self.receive(id=first.id, status="retry", retry_ms=0)
        self.assertEqual([line["id"] for line in self.sent()], [first.id])
        self.respond(first)
        self.assertEqual([line["id"] for line in self.sent()], [second.id])
        self.respond(second, "limit", error="no space")
        self.assertEqual(self.answer("abandon")["target"], second.id)
        self.assertEqual(third.id, 0)
        self.assertEqual([line["id"] for line in self.sent()], [third.id])

    def test_store_that_waits_is_not_sent_after_the_loss(self):
        hold = self.grant(self.request())
        first = self.request(Store(hold, "a", b"1"))
        second = self.submit(Store(hold, "a", b"2"))
        self.time += 9.5
        self.respond(first)
        self.assertEqual(self.sent("store"), [])
        self.assertIsInstance(second.error, lockd.LockLost)

    def test_interrupted_release_fails_if_it_finds_the_session_ended(self):
        """The process was paused, and another client has had the lock meanwhile."""
        hold = self.grant(self.request())
        hold.is_delivered = True
        self.time += 20
        self.assertFalse(hold.remaining())
        release = Release(hold)
        hold.released = True
        self.request(release)
        self.receive(event="ended")
        self.assertIsInstance(release.error, lockd.LockLost)

    def test_request_for_an_ended_grant_is_not_sent(self):
        """A restored cluster might give its ID to another grant."""
        old = self.grant(self.request())
        self.receive(event="ended")
        self.connect()
        self.receive(event="opened", session="8")
        new = self.grant(self.request())
        self.assertEqual(new.id, old.id)
        for request in Release(old), Extend(old, 5000), Store(old, "a", b""), Watch(old):
            self.assertTrue(self.submit(request).done)
        self.assertEqual(self.sent(), [])
        self.assertGreater(new.remaining(), 0)

    def test_window_waits_for_its_oldest_request(self):
        requests = [self.submit(Inspect("a")) for _ in range(WINDOW_SIZE + 1)]
        self.assertEqual(len(self.sent()), WINDOW_SIZE)
        self.respond(requests[1])
        self.assertEqual(self.sent(), [])
        self.respond(requests[0])
        self.assertEqual([line["mark"] for line in self.sent()], [3])

    def test_long_session_retains_nothing(self):
        for seen in range(1, WINDOW_SIZE + 10):
            request = self.request()
            self.respond(request, "queued")
            self.hand_over(request, seen=2 * seen - 1)
            store = self.request(Store(request.hold, "a", b""))
            self.respond(store)
            release = self.request(Release(request.hold))
            self.receive(event="lost", seen=2 * seen, grant="9", error="it crossed the release")
            self.respond(release)
            self.time += 4
            self.answer("renew")
        for name, value in {**vars(self.session), **vars(self.session.window)}.items():
            if isinstance(value, (dict, list, deque)):
                self.assertEqual(len(value), 0, name)

    def test_wait_continues_in_a_new_session(self):
        for end in {"event": "ended"}, {"status": "old_seq"}, {"status": "seq_reused"}:
            hold = self.grant(self.request())
            waiting = self.request(acquire(within=[hold]))
            self.assertEqual(self.line["within"], [hold.id])
            self.receive(id=waiting.id, **end)
            self.assertIsInstance(hold.error, lockd.LockLost)
            [hello] = self.connect()  # and nothing else until the session is known
            self.assertEqual((hello.get("session"), hello["cluster"]), (None, "c1"))
            self.assertNotEqual(hello["secret"], self.hello["secret"])
            self.receive(event="opened", session="8")
            self.assertEqual([line.get("within") for line in self.sent()], [None])
            self.grant(waiting)

    def test_end_of_a_session_forgets_no_request(self):
        hold = self.grant(self.request())
        self.respond(self.request(), "queued")
        sent_store = self.request(Store(hold, "a", b"1"))
        queued_store = self.submit(Store(hold, "a", b"2"))
        self.receive(id=self.request(Inspect("a")).id, status="retry", retry_ms=500)
        unsent_extend = self.submit(Extend(hold, 1))
        self.submit(Inspect("b"))
        self.receive(event="ended")
        for request in sent_store, queued_store, unsent_extend:
            self.assertIsInstance(request.error, lockd.LockLost)
        self.connect()
        self.receive(event="opened", session="8")
        self.assertEqual([line["op"] for line in self.sent()], ["acquire", "inspect", "inspect"])

    def test_rejection_by_all_nodes_spares_a_valid_lease(self):
        hold = self.grant(self.request())
        waiting = self.request()
        for address in ADDRESSES:
            self.connect(address)
            self.receive(event="error", status="forbidden", error="revoked")
        self.assertGreater(hold.remaining(), 0)
        self.time += 10
        self.connect()
        self.assertFalse(waiting.done)
        self.receive(event="error", status="forbidden", error="revoked")
        self.assertIsInstance(waiting.error, lockd.Forbidden)
