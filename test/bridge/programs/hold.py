"""hold.py TTL [METHOD]: holds the lock "parent" until it is interrupted.

With a start method of multiprocessing, two workers first take the lock "worker" in turn.
With "leak", a child keeps the bridge's input open, as one that runs no fork hooks does.
"""

import multiprocessing
import signal
import subprocess
import sys

import lockd

client = lockd.Client(ttl=float(sys.argv[1]), timeout=120)


def work():
    assert not client.lock("parent").acquire(timeout=0)
    with client.lock("worker") as grant:
        grant.check()


def run_workers(method):
    workers = [multiprocessing.get_context(method).Process(target=work) for _ in range(2)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
        assert worker.exitcode == 0


def leak_input():
    """The child is not Python, which can hang after a fork without hooks if it had threads."""
    [dialer] = lockd._protocol.bridge.own_bridges()
    subprocess.Popen(["cat"], pass_fds=[dialer._process._socket.fileno()])


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    lockd._protocol.process._EXIT_TIMEOUT = 120  # for a busy host
    with client.lock("parent") as grant:
        if sys.argv[2:] == ["leak"]:
            leak_input()
        elif sys.argv[2:]:
            run_workers(sys.argv[2])
            grant.check()
        print("holding", flush=True)
        while True:
            grant.lost.wait(0.1)
