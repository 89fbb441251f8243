"""Decides which grant the end of a `with` block releases.

Blocks on one handle can overlap, as on a semaphore. A `with` statement knows its own block, but
other callers of `__exit__`, such as `ExitStack`, pass nothing that identifies it. So the caller
identifies it, and each caller can have only one open block per handle. A block in a generator can
end under another caller, as in FastAPI. That is certain only if it is the handle's only block,
which it always is on a new handle from `lock()`. Blocks that have re-entered one hold are
interchangeable, so they count as one.

There is no mutex, because a signal handler or a finalizer can end a block at any time.
"""

from __future__ import annotations

from typing import Generic

from ..errors import Ambiguous, NotHeld
from .owner import Claim, G, Owner, current_owner

_ADVICE = "give each block a handle of its own, as in `with lock() as grant:`"


class Blocks(Generic[G]):
    """The blocks that have been entered on one handle."""

    __slots__ = ("_claims", "_name", "_running")

    def __init__(self, name: str) -> None:
        self._name = name
        self._claims: dict[Claim[G], None] = {}  # with grants that no `__exit__` has released
        # An atomic count of the blocks that have not ended. An interrupt can leave it too high.
        self._running: list[None] = []

    def begin(self, claim: Claim[G]) -> None:
        """Opens a block that has its grant. A nested wait that could never end has failed."""
        outer = self._opened_by(claim.blocks) if claim.blocks else None
        if outer is not None and outer.request.hold is not claim.request.hold:
            raise Ambiguous(
                f"this thread or task already has an open block on this handle of {self._name!r}, "
                f"so their ends could be confused: {_ADVICE}"
            )
        self._running.append(None)
        self._claims[claim] = None
        claim.begin_block()

    def ending(
        self, error_type: type[BaseException] | None, known: Claim[G] | None
    ) -> Claim[G] | None:
        """Returns the block that the caller is ending, or None if it could be any of several."""
        if known in self._claims:
            return known
        owner = current_owner()
        own = self._opened_by(owner.blocks)
        # The garbage collector closes generators on any thread, even inside that thread's block.
        if own is not None and error_type is not GeneratorExit:
            return own
        claims = list(self._claims)
        if not claims:
            raise NotHeld(f"__exit__ was called without an open block on {self._name!r}")
        if own is None and owner.failed_entry is self:
            raise Ambiguous(
                "__exit__ might be the cleanup of an __enter__ that failed to acquire "
                f"{self._name!r}: {_ADVICE}"
            )
        return _first_to_end(claims) if len({claim.request.hold for claim in claims}) == 1 else None

    def end(self, claim: Claim[G]) -> None:
        """Forgets a block, whose grant the caller must release. A second call is harmless."""
        claim.end_block()
        if self._claims.pop(claim, False) is None:
            self._count_end()

    def end_unknown(self) -> Ambiguous:
        """Notes that one of the blocks has ended, and returns the error to raise."""
        self._count_end()
        return Ambiguous(
            f"cannot tell which of several blocks on {self._name!r} has ended, so its grant stays "
            f"held until they all have, or until grant.release(): {_ADVICE}"
        )

    def fail(self, claim: Claim[G], owner: Owner) -> None:
        """Undoes an `__enter__` that has raised."""
        self.end(claim)
        owner.failed_entry = self
        claim.withdraw()

    def _opened_by(self, blocks: dict[Claim[G], None]) -> Claim[G] | None:
        """Returns the next to end among an owner's blocks on this handle, if any."""
        own = [claim for claim in list(blocks) if claim in self._claims]  # threads can end them
        return _first_to_end(own) if own else None

    def _count_end(self) -> None:
        del self._running[-1:]
        remaining = list(self._claims)  # before the count is read, which `begin` raises first
        if not self._running:
            for claim in remaining:
                self._claims.pop(claim, None)
                claim.withdraw()


def _first_to_end(claims: list[Claim[G]]) -> Claim[G]:
    """Chooses among one hold's blocks. A released one goes first, as the others might still run."""
    for claim in claims[:-1]:
        if not claim.is_open:
            return claim
    return claims[-1]
