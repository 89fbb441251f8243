"""Registers scheduled jobs in the background, so that one that never ticks becomes late."""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from weakref import WeakMethod

from .._native import green_library, new_mutex, now, start_thread
from .._waiting import ThreadWaiter
from ..errors import Closed, Unavailable, Unsupported
from .engine import SLEEP_MAX, Engine
from .notices import Notice
from .promise import Promise
from .requests import Declare
from .retries import Streak
from .spec import JobTerms

_ATTEMPT = 10  # seconds; the clock in an older request could look skewed
_PAUSE = 30  # seconds between attempts

_logger = logging.getLogger("lockd")


class Declarer:
    """Uses a session and threads of its own, which end once all jobs are registered.

    Jobs are declared during imports, often in a process that only forks workers. The client itself
    must stay unused there, and an outage at that time must not count against its first call.
    """

    def __init__(self, client: Engine, new_engine: Callable[[], Engine]) -> None:
        self.client = client
        self.engine: Engine | None = None  # of the latest attempt
        self.is_canceled = False
        self._new_engine = new_engine
        self._known: set[JobTerms] = set()
        self._pending: deque[JobTerms] = deque()
        self._clusters: dict[JobTerms, str] = {}  # in which the other jobs were declared
        self._running = new_mutex()
        self._failures = Streak()
        client.on_open = WeakMethod(self._declare_in)

    def add(self, job: JobTerms) -> None:
        """Neither blocks nor raises."""
        if job in self._known:
            return
        self._known.add(job)
        self._queue(job)

    def _declare_in(self, cluster: str) -> None:
        """Repeats what was declared in another cluster, which the client might never have used."""
        for job, previous in self._clusters.copy().items():
            if previous != cluster:
                del self._clusters[job]
                self._queue(job)

    def _queue(self, job: JobTerms) -> None:
        self._pending.append(job)
        if self._running.locked():
            return
        try:
            start_thread(self._run)
        except (Unsupported, RuntimeError) as error:  # as in uWSGI's master
            _logger.debug("job %r is not registered until its first call: %s", job.name, error)

    def cancel(self) -> None:
        self.is_canceled = True
        if self.engine is not None:
            self.engine.close(SLEEP_MAX)

    def _is_wanted(self) -> bool:
        return not (self.is_canceled or self.client.closed or self.client.unreferenced)

    def _run(self) -> None:
        while self._pending and self._is_wanted() and self._running.acquire(blocking=False):
            try:
                if not self._attempt():
                    self._wait(self.client, Promise(), _PAUSE)
            finally:
                self._running.release()

    def _attempt(self) -> bool:
        """Declares the pending jobs in order, and returns False if no node responds."""
        engine = self._new_engine()
        self.engine = engine
        try:
            while self._pending and self._is_wanted():
                request = Declare(self._pending[0])
                engine.submit(request)
                self._wait(engine, request, _ATTEMPT)
                if not request.done or isinstance(request.error, (Closed, Unavailable)):
                    if self._is_wanted() and self._failures.should_log():
                        why = request.explain(engine.failover.describe())
                        self._warn(f"job {self._pending[0].name!r} is not registered yet: {why}")
                    return False
                job = self._pending.popleft()
                self._clusters[job] = engine.cluster
                if request.error:
                    self._warn(f"job {job.name!r} cannot run: {request.error}")
            return True
        except RuntimeError:  # no thread is available, or the program is exiting
            return False
        finally:
            engine.close(SLEEP_MAX)

    def _wait(self, engine: Engine, promise: Promise, seconds: float) -> None:
        deadline = now() + seconds
        while not promise.done and self._is_wanted() and now() < deadline:
            ThreadWaiter(engine.relay).wait(promise, SLEEP_MAX)

    def _warn(self, text: str) -> None:
        if green_library():  # its handlers need a green thread
            self.client.notices.append(Notice(logging.WARNING, text))
        elif self._is_wanted():
            _logger.warning("%s", text)
