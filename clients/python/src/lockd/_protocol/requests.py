"""The requests of a session. Each is a promise of its response."""

from __future__ import annotations

import json
import os
from base64 import b64encode
from collections.abc import Sequence
from math import ceil, inf
from typing import ClassVar

from .._native import now
from ..errors import Error, HoldEnded, LockLost, NotHeld
from .lease import Hold
from .messages import End, Message, error_for
from .promise import Promise
from .spec import JobTerms, Spec, Terms
from .ticket import Ticket

WITHIN_MAX = 64
"""A node accepts this many grants in which an acquire is nested."""

_REFUSALS = frozenset(("forbidden", "invalid", "kind_conflict", "level", "limit", "unsupported"))


class Request(Promise):
    """Once it is done, `error` is set unless it succeeded."""

    __slots__ = (
        "error",
        "finish",
        "id",
        "line",
        "refused_for",
        "refused_since",
        "response",
        "sent",
    )
    op: ClassVar[str]

    def __init__(self) -> None:
        super().__init__()
        self.id = 0  # assigned when it is first sent
        self.sent = 0.0
        self.line = b""  # every retry repeats it unchanged
        self.response: Message = {}
        self.error: Error | None = None
        self.refused_for = ""  # why the last response was `retry`, if it was
        self.refused_since = inf
        self.finish: Finish | None = None  # for which it is an attempt

    def explain(self, outage: str) -> str:
        """Adds the reason of its last refusal to the description of an outage."""
        reason = self.refused_for
        return outage if reason in outage else f"lockd refused the request: {reason} ({outage})"

    def fields(self) -> str:
        """Returns the JSON members that are specific to the op, each with a leading comma."""
        return ""

    def fail(self, error: Error) -> None:
        if not self.done:
            self.error = error
            self.settle()


class Acquire(Request):
    """If it succeeds without a `hold`, another holder has the lock, or its job is not due."""

    __slots__ = (
        "chain",
        "deadline",
        "early_result",
        "hold",
        "may_queue",
        "parents",
        "queued",
        "salt",
        "spec",
        "within",
    )
    op = "acquire"

    def __init__(self, spec: Spec, deadline: float | None, within: Sequence[Hold] = ()) -> None:
        """Without a deadline, the acquire only tries."""
        super().__init__()
        self.spec = spec
        self.deadline = deadline
        self.may_queue = True  # otherwise it only tries, and its deadline is for outages
        self.within = within
        self.chain: Sequence[str] = ()  # the grants of enclosing `lockd run` commands
        self.parents: Sequence[Acquire] = ()  # of the work that makes it, which `close` lets finish
        self.salt = 0
        self.queued = False  # at any time
        self.early_result: Message | None = None  # a `done` event that overtook the response
        self.hold: Hold | None = None

    @property
    def outlasts_outages(self) -> bool:
        """Whether it waits for a first connection. A tick must not outlast its slot."""
        return self.deadline is not None and not (self.spec.job and self.spec.job.schedule)

    def refusal(self, result: Message) -> Error:
        """Returns the exception for a result that is an error."""
        if self.spec.is_resume and result["status"] == "not_held":
            return HoldEnded(
                f"the hold on {self.spec.name!r} has ended: it was freed, discarded, revoked or "
                "passed on, or its max hold expired. That does not prove that the work was done"
            )
        text = f"{self.spec.name!r}: {result['error']}"
        if self.chain and result["status"] == "deadlock":
            text += (
                "; LOCKD_WITHIN nests this program in the locks of a `lockd run`: clear that "
                "variable if the command does not wait for this program"
            )
        return error_for(result["status"], text)

    def fields(self) -> str:
        if self.deadline is None or not self.may_queue:
            wait_ms = 0
        elif self.deadline == inf:
            wait_ms = -1
        else:
            wait_ms = max(1, ceil((self.deadline - self.sent) * 1000))
        fields = f'{self.spec.fields},"wait_ms":{wait_ms},"salt":{self.salt}'
        if self.within or self.chain:
            within = [*self.chain, *(hold.id for hold in self.within)][-WITHIN_MAX:]
            fields += f',"within":{json.dumps(within)}'
        if self.spec.job is not None:
            fields += f',"job":{self.spec.job.encode()}'
        return fields


class Abandon(Request):
    __slots__ = ("_target_id", "target")
    op = "abandon"

    def __init__(self, target: Request) -> None:
        super().__init__()
        self.target = target
        self._target_id = target.id  # an acquire that starts over gets a new one

    def fields(self) -> str:
        return f',"target":{self._target_id}'


class HoldRequest(Request):
    """A request about one grant. It means nothing in a later session."""

    __slots__ = ("hold",)

    def __init__(self, hold: Hold) -> None:
        super().__init__()
        self.hold = hold

    def fields(self) -> str:
        return f',"grant":"{self.hold.id}"'

    def is_too_late(self) -> bool:
        """Returns whether it must not be sent, although the session still retains its grant."""
        return self.hold.loss() is not None

    def finish_without_hold(self, loss: Error) -> None:
        """Finishes after its grant has ended."""
        self.fail(loss)


class RunReport(Request):
    """The end of a run. It is sent, in any session, only if no `Release` has delivered it."""

    __slots__ = ("_run", "end")
    op = "report"

    def __init__(self, job: str, hold: Hold, end: End) -> None:
        super().__init__()
        self._run = {"name": job, "token": hold.tokens[0], "secret": hold.lease.secret}
        self.end = f',"end":{json.dumps(end)}'

    def fields(self) -> str:
        return "," + json.dumps(self._run)[1:-1] + self.end


class Declare(Request):
    __slots__ = ("_job",)
    op = "declare"

    def __init__(self, job: JobTerms) -> None:
        super().__init__()
        self._job = job

    def fields(self) -> str:
        return f',"job":{self._job.encode()}'


class Release(HoldRequest):
    """With a `finish`, it also ends the ticket that its grant has resumed."""

    __slots__ = (
        "follows_detach",
        "is_background",
        "is_revoked",
        "report",
        "valid_until",
        "void",
        "was_lost",
    )
    op = "release"

    def __init__(self, hold: Hold, report: RunReport | None = None) -> None:
        super().__init__(hold)
        self.report = report
        self.follows_detach = False  # a withdrawn one, which might have ended its grant
        self.is_background = False  # its caller does not wait for it
        self.valid_until = inf  # its grant's deadline when its block or job ended
        self.is_revoked = False  # it has failed, and the work might have overlapped with another's
        self.was_lost = hold.error is not None or hold.stretch.is_interrupted
        # A grant that no caller has received must not leave its min hold or a lost run behind.
        self.void = hold.spec.leaves_trace and not hold.is_delivered

    def is_too_late(self) -> bool:
        return False

    def finish_without_hold(self, loss: Error) -> None:
        """Succeeds unless the grant was lost."""
        if not (self.hold.error or self.was_lost):
            self.settle()
            return
        if isinstance(loss, LockLost):
            self.judge_loss()
        self.fail(loss)

    def judge_loss(self) -> None:
        """Follows the news that the grant has ended. An expiry after its work is no loss.

        Nothing expires before the deadline. Later, the session or a max hold might have.
        """
        job = self.hold.spec.job
        has_limit = self.hold.until_ms < inf or bool(job and job.max_run_ms)
        might_have_expired = now() >= self.valid_until and (has_limit or self.hold.lease.has_ended)
        # fault:python-revocation-passes-for-expiry not might_have_expired -> False
        self.is_revoked = not might_have_expired

    def fields(self) -> str:
        if self.report is not None:
            return super().fields() + self.report.end
        if self.void:
            return super().fields() + ',"void":true'
        if self.finish:
            return super().fields() + ',"frees":true'
        return super().fields()


class Detach(HoldRequest):
    """Either its caller takes the ticket, or the engine withdraws it.

    Whichever deletes the item of `undecided` wins. That is atomic, and unlike a call it gives no
    signal handler a turn.
    """

    __slots__ = ("_max_hold_ms", "copies", "is_refused", "ticket", "undecided")
    op = "detach"

    def __init__(self, hold: Hold, ticket: Ticket, max_hold_ms: int) -> None:
        super().__init__(hold)
        self._max_hold_ms = max_hold_ms
        self.ticket = ticket
        self.copies = 0  # how often it was written
        self.is_refused = False  # so it has changed nothing, and never will
        self.undecided = [None]

    @property
    def is_delivered(self) -> bool:
        """Whether its caller has taken the ticket."""
        return not self.undecided and self.error is None

    @property
    def keeps_ticket(self) -> bool:
        """Whether the ticket that its grant had resumed is still valid, after its success."""
        return self.response.get("keeps_ticket", False)

    def finish_to_undo(self) -> Finish | None:
        """Returns what frees its locks in any session. The next stage of a job keeps them."""
        # fault:python-unknown-handoff-frees-lock self.hold.spec.hold_key -> ""
        return None if self.ticket.key == self.hold.spec.hold_key else Finish(self.ticket)

    def fields(self) -> str:
        return f'{super().fields()}{self.ticket.fields()},"max_hold_ms":{self._max_hold_ms}'

    def is_definite(self, status: str) -> bool:
        """Returns whether a failure covers all copies. One node's refusal covers only its own."""
        # fault:python-detach-trusts-one-node self.copies == 1 -> True
        return status in ("mode_conflict", "not_held") or (status in _REFUSALS and self.copies == 1)

    def refuse(self, error: Error) -> None:
        self.is_refused = True
        self.fail(error)

    def finish_without_hold(self, loss: Error) -> None:
        if self.id:
            self.fail(loss)
        elif self.hold.released and not self.hold.error:
            self.refuse(NotHeld(f"{self.hold.spec.name!r} is no longer held: it was released"))
        else:
            self.refuse(loss)


class Finish(Request):
    """The end of a ticket. It is not sent itself: `Finishes` makes attempts until it is done."""

    __slots__ = ("is_awaited", "pause", "ticket")

    def __init__(self, ticket: Ticket, *, is_awaited: bool = False) -> None:
        super().__init__()
        self.ticket = ticket
        self.is_awaited = is_awaited  # a caller raises its error, so the engine does not log that
        self.pause = 0.0  # before its latest attempt, in seconds


class EndTicket(Request):
    __slots__ = ("_fields",)
    op = "finish"

    def __init__(self, finish: Finish) -> None:
        super().__init__()
        self.finish = finish
        self._fields = finish.ticket.fields()

    def fields(self) -> str:
        return self._fields


class ResumeToFree(Request):
    """The first half of a finish at feature level 2. Its grant never becomes a `Hold`."""

    __slots__ = ("_spec",)
    op = "acquire"

    def __init__(self, finish: Finish) -> None:
        super().__init__()
        self.finish = finish
        self._spec = finish.ticket.resume_spec(Terms())

    def fields(self) -> str:
        return f'{self._spec.fields},"wait_ms":0,"salt":{int.from_bytes(os.urandom(4), "big")}'


class FreeResumed(Request):
    """Releases the grant of a `ResumeToFree`."""

    __slots__ = ("_grant",)
    op = "release"

    def __init__(self, finish: Finish, grant: str) -> None:
        super().__init__()
        self.finish = finish
        self._grant = grant

    def fields(self) -> str:
        return f',"grant":"{self._grant}","frees":true'


class Extend(HoldRequest):
    __slots__ = ("_max_hold_ms",)
    op = "extend"

    def __init__(self, hold: Hold, max_hold_ms: int) -> None:
        super().__init__(hold)
        self._max_hold_ms = max_hold_ms

    def fields(self) -> str:
        return super().fields() + f',"max_hold_ms":{self._max_hold_ms}'


class Watch(HoldRequest):
    __slots__ = ()
    op = "watch"

    def is_too_late(self) -> bool:
        return self.hold.error is not None  # an interrupted grant needs it after its revival


class Store(HoldRequest):
    __slots__ = ("_value", "must_be_kept", "name")
    op = "store"

    def __init__(self, hold: Hold, name: str, value: bytes, *, ephemeral: bool = False) -> None:
        super().__init__(hold)
        self.name = name
        self.must_be_kept = bool(value) and not ephemeral and not hold.spec.terms.candidate
        self._value = value

    def fields(self) -> str:
        value = b64encode(self._value).decode()
        return super().fields() + f',"name":{json.dumps(self.name)},"value_base64":"{value}"'


class Inspect(Request):
    __slots__ = ("_is_brief", "name")
    op = "inspect"

    def __init__(self, name: str, *, is_brief: bool = False) -> None:
        """A brief response may list only the first holder and the first waiter."""
        super().__init__()
        self.name = name
        self._is_brief = is_brief

    def fields(self) -> str:
        return f',"name":{json.dumps(self.name)}' + (',"brief":true' if self._is_brief else "")


class Renew(Request):
    __slots__ = ()
    op = "renew"


class Close(Request):
    """Unless it `is_sent`, it is done once all other requests are, and the session expires."""

    __slots__ = ("is_sent",)
    op = "close"

    def __init__(self, *, is_sent: bool) -> None:
        super().__init__()
        self.is_sent = is_sent

    def follows(self, request: Request) -> bool:
        """Returns whether the session's end cannot stand in for a request."""
        if isinstance(request, Abandon):
            target = request.target
            if isinstance(target, Detach):
                return True
            return not self.is_sent or (isinstance(target, Acquire) and target.spec.leaves_trace)
        return isinstance(request, (Release, RunReport)) or request.finish is not None


def has_result(request: Request) -> bool:
    return isinstance(request, RunReport) or (isinstance(request, Release) and bool(request.report))
