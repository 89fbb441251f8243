"""Who is calling, and which grants are certainly that caller's."""

from __future__ import annotations

import sys
import threading
import weakref
from collections.abc import Sequence
from contextvars import ContextVar
from math import inf
from typing import Any, Generic, Optional, TypeVar

from .._native import this_thread
from .._protocol.engine import Engine
from .._protocol.lease import Hold, Stretch
from .._protocol.requests import Acquire
from ..errors import Closed
from . import leaks
from .calls import check_enclosing, fail_checks, stretches_of
from .enclosing import entered
from .grant import BaseGrant

G = TypeVar("G", bound=BaseGrant)

_Blocks = dict["Claim[Any]", None]
"""Open `with` blocks, in order. Unlike a list's, a dict's removal is fast and atomic."""

_Ref = Optional["weakref.ref[Any]"]

_probe: ContextVar[None] = ContextVar("lockd.probe")


class Owner:
    """One thread, greenlet or task, in one `contextvars` context.

    The context matters for a thread pool that gives each job its own, as web frameworks do.
    """

    __slots__ = (
        "__weakref__",
        "_token",
        "blocks",
        "failed_entry",
        "host",
        "loop_blocks",
        "plain",
        "reentrant",
        "task",
    )

    def __init__(
        self, loop_blocks: _Blocks | None = None, host: Owner | None = None, task: _Ref = None
    ) -> None:
        self.task = task
        self.blocks: _Blocks = {}
        self.plain: dict[Hold, Engine] = {}  # its latest holds from `acquire`, from any handle
        self.host = host  # for a task, the caller that runs its event loop
        self.loop_blocks = loop_blocks  # for a task, the blocks of all tasks on its thread
        self.reentrant: dict[tuple[Engine, str], Hold] = {}  # by name, from any handle
        self.failed_entry: object = None  # the handle's blocks, if its last `__enter__` raised
        self._token = _probe.set(None)

    def own_blocks(self) -> list[Claim[Any]]:
        """Returns the open blocks whose work the caller certainly is."""
        return [*self.host.blocks.copy(), *self.blocks.copy()] if self.host else list(self.blocks)

    def is_in_its_context(self) -> bool:
        """Returns False in a copy of its context, which sibling jobs on one thread can inherit."""
        token = _probe.set(None)
        try:
            _probe.reset(self._token)
        except ValueError:  # a token is valid only in the context that created it
            return False
        except RuntimeError:  # KeyboardInterrupt has cut the last call short
            pass
        self._token = token
        return True


class Claim(Generic[G]):
    """One acquire, from before it is submitted until its grant is released."""

    __slots__ = (
        "blocker",
        "blocks",
        "enclosing",
        "engine",
        "grant",
        "handle",
        "loop_blocks",
        "outer",
        "plain",
        "reentrant",
        "request",
        "start",
        "stretches",
        "task",
    )

    def __init__(self, owner: Owner, engine: Engine, request: Acquire, start: float) -> None:
        self.blocks = owner.blocks  # not the owner, which is the weak key of its claims
        self.loop_blocks = owner.loop_blocks
        self.plain = owner.plain
        self.reentrant = owner.reentrant
        self.enclosing: Sequence[Hold] = ()  # the acquire fails if one of these is lost
        self.outer: Sequence[Hold] = ()  # those of them that also enclose its work
        self.stretches: dict[Hold, Stretch] | None = None  # of `enclosing`, when its work began
        self.blocker: Claim[Any] | None = None  # another caller's enclosing block, which it awaits
        self.task = owner.task
        self.engine = engine
        self.request = request
        self.start = start
        self.handle: object = None  # of its `with` block; the same for all copies of a handle
        self.grant: G | None = None

    @property
    def is_open(self) -> bool:
        """Whether it has a grant that still has to be released, even a lost one."""
        return self.grant is not None and not self.grant._release_began

    @property
    def is_detached(self) -> bool:
        """Whether its grant has ended with a detach, after which a release does nothing."""
        return self.grant is not None and self.grant._hold.is_detached

    def work_time_left(self) -> float:
        """Implements `enclosing.Block`."""
        grant = self.grant
        if self not in self.blocks or grant is None or grant._release_began:
            return inf
        return grant._hold.remaining() or inf  # lost work has nothing to lose

    def deliver(self, grant: G) -> None:
        """Is an acquire's last step. If it raises, the caller must not start.

        The checks come last, so either they fail, or the engine sees that the grant is in use.
        """
        hold = grant._hold
        grant._acquire = self.request
        hold.thread = this_thread()
        if self in self.blocks:
            # fault:python-inner-work-not-told self.outer -> ()
            grant._outer = self.outer
            if hold.entries is None:  # each entry of a reentrant lock has its own
                hold.outer = grant._outer
            grant._block_stretch = hold.stretch
            if self.enclosing:
                self.stretches = stretches_of(self.enclosing)
            hold.has_work = True
            self.engine.work.begin(self.request, hold)
        else:
            grant._sentinel = leaks.watch(self.engine, hold)
            self.plain[hold] = self.engine
        was_delivered = hold.is_delivered
        try:
            hold.is_delivered = True
            self.check(grant)
        except BaseException:
            hold.is_delivered = was_delivered
            raise

    def check(self, grant: G) -> None:
        if self.engine.closed and self.engine.refuses(self.request):
            raise Closed("the client was closed")
        # fault:python-starts-inside-lost-lock self.enclosing -> False
        if self.enclosing:
            check_enclosing(self.enclosing, ends_interval=False)
        grant._check_held()

    def end_with_loss(self) -> None:
        """Notes that its work ends with LockLost, which tells of the enclosing grants' outages."""
        # fault:python-inner-loss-is-no-check self.stretches -> False
        if self.stretches:
            fail_checks(self.stretches, self.stretches)

    def withdraw(self) -> None:
        """Leaves the queue or releases the grant, without waiting. Any thread can call it."""
        hold = self.request.hold
        if hold is None:
            self.engine.withdraw(self.request)
        elif not hold.outlives(self.request):
            self.engine.withdraw(self.request)
            hold.sentinel = None
        self.engine.end_work(self.request)
        self.grant = None
        self.end_block()

    def begin_block(self) -> None:
        entered.set((*_open_inherited_blocks(), self))
        self.blocks[self] = None
        if self.loop_blocks is not None:
            self.loop_blocks[self] = None

    def end_block(self) -> None:
        self.blocks.pop(self, None)
        if self.loop_blocks is not None:
            self.loop_blocks.pop(self, None)


# References to a thread's marker, its greenlet and its task. They are equal only while their
# referents live, so a new thread or task never has the identity of an old one.
_Caller = tuple[_Ref, ...]


class _Marker:
    """Lives as long as its thread."""


class _Thread(threading.local):
    def __init__(self) -> None:
        self.marker = _Marker()
        self.loop_blocks: _Blocks = {}


_thread = _Thread()
# A context can serve several callers: a task inherits its creator's, and asgiref copies a thread's
# variables back to the task that awaits it. So each has its own entry. The dict is never changed.
_owners: ContextVar[dict[_Caller, Owner]] = ContextVar("lockd.owners")


def current_owner() -> Owner:
    task = _current_task()
    caller = (weakref.ref(_thread.marker), _current_greenlet(), task)
    owners = _owners.get({})
    owner = owners.get(caller)
    if owner is None or not owner.is_in_its_context():
        host = owners.get((*caller[:2], None))
        owner = Owner(_thread.loop_blocks, host, task) if task else Owner()
        if caller in owners:  # it is still the holder in a copy of its context
            owner.reentrant.update(owners[caller].reentrant)
        living = {other: owners[other] for other in owners if _is_alive(other)}
        _owners.set({**living, caller: owner})
    return owner


def enclosing_blocks(owner: Owner) -> list[Claim[Any]]:
    """Returns the caller's open blocks and jobs, and those in which its context was copied."""
    blocks = owner.own_blocks()
    for block in _open_inherited_blocks():
        if block not in blocks:
            blocks.append(block)
    return blocks


def _open_inherited_blocks() -> list[Claim[Any]]:
    return [b for b in entered.get() if isinstance(b, Claim) and b in b.blocks]


def _is_alive(caller: _Caller) -> bool:
    return all(reference is None or reference() is not None for reference in caller)


def _current_greenlet() -> weakref.ref[object] | None:
    getcurrent = getattr(sys.modules.get("greenlet"), "getcurrent", None)
    if getcurrent is None:
        return None
    greenlet = getcurrent()
    # A thread's main greenlet is the thread, as it was before greenlet was imported.
    return None if greenlet.parent is None else weakref.ref(greenlet)


def _current_task() -> weakref.ref[object] | None:
    running_loop = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    if running_loop is None or running_loop() is None:
        return None
    task = sys.modules["asyncio"].current_task()
    return None if task is None else weakref.ref(task)
