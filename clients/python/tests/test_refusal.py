"""What NotAcquired says about who was in the way. The conformance suite checks its words."""

import pickle
from datetime import datetime

from world import Case, FakeCase, lockd


class Cases:
    def test_a_block_and_a_manager_name_the_holder(self):
        holder, client = self.client(), self.client()
        manager = lockd.LockManager(client)
        with holder.lock("b", who="anna", why="freeze"):
            for block in client.lock("b")(timeout=0), manager.hold(["a", "b"], timeout=0):
                with self.assertRaises(lockd.NotAcquired) as raised, block:
                    self.fail("the lock is held")
                error = pickle.loads(pickle.dumps(raised.exception))  # as a task queue does
                self.assertEqual(
                    (error.name, error.why, error.queued, error.until), ("b", "freeze", False, None)
                )
                self.assertRegex(error.who, " for anna$")
                self.assertLessEqual(error.since, datetime.now().astimezone())


class NodeTest(Cases, Case):
    pass


class FakeTest(Cases, FakeCase):
    pass
