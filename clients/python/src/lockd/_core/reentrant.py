"""Lets a thread or task acquire a lock that it holds.

The client counts the acquires, and they share one hold. If the node counted them, an inner acquire
would succeed with a new token after the outer one had been lost.
"""

from __future__ import annotations

from .._protocol.lease import Hold
from .._protocol.requests import Release
from .._protocol.spec import Terms
from .._waiting import Steps
from ..errors import Invalid
from .lock import Handle
from .owner import Claim, G


class ReentrantHandle(Handle[G]):
    def _require_combinable(self) -> None:
        raise Invalid(
            f"{self.name!r} would not be reentrant in a set of locks or as a job's lock: "
            "use client.lock there"
        )

    def _request(self, claim: Claim[G], timeout: float) -> Steps[None]:
        held = claim.reentrant
        for ended in [key for key, hold in held.copy().items() if not hold.entries]:
            held.pop(ended, None)
        key = claim.engine, self.name
        entered = held.get(key)
        if entered and entered.remaining():
            _require_same_options(self._spec.terms, entered)
        elif entered and not entered.runs_work() and not claim.engine.has(entered):
            del held[key]  # this acquire reports the loss, and no release might ever follow
        if entered and _reenter(claim, entered):
            return
        yield from super()._request(claim, timeout)
        if hold := claim.request.hold:
            hold.entries = {claim.request: claim.handle is not None}
            held[key] = hold


def _require_same_options(terms: Terms, hold: Hold) -> None:
    for field, given, held in zip(Terms._fields, terms, hold.spec.terms):
        if given and given != held:
            raise Invalid(
                f"a re-entry of {hold.spec.name!r} cannot change its {field.removesuffix('_ms')}: "
                "omit that option, or give the first acquire the same value"
            )


def _reenter(claim: Claim[G], hold: Hold) -> bool:
    """Adds an acquire to a hold, unless another thread has just released its last one."""
    request = claim.request
    assert hold.entries is not None
    request.hold = hold  # first, so that a withdrawal finds the entry
    hold.entries[request] = claim.handle is not None
    if len(hold.entries) > 1:
        request.settle()
        return True
    hold.entries.clear()
    claim.engine.submit(Release(hold))  # that thread might have left the release to this entry
    request.hold = None
    return False
