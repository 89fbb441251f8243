"""Records what an application does with its lock, and follows the test's orders."""

import contextlib
import os
import time

TTL = 10  # the clients' default, in seconds


def record(event, detail=""):
    """Appends one line, with a single write."""
    with open("journal", "ab", buffering=0) as file:
        file.write(f"{event} {os.getpid()} {detail}\n".encode())


def claim(order):
    """Reports whether the test has given this order. Only one caller gets it."""
    try:
        os.unlink(order)
    except FileNotFoundError:
        return False
    return True


def stopped():
    """Reports whether the program should exit."""
    return os.path.exists("stop")


@contextlib.contextmanager
def attempt():
    """Surrounds the lock's `with` block, to record the wait and any error."""
    record("wait")
    try:
        yield
    except Exception as error:
        record("error", repr(error))
        raise


def hold(grant):
    """Works under the lock. Yields the seconds that the caller must sleep, in its host's way."""
    record("enter", grant.token)
    if claim("compute"):
        end = time.monotonic() + 1.2 * TTL
        while time.monotonic() < end:
            pass
        grant.check()
        record("computed")
    if claim("hang"):
        record("hang")
        yield 3600
    yield 0.002
    grant.check()
    record("leave", grant.token)
