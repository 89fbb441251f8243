"""Notices an acquire that waits for the lock of a block in which its task or thread was started.

The node is not told, because the block need not wait for its child: it can end, and pass the lock
on. So only the client can see that the two wait for each other, and only in some cases.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from math import inf
from typing import Any

from .._native import now
from .._protocol.spec import Part
from .._waiting import Steps
from ..errors import Deadlock
from .calls import logger
from .owner import Claim

OWN_PARENT = (
    "by the block in which this task or thread was started. If that block waits for it, as with "
    "asyncio.gather, shield or wait_for, await the call directly, or lock in only one of the two"
)
_QUIET_WAIT = 3.0  # seconds


def blocking_parent(claim: Claim[Any], inherited: Sequence[Claim[Any]]) -> Claim[Any] | None:
    """Returns one of the inherited blocks that must end before a waiting acquire can succeed."""
    if claim.request.deadline is None:
        return None
    wanted = claim.request.spec.parts
    for block in inherited:
        held = block.request.spec.parts if block.engine is claim.engine else ()
        if any(_excludes(one, other) for one in held for other in wanted):
            return block
    return None


def _excludes(held: Part, wanted: Part) -> bool:
    if held.name != wanted.name:
        return False
    return "exclusive" in (held.mode, wanted.mode) or held.permits + wanted.permits > held.limit


def watch_parent(claim: Claim[Any], steps: Steps[None]) -> Steps[None]:
    """Runs an acquire's steps. It raises Deadlock if they can never end, and otherwise warns."""
    parent, request = claim.blocker, claim.request
    assert parent is not None
    has_warned = False
    with closing(steps):
        for wait in steps:
            if parent.is_open and not request.done:
                # With a timeout the wait does end, and the program can rely on its result.
                if request.deadline == inf and _awaits(parent, claim):
                    raise Deadlock(f"{request.spec.name!r} is held {OWN_PARENT}")
                if not has_warned and now() - claim.start >= _QUIET_WAIT:
                    has_warned = True
                    logger.warning(
                        "waiting for %r, which is held %s", request.spec.name, OWN_PARENT
                    )
            yield wait


def _awaits(parent: Claim[Any], child: Claim[Any]) -> bool:
    """Returns whether one's task is suspended until the other's ends, directly or in a `gather`.

    asyncio has no public way to ask in all versions. Without these attributes, the warning remains.
    """
    target = child.task() if child.task else None
    pending = [parent.task() if parent.task else None]
    seen = set()
    while target is not None and pending:
        future = pending.pop()
        if future is None or id(future) in seen:
            continue
        seen.add(id(future))
        awaited = [getattr(future, "_fut_waiter", None), *getattr(future, "_children", ())]
        if target in awaited:
            return True
        pending += awaited
    return False
