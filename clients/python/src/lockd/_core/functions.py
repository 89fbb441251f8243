"""Notices different functions under one job's name, such as a closure for each tenant."""

from __future__ import annotations

import time
from dataclasses import dataclass, field

from .._protocol.messages import Tick
from .._protocol.spec import JobTerms
from .work import process_id

# A node gives a tick the next slot if it is early by at most this, and by a quarter of the gap.
_EARLY_MAX_MS = 2000


@dataclass
class _Use:
    function: object
    caller: str
    until_ms: float = 0  # when its last tick's slot ends
    in_flight: set[object] = field(default_factory=set)

    def is_current(self) -> bool:
        return bool(self.in_flight) or time.time() * 1000 < self.until_ms


class Functions:
    """The function that has ticked each of a client's jobs in its current slot.

    Replicas cannot compare functions. So a second one is sent as other work, which a node rejects
    and records. In the next slot it is like any other, because a program can decorate again.
    """

    def __init__(self) -> None:
        self._uses: dict[tuple[str, str], _Use] = {}  # a forked child has no ticks in flight
        self._sweep_at = 0  # the size of _uses
        self._definitions: dict[str, dict[tuple[str, str], int]] = {}

    def rank(self, name: str, function: object) -> int:
        """Numbers the `def`s under a name as they are decorated, which precedes a pool's forks.

        The first is 0 whatever it is called, so that a release can rename it.
        """
        ranks = self._definitions.setdefault(name, {})
        definition = getattr(function, "__module__", ""), getattr(function, "__qualname__", "")
        return ranks.setdefault(definition, len(ranks))

    def begin(self, tick: object, function: object, job: JobTerms) -> JobTerms:
        """Returns the terms to send. `tick` is any object that identifies the call to `end`."""
        if not job.work:
            return job
        self._sweep()
        key = process_id(), job.name
        new = _Use(function, job.caller, in_flight={tick})
        use = self._uses.setdefault(key, new)
        if not use.is_current():
            self._uses[key] = new
        elif use.function is function:
            use.in_flight.add(tick)
        else:
            return job._replace(caller=use.caller, work=job.work + "/another function")
        return job

    def end(self, tick: object, name: str, result: Tick | None) -> None:
        use = self._uses.get((process_id(), name))
        if use is None or tick not in use.in_flight:
            return
        if result is not None and (next_ms := result.get("next_ms")):
            early = min(_EARLY_MAX_MS, (next_ms - result["slot_ms"]) / 4)
            use.until_ms = max(use.until_ms, next_ms - early)
        use.in_flight.discard(tick)

    def forget(self, name: str) -> None:
        """Ends a job's slot, for the fake, whose slots do not follow the clock."""
        self._uses.pop((process_id(), name), None)

    def _sweep(self) -> None:
        """Drops the uses whose slots have ended, because calls can build any number of names."""
        if len(self._uses) < self._sweep_at:
            return
        for key, use in self._uses.copy().items():
            if not use.is_current():
                self._uses.pop(key, None)
        self._sweep_at = 2 * len(self._uses)
