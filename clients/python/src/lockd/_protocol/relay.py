"""Resumes a batch of threads one at a time, and then the engine."""

from __future__ import annotations

from collections import deque

from .._native import Mutex, new_mutex

_DURATION_MAX = 0.002  # seconds; enough for dozens of threads to submit their next requests


class Relay:
    """Each thread wakes the next one as it resumes.

    Only one of them can hold the GIL, so waking all together would just add context switches. And
    because the engine is last, it sends their next requests together, in one commit.
    """

    def __init__(self) -> None:
        self._mutexes: deque[Mutex] = deque()

    def add(self, mutex: Mutex) -> None:
        """Adds a thread that is blocked on a mutex. It must call `pass_on` when it resumes."""
        self._mutexes.append(mutex)

    def pass_on(self) -> None:
        try:
            mutex = self._mutexes.popleft()
        except IndexError:
            return
        mutex.release()

    def run(self) -> bool:
        """Wakes all threads that were added, and returns whether there were any."""
        if not self._mutexes:
            return False
        own = new_mutex()
        own.acquire()
        self.add(own)
        self.pass_on()
        own.acquire(True, _DURATION_MAX)
        while self._mutexes:  # a thread is slow, or has given up its wait
            self.pass_on()
        return True
