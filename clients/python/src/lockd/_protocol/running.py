"""The blocks and jobs that run under a client's grants. Each postpones the client's end (R4)."""

from __future__ import annotations

from collections.abc import Iterable

from .._native import this_thread
from .lease import Hold
from .requests import Acquire


class RunningWork(dict[Acquire, Hold]):
    """The acquires whose work has not returned. Callers change it, without a mutex.

    Safety:
        Invariant: the engine closes its session only if no work runs, and none can start.

        - A caller adds its acquire, and then starts only if the client is open, or if it is nested
          in work that is still here. Enforced by `Claim.deliver`.
        - A caller submits its release, and then removes its acquire. The engine finds this
          empty, and then its inbox. Enforced by `Engine.end_work` and `Engine._drain_inbox`.
    """

    def __init__(self) -> None:
        self.jobs: dict[Acquire, None] = {}  # a caller adds its job here first, and removes it last
        self.needs_wake = False  # a close has begun, or its last job has ended

    def begin(self, acquire: Acquire, hold: Hold) -> None:
        if hold.spec.job:
            self.jobs[acquire] = None
        self[acquire] = hold

    def end(self, acquire: Acquire) -> None:
        self.pop(acquire, None)
        if acquire.spec.job:
            self.jobs.pop(acquire, None)
            if not self.jobs:
                self.needs_wake = True

    def includes_any(self, acquires: Iterable[Acquire]) -> bool:
        return any(acquire in self for acquire in acquires)

    def has_job(self) -> bool:
        """Returns whether a job runs. A close then shows only as an exception, and in no flag.

        Any thread's loop might be a part of that job. If it ended, the job would return, and half
        a run would be recorded as a success.
        """
        return bool(self.jobs)

    def wake(self) -> None:
        """Ends the waits that a close affects by now."""
        self.needs_wake = False
        sets_flags = not self.has_job()
        for hold in self.copy().values():
            hold.wanted.settle()
            if sets_flags:
                hold.stretch.settle()

    def needs_this_thread(self) -> bool:
        thread = this_thread()
        return any(hold.thread == thread for hold in self.copy().values())

    def names(self) -> list[str]:
        return sorted({hold.spec.name for hold in self.copy().values()})
