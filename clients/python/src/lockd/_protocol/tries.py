"""Tries several locks in one round trip, for a caller that must take them in order."""

from __future__ import annotations

from collections.abc import Sequence

from .requests import Abandon, Acquire, Release, Request
from .session import Session


class Tries(Request):
    """Acquires that are sent together. The first that fails is undone, and so are all later ones.

    It is done once the cluster has confirmed that. A session's requests execute in any order, so
    the caller could otherwise wait for one lock while it holds a later one. The engine does all of
    it, because the caller's event loop might be blocked by a wait for such a lock.
    """

    __slots__ = ("kept", "undone")

    def __init__(self, acquires: Sequence[Acquire]) -> None:
        super().__init__()
        self.kept = list(acquires)  # once it is done, those that have their locks
        self.undone: list[Acquire] = []
        for acquire in acquires:
            acquire.may_queue = False

    def explain(self, outage: str) -> str:
        refused = [acquire for acquire in self.kept.copy() if acquire.refused_for]
        return refused[0].explain(outage) if refused else outage

    def undo_after_failure(self, session: Session) -> None:
        """A try has also failed if its lock is lost while the others are still unanswered."""
        for i, acquire in enumerate(self.kept):
            if acquire.done and not (acquire.hold and acquire.hold.remaining()):
                for later in self.kept[i:]:
                    session.withdraw(later)
                self.undone += self.kept[i:]
                del self.kept[i:]
                return

    def is_decided(self, undoing: set[object]) -> bool:
        # fault:python-manager-waits-with-later-lock self.undone -> []
        might_hold = any(a in undoing or a.hold in undoing for a in self.undone)
        return not might_hold and all(acquire.done for acquire in self.kept)


def advance_tries(pending: list[Tries], session: Session) -> list[Tries]:
    """Returns those that are not done yet."""
    for tries in pending:
        tries.undo_after_failure(session)
    requests: list[Request] = []
    if any(tries.undone for tries in pending):
        requests = [*session.window.unanswered.values(), *session.window.backlog]
    undoing: set[object] = {r.hold for r in requests if isinstance(r, Release)}
    undoing.update(r.target for r in requests if isinstance(r, Abandon))
    for tries in pending:
        if tries.is_decided(undoing) and not tries.settle():  # its event loop is closed
            for acquire in tries.kept:
                session.withdraw(acquire)
    return [tries for tries in pending if not tries.done]
