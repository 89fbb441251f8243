"""When a client joins its fleet's next cluster. The conformance suite tests the whole move."""

import unittest
from unittest import mock

import world  # noqa: F401  # it makes lockd importable

from lockd._native import now
from lockd._protocol.addresses import Directory, Members, look_up
from lockd._protocol.finishes import Finishes
from lockd._protocol.fleet import Fleet, Membership
from lockd._protocol.options import SessionOptions
from lockd._protocol.session import Session

NEW = Membership("new", '"billing"')


class FleetTest(unittest.TestCase):
    def setUp(self):
        endpoints = Directory(["10.0.0.1:7600", "10.0.0.2:7600", "unresolved.test:7600"], look_up)
        first, self.second = endpoints.addresses
        self.began = now()
        self.log = []
        self.fleet = Fleet(
            endpoints, Members(endpoints, look_up), lambda _, text: self.log.append(text)
        )
        self.fleet.label = NEW.fleet
        self.fleet.record(first, NEW, "old")
        self.fleet.record(self.second, NEW, "old")
        self.session = Session(SessionOptions(ttl=3600, label=lambda: ""), Finishes(print), print)

    def test_joins_and_logs(self):
        self.assertIsNone(self.fleet.join(NEW, "old", self.session))
        self.assertIn("joined the fleet's new cluster new", self.log[0])

    # fault:python-joins-on-old-failures
    def test_a_silent_endpoint_only_delays(self):
        with mock.patch("lockd._protocol.fleet.now", return_value=self.began + 2):
            self.fleet.record(self.second, Membership(), "old")
        self.assertIn("yet to respond", str(self.fleet.join(NEW, "old", self.session)))
        with mock.patch("lockd._protocol.fleet.now", return_value=now() + 3):
            self.fleet.record(self.second, Membership(), "old")
        self.assertIsNone(self.fleet.join(NEW, "old", self.session))

    # fault:python-joins-beside-the-old-cluster
    def test_waits_for_an_endpoint_in_the_old_cluster(self):
        self.fleet.record(self.second, NEW._replace(cluster="old"), "old")
        self.assertIn("belongs to cluster old", str(self.fleet.join(NEW, "old", self.session)))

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
