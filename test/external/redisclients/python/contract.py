"""Shared code for the client programs; see ../doc_test.go for the output."""

import itertools
import os
import sys
import time


def main(connect, answers):
    """Runs the action that the command line selects.

    connect(host, port) returns lock(key, timeout), which returns a lock of a new owner.
    """
    host, port, scenario, key, *rest = sys.argv[1:]
    lock = connect(host, int(port))
    if scenario == "answers":
        answers(lock, key)
    elif scenario == "count":
        count(lock, key, rest[0], int(rest[1]))
    elif scenario == "acquire":
        acquire(lock, key, rest[0])
    else:
        sys.exit(f"unknown scenario {scenario}")


def step(name, call):
    """Prints what a caller sees: a value, or an error."""
    try:
        seen = call()
    except Exception as error:
        seen = f"{type(error).__name__}: {error}"
    print(f"{name}: {seen}")


class Errors:
    """Counts errors, and prints the first five distinct ones."""

    def __init__(self):
        self.count = 0
        self.different = set()

    def add(self, error):
        self.count += 1
        text = f"{type(error).__name__}: {error}"
        if text not in self.different and len(self.different) < 5:
            self.different.add(text)
            print(text, file=sys.stderr)


def count(lock, key, file, times):
    done, errors = 0, Errors()
    while done < times:
        try:
            with lock(key, timeout=5):
                with open(file) as f:
                    number = int(f.read() or 0)  # empty if a second holder is writing it
                time.sleep(0.001)  # so that a second holder would be noticed
                with open(file, "w") as f:
                    f.write(str(number + 1))
                done += 1
        except Exception as error:
            errors.add(error)
    print(f"done={done} errors={errors.count}")


def acquire(lock, key, file):
    acquired, refused, errors = 0, 0, Errors()
    for i in itertools.count():
        if not os.path.exists(file):
            break
        try:
            one = lock(f"{key}-{i}", timeout=300)
            if one.acquire(blocking=False):
                acquired += 1
                one.release()
            else:
                refused += 1
        except Exception as error:
            errors.add(error)
        time.sleep(0.01)
    print(f"acquired={acquired} refused={refused} errors={errors.count}")
