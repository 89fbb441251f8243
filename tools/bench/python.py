"""One sample of `go run -C tools/bench . python`: threads acquire and release locks in a loop.

It prints each thread's cycles and the number of handoffs as JSON.
"""

import argparse
import json
import time
from concurrent.futures import ThreadPoolExecutor

# Both libraries get the same lease, which is lockd's default.
TTL = 10


class Tally:
    """Counts the grants of one name. Only the name's holder calls it, so it needs no lock."""

    def __init__(self):
        self.holder = None
        self.handoffs = 0

    def count(self, thread, measured):
        if measured and self.holder not in (None, thread):
            self.handoffs += 1
        self.holder = thread


def lock_factory(args):
    """Returns a function from a name to a lock. All locks share one client, as in an application."""
    if args.library == "lockd":
        import lockd

        return lockd.Client(args.endpoints.split(","), ttl=TTL).lock
    import redis

    host, port = args.endpoints.rsplit(":", 1)
    client = redis.Redis(host, int(port))
    return lambda name: client.lock(name, timeout=TTL, sleep=args.sleep)


def work(thread, lock, tally, start, end):
    """Returns how many grants the thread got between start and end."""
    cycles = 0
    while time.monotonic() < end:
        if not lock.acquire():
            raise RuntimeError("an acquire without a timeout failed")
        measured = start <= time.monotonic() < end
        cycles += measured
        tally.count(thread, measured)
        lock.release()
    return cycles


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("library", choices=["lockd", "redis-py"])
    parser.add_argument("endpoints")
    parser.add_argument("--seconds", type=float, required=True)
    parser.add_argument("--threads", type=int, required=True)
    parser.add_argument("--names", type=int, required=True)
    parser.add_argument("--sleep", type=float, default=0.1, help="redis-py's pause between attempts")
    args = parser.parse_args()

    new_lock = lock_factory(args)
    with new_lock("connect"):
        pass
    tallies = [Tally() for _ in range(args.names)]
    start = time.monotonic() + args.seconds / 4  # after a warm-up
    end = start + args.seconds
    with ThreadPoolExecutor(args.threads) as pool:
        workers = [
            pool.submit(work, i, new_lock(f"lock/{i % args.names}"), tallies[i % args.names], start, end)
            for i in range(args.threads)
        ]
    print(json.dumps({"cycles": [w.result() for w in workers], "handoffs": sum(t.handoffs for t in tallies)}))


if __name__ == "__main__":
    main()
