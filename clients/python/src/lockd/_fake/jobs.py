"""The fake's jobs. It evaluates no schedule: a job has one open slot, until a test ends it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from .._protocol.messages import End, Message, Tick
from .._protocol.spec import YEAR
from .table import Entry

_SLOT_INTERVAL_MS = 60_000


@dataclass
class Job:
    slot_ms: int = 0  # 0 until a call has a schedule
    attempts: int = 0
    runs: dict[Entry, End] = field(default_factory=dict)  # oldest first
    works: dict[str, str] = field(default_factory=dict)  # the first in this slot, by caller

    def admit(self, entry: Entry, terms: dict[str, Any], queue: list[Entry]) -> Message | None:
        """Gives a tick its slot, and returns its result if it is not due."""
        self.slot_ms = self.slot_ms or terms["clock_ms"] // _SLOT_INTERVAL_MS * _SLOT_INTERVAL_MS
        self.attempts = terms.get("attempts", 0)
        entry.slot_ms = self.slot_ms
        entry.is_forced = terms.get("force", False)
        if entry.is_forced:
            return None
        if self.works.setdefault(terms["caller"], terms["work"]) != terms["work"]:
            error = "different work under one name has ticked for the slot"
            return Message(status="bad_tick", error=error, tick=tick(entry, "other_work"))
        return self._refusal(entry, queue)

    def next_slot(self) -> None:
        self.slot_ms += _SLOT_INTERVAL_MS
        self.works.clear()

    def _refusal(self, entry: Entry, queue: list[Entry]) -> Message | None:
        """Returns a tick's result if it is not due."""
        if not entry.slot_ms or entry.is_forced:
            return None
        results = self._results(entry.slot_ms)
        if "ok" in results:
            return Message(status="not_due", tick=tick(entry, "done"))
        is_awaited = any((w.job, w.slot_ms) == (entry.job, entry.slot_ms) for w in queue)
        if "running" in results or is_awaited:
            return Message(status="not_due", tick=tick(entry, "claimed"))
        if 0 < self.attempts <= len(results):
            return Message(status="busy", tick=tick(entry, "exhausted"))
        return None

    def start(self, entry: Entry) -> Message | None:
        """Records the run of an acquire that has its locks, or returns why it must not run."""
        if refusal := self._refusal(entry, []):
            return refusal
        is_running = any(e.slot_ms and end["result"] == "running" for e, end in self.runs.items())
        if entry.slot_ms and is_running:
            return Message(status="busy", tick=tick(entry, "due"))
        self.runs[entry] = End(result="running")
        return None

    def end(self, token: int, end: End) -> bool:
        """Records a run's end, or returns False if its client has reported one before."""
        for entry, old in self.runs.items():
            if entry.tokens[0] != token or old["result"] not in ("running", "lost", "forced"):
                continue
            if end["result"] == "ok" and entry.slot_ms and "ok" in self._results(entry.slot_ms):
                end["result"] = "repeated"
            elif end["result"] == "interrupted" and old["result"] == "forced":
                end["result"] = "forced"
            self.runs[entry] = end
            return True
        return False

    def _results(self, slot_ms: int) -> list[str]:
        return [end["result"] for entry, end in self.runs.items() if entry.slot_ms == slot_ms]


def tick(entry: Entry, verdict: str) -> Tick:
    # No test's clock reaches the deadline, even a simulated one.
    never = entry.slot_ms + 100_000 * YEAR
    return Tick(verdict=verdict, slot_ms=entry.slot_ms, deadline_ms=never, next_ms=never)
