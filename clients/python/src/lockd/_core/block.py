"""Pairs the end of a `with` block with its start.

Python passes `__exit__` nothing that identifies the block. Blocks on one handle can overlap, as on
a semaphore, and a block in a generator can end on another thread, in another context and in any
order. So neither the caller nor the order says which grant to release.

But a `with` statement looks up `__exit__` before it calls `__enter__`, and keeps the result until
the block ends. `contextlib.ExitStack` does the same. So each lookup returns a new function with its
own `Block`, which the `__enter__` that follows fills in. Other code can look up the two methods in
any order, so its calls are never paired.
"""

from __future__ import annotations

import dis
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

_WITH_OPCODES = {
    dis.opmap.get(name)
    for name in ("SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL")  # by version
}
_EXIT_STACK_MODULES = ("contextlib", "unittest.case")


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
    statement: Scope | None  # the frame, if its `with` statement made the lookup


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
        _thread.lookup = _Lookup(weakref.ref(function), block, _statement(sys._getframe().f_back))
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

    Returns False if the caller invokes the two methods by hand.
    """
    lookup = _thread.lookup
    _thread.lookup = None
    function = None if lookup is None else lookup.function()
    if lookup is None or function is None or frame is None:
        return False
    if lookup.statement == Scope.of(frame):
        claim.scope = lookup.statement
        lookup.block.guard(function, claim)
    elif frame.f_globals.get("__name__") not in _EXIT_STACK_MODULES:
        return False
    # An ExitStack gets no guard, because `pop_all` drops the function in order to keep the lock.
    lookup.block.claim = claim
    return True


def _statement(frame: FrameType | None) -> Scope | None:
    """Returns a frame's scope if it is executing the start of a `with` statement."""
    if frame is None:
        return None
    code = frame.f_code.co_code
    offset = frame.f_lasti
    while code[offset] == dis.EXTENDED_ARG:
        offset += 2
    return Scope.of(frame) if code[offset] in _WITH_OPCODES else None
