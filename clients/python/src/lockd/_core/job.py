"""Makes a function run once per slot of a schedule."""

from __future__ import annotations

import functools
import inspect
import re
import sys
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future
from operator import index
from typing import TYPE_CHECKING, Any, Literal, Protocol, TypeVar, overload

from .._protocol.spec import NAME_SIZE_MAX, JobTerms, check_text, to_milliseconds
from .._waiting import run, run_async
from .._zone import load_zone, local_zone
from ..errors import Invalid
from .decorator import LockTemplate, discard_deferred, is_generator_function
from .lock import Handle
from .run import Attempt
from .work import Kind, Work

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec, Self  # not in Python 3.9's typing

    from .client import BaseClient

    P = ParamSpec("P")
    Rest = ParamSpec("Rest")
    T = TypeVar("T")
    R_co = TypeVar("R_co", covariant=True)

    class JobFunction(Protocol[P, R_co]):
        """The type of a decorated function or method."""

        __name__: str

        def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R_co: ...

        def force(self, *args: P.args, **kwargs: P.kwargs) -> R_co: ...

        def catch_up(self, *args: P.args, **kwargs: P.kwargs) -> R_co: ...

        @overload
        def __get__(self, instance: None, owner: type, /) -> Self: ...

        @overload
        def __get__(
            self: JobFunction[Concatenate[Any, Rest], T], instance: object, owner: type, /
        ) -> Callable[Rest, T]: ...


Days = Literal["either", "both"]

_ATTEMPTS_MAX = 255
_SCHEDULE_SIZE_MAX = 128
_ZONE_SIZE_MAX = 64

_NewAttempt = Callable[[tuple[object, ...], dict[str, object]], Attempt]


def job_terms(
    name: str,
    schedule: str | None,
    tz: str | None,
    days: Days | None,
    window: float | None,
    attempts: int | None,
    max_run: float | None,
) -> JobTerms:
    """Checks the arguments of `Client.job`. Nodes judge the schedule, so that they record it."""
    if callable(name):
        raise TypeError('a job needs a name: write @client.job("NAME", schedule=...)')
    check_text("a job's name", name, NAME_SIZE_MAX)
    max_run_ms = 0 if max_run is None else to_milliseconds("max_run", max_run)
    if schedule is None:
        if (tz, days, window, attempts) != (None, None, None, None):
            raise Invalid("tz, days, window and attempts need a schedule")
        return JobTerms(name, max_run_ms)
    check_text("schedule", schedule, NAME_SIZE_MAX)
    if (
        len(schedule.encode()) > _SCHEDULE_SIZE_MAX
    ):  # a node records only what fits, and rejects this
        schedule = f"{schedule[:20]}... (over {_SCHEDULE_SIZE_MAX} bytes)"
    if days not in (None, "either", "both"):
        raise Invalid('days must be "either" or "both"')
    if attempts is not None and not 0 < index(attempts) <= _ATTEMPTS_MAX:
        raise Invalid(f"attempts must be 1 to {_ATTEMPTS_MAX}")
    if tz is not None:
        check_text("tz", tz, _ZONE_SIZE_MAX)
    prefix = re.match(r"\s*(?:CRON_)?TZ=(\S+)", schedule)
    tz = prefix[1] if prefix else tz or local_zone()
    return JobTerms(
        name,
        max_run_ms,
        schedule=schedule,
        tz=tz,
        zone=load_zone(tz),
        days=days or "",
        window_ms=0 if window is None else to_milliseconds("window", window),
        attempts=index(attempts or 0),
    )


class Job:
    """The decorator that `Client.job` returns."""

    def __init__(
        self,
        client: BaseClient,
        terms: JobTerms,
        lock: str | Handle[Any] | None,
        new_lock: Callable[[str], Handle[Any]],
    ) -> None:
        if isinstance(lock, str):
            lock = new_lock(lock)
        if lock is not None and (not isinstance(lock, Handle) or lock._spec.terms.candidate):
            raise TypeError(
                "lock must be a name, a lock, a semaphore, or one side of a ReadWriteLock"
            )
        if lock is not None and lock._client is not client:
            raise Invalid(f"{lock.name!r} belongs to another client")
        if lock is not None:
            lock._require_combinable()
        self._client = client
        self._terms = terms
        self._lock = lock
        self._new_lock = new_lock

    def __repr__(self) -> str:
        return f"<Job {self._terms.name!r}>"

    @overload
    def __call__(
        self, function: Callable[P, Coroutine[Any, Any, T]], /
    ) -> JobFunction[P, Coroutine[Any, Any, T | None]]: ...

    @overload
    def __call__(self, function: Callable[P, T], /) -> JobFunction[P, T | None]: ...

    def __call__(self, function: Callable[..., Any], /) -> Any:
        """Returns a function that calls `function` if the job is due, and otherwise returns None.

        Two of its attributes take the same arguments. `force` runs even if the slot has succeeded
        or its window has ended. `catch_up` is for the program's start: it runs no slot from before
        the job had its schedule, and waits through an outage, and behind a run in progress, in case
        that is interrupted. For a method, pass the instance: `Service.report.force(service)`.

        All three record the result or the exception, and pass it on. If the cluster does not
        confirm the record within the client's `timeout`, or half of the time that enclosing work
        has left, they log a warning, and the client keeps trying. Besides the errors of
        `DistributedLock.acquire`, they raise:

        - NotRun: The slot has not succeeded, and cannot start: its window has ended, even
          while the call waited for the lock, its attempts are used up, the job was forgotten (as
          in a fleet's full restart), or the program exits while the call waits in a thread pool.
        - BadTick: The cluster rejects the schedule, its zone or this host's clock, or a call with
          other arguments or of another function has ticked for the slot.
        - LockLost: The function has returned, but another run might have overlapped with it.

        Raises:
            Invalid: The job's or the lock's name refers to a parameter that the function lacks.
            TypeError: The job could not cover the function's work, as with a generator.
        """
        # A Celery task, for example, is callable, but its worker would bypass the job.
        is_function = inspect.isfunction(function) or inspect.ismethod(function)
        if not is_function and not isinstance(function, functools.partial):
            raise TypeError("a job decorates a function: put it directly above the `def`")
        if is_generator_function(function):
            raise TypeError("a generator runs after its call has returned: decorate its consumer")
        is_async = inspect.iscoroutinefunction(function)
        if not is_async and not self._new_lock(self._terms.name)._is_synchronous:
            raise TypeError("a job of lockd.asyncio decorates only `async def`: use lockd.Client")

        work = Work(self._terms, function)
        template = None if self._lock is None else LockTemplate(self._lock, function)
        if self._terms.schedule:
            work.rank = self._client._functions.rank(self._terms.name, work.function)

        def attempt(kind: Kind, args: tuple[object, ...], kwargs: dict[str, object]) -> Attempt:
            terms = work.terms(args, kwargs, kind)
            lock = template.fill(args, kwargs) if template else self._new_lock(terms.name)
            return Attempt(lock, terms, work.function)

        # The result is a real function, because schedulers inspect it, and store it by its name.
        wrap = _wrap_async if is_async else _wrap_plain
        job = wrap(functools.partial(attempt, "tick"), function)
        if _keeps_its_name(function):
            # APScheduler's stores would load the bare function. They reject a name like this one.
            job.__qualname__ += ".<locals>.job"
        for kind in "force", "catch_up":
            variant = wrap(functools.partial(attempt, kind), function)
            variant.__qualname__ = f"{job.__qualname__}.{kind}"
            setattr(job, kind, variant)
        if declaration := work.declaration():
            self._client._process_engine.declare(declaration)
        return job


def _keeps_its_name(function: Callable[..., object]) -> bool:
    """Returns whether the function's name leads to it, which it does not yet beneath an `@`."""
    named: Any = sys.modules.get(function.__module__)
    for part in getattr(function, "__qualname__", "").split("."):
        named = getattr(named, part, None)
    return inspect.ismethod(function) or inspect.unwrap(named) is inspect.unwrap(function)


def _wrap_plain(new_attempt: _NewAttempt, function: Callable[..., Any]) -> Callable[..., object]:
    @functools.wraps(function)
    def job(*args: object, **kwargs: object) -> object:
        with new_attempt(args, kwargs) as attempt:
            try:
                started = run(attempt.start(blocks_thread=True))
                if started is None:
                    return None
                with attempt.running(started):
                    return _completed(function(*args, **kwargs))
            finally:
                run(attempt.finish())

    return job


def _wrap_async(
    new_attempt: _NewAttempt, function: Callable[..., Awaitable[object]]
) -> Callable[..., object]:
    @functools.wraps(function)
    async def job(*args: object, **kwargs: object) -> object:
        with new_attempt(args, kwargs) as attempt:
            try:
                started = await run_async(attempt.start(blocks_thread=False))
                if started is None:
                    return None
                with attempt.running(started):
                    return _completed(await function(*args, **kwargs))
            finally:
                await run_async(attempt.finish())

    return job


def _completed(result: object) -> object:
    """Keeps work that has not ended from being recorded as a success."""
    if isinstance(result, (Future, Awaitable)) and not inspect.iscoroutine(result):
        raise TypeError(
            f"the function returned a {type(result).__name__}, which can fail after the job: "
            "wait for its result in the function"
        )
    if discard_deferred(result):
        raise TypeError(
            f"the function returned a {type(result).__name__}, which would run after the job: "
            "put the job directly above the `def` that does the work"
        )
    return result
