"""What a session sends for a detach, against a scripted node."""

from scripted import ScriptedCase
from world import lockd

from lockd._protocol.requests import Detach, Inspect, Release
from lockd._protocol.spec import Part
from lockd._protocol.ticket import Ticket
from lockd._protocol.window import WINDOW_SIZE

TICKET = Ticket((Part("a"),), 0, "0" * 32)
OTHER = Ticket((Part("a"),), 0, "1" * 32)


class DetachTest(ScriptedCase):
    def setUp(self):
        super().setUp()
        self.hold = self.delivered()
        self.holder = lockd.Grant(self.engine, self.hold)
        self.detach = self.request(Detach(self.hold, TICKET, 1000))

    def assert_withdrawn(self):
        lines = self.sent()
        self.assertEqual([line["op"] for line in lines], ["abandon", "release"])
        self.assertEqual(lines[0]["target"], self.detach.id)
        self.assertNotIn("frees", lines[1])
        self.receive(id=lines[1]["id"], status="not_held", error="it has ended", at_ms=self.ms())
        self.assertEqual(self.session.window.mark, self.detach.id)
        self.receive(id=lines[0]["id"], status="ok", at_ms=self.ms())
        self.assertEqual(self.session.window.mark, self.session.window.next_id)
        self.assertRaises(lockd.Error, self.holder.check)

    # fault:python-check-passes-during-detach
    def test_only_a_refusal_makes_the_grant_valid_again(self):
        self.assertRaisesRegex(lockd.NotHeld, "being detached", self.holder.check)
        second = self.submit(Detach(self.hold, OTHER, 1000))
        self.assertIsInstance(second.error, lockd.NotHeld)
        self.respond(self.detach, "level", error="finalize the upgrade")
        self.assertIsInstance(self.detach.error, lockd.Unsupported)
        self.assertEqual(self.sent(), [])
        self.assertEqual(self.session.window.mark, self.session.window.next_id)
        self.holder.check()

    # fault:python-detach-trusts-one-node
    def test_refusal_of_one_of_two_copies_is_an_unknown_outcome(self):
        self.respond(self.detach, "retry", retry_ms=0)
        self.assertEqual(len(self.sent("detach")), 1)
        self.respond(self.detach, "unsupported", error="an older node")
        self.assertIsInstance(self.detach.error, lockd.Unavailable)
        self.assert_withdrawn()

    def test_new_status_is_an_unknown_outcome(self):
        self.respond(self.detach, "novel", error="who knows")
        self.assert_withdrawn()

    # fault:python-unknown-detach-stays
    def test_caller_gives_up(self):
        self.session.withdraw_detach(self.detach, lockd.Error())
        self.assert_withdrawn()

    def assert_freed_by_next_session(self):
        self.sent()
        self.assertEqual(len(self.engine.unfinished()), 1)
        [hello] = self.connect()
        self.assertNotIn("session", hello)
        self.receive(event="opened", session="8", cluster="c1")
        [finish] = self.sent()
        self.assertEqual(
            (finish["op"], finish["name"], finish["hold_key"]), ("finish", "a", "0" * 32)
        )
        return finish

    # fault:python-detach-outlives-session
    def test_session_ends_before_the_abandon(self):
        self.session.withdraw_detach(self.detach, lockd.Error())
        for _ in range(2):  # the next one ends too, before its finish has a response
            self.receive(event="ended")
            finish = self.assert_freed_by_next_session()
        self.receive(id=finish["id"], status="ok", at_ms=self.ms())
        self.receive(event="ended")
        self.assertEqual(self.engine.unfinished(), [])

    def test_session_ends_before_the_response(self):
        self.receive(event="ended")
        self.assertIsInstance(self.detach.error, lockd.LockLost)
        self.session.withdraw_detach(self.detach, lockd.Error())
        self.assert_freed_by_next_session()

    def test_end_of_the_session_leaves_a_ticket_that_its_caller_can_still_take(self):
        self.respond(self.detach)
        self.receive(event="ended")
        self.assertEqual((self.detach.error, self.engine.unfinished()), (None, []))
        self.session.withdraw_detach(self.detach, lockd.Error())
        self.assert_freed_by_next_session()

    # fault:python-sent-detach-keeps-grant
    def test_timeout_keeps_only_the_grant_of_an_unsent_one(self):
        self.connect()
        self.session.detaches.refuse_unsent(self.detach)
        self.assertRaises(lockd.NotHeld, self.holder.check)
        self.receive(event="opened", session="7", cluster="c1")
        self.sent()
        hold = self.delivered()
        unsent = self.submit(Detach(hold, OTHER, 1000))
        self.session.advance()  # no connection takes the output
        self.session.detaches.refuse_unsent(unsent)
        self.assertEqual(self.sent(), [])
        lockd.Grant(self.engine, hold).check()

    def test_copy_that_no_connection_took_does_not_count(self):
        hold = self.delivered()
        detach = self.submit(Detach(hold, OTHER, 1000))
        self.session.advance()
        self.connect()
        self.receive(event="opened", session="7", cluster="c1")
        self.sent()
        self.respond(detach, "forbidden", error="no")
        lockd.Grant(self.engine, hold).check()

    def test_release_withdraws_it_and_succeeds(self):
        release = self.submit(Release(self.hold))
        self.assert_withdrawn()
        self.assertEqual((release.done, release.error), (True, None))
        self.assertIsInstance(self.detach.error, lockd.NotHeld)

    def test_close_follows_the_withdrawal(self):
        self.session.close()
        self.assert_withdrawn()
        self.answer("close")
        self.assertIsInstance(self.detach.error, lockd.Closed)

    def test_it_is_settled_once_its_caller_has_the_ticket(self):
        self.respond(self.detach)
        self.assertEqual(self.sent(), [])
        self.assertEqual(self.session.window.mark, self.detach.id)
        self.detach.undecided.clear()
        self.assertEqual(self.sent(), [])
        self.assertEqual(self.session.window.mark, self.session.window.next_id)

    def test_busy_client_has_room_for_the_abandon(self):
        for _ in range(WINDOW_SIZE):
            self.submit(Inspect("b"))
        self.sent()
        self.session.withdraw_detach(self.detach, lockd.Error())
        [abandon] = self.sent()
        self.assertEqual((abandon["op"], abandon["mark"]), ("abandon", self.detach.id))

    def test_success_after_an_interruption_is_no_loss(self):
        self.time += 20
        self.respond(self.detach)
        self.assertIsNone(self.detach.error)
        self.assertRaisesRegex(lockd.NotHeld, "was detached", self.holder.check)
