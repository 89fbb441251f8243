"""Runs the test files that its arguments name together, each in a process of its own.

Importing takes longer than most files' tests, so the processes are forks of one that has done it.
With TEST_SIZED_ONLY, they run only the tests that TEST_SHORT skips or scales down.
"""

import faulthandler
import gc
import importlib
import os
import sys
import unittest

SHARED_MODULES = ["unittest.mock", "urllib.request", "lockd.asyncio", "lockd.testing"]
HANG = 280  # seconds; just before clients_test.go ends the processes


class SizedLoader(unittest.TestLoader):
    def getTestCaseNames(self, case):
        names = super().getTestCaseNames(case)
        return [name for name in names if hasattr(getattr(case, name), "is_sized")]


def run_and_exit(file):
    faulthandler.dump_traceback_later(HANG)
    loader = SizedLoader() if os.environ.get("TEST_SIZED_ONLY") else unittest.TestLoader()
    unittest.main(None, argv=[file, "--quiet", "--failfast", file], testLoader=loader)


def main():
    sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "src"))
    for module in SHARED_MODULES:
        importlib.import_module(module)
    gc.freeze()  # or each child's collections would copy the shared memory
    children = {}
    for file in sys.argv[1:]:
        pid = os.fork()
        if pid == 0:
            run_and_exit(file)
        children[pid] = file
    failed = [file for pid, file in children.items() if os.waitpid(pid, 0)[1] != 0]
    if failed:
        sys.exit(f"failed: {' '.join(failed)}")


if __name__ == "__main__":
    main()
