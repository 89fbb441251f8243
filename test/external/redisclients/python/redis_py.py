"""redis-py, whose locks django-redis uses too."""

import time

import redis

from contract import main, step


def connect(host, port):
    return redis.Redis(host=host, port=port).lock


def answers(lock, key):
    first, second = lock(key, timeout=10), lock(key, timeout=10)
    step("acquire", lambda: first.acquire(blocking=False))
    step("acquire by another", lambda: second.acquire(blocking=False))
    step("acquire by another, for 300 ms", lambda: second.acquire(blocking_timeout=0.3))
    step("locked", first.locked)
    step("owned", first.owned)
    step("owned by another", second.owned)
    step("extend", lambda: first.extend(10))
    step("reacquire", first.reacquire)
    step("release", first.release)
    step("release again", first.release)

    lost = lock(key, timeout=0.5)
    step("acquire for 500 ms", lambda: lost.acquire(blocking=False))
    time.sleep(1)
    step("owned after the loss", lost.owned)
    step("extend after the loss", lambda: lost.extend(10))
    step("release after the loss", lost.release)
    step("acquire by another after the loss", lambda: second.acquire(blocking=False))
    step("release by the other", second.release)


if __name__ == "__main__":
    main(connect, answers)
