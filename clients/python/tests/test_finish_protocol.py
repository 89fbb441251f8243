"""What a client sends to end a ticket, against a scripted node."""

from scripted import ScriptedCase
from world import lockd

from lockd._protocol.requests import Acquire, Finish, Release
from lockd._protocol.spec import Part, Terms
from lockd._protocol.ticket import Ticket

TICKET = Ticket((Part("a"),), 0, "0" * 32)


class FinishCase(ScriptedCase):
    def setUp(self):
        super().setUp()
        self.engine._started.acquire()  # so that its inbox starts no thread

    def only(self, op):
        self.engine._drain_inbox()
        lines = [line for line in self.sent() if line["op"] != "renew"]
        self.assertEqual([line["op"] for line in lines], [op])
        return lines[0]

    def reply(self, op, status="ok", **fields):
        line = self.only(op)
        self.receive(id=line["id"], status=status, error=status, at_ms=self.ms(), **fields)
        return line

    def reopen(self):
        self.receive(event="ended")
        self.sent()
        self.connect()
        self.receive(event="opened", session="8", cluster="c1")

    def assert_idle(self):
        self.engine._drain_inbox()
        self.assertEqual([line for line in self.sent() if line["op"] != "renew"], [])
        self.assertEqual(self.engine.unfinished(), [])


class SuccessTest(FinishCase):
    def setUp(self):
        super().setUp()
        self.hold = self.grant(self.request(Acquire(TICKET.resume_spec(Terms()), None)))
        self.hold.is_delivered = True
        self.worker = lockd.Grant(self.engine, self.hold)

    def assert_returns(self, steps, result):
        with self.assertRaises(StopIteration) as stop:
            next(steps)
        self.assertIs(stop.exception.value, result)

    def test_confirmed_release_needs_no_finish(self):
        steps = self.worker._release()
        self.assertTrue(self.reply("release")["frees"])
        self.assert_returns(steps, True)
        self.assert_idle()

    # fault:python-success-ends-with-session
    def test_release_waits_for_the_finish_of_a_later_session(self):
        steps = self.worker._release()
        self.only("release")
        self.time += 9.5
        self.reopen()
        self.only("finish")
        self.reopen()
        next(steps)
        line = self.reply("finish")
        self.assertEqual((line["name"], line["hold_key"]), ("a", TICKET.key))
        self.assertNotIn("stage", line)
        self.assert_returns(steps, True)
        self.assert_idle()

    def test_unconfirmed_finish_is_no_success(self):
        steps = self.worker._release(deadline=self.time + 10)
        self.only("release")
        self.time += 20
        self.reopen()
        with self.assertLogs("lockd", "ERROR"):
            self.assert_returns(steps, False)
        self.reply("finish", "not_held")
        self.assert_idle()

    def test_session_ends_before_the_engine_has_the_release(self):
        self.worker._release()
        self.time += 20
        self.reopen()
        self.reply("finish")
        self.assert_idle()

    # fault:python-failed-release-keeps-ticket
    def test_release_that_fails(self):
        self.worker._release()
        self.reply("release", "not_held")
        self.reply("finish")
        self.assert_idle()

    def test_refused_finish_is_raised_and_logged(self):
        steps = self.worker._release()
        self.reply("release", "novel")
        self.reply("finish", "forbidden")
        self.assertRaises(lockd.Forbidden, next, steps)
        self.assertRegex(self.logged[0].text, "^'a' stays held for its ticket")
        self.assert_idle()

    def hand_off(self):
        return self.request(self.worker._new_detach(60, is_handoff=True))

    def test_success_overtakes_a_handoff(self):
        detach = self.hand_off()
        steps = self.worker._release()
        self.engine._drain_inbox()
        abandon, release = self.sent()
        self.assertEqual(abandon["target"], detach.id)
        self.receive(id=release["id"], status="not_held", error="it has ended", at_ms=self.ms())
        next(steps)
        self.reply("finish")
        self.assert_returns(steps, True)

    def test_success_overtakes_a_ticket_that_is_ready(self):
        detach = self.hand_off()
        self.respond(detach, keeps_ticket=True)
        self.worker._release()
        self.engine._drain_inbox()
        self.assertEqual([line["op"] for line in self.sent()], ["abandon", "finish"])
        self.assertIsInstance(detach.error, lockd.NotHeld)

    # fault:python-release-ends-next-stage
    def test_release_spares_a_ticket_that_was_just_delivered(self):
        detach = self.hand_off()
        self.respond(detach, keeps_ticket=True)
        steps = self.worker._release()
        detach.undecided.clear()
        self.assert_idle()
        self.assert_returns(steps, True)

    # fault:python-unknown-handoff-frees-lock
    def test_unknown_handoff_leaves_the_lock_to_the_redelivery(self):
        self.session.withdraw_detach(self.hand_off(), lockd.Error())
        self.reopen()
        self.assert_idle()

    def test_close_follows_the_finish_into_the_next_session(self):
        release = Release(self.hold)
        release.finish = Finish(TICKET)
        self.request(release)
        self.engine._shut_down(10, awaits_finishes=True)
        self.reopen()
        self.reply("finish")
        self.only("close")


class FallbackTest(FinishCase):
    def setUp(self):
        super().setUp()
        self.finish = self.submit(Finish(TICKET))

    def resume(self, status="ok", **fields):
        self.reply("finish", "unsupported")
        return self.reply("acquire", status, **fields)

    def pause(self):
        self.assertEqual(self.sent("finish"), [])
        self.time += self.finish.pause

    # fault:python-finish-needs-level-3
    def test_it_outlasts_a_worker_a_failure_and_its_session(self):
        resume = self.resume("busy")
        self.assertEqual((resume["resume"], resume["hold_key"]), (True, TICKET.key))
        self.pause()
        self.resume(grant="9")
        self.reply("release", "not_held")
        self.pause()
        self.resume(grant="10")
        self.only("release")
        self.reopen()
        self.resume(grant="11")
        self.assertEqual((self.session.holds, self.finish.done), ({}, False))
        release = self.reply("release")
        self.assertEqual((release["grant"], release["frees"]), ("11", True))
        self.assertEqual((self.finish.done, self.finish.error), (True, None))
        self.assert_idle()

    def test_later_stage_has_none(self):
        self.reply("finish")
        finish = self.submit(Finish(TICKET.next_stage()))
        line = self.reply("finish", "level")
        self.assertEqual((line["names"], line["stage"]), (["a"], 1))
        self.assertIsInstance(finish.error, lockd.Unsupported)
        self.assert_idle()

    def test_close_gives_up_on_a_busy_ticket_in_time_to_end_the_session(self):
        self.engine._shut_down(10, awaits_finishes=True)
        self.resume("busy")
        while self.engine._finishes.due < self.engine.stop_at:
            self.pause()
            self.resume("busy")
        self.only("close")
        self.assertLess(self.time, self.engine.stop_at)
        self.assertEqual(self.engine.unfinished(), [self.finish])
