"""Requests in flight execute in any order, but the last store must win."""

from __future__ import annotations

from collections import deque

from ..errors import LockLost
from .requests import Store
from .window import Window


class Stores:
    """Passes a session's stores to its window, one at a time for each name."""

    def __init__(self, window: Window) -> None:
        self._window = window
        self._queues: dict[str, deque[Store]] = {}  # by name; only the first of each is sent

    def add(self, store: Store) -> None:
        queue = self._queues.setdefault(store.name, deque())
        queue.append(store)
        if len(queue) == 1:
            self._window.backlog.append(store)

    def send_next(self, name: str) -> None:
        """Continues once no copy of a name's first store can still execute."""
        queue = self._queues[name]
        queue.popleft()
        while queue and not queue[0].hold.remaining():
            store = queue.popleft()
            store.fail(store.hold.error or LockLost("it was released"))
        if queue:
            self._window.backlog.append(queue[0])
        else:
            del self._queues[name]

    def clear(self) -> list[Store]:
        """Forgets all stores, and returns them."""
        stores = [store for queue in self._queues.values() for store in queue]
        self._queues.clear()
        return stores
