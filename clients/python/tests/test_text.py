"""Users' text in errors."""

import unittest

from world import lockd


class TextTest(unittest.TestCase):
    def test_a_nodes_message_has_no_control_characters(self):
        error = lockd.Deadlock("deadlock\n  größe\x1b\x9b\u202e waits")
        self.assertEqual(str(error), "deadlock\n  größe\ufffd\ufffd\ufffd waits")

    def test_a_name_is_escaped(self):
        with self.assertRaises(lockd.Invalid) as raised:
            lockd.LockManager().acquire_all(["a\n\u202e"])
        self.assertIn(r"'a\n\u202e' is not registered", str(raised.exception))

    def test_only_the_start_of_a_long_input_is_quoted(self):
        with self.assertRaisesRegex(lockd.Invalid, r"^'x{64}'\.\.\. \(100000 characters\) is not"):
            lockd.LockManager().acquire_all(["x" * 100_000])
