"""The fake's jobs. It evaluates no schedule: a job has one open slot, until a test ends it."""

from __future__ import annotations

from dataclasses import dataclass, field

from .._protocol.messages import End, Message, Tick
from .._protocol.spec import YEAR
from .table import Entry

_SLOT_INTERVAL_MS = 60_000


@dataclass
class Job:
    schedule: str = ""
    tz: str = ""
    slot_ms: int = 0
    runs: dict[Entry, End] = field(default_factory=dict)  # oldest first

    def adopt(self, schedule: str, tz: str, replaces: str, clock_ms: int) -> bool:
        """Registers a tick's schedule, or returns False if the job has another."""
        is_replaced = replaces == self.schedule != schedule
        if self.schedule and (schedule, tz) != (self.schedule, self.tz) and not is_replaced:
            return False
        self.schedule = schedule
        self.tz = tz
        self.slot_ms = self.slot_ms or clock_ms - clock_ms % _SLOT_INTERVAL_MS
        return True

    def next_slot(self) -> None:
        self.slot_ms += _SLOT_INTERVAL_MS

    def refusal(self, entry: Entry, queue: list[Entry]) -> Message | None:
        """Returns a tick's result if it is not due."""
        if not entry.slot_ms or entry.is_forced:
            return None
        results = self._results(entry.slot_ms)
        if "ok" in results:
            return Message(status="not_due", tick=tick(entry, "done"))
        is_awaited = any((w.job, w.slot_ms) == (entry.job, entry.slot_ms) for w in queue)
        if "running" in results or is_awaited:
            return Message(status="not_due", tick=tick(entry, "claimed"))
        return None

    def start(self, entry: Entry) -> Message | None:
        """Records the run of an acquire that has its locks, or returns why it must not run."""
        if refusal := self.refusal(entry, []):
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

    def _results(self, slot_ms: int) -> set[str]:
        return {end["result"] for entry, end in self.runs.items() if entry.slot_ms == slot_ms}


def tick(entry: Entry, verdict: str) -> Tick:
    # No test's clock reaches the deadline, even a simulated one.
    return Tick(verdict=verdict, slot_ms=entry.slot_ms, deadline_ms=entry.slot_ms + 100_000 * YEAR)
