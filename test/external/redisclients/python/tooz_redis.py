"""tooz, the coordination library of OpenStack, with its driver for Redis."""

import time

from tooz import coordination

from contract import main, step


def connect(host, port):
    # The coordinator's URL sets the TTL of all its locks.
    def lock(key, timeout):
        if timeout not in coordinators:
            url = f"redis://{host}:{port}?lock_timeout={timeout}"
            coordinators[timeout] = coordination.get_coordinator(url, b"member")
            coordinators[timeout].start()
        return coordinators[timeout].get_lock(key.encode())

    coordinators = {}
    return lock


def answers(lock, key):
    first, second = lock(key, timeout=10), lock(key, timeout=10)
    step("acquire", lambda: first.acquire(blocking=False))
    step("acquire by another", lambda: second.acquire(blocking=False))
    step("acquire by another, for 300 ms", lambda: second.acquire(blocking=0.3))
    step("owner", first.is_still_owner)
    step("owner by another", second.is_still_owner)
    step("heartbeat", first.heartbeat)
    step("release", first.release)
    step("release again", first.release)
    step("acquire", lambda: first.acquire(blocking=False))
    step("break by another", second.break_)
    step("release after that", first.release)

    lost = lock(key, timeout=1)
    step("acquire for a second", lambda: lost.acquire(blocking=False))
    time.sleep(1.5)
    step("owner after the loss", lost.is_still_owner)
    step("acquire by another after the loss", lambda: second.acquire(blocking=False))
    step("release after the loss", lost.release)
    step("release by the other", second.release)


main(connect, answers)
