"""Pairs the end of a `with` block with its start.

Python passes `__exit__` nothing that identifies the block. Blocks on one handle can overlap, as on
a semaphore, and a block in a generator can end on another thread, in another context and in any
order. So neither the caller nor the order says which grant to release.

But a `with` statement looks up `__exit__` before it calls `__enter__`, and keeps the result until
the block ends. `contextlib.ExitStack` does the same. So each lookup returns a new function with its
own `Block`, which the `__enter__` that follows fills in.
"""

from __future__ import annotations

import sys
import threading
import weakref
from collections.abc import Callable
from functools import partial
from types import FrameType, TracebackType
from typing import Any, NamedTuple, Optional, TypeVar, cast

from .owner import Claim, Scope

L = TypeVar("L")
R = TypeVar("R")

ExitMethod = Callable[
    [L, Optional[type[BaseException]], Optional[BaseException], Optional[TracebackType]], R
]


class Block:
    """What one lookup of `__exit__` releases."""

    __slots__ = ("_guard", "claim")

    def __init__(self) -> None:
        self.claim: Claim[Any] | None = None  # None if no `__enter__` has followed the lookup
        self._guard: weakref.ref[object] | None = None

    def guard(self, exit_function: object, claim: Claim[Any]) -> None:
        """Withdraws the claim if its `with` statement ends without having released it.

        KeyboardInterrupt can strike at the first instruction of `__exit__`, before any `try`. The
        statement still drops the function. If the cycle collector finds a suspended block instead,
        this reference is garbage too and stays silent, so the block's cleanup runs under the lock.
        """
        self._guard = weakref.ref(exit_function, lambda _: claim.withdraw())

    def finish(self) -> None:
        self._guard = None
        self.claim = None


class _Lookup(NamedTuple):
    function: weakref.ref[object]
    block: Block
    scope: Scope | None


class _Thread(threading.local):
    lookup: _Lookup | None = None  # the latest


_thread = _Thread()


class _ExitDescriptor:
    def __init__(self, method: Callable[..., object]) -> None:
        self._method = method

    def __get__(self, handle: object, owner: type | None = None) -> Callable[..., object]:
        block = Block()
        # Unlike a closure, a partial is not kept alive by the frame that it calls.
        function = partial(_call_exit, self._method, block)
        if handle is not None:
            function = partial(function, handle)
        _thread.lookup = _Lookup(weakref.ref(function), block, Scope.of(sys._getframe().f_back))
        return function


def _call_exit(
    method: Callable[..., object],
    block: Block,
    handle: object,
    error_type: type[BaseException] | None,
    *_: object,
) -> object:
    return method(handle, block, error_type)


def exit_method(method: Callable[[L, Block, type[BaseException] | None], R]) -> ExitMethod[L, R]:
    """Decorates an `__exit__` or `__aexit__`, which gets its block and the exception's type."""
    return cast("ExitMethod[L, R]", _ExitDescriptor(method))


def pair(claim: Claim[Any], frame: FrameType | None) -> bool:
    """Gives a claim to the exit function that `frame`, the caller of `__enter__`, has looked up.

    Returns False if there is none, because the caller invokes the two methods by hand.
    """
    lookup = _thread.lookup
    _thread.lookup = None
    if lookup is None or frame is None:
        return False
    function = lookup.function()
    if function is None:
        return False
    if frame.f_globals.get("__name__") == "contextlib":  # it might look up through a helper
        lookup.block.claim = claim
        return True
    if lookup.scope != claim.scope:
        return False
    lookup.block.claim = claim
    # Only a statement is over when it drops the function. Other code can do that on purpose, to
    # keep the lock, as `ExitStack.pop_all` does.
    names = frame.f_code.co_names
    if "__exit__" not in names and "__aexit__" not in names:
        lookup.block.guard(function, claim)
    return True
