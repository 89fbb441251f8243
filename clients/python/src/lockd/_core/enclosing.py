"""The blocks and jobs around a caller, whose leases its waits for releases must not use up."""

from __future__ import annotations

from contextvars import ContextVar
from math import inf
from typing import TYPE_CHECKING, Any

from .._native import now

if TYPE_CHECKING:
    from .owner import Claim

# Some of these blocks might have ended. A task inherits only those from before its creation.
entered: ContextVar[tuple[Claim[Any], ...]] = ContextVar("lockd.entered", default=())

BLOCK_SHARE = 0.1  # so even a series of blocks' ends leaves the work most of its time
# A plain release or a job that gives up reports an unknown outcome, so it outlasts an election.
_PLAIN_SHARE = 0.5


def release_deadline(share: float = _PLAIN_SHARE) -> float:
    """Returns until when the caller can wait for a release, as far as enclosing work goes."""
    left = inf
    for block in entered.get():
        if block in block.blocks and (grant := block.grant) and not grant._release_began:
            left = min(left, grant._hold.remaining() or inf)  # lost work has nothing to lose
    # fault:python-release-spends-outer-lease now() + share * left -> inf
    return inf if left == inf else now() + share * left
