"""The blocks and jobs around a caller, whose leases its waits for releases must not use up."""

from __future__ import annotations

from contextvars import ContextVar
from math import inf
from typing import Protocol

from .._native import now


class Block(Protocol):
    """A `with` block, a decorated function's call or a job's run."""

    def work_time_left(self) -> float:
        """Returns for how many seconds its work can rely on its lock, or inf if it does not."""


# Some of these blocks might have ended. A task inherits only those from before its creation.
entered: ContextVar[tuple[Block, ...]] = ContextVar("lockd.entered", default=())

BLOCK_SHARE = 0.1  # so even a series of blocks' ends leaves the work most of its time
# A plain release or a job that gives up reports an unknown outcome, so it outlasts an election.
_PLAIN_SHARE = 0.5


def release_deadline(share: float = _PLAIN_SHARE) -> float:
    """Returns until when the caller can wait for a release, as far as enclosing work goes."""
    left = min([block.work_time_left() for block in entered.get()], default=inf)
    # fault:python-release-spends-outer-lease now() + share * left -> inf
    return inf if left == inf else now() + share * left
