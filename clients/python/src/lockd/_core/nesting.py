"""Finds the grants in which an acquire is nested. There are two kinds.

An *enclosing* grant protects the caller's work, so the acquire fails once that grant is lost.

A *declared* grant cannot be released while the acquire waits. The node uses these to find
deadlocks, so a grant that another thread or task could release is never declared.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from math import inf
from typing import Any

from .._native import green_library
from .._protocol.lease import Hold
from .._protocol.requests import WITHIN_MAX, Acquire
from .owner import Claim, Owner, current_owner, enclosing_blocks
from .parent import blocking_parent


def nest(claim: Claim[Any], owner: Owner, blocks_thread: bool, earlier: Sequence[Hold]) -> None:
    """Completes a new claim. `earlier` is what a manager has acquired so far in the same call."""
    request = claim.request
    request.chain = claim.engine.options.chain
    blocks = enclosing_blocks(owner)
    if blocks or earlier:
        claim.enclosing = [*holds_of(blocks), *earlier]
        own = owner.own_blocks()
        claim.outer = holds_of(own)
        claim.blocker = blocking_parent(claim, blocks[len(own) :])
        if request.spec.job is None:  # a closed client starts no run
            request.parents = [block.request for block in blocks]
    if owner.plain:
        _prune_plain(claim)
    if blocks or earlier or owner.plain or owner.loop_blocks or (owner.host and owner.host.plain):
        request.within = _declared(claim, owner, blocks_thread, earlier)
        if claim.engine.options.background_release:
            for hold in request.within:
                hold.enclosed = (*(other for other in hold.enclosed if not other.done), request)


def holds_of(blocks: Iterable[Claim[Any]]) -> list[Hold]:
    """Returns the blocks' unreleased holds.

    It omits a parent process's, or a pool that was forked in a block could acquire nothing.
    """
    pid = os.getpid()
    current = [block for block in blocks if block.is_open and block.engine.pid == pid]
    return [block.request.hold for block in current if block.request.hold]


def _prune_plain(claim: Claim[Any]) -> None:
    """Forgets the plain holds that no acquire will declare."""
    for hold, engine in claim.plain.copy().items():
        if not (_awaits_owner(hold) and engine.has(hold)):
            claim.plain.pop(hold, None)
    if len(claim.plain) > WITHIN_MAX:
        claim.plain.pop(next(iter(claim.plain)), None)


def _awaits_owner(hold: Hold) -> bool:
    """Returns whether a plain hold lasts until the thread or task that acquired it releases it."""
    if hold.released or hold.told_at < inf:
        return False
    return hold.entries is not None or not hold.is_exposed


def _is_just_busy(hold: Hold, request: Acquire) -> bool:
    """Returns whether a caller can ask for a name of its plain hold without waiting forever.

    A try fails, as with threading.Lock. And a throttle waits until its last max hold has ended.
    """
    if request.deadline is not None and not hold.spec.terms.max_hold_ms:
        return False
    return any(own.name == part.name for own in hold.spec.parts for part in request.spec.parts)


def _declared(
    claim: Claim[Any], owner: Owner, blocks_thread: bool, earlier: Sequence[Hold]
) -> list[Hold]:
    request = claim.request
    stalled = [owner.host] if owner.host else []
    if blocks_thread or current_owner() is owner:  # otherwise another task waits in its place
        stalled.append(owner)
    # These include suspended generators, because `contextlib.contextmanager` is built on them.
    blocks = [block for caller in stalled for block in caller.blocks.copy()]
    plain = [hold for caller in stalled for hold in caller.plain.copy() if _awaits_owner(hold)]
    plain = [hold for hold in plain if not _is_just_busy(hold, request)]
    if blocks_thread and request.deadline and owner.loop_blocks and not green_library():
        blocks = [*owner.loop_blocks.copy(), *blocks]  # no other task can run either

    # Re-entries share a hold. Plain holds get only the room that the others leave.
    holds = [*(block.request.hold for block in blocks), *earlier]
    nested = dict.fromkeys(hold for hold in holds if hold and claim.engine.has(hold))
    plain = [hold for hold in plain if hold not in nested and claim.engine.has(hold)]
    excess = len(request.chain) + len(plain) + len(nested) - WITHIN_MAX
    return [*plain[max(excess, 0) :], *nested]
