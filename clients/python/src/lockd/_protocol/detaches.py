"""Follows each detach until its caller has the ticket, or the cluster has undone it.

Safety:
    Invariant: a grant passes no check while a copy of its detach can execute or has executed.

    - `Hold.detach` is set before the request is sent. Enforced by `add`.
    - It is reset only if each copy was refused, or none was sent. Enforced by `Detach.is_definite`
      and `refuse_unsent`.
"""

from __future__ import annotations

from ..errors import Error, Invalid, NotHeld, Unavailable
from .finishes import Finishes
from .requests import Abandon, Detach
from .window import Window

REENTERED = "it has been re-entered: detach it once the inner acquires have been released"
UNKNOWN_DETACH = "its detach did not return a ticket, so the client has given the grant up"


def take_from_caller(request: Detach, error: Error) -> bool:
    """Fails a detach, even after a success. Returns False if its outcome was already decided."""
    try:
        del request.undecided[0]
    except IndexError:
        return False
    request.error = error
    request.settle()
    return True


class Detaches:
    """Only the engine's thread calls its methods."""

    def __init__(self, window: Window, finishes: Finishes) -> None:
        self.pending: dict[Detach, None] = {}  # neither refused, delivered nor withdrawn
        self._window = window
        self._finishes = finishes

    def add(self, request: Detach) -> None:
        hold = request.hold
        if hold.detach is not None:
            request.refuse(NotHeld(f"{hold.spec.name!r} is already being detached"))
            return
        hold.detach = request  # first, so that a re-entry is either counted here or fails its check
        if len(hold.entries or ()) > 1:
            hold.detach = None
            request.refuse(Invalid(f"cannot detach {hold.spec.name!r}: {REENTERED}"))
            return
        self.pending[request] = None
        self._window.backlog.append(request)

    def forget(self, request: Detach) -> None:
        self.pending.pop(request, None)
        self._window.unsettled.pop(request.id, None)

    def forget_delivered(self) -> bool:
        """Returns whether a caller has yet to take a ticket that is ready."""
        for request in [r for r in self.pending if not r.undecided]:
            self.forget(request)
        return any(request.done for request in self.pending)

    def refuse_unsent(self, request: Detach) -> None:
        """Keeps the grant of a detach that has timed out, if no node can have received it."""
        if request.done or request not in self.pending:
            return
        self._window.take_back(request)
        # fault:python-sent-detach-keeps-grant request.copies == 0 -> True
        if request.copies == 0:
            self._window.unanswered.pop(request.id, None)
            self.forget(request)
            request.hold.detach = None
            request.refuse(Unavailable("it was never sent"))

    def withdraw(self, request: Detach, error: Error) -> bool:
        """Abandons a detach and returns True, unless its ticket was delivered or it has ended."""
        if request not in self.pending:
            return False
        if not take_from_caller(request, error):
            return False
        del self.pending[request]
        if request.id:
            self._window.unanswered.pop(request.id, None)
            abandon = Abandon(request)
            # fault:python-detach-outlives-session request.finish_to_undo() -> None
            abandon.finish = request.finish_to_undo()
            if abandon.finish:
                self._finishes.follow(abandon.finish)
            # fault:python-unknown-detach-stays self._window.backlog.appendleft -> id
            self._window.backlog.appendleft(abandon)
        return True
