"""A node would let a candidate re-enter its lost term, so its next campaign waits here."""

from __future__ import annotations

from math import inf

from .._native import now
from .lease import Hold
from .requests import Acquire
from .spec import Spec

_Candidate = tuple[str, str]  # with its election's name


class Campaigns:
    """The campaigns that wait until their session no longer retains an earlier term (R1)."""

    def __init__(self) -> None:
        self.terms: dict[_Candidate, Hold] = {}  # valid or retained; any thread can read it
        self.due = inf  # when one of the campaigns times out, or can continue
        self._waiting: dict[_Candidate, list[Acquire]] = {}
        self._ready: list[Acquire] = []
        self._timeout = inf  # of the first that waits

    @property
    def waiting(self) -> list[Acquire]:
        return [*self._ready, *(c for campaigns in self._waiting.values() for c in campaigns)]

    def begin_term(self, hold: Hold) -> None:
        self.terms[candidate_of(hold.spec)] = hold

    def end_term(self, hold: Hold) -> None:
        if self.terms.get(candidate_of(hold.spec)) is hold:
            del self.terms[candidate_of(hold.spec)]
            self.wake(hold)

    def wake(self, term: Hold) -> None:
        """Lets the campaigns behind a term that has ended, or is valid again, continue."""
        if campaigns := self._waiting.pop(candidate_of(term.spec), None):
            self._ready += campaigns
            self.due = -inf

    def intercepts(self, campaign: Acquire) -> bool:
        """Returns whether a campaign must not be sent. It then waits here, or has finished."""
        candidate = candidate_of(campaign.spec)
        term = self.terms.get(candidate)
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
            earlier = [other for other in self._waiting.get(candidate, ()) if not other.done]
            self._waiting[candidate] = [*earlier, campaign]
            self._timeout = min(self._timeout, campaign.deadline)
            self.due = min(self.due, self._timeout)
        return True

    def take(self, time: float) -> list[Acquire]:
        """Forgets and returns the unfinished campaigns that might not have to wait any longer."""
        campaigns = self._ready
        if time >= self._timeout:
            campaigns = self.waiting
            self._waiting = {}
            self._timeout = inf
        self._ready = []
        self.due = self._timeout
        return [campaign for campaign in campaigns if not campaign.done]


def candidate_of(spec: Spec) -> _Candidate:
    return spec.name, spec.terms.candidate
