"""When a client joins its fleet's next cluster. The conformance suite tests the whole move."""

import unittest

import world  # noqa: F401  # it makes lockd importable

from lockd._native import now
from lockd._protocol.addresses import Directory, Members, look_up
from lockd._protocol.fleet import Fleet, Membership
from lockd._protocol.options import SessionOptions
from lockd._protocol.session import Session

NEW = Membership("new", '"billing"')


class FleetTest(unittest.TestCase):
    def setUp(self):
        endpoints = Directory(["10.0.0.1:7600"], look_up)
        self.log = []
        self.fleet = Fleet(
            endpoints, Members(endpoints, look_up), lambda _, text: self.log.append(text)
        )
        self.fleet.label = NEW.fleet
        self.fleet.record(endpoints.addresses[0], NEW, "old")
        self.session = Session(SessionOptions(ttl=3600, label=lambda: ""), lambda _: None)

    def test_joins_and_logs(self):
        self.assertIsNone(self.fleet.join(NEW, "old", self.session))
        self.assertIn("joined the fleet's new cluster new", self.log[0])

    # fault:python-joins-under-own-grants
    def test_waits_for_the_lease_and_logs_once(self):
        self.session.lease.renew(now(), 0, [])
        for _ in range(2):
            self.assertIn("its lease", str(self.fleet.join(NEW, "old", self.session)))
        self.assertEqual(len(self.log), 1)

    def test_waits_for_a_node_that_had_no_cluster_yet(self):
        self.assertIsNotNone(self.fleet.join(NEW._replace(cluster=""), "old", self.session))

    # fault:python-joins-another-fleet
    def test_ignores_another_fleet(self):
        self.assertFalse(self.fleet.includes(Membership("new", '"shipping"')))
