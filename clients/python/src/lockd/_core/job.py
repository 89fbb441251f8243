"""Makes a function run once per slot of a schedule."""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, overload

from .._protocol.spec import NAME_SIZE_MAX, JobTerms, check_text, to_milliseconds
from .._waiting import run, run_async
from .._zone import local_zone
from ..errors import Invalid
from .decorator import discard_deferred, is_generator_function
from .lock import BaseLock
from .run import Attempt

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

        @overload
        def __get__(self, instance: None, owner: type, /) -> Self: ...

        @overload
        def __get__(
            self: JobFunction[Concatenate[Any, Rest], T], instance: object, owner: type, /
        ) -> Callable[Rest, T]: ...


def job_terms(
    name: str,
    schedule: str | None,
    tz: str | None,
    within: float | None,
    max_run: float | None,
    replaces: str | None,
) -> JobTerms:
    """Checks the arguments of `Client.job`. Only nodes can evaluate a schedule and its zone."""
    if callable(name):
        raise TypeError('a job needs a name: write @client.job("NAME", schedule=...)')
    check_text("a job's name", name, NAME_SIZE_MAX)
    max_run_ms = 0 if max_run is None else to_milliseconds("max_run", max_run)
    if schedule is None:
        if (tz, within, replaces) != (None, None, None):
            raise Invalid("tz, within and replaces need a schedule")
        return JobTerms(name, max_run_ms)
    return JobTerms(
        name,
        max_run_ms,
        schedule=check_text("schedule", schedule, NAME_SIZE_MAX),
        tz=local_zone() if tz is None else check_text("tz", tz, NAME_SIZE_MAX),
        within_ms=0 if within is None else to_milliseconds("within", within),
        replaces="" if replaces is None else check_text("replaces", replaces, NAME_SIZE_MAX),
    )


class Job:
    """The decorator that `Client.job` returns."""

    def __init__(self, client: BaseClient, terms: JobTerms, lock: BaseLock[Any]) -> None:
        if not isinstance(lock, BaseLock) or lock._spec.terms.owner:
            raise TypeError("lock must be a name, a lock, a semaphore, or one side of an RWLock")
        if lock._client is not client:
            raise Invalid(f"{lock.name!r} belongs to another client")
        self._terms = terms
        self._lock = lock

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

        Its attribute `force` takes the same arguments, and runs even if the slot has succeeded or
        its window has ended. Both record the result or the exception, and pass it on. If the
        cluster does not confirm the record within the client's `timeout`, they log a warning, and
        the client keeps trying. Besides the errors of `Lock.acquire`, they raise:

        - NotAcquired: The slot was skipped, because the lock was held until its window ended.
        - BadTick: The cluster rejects the schedule, its zone or this host's clock.
        - LockLost: The function has returned, but another run might have overlapped with it.

        Raises:
            TypeError: The job could not cover the function's work, as with a generator.
        """
        # A Celery task, for example, is callable, but its worker would bypass the job.
        is_function = inspect.isfunction(function) or inspect.ismethod(function)
        if not is_function and not isinstance(function, functools.partial):
            raise TypeError("a job decorates a function: put it directly above the `def`")
        if is_generator_function(function):
            raise TypeError("a generator runs after its call has returned: decorate its consumer")
        is_async = inspect.iscoroutinefunction(function)
        if not is_async and not self._lock._is_synchronous:
            raise TypeError("a job of lockd.asyncio decorates only `async def`: use lockd.Client")

        # The result is a real function, because schedulers inspect it, and store it by its name.
        wrap = _wrap_async if is_async else _wrap_plain
        job = wrap(self._lock, self._terms, function)
        force = wrap(self._lock, self._terms._replace(force=bool(self._terms.schedule)), function)
        if _keeps_its_name(function):
            # APScheduler's stores would load the bare function. They reject a name like this one.
            job.__qualname__ += ".<locals>.job"
        force.__qualname__ = job.__qualname__ + ".force"
        vars(job)["force"] = force
        return job


def _keeps_its_name(function: Callable[..., object]) -> bool:
    """Returns whether the function's name leads to it, which it does not yet beneath an `@`."""
    named: Any = sys.modules.get(function.__module__)
    for part in getattr(function, "__qualname__", "").split("."):
        named = getattr(named, part, None)
    return inspect.ismethod(function) or inspect.unwrap(named) is inspect.unwrap(function)


def _wrap_plain(
    lock: BaseLock[Any], terms: JobTerms, function: Callable[..., Any]
) -> Callable[..., object]:
    @functools.wraps(function)
    def job(*args: object, **kwargs: object) -> object:
        with Attempt(lock, terms) as attempt:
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
    lock: BaseLock[Any], terms: JobTerms, function: Callable[..., Awaitable[object]]
) -> Callable[..., object]:
    @functools.wraps(function)
    async def job(*args: object, **kwargs: object) -> object:
        with Attempt(lock, terms) as attempt:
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
