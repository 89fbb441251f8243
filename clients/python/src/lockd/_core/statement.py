"""Ends a `with` block whose `__exit__` was interrupted, even before its first instruction.

CPython runs signal handlers when a function begins, but not after an operator. So a signal during
a block's last `a @ b` raises its exception on the way into `__exit__`, where no `try` can catch it.

But a `with` statement looks `__exit__` up before it enters, and keeps the result exactly until the
block has ended. So each statement gets a callable of its own, and dropping that ends the block.
"""

from __future__ import annotations

import sys
import threading
import weakref
from collections.abc import Callable, Sequence
from functools import partial
from opcode import EXTENDED_ARG, opmap
from types import FrameType, MethodType
from typing import Any, TypeVar, cast

from .block import Blocks
from .owner import Claim

F = TypeVar("F", bound=Callable[..., Any])

# The instructions with which the versions of Python look up `__exit__` or `__aexit__`.
_LOOKUPS = frozenset(
    opmap[name]
    for name in ("SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL")
    if name in opmap
)


class Statement:
    """One execution of a `with` statement.

    Only its callable refers to it. So the garbage collector skips the callback when it finds a
    generator in a cycle, whose `finally` clauses have yet to run under the lock.
    """

    __slots__ = ("blocks", "claim", "claims", "reference")

    def __init__(self, blocks: Blocks[Any]) -> None:
        self.blocks = blocks
        self.claim: Claim[Any] | None = None
        self.claims: Sequence[Claim[Any]] = ()  # instead, for a manager's block
        self.reference: object = None  # to its callable, until the block has ended

    def on_drop(self, _reference: object) -> None:
        self.reference = None
        if self.claim is not None:
            self.blocks.end(self.claim)
            self.claim.withdraw()
        for claim in self.claims:
            claim.withdraw()


class _Entering(threading.local):
    statement: Statement | None = None  # between the lookup of `__exit__` and `__enter__`


_entering = _Entering()


def take_statement(blocks: Blocks[Any]) -> Statement:
    """Returns the statement that has called `__enter__`, or an inert one after a call by hand."""
    statement = _entering.statement
    _entering.statement = None
    if statement is None or statement.blocks is not blocks or statement.reference is None:
        return Statement(blocks)
    return statement


class _Exit:
    def __init__(self, function: Callable[..., object]) -> None:
        self._function = function

    def __get__(self, instance: Any, owner: type | None = None) -> Callable[..., object]:
        if instance is None:
            return self._function
        if not _is_in_with(sys._getframe().f_back):  # other callers can drop or share the result
            return MethodType(self._function, instance)
        statement = Statement(instance._blocks)
        # The interpreter would take a bound method apart, and drop it, before the call.
        end = partial(self._function, instance, statement=statement)
        # fault:python-interrupt-skips-exit statement.on_drop -> None
        statement.reference = weakref.ref(end, statement.on_drop)
        _entering.statement = statement
        return end


def guarded(function: F) -> F:
    """Decorates an `__exit__` or `__aexit__` that takes a `statement`. Its object has `_blocks`."""
    return cast(F, _Exit(function))


def _is_in_with(frame: FrameType | None) -> bool:
    if frame is None:
        return False
    code = frame.f_code.co_code
    position = frame.f_lasti
    while code[position] == EXTENDED_ARG:  # before Python 3.11, a long block's prefix
        position += 2
    return code[position] in _LOOKUPS
