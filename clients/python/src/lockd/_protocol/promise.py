"""An outcome that the engine settles once, and that any thread, greenlet or task can await."""

from __future__ import annotations

from typing import Protocol


class Waiter(Protocol):
    def wake(self) -> bool:
        """Resumes the caller, from any thread. Returns False if its event loop is closed."""


class Promise:
    """A waiter adds itself to `waiters` and then checks `done`, so neither side needs a mutex."""

    __slots__ = ("done", "waiters")

    def __init__(self) -> None:
        self.done = False
        self.waiters: list[Waiter] = []

    def settle(self) -> bool:
        """Wakes the waiters, and returns False if one of them can never resume."""
        if self.done:
            return True
        self.done = True
        if not self.waiters:
            return True
        resumed = True
        for waiter in self.waiters.copy():
            if not waiter.wake():
                resumed = False
        return resumed
