"""One call of a job's function: the tick before it, and the report after it."""

from __future__ import annotations

import atexit
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from contextvars import ContextVar
from typing import Any, TypeVar

from .._native import now
from .._protocol.engine import Engine
from .._protocol.lease import Hold
from .._protocol.messages import End, Message, Tick
from .._protocol.process import spare_engine
from .._protocol.requests import Release, Request, RunReport
from .._protocol.spec import JobTerms, Spec
from .._waiting import Steps
from ..errors import BadTick, Closed, LockLost, NotHeld, NotRun, Unavailable
from .calls import logger, wait_for, wait_or_detach
from .enclosing import release_deadline
from .grant import BaseGrant, slot_time
from .lock import Handle
from .owner import Claim, current_owner
from .work import is_a

G = TypeVar("G", bound=BaseGrant)

_OUTPUT_SIZE_MAX = 4096  # what a node keeps
_STALE_TICK = 60  # after this many seconds in flight, a tick's clock can look skewed
# A signal handler exits with 0, with a shell's code for the signal, or with Celery's.
_SHUTDOWN_CODES = (None, 0, 128 + signal.SIGINT, 128 + signal.SIGTERM, signal.SIGTERM - 256)
_TICK_LEAD_MAX = 2  # seconds by which a tick can precede its slot
_LATER_SLOT = "job %r: a tick has waited until a later slot, so its own might not have run"
# A cluster that has lost its history gives the same verdict as for a new job.
_SKIPS_EARLIER_SLOT = (
    "job %r: catch_up skips the slot %s, which began before the cluster knew the job's schedule. "
    "If the slot needs a run, call the function's force()"
)

_running: set[BaseGrant] = set()  # of all threads
_innermost: ContextVar[BaseGrant | None] = ContextVar("lockd.run", default=None)


def current(new_grant: Callable[[Engine, Hold], G]) -> G:
    """Returns the grant of the caller's run, as a grant of the caller's API."""
    grant = _innermost.get()
    # A pool's thread can have inherited the context of a run that has ended since.
    # fault:python-thread-keeps-an-ended-run grant not in _running -> False
    if grant is None or grant not in _running:
        raise NotHeld("not inside a job: call job_grant() in the job's function, and pass it on")
    return new_grant(grant._engine, grant._hold)


class Attempt:
    """Its caller runs `start`, then the function inside `running`, and always `finish`."""

    def __init__(self, lock: Handle[Any], job: JobTerms, function: object) -> None:
        self._lock = lock
        self._function = function
        self._wait = lock._timeout
        self._job = job
        self._claim: Claim[BaseGrant] | None = None
        self._end = End(result="stopped")  # if KeyboardInterrupt strikes outside the function
        self._is_closing = False

    def start(self, *, blocks_thread: bool) -> Steps[BaseGrant | None]:
        """Returns the run's grant, or None if the job is not due."""
        functions = self._lock._client._functions
        fleet = self._lock._client._engine.fleet
        joins = fleet.joins
        began = time.time()
        try:
            job = functions.begin(self, self._function, self._job)
            claim = yield from self._until_exit(self._tick(job, blocks_thread))
        finally:
            response = self._claim.request.response if self._claim else Message()
            functions.end(self, self._job.name, response.get("tick"))
        result = claim.request.response
        tick = result.get("tick")
        name = self._job.name
        is_ordinary = not self._job.catch_up and not self._job.force
        if tick and is_ordinary and tick["slot_ms"] / 1000 > began + _TICK_LEAD_MAX:
            logger.warning(_LATER_SLOT, name)  # a retry after an outage has the current time
        if result["status"] == "not_due":
            slot = slot_time(result["tick"]["slot_ms"])
            if result["tick"]["verdict"] == "predates" and fleet.joins != joins:
                raise NotRun(
                    f"job {name!r} did not run: the fleet restarted while it waited, and forgot "
                    f"whether its slot {slot} has succeeded. To run it, call the function's force()"
                )
            if result["tick"]["verdict"] == "predates" and self._job.catch_up:
                logger.info(_SKIPS_EARLIER_SLOT, name, slot)
            logger.debug("job %r is not due for %s: %s", name, slot, result["tick"]["verdict"])
            return None
        if claim.grant is None:
            raise NotRun(f"job {name!r} did not run: {self._obstacle(tick)}")
        if tick and not self._job.force and time.time() * 1000 >= tick["deadline_ms"]:
            reason = "the grant arrived after the slot's window had ended"
            self._end = End(result="not_started", output=reason)
            raise NotRun(f"job {name!r} did not run: {reason}")
        return claim.grant

    def _obstacle(self, tick: Tick | None) -> str:
        """Returns why a slot that has not succeeded got no grant."""
        if tick is None or tick["verdict"] == "due":
            return (
                f"another run, or a holder of {self._lock.name!r}, blocked it for as long as it "
                "could wait"
            )
        slot = slot_time(tick["slot_ms"])
        if tick["verdict"] == "closed":
            return (
                f"the window of its slot {slot} ended at {slot_time(tick['deadline_ms'])} without "
                "a success. Check that the scheduler has the same schedule and time zone, increase "
                "`window`, or call the function's force()"
            )
        if tick["verdict"] == "exhausted" and "cause" in tick:
            return f"its slot {slot}: {tick['cause']}. To run it, call the function's force()"
        if tick["verdict"] == "exhausted":
            return (
                f"its slot {slot} has used all its attempts. To run it, call the function's force()"
            )
        return f"it was {tick['verdict']} while it waited"

    def _until_exit(self, steps: Steps[Claim[BaseGrant]]) -> Steps[Claim[BaseGrant]]:
        """Withdraws a tick that would keep the program from exiting."""
        with closing(steps):
            while True:
                try:
                    wait = next(steps)
                except StopIteration as finished:
                    claim: Claim[BaseGrant] = finished.value
                    return claim
                yield wait
                if not wait[0].done and _exit_awaits_this_thread():
                    text = f"job {self._job.name!r} did not run: the program is exiting"
                    logger.warning("%s", text)  # a pool keeps the exception in an unread future
                    raise NotRun(text)

    def _tick(self, job: JobTerms, blocks_thread: bool) -> Steps[Claim[BaseGrant]]:
        spec = self._lock._spec
        lock = type(self._lock)(self._lock._client, Spec(spec.parts, spec.terms, job))
        while True:
            claim = lock._claim(current_owner(), self._wait, blocks_thread)
            self._claim = claim
            try:
                yield from lock._take(claim, Claim.begin_block)
                return claim
            except Unavailable:
                # Nothing calls a catch-up again, so it waits until a node responds.
                if not job.catch_up or claim.request.response:
                    raise
            except BadTick as error:
                verdict = claim.request.response["tick"]["verdict"]
                if verdict == "other_work":
                    raise BadTick(
                        f"{error}; in Python, define each job once and give each its own name: "
                        'put the arguments in the name, as in "report/{tenant}"'
                    ) from None
                is_stale = now() - claim.request.sent >= _STALE_TICK
                if not is_stale or verdict not in ("skewed", "future"):
                    raise

    @contextmanager
    def running(self, grant: BaseGrant) -> Iterator[None]:
        """Makes the run current, and notes how the function ends."""
        began = now()
        previous = _innermost.set(grant)
        try:
            _running.add(grant)
            yield
            self._end = End(result="ok")
        except BaseException as error:
            self._is_closing = isinstance(error, GeneratorExit)
            self._end = _end_of(error, grant)
            raise
        finally:
            _running.discard(grant)
            try:
                _innermost.reset(previous)
            except ValueError:  # a coroutine can be closed in any context
                pass
            self._end["took_ms"] = int((now() - began) * 1000)

    def finish(self) -> Steps[None]:
        """Releases the grant, if any, and waits until the cluster has recorded the run's end."""
        claim = self._claim
        if claim is None or claim.grant is None:
            return
        hold = claim.grant._hold
        valid_until = hold.deadline()
        was_valid = hold.remaining() > 0
        loss = None if was_valid else hold.loss()
        report = RunReport(self._job.name, hold, self._end)
        release = Release(hold, report)
        release.valid_until = valid_until
        submit = claim.engine.submit
        # fault:python-release-precedes-result submit -> submit(Release(hold)) or submit
        submit(release)  # R3: even an expired grant's release carries the result
        if was_valid:
            hold.released = True
        claim.end_block()
        was_exiting = claim.engine.is_exiting
        claim.engine.end_work(claim.request)
        # A coroutine that is being closed must not suspend, and a fork's parent owns the run.
        if self._is_closing or claim.engine.pid != os.getpid():
            return
        is_ok = self._end["result"] == "ok"
        if self._end["result"] == "interrupted" or (is_ok and loss):
            claim.end_with_loss()
        engine = claim.engine
        if was_exiting:
            yield from self._report_after_close(engine, hold)
        else:
            timeout = min(engine.options.timeout, release_deadline() - now())
            yield from wait_or_detach(engine, release, report, timeout)
            self._warn_unless_recorded(engine, report, report if release.done else release)
        loss = release.error if release.done and release.is_revoked else loss
        if loss and is_ok:  # otherwise it would hide the function's exception
            raise claim.grant._loss(loss)

    def __enter__(self) -> Attempt:
        return self

    def __exit__(self, *exception: object) -> None:
        """Frees the lock if KeyboardInterrupt has cut `finish` short."""
        if self._claim is not None and self._claim.grant is not None:
            self._claim.withdraw()

    def _report_after_close(self, closed: Engine, hold: Hold) -> Steps[None]:
        """Reports in a session of its own. If the closed one has reported too, that is harmless."""
        yield from wait_for(closed, closed.stopped, closed.options.timeout)
        engine = spare_engine(closed)
        report = RunReport(self._job.name, hold, self._end)
        try:
            try:
                engine.submit(report)
            except RuntimeError as error:  # no thread can start while the program exits
                report.fail(Unavailable(str(error)))
            yield from wait_for(engine, report, engine.options.timeout)
            self._warn_unless_recorded(engine, report, report)
        finally:
            engine.close(engine.options.timeout)

    def _warn_unless_recorded(self, engine: Engine, report: RunReport, carrier: Request) -> None:
        if report.response.get("status") in ("ok", "not_held"):  # the latter: reported before
            return
        # It is not raised, because a scheduler might then retry work that has succeeded.
        logger.warning(
            "the result of job %r (%s) might not be recorded, so its slot might run again: %s",
            self._job.name,
            self._end["result"],
            report.error or carrier.explain(engine.failover.describe()),
        )


def _exit_awaits_this_thread() -> bool:
    """Returns whether the main thread has ended, and is joining this thread of a pool.

    That precedes atexit, and has no public hook. Other threads are either daemons, or meant to keep
    the program running.
    """
    pools = sys.modules.get("concurrent.futures.thread")
    threads = getattr(pools, "_threads_queues", ())
    return getattr(pools, "_shutdown", False) and threading.current_thread() in threads


@atexit.register  # it runs before the clients close, because they have registered earlier
def _stop_all() -> None:
    """Records the runs on daemon threads and in abandoned tasks, which end with the program.

    They can run until then, so their locks are left to expire. If a lock is not exclusive, only the
    run's record keeps a successor out, so that is left too.
    """
    for grant in _running.copy():
        job = grant._spec.job
        if job is not None and grant._spec.is_exclusive:
            grant._engine.submit(RunReport(job.name, grant._hold, End(result="stopped")))


def _end_of(error: BaseException, grant: BaseGrant) -> End:
    # A Celery task ends in this way once it has handed its work on, as `replace` does. After Retry
    # and Reject the work is not done, so they are failures, which leave the slot due.
    if is_a(error, "celery.exceptions.Ignore"):
        return End(result="ok")
    is_lost = isinstance(error, LockLost) and any(h.loss() for h in (grant._hold, *grant._outer))
    # Even sys.exit(0) is no success: a SIGTERM handler can call it halfway through the work.
    if isinstance(error, SystemExit):
        is_stopped = error.code in _SHUTDOWN_CODES
    else:
        is_told = isinstance(error, Closed) and grant._engine.closed
        is_exit = is_lost and grant._engine.is_exiting
        is_stopped = not isinstance(error, Exception) or is_told or is_exit
    if is_stopped:
        return End(result="stopped")
    frames = error.__traceback__
    while frames is not None and frames.tb_frame.f_globals.get("__package__") == __package__:
        frames = frames.tb_next
    text = "".join(traceback.format_exception(type(error), error, frames))
    output = text.encode(errors="backslashreplace")[-_OUTPUT_SIZE_MAX:].decode(errors="ignore")
    return End(result="interrupted" if is_lost else "failed", code=1, output=output)
