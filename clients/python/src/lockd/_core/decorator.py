"""Makes a function run under a lock."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager
from typing import Any, Generic, TypeVar, cast

from .._protocol.spec import Spec
from .grant import BaseGrant
from .lock import Handle
from .statement import Statement, guarded
from .template import Template

F = TypeVar("F", bound=Callable[..., Any])
G = TypeVar("G", bound=BaseGrant)


class LockTemplate:
    """Gives each call of a function a handle of its own, named after the call's arguments."""

    def __init__(self, lock: Handle[Any], function: Callable[..., object]) -> None:
        self._lock = lock
        self._names = [Template(part.name, function) for part in lock._spec.parts]
        self._has_braces = "{" in lock.name or "}" in lock.name

    def fill(self, args: tuple[object, ...], kwargs: dict[str, object]) -> Handle[Any]:
        spec = self._lock._spec
        if self._has_braces:
            pairs = zip(spec.parts, self._names)
            parts = [part._replace(name=name.fill(args, kwargs)) for part, name in pairs]
            spec = Spec(parts, spec.terms)
        return self._lock._copy(spec)


class _AsyncBlock(Generic[G]):
    """Lets an `async` function wait for a synchronous lock without blocking its event loop."""

    def __init__(self, lock: Handle[G]) -> None:
        self._lock = lock
        self._blocks = lock._blocks

    async def __aenter__(self) -> G:
        return await self._lock._enter_async()

    @guarded
    def __aexit__(
        self, error_type: type[BaseException] | None, *_: object, statement: Statement | None = None
    ) -> Awaitable[None]:
        return self._lock._exit_async(error_type, statement)


def is_generator_function(function: Callable[..., object]) -> bool:
    original = inspect.unwrap(function)  # such as the generator beneath `contextmanager`
    return inspect.isgeneratorfunction(original) or inspect.isasyncgenfunction(original)


def discard_deferred(result: object) -> bool:
    """Returns whether a function's result is work that has yet to run. It closes a coroutine."""
    if inspect.iscoroutine(result):
        result.close()
        return True
    return inspect.isgenerator(result) or inspect.isasyncgen(result)


def decorate(lock: Handle[Any], function: F) -> F:
    """Returns a function that holds the lock for the whole of each call, or raises TypeError."""
    if lock._spec.is_resume:
        raise TypeError("a ticket is for one piece of work: resume it in a `with` block")
    if is_generator_function(function):
        raise TypeError("a generator runs after its call has returned: lock its consumer")
    if inspect.isclass(function) or isinstance(function, (staticmethod, classmethod)):
        raise TypeError("a lock decorates a function: put it directly above the `def`")
    if inspect.iscoroutinefunction(function):
        return cast(F, _decorate_async(LockTemplate(lock, function), function))
    if not isinstance(lock, AbstractContextManager):
        raise TypeError("a lock of lockd.asyncio decorates only `async def`: use lockd.Client")
    return cast(F, _decorate_plain(LockTemplate(lock, function), function))


def _decorate_async(
    lock: LockTemplate, function: Callable[..., Awaitable[object]]
) -> Callable[..., Awaitable[object]]:
    @functools.wraps(function)
    async def locked(*args: object, **kwargs: object) -> object:
        async with _AsyncBlock(lock.fill(args, kwargs)):
            return await function(*args, **kwargs)

    return locked


def _decorate_plain(lock: LockTemplate, function: Callable[..., object]) -> Callable[..., object]:
    @functools.wraps(function)
    def locked(*args: object, **kwargs: object) -> object:
        with cast("AbstractContextManager[object]", lock.fill(args, kwargs)):
            result = function(*args, **kwargs)
        if not discard_deferred(result):
            return result
        # Another decorator has hidden what kind of function it is.
        raise TypeError(
            f"the function returned a {type(result).__name__}, which would run without the lock: "
            "put the lock directly above the `def` that does the work"
        )

    return locked
