"""A handle whose acquires take over a detached lock."""

from __future__ import annotations

from collections.abc import Sequence

from .._protocol.lease import Hold
from ..errors import Invalid, NotAcquired
from .lock import Handle
from .owner import Claim, G, Owner
from .refusal import not_acquired


class ResumeHandle(Handle[G]):
    def _require_combinable(self) -> None:
        raise Invalid(
            f"{self.name!r} cannot be resumed in a set of locks or as a job's lock: "
            "resume it in a block of its own"
        )

    def _claim(
        self, owner: Owner, wait: float, blocks_thread: bool, earlier: Sequence[Hold] = ()
    ) -> Claim[G]:
        return super()._claim(owner, 0, blocks_thread, earlier)

    def _not_acquired(self, claim: Claim[G]) -> NotAcquired:
        advice = f"another worker has resumed {self.name!r}: retry later"
        return not_acquired(claim.request.response, advice, f"; {advice}")
