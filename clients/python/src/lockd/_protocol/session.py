"""One session: its grants, its waiting acquires and its renewals. It does no I/O.

Safety:
    Invariant: a grant passes no check once its lock can have another holder, unless by force.

    Assumptions, beyond those of docs/internals/leases.md:

    - Its rules hold. Enforced by `Window` (L1), `Lease` (L2 to L4), `respond` in
      transport/web/stream_message.go (L5), and `Lease.renew` and `Hold.remaining` (L6).
    - A grant is checked last before its delivery. Enforced by `_deliver` and `Claim.deliver`.
    - A grant ends here before its release is sent. Enforced by `_submit_for_hold` and `close`.
    - No lock is freed under running work. Enforced by `Retention` (R1) and `RunningWork` (R4).
    - A request has one id and one line, in one session. Enforced by `Window` and `end`.
    - A rolled-back cluster renews nothing. Enforced by the stamp in `connected`.
    - A forked child uses neither the session nor its grants. Enforced by comparing PIDs.
      Other copies are left to the user: "Copied processes" in docs/reference/conditions.md.
"""

from __future__ import annotations

import json
import os
from collections import deque
from collections.abc import Callable
from math import inf
from typing import NamedTuple

from .._native import now
from ..errors import Closed, Error, Invalid, LockLost, NotHeld, Unavailable, Unsupported
from .campaigns import Campaigns
from .detaches import UNKNOWN_DETACH, Detaches, take_from_caller
from .finishes import Finishes
from .lease import Hold, Lease
from .messages import Message, error_for
from .notices import Notice
from .options import SessionOptions
from .requests import (
    Abandon,
    Acquire,
    Close,
    Detach,
    Extend,
    Finish,
    HoldRequest,
    Release,
    Renew,
    Request,
    RunReport,
    Store,
    Watch,
)
from .retention import Retention
from .stores import Stores
from .window import Window

_RENEWAL_INTERVAL_MAX = 10
_DELIVERY_POLL = 0.005  # seconds; a caller cannot wake the engine after it has taken its ticket


class _Unconfirmed(NamedTuple):
    """A grant that was not valid when it arrived."""

    hold: Hold
    next_id: int  # a renewal with at least this id decides whether it can still be used


class _EarlyLoss(NamedTuple):
    """A `lost` event that might have overtaken its grant."""

    error: Error
    next_id: int  # the grant belongs to a request with a lower id
    is_forced: bool  # the response to a release does not tell that from an expiry


class Session:
    """Only the engine's thread calls its methods."""

    def __init__(
        self, options: SessionOptions, finishes: Finishes, log: Callable[[list[Notice]], None]
    ) -> None:
        self.id = ""  # until it is opened
        self.lease = Lease(options.ttl)
        self.window = Window()
        self.holds: dict[str, Hold] = {}  # valid, or lost and retained
        self.retention = Retention(self.lease, self.holds, log)
        self.campaigns = Campaigns()
        self.detaches = Detaches(self.window, finishes)
        self.closing: Close | None = None
        self._finishes = finishes
        self._label = options.label()
        self._stamp = ""  # the highest so far, by which a cluster notices that it was rolled back
        self._acquires: dict[int, Acquire] = {}  # sent, and not yet finished
        self._unconfirmed: dict[int, _Unconfirmed] = {}  # by the id of the acquire
        self._early_losses: dict[str, _EarlyLoss] = {}  # by grant
        self._stores = Stores(self.window)
        self._forgets = ""  # why the latest node would lose a stored value
        self._renewal: Renew | None = None  # in flight
        self._renewal_interval = min(options.ttl / 3, _RENEWAL_INTERVAL_MAX)

    @property
    def waiting(self) -> list[Request]:
        """The unfinished acquires, and the requests that have not been sent."""
        return [*self._acquires.values(), *self.window.backlog, *self.campaigns.waiting]

    def connected(self, cluster: str) -> None:
        """Starts the output for a new connection."""
        # The secret is chosen only now, so that copies of an unused client differ.
        self.lease.secret = self.lease.secret or os.urandom(32).hex()
        line: dict[str, object] = {
            "op": "open",
            "secret": self.lease.secret,
            "ttl_ms": self.lease.ttl_ms,
            "label": self._label,
            "cluster": cluster,
        }
        if self.id:
            line.update(session=self.id, seen=self.window.seen)
        if self._stamp:
            line.update(stamp=self._stamp)
        for detach in self.detaches.pending:
            self.window.take_back(detach)
        self.window.output = bytearray(json.dumps(line).encode() + b"\n")
        if self.id:
            self.window.open()
            self.lease.renew_at = 0
        else:
            self.lease.renew_at = now() + self._renewal_interval

    def submit(self, request: Request) -> None:
        if isinstance(request, Release) and request.finish:
            self._submit_success(request, request.finish)
        elif isinstance(request, HoldRequest):
            self._submit_for_hold(request)
        elif isinstance(request, Finish):
            self._finishes.attempt(request)
        elif self.closing is None and isinstance(request, Acquire):
            if request.within:
                request.within = [h for h in request.within if self.holds.get(h.id) is h]
            if not (request.spec.terms.candidate and self.campaigns.intercepts(request)):
                self.window.backlog.append(request)
        elif self.closing is None or (isinstance(request, RunReport) and not self.closing.id):
            self.window.backlog.append(request)
        else:
            request.fail(Closed("the client was closed"))

    def _submit_success(self, release: Release, finish: Finish) -> None:
        """Submits a release that frees a resumed grant's locks, even if the grant has ended."""
        detach = release.hold.detach
        # fault:python-release-ends-next-stage not self._overtake(detach) -> False
        if isinstance(detach, Detach) and not self._overtake(detach):
            release.settle()  # the locks belong to the next ticket
            finish.settle()
            return
        self._finishes.follow(finish)
        self._submit_for_hold(release)
        if release.done:
            self._finishes.attempt(finish)

    def _overtake(self, detach: Detach) -> bool:
        """Withdraws a detach for its grant's release, unless its caller has the ticket."""
        self._undo_detach(detach, NotHeld(f"{detach.ticket.name!r} was released during its detach"))
        return not detach.is_delivered

    def _submit_for_hold(self, request: HoldRequest) -> None:
        hold = request.hold
        if self.holds.get(hold.id) is not hold or request.is_too_late():
            # It was released or lost. Its ID could belong to another grant by now.
            request.finish_without_hold(hold.loss() or LockLost("it is not valid"))
            if isinstance(request, Release) and request.report:
                self.submit(request.report)
            return
        if isinstance(request, Store) and request.must_be_kept and self._forgets:
            advice = "If only this value may be lost, pass ephemeral=True"
            request.fail(Unsupported(f"the value would not be kept: {self._forgets}. {advice}"))
            return
        if isinstance(request, Store):
            self._stores.add(request)
            return
        if isinstance(request, Detach):
            self.detaches.add(request)
            return
        if isinstance(request, Release):
            if isinstance(hold.detach, Detach):
                self._overtake(hold.detach)
                request.follows_detach = True
            self._remove(hold)
            hold.end(None)
        self.window.backlog.append(request)

    def withdraw(self, request: Acquire) -> None:
        """Undoes an acquire whose caller has given up, whatever its state."""
        if request.hold is not None:
            self.submit(Release(request.hold))
            return
        if self._acquires.get(request.id) is request:
            self._abandon(request)
        request.fail(Error("the acquire was withdrawn"))

    def withdraw_detach(self, request: Detach, error: Error) -> None:
        """Ends a grant and whatever its detach has left, unless its ticket was delivered."""
        if self._undo_detach(request, error) or request.undecided:
            self.submit(Release(request.hold))

    def _undo_detach(self, request: Detach, error: Error) -> bool:
        """Returns whether the detach was undecided, and now fails."""
        if request.hold.lease is self.lease or not request.id:
            return self.detaches.withdraw(request, error)
        # An earlier session has sent it, and only that session could abandon it.
        if request.is_refused or not take_from_caller(request, error):
            return False
        if finish := request.finish_to_undo():
            self._finishes.attempt(finish)
        return True

    def advance(self) -> float:
        """Does what is due, and returns when to call it again."""
        time = now()
        self._expire(time)
        for hold in self.retention.revive(time, self.window.seen):
            self.campaigns.wake(hold)
        if time >= self.campaigns.due:
            for campaign in self.campaigns.take(time):
                self.submit(campaign)
        if self._renewal is None and time >= self.lease.renew_at:
            self._renewal = Renew()
            self.lease.renew_at = time + self._renewal_interval
            self.window.send(self._renewal)
        if time >= self.window.retry_at:
            self.window.send_retries()
        finishes_at = inf if self.closing and self.closing.id else self._finishes.due
        if time >= finishes_at:
            self.window.backlog.extend(self._finishes.take(time))
            finishes_at = self._finishes.due
        awaits_caller = self.detaches.pending and self.detaches.forget_delivered()
        if self.window.backlog:
            for acquire in self.window.send_backlog():
                self._acquires[acquire.id] = acquire
        elif self.closing is not None and not self.closing.id and self._has_delivered_all():
            if not self.closing.is_sent:
                self.closing.settle()
                return time
            self.window.send(self.closing)

        due = min(self.window.retry_at, self.campaigns.due, finishes_at)
        if awaits_caller and self.window.backlog:
            due = min(due, time + _DELIVERY_POLL)
        if self._renewal is None:
            due = min(due, self.lease.renew_at)
        return min(due, self.retention.due) if self.holds else due

    def _has_delivered_all(self) -> bool:
        return not self.window.unanswered and self._finishes.due == inf

    def receive(self, message: Message) -> None:
        if "stamp" in message:
            self._stamp = max(self._stamp, message["stamp"])
        if "event" in message:
            self._handle_event(message)
        elif request := self.window.unanswered.get(message["id"]):
            self._handle_response(request, message)

    def close(self, *, keeps_locks: bool = False) -> None:
        """Ends all grants, and fails all requests except those that must precede the session's end.

        With `keeps_locks`, the session and its delivered grants are left to expire. `closing` is
        done once nothing is left to send.
        """
        window = self.window
        loss = LockLost("the client was closed")
        closing = Close(is_sent=not keeps_locks)
        for detach in list(self.detaches.pending):
            if not detach.done:
                detach.hold.error = detach.hold.error or Closed("the client was closed")
            self.withdraw_detach(detach, Closed("the client was closed"))
        # Closing counts every grant as delivered, so first withdraw the others' min holds and runs.
        for acquire in list(self._acquires.values()):
            if closing.follows(Abandon(acquire)):
                self._fail(acquire, Closed("the client was closed"))
        for hold in list(self.holds.values()):
            if not hold.is_delivered and (keeps_locks or hold.spec.leaves_trace):
                hold.end(loss)
                self.submit(Release(hold))
            elif not keeps_locks and hold.remaining():
                hold.end(Closed("the client was closed"))
        sent = [r for r in window.unanswered.values() if closing.follows(r)]
        unsent = [r for r in window.backlog if closing.follows(r)]
        for request in sent:
            del window.unanswered[request.id]
        window.backlog = deque(r for r in window.backlog if not closing.follows(r))

        for request in self.end(loss):
            request.fail(Closed("the client was closed"))
        window.unanswered.update((request.id, request) for request in sent)
        window.backlog.extend(unsent)
        self._renewal = None
        self.lease.renew_at = inf
        self.closing = closing

    def revoke(self, loss: Error) -> None:
        """Within its lease, a session ends only by force, perhaps before a release that is due."""
        if now() < self.lease.deadline():
            requests = [*self.window.unanswered.values(), *self.window.backlog]
            releasing = [request.hold for request in requests if isinstance(request, Release)]
            for hold in [*self.holds.values(), *releasing]:
                hold.revoke(loss)

    def end(self, loss: Error) -> list[Request]:
        """Ends all grants, and returns the unfinished requests that another session can serve."""
        self.lease.has_ended = True
        for hold in self.holds.values():
            hold.end(loss)
        sent: dict[int, Request] = {**self.window.unanswered, **self._acquires}
        requests = [sent[request_id] for request_id in sorted(sent)]
        requests += [*self.window.backlog, *self._stores.clear(), *self.campaigns.take(inf)]
        self.campaigns.terms.clear()
        self.holds.clear()
        self.window.unanswered.clear()
        self.window.backlog.clear()
        self._acquires.clear()
        self._unconfirmed.clear()

        unfinished: list[Request] = []
        for request in requests:
            if request.finish:
                # fault:python-success-ends-with-session _finishes.attempt -> _finishes.confirm
                self._finishes.attempt(request.finish)
            if isinstance(request, HoldRequest):
                request.finish_without_hold(loss)
                if isinstance(request, Release) and request.report:
                    unfinished.append(request.report)
            elif not (
                isinstance(request, (Renew, Abandon, Close)) or request.done or request.finish
            ):
                unfinished.append(request)
        return unfinished

    def _expire(self, time: float) -> None:
        """Notifies the holders of lost grants, and releases those that are not retained."""
        if time >= self.retention.due or self.lease.changed:
            for hold in self.retention.expire(time):
                self.submit(Release(hold))

    def _remove(self, hold: Hold) -> Hold:
        if hold.spec.terms.candidate:
            self.campaigns.end_term(hold)
        return self.holds.pop(hold.id)

    def _handle_event(self, message: Message) -> None:
        self.window.seen = message.get("seen", self.window.seen)
        event = message["event"]
        if event == "opened":
            self._forgets = message.get("forgets", "")
        if event == "opened" and not self.id:
            self.id = message["session"]
            self.window.open()
        elif event == "done" and (acquire := self._acquires.get(message["id"])):
            if acquire.id in self.window.unanswered:
                # Only the response shows that the result is not for a copy of this process.
                acquire.early_result = message
            else:
                self._handle_result(acquire, message)
        elif event == "lost":
            self._handle_loss(message, LockLost(message["error"]))
        elif event == "wanted" and (hold := self.holds.get(message["grant"])):
            hold.wanted.is_set = True
            hold.wanted.settle()
        elif event == "behind":
            self.lease.renew_at = 0

    def _handle_loss(self, event: Message, error: Error) -> None:
        if (grant := event["grant"]) not in self.holds:
            self._early_losses[grant] = _EarlyLoss(
                error, self.window.next_id, event.get("status") == "forced"
            )
        elif event.get("status") == "ending":  # the cluster waits for its release: retain it
            # fault:python-wind-down-revived end(error) -> stretch.is_interrupted = True
            self.holds[grant].end(error)
            self.lease.changed[self.holds[grant]] = None
        else:
            self._remove(self.holds[grant]).revoke(error)

    def _handle_response(self, request: Request, response: Message) -> None:
        status = response["status"]
        if status == "retry":
            self.window.retry_later(request, response["retry_ms"] / 1000)
            return
        del self.window.unanswered[request.id]
        request.refused_for = ""
        if "at_ms" in response:
            # fault:python-response-hides-interruption now() -> -inf
            self._expire(now())  # first, so that no grant is valid again without its events
            # fault:python-lease-from-response request.sent -> now()
            self.lease.renew(request.sent, response["at_ms"], self.retention.ending_by)

        if isinstance(request, Acquire):
            if status != "queued":
                self._handle_result(request, response)
                return
            request.queued = True
            if request.early_result is not None:
                self._handle_result(request, request.early_result)
            return
        request.response = response
        if status != "ok":
            request.error = error_for(status, response.get("error", status))
        if isinstance(request, Detach):
            self._handle_detach(request)
            return
        if isinstance(request, Renew):
            self._handle_renewal(request)
        elif isinstance(request, HoldRequest):
            self._update_hold(request)
        elif isinstance(request, Abandon) and isinstance(request.target, Store):
            self._stores.send_next(request.target.name)
        elif isinstance(request, Abandon) and isinstance(request.target, Detach):
            self.detaches.forget(request.target)
        request.settle()
        if request.finish:
            self.window.backlog.extend(self._finishes.handle_response(request.finish, request))

    def _handle_detach(self, request: Detach) -> None:
        hold = request.hold
        if request.error is None:
            hold.is_detached = True
            hold.outlives(None)
            if self.holds.get(hold.id) is hold:
                self._remove(hold)
            hold.end(None)
            if not request.settle():
                self.withdraw_detach(request, Error("its event loop is closed"))
        elif request.is_definite(request.response["status"]):
            self.detaches.forget(request)
            self._update_hold(request)
            hold.detach = None
            request.refuse(request.error)
        else:
            hold.error = hold.error or LockLost(UNKNOWN_DETACH)
            self.withdraw_detach(request, Unavailable(str(request.error)))

    def _handle_renewal(self, renewal: Renew) -> None:
        self._renewal = None
        self.retention.record(renewal)
        for acquire_id, grant in list(self._unconfirmed.items()):
            is_confirmed = renewal.id >= grant.next_id
            self._deliver(self._acquires[acquire_id], grant.hold, is_confirmed=is_confirmed)
        mark = self.window.mark
        self._early_losses = {g: e for g, e in self._early_losses.items() if e.next_id > mark}

    def _update_hold(self, request: HoldRequest) -> None:
        hold = request.hold
        if isinstance(request.error, LockLost) and self.holds.get(hold.id) is hold:
            self._remove(hold).revoke(request.error)  # the response has overtaken the `lost` event
        if isinstance(request.error, LockLost) and isinstance(request, Release):
            request.judge_loss()
            if (loss := self._early_losses.get(hold.id)) and loss.is_forced:
                request.is_revoked = True
            elif request.follows_detach:
                request.error = None
        if isinstance(request, Extend) and "until_ms" in request.response:
            hold.until_ms = max(hold.until_ms, request.response["until_ms"])
        elif isinstance(request, Release) and request.report:
            if request.error:
                self.submit(request.report)
            else:
                request.report.response = request.response
                request.report.settle()
        elif isinstance(request, Watch) and request.error:
            hold.wanted.error = request.error
            hold.wanted.settle()
        elif isinstance(request, Store) and request.error:
            self.window.backlog.append(Abandon(request))  # another node might still have a copy
        elif isinstance(request, Store):
            self._stores.send_next(request.name)

    def _handle_result(self, acquire: Acquire, result: Message) -> None:
        status = result["status"]
        acquire.response = result
        if status in ("busy", "timeout", "not_due"):
            self._forget(acquire)
            acquire.settle()
        elif status != "ok":
            self._fail(acquire, acquire.refusal(result))
        elif result["count"] == 1:
            hold = Hold(self.lease, acquire.spec, result)
            self._deliver(acquire, hold, is_confirmed=False)
        elif any(h.tokens == result["tokens"] and h.remaining() for h in self.holds.values()):
            self._fail(acquire, Invalid("this candidate already leads: resign first"))
        else:  # a campaign has overtaken the release of its last term, so it starts over
            self._abandon(acquire)
            self.submit(acquire)

    def _deliver(self, acquire: Acquire, hold: Hold, *, is_confirmed: bool) -> None:
        """Passes a grant to its caller if it is valid now, and otherwise awaits a later renewal."""
        time = now()
        needs_renewal = not is_confirmed and self.lease.is_stale(hold.until_ms, time)
        if loss := self._early_losses.get(hold.id):
            self._fail(acquire, loss.error)
        elif not needs_renewal and time < self.lease.deadline(hold.until_ms):
            self._forget(acquire)
            self.holds[hold.id] = hold
            self.retention.track(hold)
            if hold.spec.terms.candidate:
                self.campaigns.begin_term(hold)
            acquire.hold = hold
            if not acquire.settle():
                self.withdraw(acquire)
        elif is_confirmed and time < self.lease.deadline():
            self._fail(acquire, LockLost("its max hold expired before the grant arrived"))
        else:
            self._unconfirmed.setdefault(acquire.id, _Unconfirmed(hold, self.window.next_id))
            self.lease.renew_at = 0

    def _fail(self, acquire: Acquire, error: Error) -> None:
        self._abandon(acquire)  # an earlier attempt might have been granted
        acquire.fail(error)

    def _abandon(self, acquire: Acquire) -> None:
        self._forget(acquire)
        self.window.unanswered.pop(acquire.id, None)
        self.window.backlog.append(Abandon(acquire))

    def _forget(self, acquire: Acquire) -> None:
        del self._acquires[acquire.id]
        self._unconfirmed.pop(acquire.id, None)
