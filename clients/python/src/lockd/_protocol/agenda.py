"""Orders holds by a time, so that the engine looks only at those that are due."""

from __future__ import annotations

from collections.abc import Mapping
from heapq import heapify, heappop, heappush
from itertools import count
from math import inf

from .lease import Hold

_SLACK = 16


class Agenda:
    """Has one time for each hold. It forgets the holds that have left the session, in batches."""

    def __init__(self, holds: Mapping[str, Hold]) -> None:
        self.times: dict[Hold, float] = {}
        self._holds = holds
        self._heap: list[tuple[float, int, Hold]] = []  # it also has replaced times
        self._order = count()

    @property
    def first(self) -> float:
        """No hold is due earlier."""
        return self._heap[0][0] if self._heap else inf

    def put(self, hold: Hold, time: float) -> None:
        if self.times.get(hold) == time:
            return
        self.times[hold] = time
        heappush(self._heap, (time, next(self._order), hold))
        if len(self._heap) > 2 * len(self._holds) + _SLACK:
            self.times = {h: t for h, t in self.times.items() if self._holds.get(h.id) is h}
            self._heap = [(t, next(self._order), h) for h, t in self.times.items()]
            heapify(self._heap)

    def discard(self, hold: Hold) -> None:
        self.times.pop(hold, None)

    def take(self, until: float) -> list[Hold]:
        """Removes and returns the holds that are due."""
        due = []
        while self._heap and self._heap[0][0] <= until:
            time, _, hold = heappop(self._heap)
            if self.times.get(hold) == time:
                del self.times[hold]
                if self._holds.get(hold.id) is hold:
                    due.append(hold)
        return due
