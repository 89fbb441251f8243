"""Shared code for the client programs; see ../doc_test.go for the output."""

import sys
import time

TTL = 10  # seconds, for locks that cannot be released


def main(connect):
    """Runs the action that the command line selects.

    connect(host, port) returns lock(name, ttl), which returns a lock of a new owner. It has
    acquire(), which waits or returns False, refresh() and release().
    """
    address, scenario, name, *rest = sys.argv[1:]
    host, port = address.split(":")
    lock = connect(host, int(port))
    if scenario == "count":
        count(lock, name, rest[0], int(rest[1]))
    elif scenario == "hold":
        hold(lock, name, int(rest[0]))
    else:
        sys.exit(f"unknown scenario {scenario}")


def count(lock, name, file, times):
    done, errors = 0, 0
    while done < times:
        try:
            one = lock(name, TTL)
            if not one.acquire():
                time.sleep(0.05)
                continue
            with open(file) as f:
                number = int(f.read() or 0)  # empty if a second holder is writing it
            time.sleep(0.001)  # so that a second holder would be noticed
            with open(file, "w") as f:
                f.write(str(number + 1))
            done += 1
            one.release()
        except Exception as error:
            errors += 1
            print(f"{type(error).__name__}: {error}", file=sys.stderr)
            time.sleep(0.1)
    print(f"done={done} errors={errors}")


def hold(lock, name, ttl):
    one = lock(name, ttl)
    while not one.acquire():
        time.sleep(0.05)
    print("holds", name, flush=True)
    while True:
        time.sleep(ttl / 3)
        one.refresh()
