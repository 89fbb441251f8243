"""The arithmetic of the local lease, with a clock that loses time."""

import random
import unittest
from unittest import mock

import world  # noqa: F401  # it makes lockd importable

from lockd._protocol.lease import Hold, Lease
from lockd._protocol.retention import Retention

HOURS = 3 * 3600


class LeaseTest(unittest.TestCase):
    """The TTL is 10 s, so the safety margin is 1 s."""

    def assert_lengthens_nothing(self, end, lost_by):
        """Renews every 3 s until machine time `end`. The clock has lost `lost_by(at)` by `at`."""
        lease = Lease(10)
        for at in range(0, end + 1, 3):
            lease.renew(at - lost_by(at), at * 1000, lambda _: [])
        present = end - lost_by(end)
        self.assertAlmostEqual(lease.deadline() - present, 9)
        self.assertAlmostEqual(lease.deadline((end + 5) * 1000) - present, 4.5)
        self.assertAlmostEqual(lease.deadline((end + HOURS) * 1000) - present, 9)

    # fault:python-no-margin
    # fault:python-lease-keeps-offset
    # fault:python-max-hold-ignored
    def test_past_slew(self):
        self.assert_lengthens_nothing(60, lambda at: min(at, 48) / 12)

    def test_hidden_pause_long_ago(self):
        self.assert_lengthens_nothing(90, lambda at: 2.5 * (at > 30))

    def test_clock_that_loses_a_twelfth_for_hours(self):
        self.assert_lengthens_nothing(HOURS, lambda at: at / 12)

    # fault:python-deadline-moves-back
    def test_samples_never_lower_a_deadline(self):
        """Requests take up to 3 s to be applied, and their responses overtake each other."""
        for seed in range(100):
            draw = random.Random(seed).randrange
            lease = Lease(10)
            lease.renew(0, 0, lambda _: [])
            ends = [{}, *({"until_ms": draw(1000, 15_000)} for _ in range(3))]
            results = [{"grant": str(i), "tokens": ["1"], **end} for i, end in enumerate(ends)]
            holds = [Hold(lease, None, result) for result in results]
            retention = Retention(lease, {hold.id: hold for hold in holds}, None)
            for hold in holds:
                retention.track(hold)
            for step in range(10):
                before = [hold.deadline() for hold in holds]
                sent_ms = 300 * step + draw(1000)
                lease.renew(sent_ms / 1000, sent_ms + draw(3000), retention.ending_by)
                for hold, promised in zip(holds, before):
                    self.assertGreaterEqual(hold.deadline(), promised, f"seed {seed}")

    def test_check_that_is_interrupted_across_a_renewal_ends_nothing(self):
        lease = Lease(10)
        lease.renew(0, 0, lambda _: [])
        hold = Hold(lease, None, {"grant": "1", "tokens": ["1"]})

        def late_clock():
            lease.renew(8, 8000, lambda _: [hold])  # on the engine's thread, in time
            return 10

        with mock.patch("lockd._protocol.lease.now", late_clock):
            self.assertEqual(hold.remaining(), 7)
