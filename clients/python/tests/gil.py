"""Measures what the GIL does to renewals, against the configured cluster.

Each row holds a lock with the default TTL of 10 s, and prints the least that was left of its lease.
Undisturbed, that is about 5.4 s, just before a renewal's response.
"""

import ctypes
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "src"))

import lockd

SECONDS = 30


def measure(threads, blocked=0):
    """Each thread checks in a loop. With `blocked`, C code keeps the GIL for that many seconds."""
    least = [10.0]
    start = threading.Barrier(threads)

    def work(grant, end):
        start.wait()
        try:
            while time.monotonic() < end:
                if blocked:
                    ctypes.PyDLL(None).sleep(blocked)
                sum(range(1000))
                if (left := grant.check()) < least[0]:
                    least[0] = left
        except lockd.LockLost:
            least[0] = 0

    with lockd.Client() as client:
        lock = client.lock(f"gil/{os.getpid()}")
        lock.acquire()
        workers = [
            threading.Thread(target=work, args=(lock.grant, time.monotonic() + SECONDS))
            for _ in range(threads)
        ]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
    return f"{least[0]:.1f} s" if least[0] else "lost"


for count in 1, 16, 64, 256:
    print(f"{count} busy threads: {measure(count)}", flush=True)
for length in 1, 2, 5:
    print(f"C calls of {length} s, back to back: {measure(1, length)}", flush=True)
