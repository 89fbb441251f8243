"""A node would let a candidate re-enter its lost term, so its next campaign waits here."""

from __future__ import annotations

from math import inf

from .._native import now
from .lease import Hold
from .requests import Acquire
from .spec import Spec


class Campaigns:
    """The campaigns that wait until their session no longer retains an earlier term (R1)."""

    def __init__(self, holds: dict[str, Hold]) -> None:
        self.waiting: list[Acquire] = []
        self.due = inf  # when the first of them times out
        self._holds = holds

    def intercepts(self, campaign: Acquire) -> bool:
        """Returns whether a campaign must not be sent. It then waits here, or has finished."""
        term = next((h for h in self._holds.values() if _is_same(h.spec, campaign.spec)), None)
        # A candidate that campaigns knows that it does not lead. But work resigns by itself.
        # fault:python-campaign-tells-running-work term.runs_work() -> False
        if term and term.was_lost() and not term.runs_work():
            term.tell()
        if term is None or not term.is_lost():
            return False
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


def _is_same(term: Spec, campaign: Spec) -> bool:
    return term.terms.candidate == campaign.terms.candidate and term.name == campaign.name
