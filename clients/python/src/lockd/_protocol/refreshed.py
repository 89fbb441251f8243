"""A value that is slow to obtain, such as a name's addresses or the content of a file."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Generic, TypeVar

from .._native import now, start_thread
from ..errors import Error, Unavailable

T = TypeVar("T")


class Refreshed(Generic[T]):
    """Keeps the last value that was read, and reads the next on a helper thread."""

    def __init__(self, read: Callable[[], T]) -> None:
        self.value: T | None = None
        self.error: Error | None = None  # of the latest read that has finished
        self.is_reading = False
        self.started_at = 0.0
        self._read = read

    def refresh(self, notify: Callable[[], None], *, can_block: bool) -> None:
        """Starts a read unless one is in progress, and calls `notify` when it has finished.

        If the process cannot start a thread, it reads only if the caller `can_block`.
        """
        if self.is_reading:
            return
        self.is_reading = True
        self.started_at = now()
        try:
            start_thread(partial(self._run, notify))
        except (RuntimeError, MemoryError) as error:  # as at the limit of threads, or during exit
            if can_block:
                self._run(notify)
            else:
                self.error = Unavailable(str(error))
                self.is_reading = False

    def _run(self, notify: Callable[[], None]) -> None:
        try:
            self.value = self._read()
            self.error = None
        except Exception as error:
            self.error = error if isinstance(error, Error) else Unavailable(str(error))
        self.is_reading = False
        notify()
