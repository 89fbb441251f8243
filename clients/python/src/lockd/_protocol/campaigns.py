"""A node would let a candidate re-enter its expired term, so its next campaign waits here."""

from __future__ import annotations

from math import inf

from .._native import now
from .lease import Hold
from .requests import Acquire


class Campaigns:
    """The campaigns that wait until their session no longer retains an earlier term (R1)."""

    def __init__(self, holds: dict[str, Hold]) -> None:
        self.waiting: list[Acquire] = []
        self.due = inf  # when the first of them times out
        self._holds = holds

    def intercepts(self, campaign: Acquire) -> bool:
        """Returns whether a campaign must not be sent. It then waits here, or has finished."""
        terms = (hold for hold in self._holds.values() if hold.spec.fields == campaign.spec.fields)
        term = next((hold for hold in terms if not hold.remaining() and hold.error), None)
        if term is None:
            return False
        term.infer_loss()  # a candidate that campaigns knows that it does not lead
        if campaign.deadline is None or now() >= campaign.deadline:
            campaign.settle()
        else:
            campaign.queued = True
            self.waiting.append(campaign)
            self.due = min(self.due, campaign.deadline)
        return True

    def clear(self) -> list[Acquire]:
        """Forgets all campaigns, and returns the unfinished ones."""
        unfinished = [campaign for campaign in self.waiting if not campaign.done]
        self.waiting = []
        self.due = inf
        return unfinished
