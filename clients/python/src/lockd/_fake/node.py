"""Serves test/conformance/PROTOCOL.md from a table in memory. It does no I/O.

This repeats a small part of the state machine, so that an application's tests need no binary. The
conformance suite (test/conformance) runs the same cases on it and on a real node.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import Any

from .._native import now
from .._protocol.messages import End, HolderView, LockView, Message, StoredValue
from .._protocol.spec import Part
from . import detached
from .jobs import Job, tick
from .refusal import blocked
from .table import Entry, Table

Line = dict[str, Any]
Session = Callable[[Message], None]
"""A session is the function that sends it a message. It lasts as long as its connection."""

CLUSTER_ID = "fake"

_NOT_HELD = Message(status="not_held", error="the grant has ended")
_DEADLOCK = Message(status="deadlock", error="deadlock: the acquire would wait forever")
_WORKER_DEADLOCK = Message(
    status="deadlock",
    error=f"{_DEADLOCK['error']}. If this worker fails, its lock stays held for its ticket, so a "
    "retry can meet the same cycle: discard the ticket, or detach all of these locks as one",
)


def _time() -> int:
    return int(now() * 1000) + 1


class Node:
    def __init__(self) -> None:
        self.table = Table()
        self.jobs: dict[str, Job] = {}
        self._labels: dict[Session, str] = {}
        self._values: dict[str, tuple[StoredValue, int]] = {}  # with the time of the store

    def handle(self, session: Session, line: Line) -> None:
        if line["op"] == "open":
            self._labels[session] = line["label"]
            session(Message(event="opened", session="1", cluster=CLUSTER_ID))
            return
        self.advance()
        response = self._execute(session, line)
        response["id"] = line["id"]
        response["at_ms"] = _time()
        session(response)
        self.advance()

    def end_session(self, session: Session) -> None:
        self.table.queue = [entry for entry in self.table.queue if entry.session is not session]
        for entry in list(self.table.grants.values()):
            if entry.session is session:
                self._release(entry)

    def disconnect(self, session: Session) -> None:
        """Ends a session. Sessions never expire here, so a run's grant lasts until its report."""
        for entry in self.table.grants.values():
            if entry.session is session and entry.job:
                entry.session = None
        self.end_session(session)
        self._labels.pop(session, None)

    def revoke(self, name: str) -> int:
        self.advance()
        holders = self.table.holders(name).copy()
        for entry in holders:
            self._lose(entry, "forced", "an operator released it")
        self.advance()
        return len(holders)

    def next_slot(self, name: str) -> None:
        self.jobs[name].next_slot()
        for entry in self.table.queue:
            if entry.job == name and entry.slot_ms and not entry.is_forced:
                entry.timeout_at = 0
        self.advance()

    def advance(self) -> None:
        """Ends the holds and waits that are due, and grants what has become free."""
        time = _time()
        for entry in [entry for entry in self.table.grants.values() if entry.ends_at <= time]:
            self._lose(entry, "max_hold", "its max hold expired")
        for entry in [entry for entry in self.table.queue if entry.timeout_at <= time]:
            event = blocked("timeout", self.table, entry, time)
            event["event"], event["id"] = "done", entry.request_id
            self.table.queue.remove(entry)
            _notify(entry, event)
        for entry in self.table.grant_waiters(time):
            result = self._start(entry)
            result["event"] = "done"
            result["id"] = entry.request_id
            _notify(entry, result)
        for name in {part.name for waiter in self.table.queue for part in waiter.parts}:
            for entry in self.table.holders(name):
                if entry.is_watched and not entry.was_wanted and self.table.is_wanted(name):
                    entry.was_wanted = True
                    _notify(entry, Message(event="wanted", grant=entry.grant))

    def _execute(self, session: Session, line: Line) -> Message:
        op = line["op"]
        if op == "acquire":
            return self._acquire(session, line)
        if op == "inspect":
            return Message(status="ok", lock=self._inspect(line["name"]))
        if op == "renew":  # events have no numbers here, because none can be late
            return Message(status="ok", last_event=0)
        if op == "report":
            return self._report(line["name"], int(line["token"]), line["end"])
        if op == "finish":
            return detached.finish(self.table, line)
        if "grant" in line:
            entry = self.table.grants.get(line["grant"])
            if entry is None or entry.session is not session:
                return _NOT_HELD.copy()
            return self._execute_for_grant(entry, line)
        if op == "abandon":
            self._abandon(session, line["target"])
        elif op == "close":
            self.end_session(session)
        return Message(status="ok")

    def _execute_for_grant(self, entry: Entry, line: Line) -> Message:
        op = line["op"]
        if op == "store":
            return self._store(entry, line["name"], line["value_base64"])
        if op == "detach":
            return detached.detach(self.table, entry, line, _time())
        if op == "extend" and entry.max_hold:
            entry.ends_at = max(entry.ends_at, _time() + line["max_hold_ms"])
            return Message(status="ok", until_ms=int(entry.ends_at))
        if op == "watch":
            entry.is_watched = True
        elif op == "release" and line.get("void"):
            self._void(entry)
        elif op == "release" and line.get("frees"):
            self.table.remove(entry)
        elif op == "release":
            if "end" in line:
                self._end_run(entry, line["end"])
            self._release(entry)
        return Message(status="ok")

    def _acquire(self, session: Session, line: Line) -> Message:
        wait_ms = line["wait_ms"]
        entry = Entry(
            session,
            line["id"],
            [Part(**lock) for lock in line["locks"]],
            owner=line.get("candidate", ""),
            label=self._labels[session],
            who=line.get("who", ""),
            why=line.get("why", ""),
            within=line.get("within", []),
            requested_at=_time(),
            timeout_at=inf if wait_ms < 0 else _time() + wait_ms,
            max_hold=line.get("max_hold_ms", 0),
            min_hold=line.get("min_hold_ms", 0),
        )
        names = [part.name for part in entry.parts]
        if len(set(names)) < len(names) or any("\0" in name for name in names):
            return Message(status="invalid", error="names must be distinct, and contain no NUL")
        if line.get("resume"):
            return detached.resume(self.table, entry, line, _time()) or _granted(entry)
        if "job" in line and (refusal := self._tick(entry, line["job"])):
            return refusal
        if self.table.conflicts(entry):
            return Message(status="kind_conflict", error="the name is in use as another kind")
        for holder in self.table.holders(names[0]):
            if entry.owner and holder.owner == entry.owner and holder.session is session:
                return Message(status="invalid", error="this candidate already leads: resign first")
        if self.table.admits(entry):
            self.table.grant(entry, _time())
            return self._start(entry)
        if wait_ms == 0:
            is_stuck = self.table.is_in_own_lock(entry) and self.table.would_deadlock(entry)
            return _DEADLOCK.copy() if is_stuck else blocked("busy", self.table, entry, _time())
        if entry.within and self.table.would_deadlock(entry) and not self.table.let_pass(entry):
            if not self.table.is_within_resumed(entry, _time()):
                return _DEADLOCK.copy()
            if not self._reject_victims(entry):
                return _WORKER_DEADLOCK.copy()
        self.table.queue.append(entry)
        return Message(status="queued")

    def _reject_victims(self, entry: Entry) -> bool:
        """Spares a worker, whose failure would free nothing. Returns whether that is possible."""
        victims = self.table.victims(entry, _time())
        for victim in victims:
            self.table.queue.remove(victim)
            event = _DEADLOCK.copy()
            event["event"], event["id"] = "done", victim.request_id
            _notify(victim, event)
        return bool(victims)

    def _tick(self, entry: Entry, terms: Line) -> Message | None:
        """Makes an acquire a job's, and returns its result if it must not take its locks."""
        entry.job = terms["name"]
        job = self.jobs.setdefault(entry.job, Job())
        return job.admit(entry, terms, self.table.queue) if "schedule" in terms else None

    def _start(self, entry: Entry) -> Message:
        """Returns the result of an acquire that the table has just granted."""
        if entry.job and (refusal := self.jobs[entry.job].start(entry)):
            self.table.remove(entry)
            return refusal
        return _granted(entry)

    def _report(self, job: str, token: int, end: End) -> Message:
        is_new = self.jobs[job].end(token, end)
        for entry in list(self.table.grants.values()):
            if entry.session is None and (entry.job, entry.tokens[0]) == (job, token):
                self._release(entry)
        return Message(status="ok") if is_new else _NOT_HELD.copy()

    def _end_run(self, entry: Entry, end: End) -> None:
        if entry.job:
            self.jobs[entry.job].end(entry.tokens[0], end)

    def _void(self, entry: Entry) -> None:
        detached.end(self.table, entry, _time())
        if entry.job:
            del self.jobs[entry.job].runs[entry]

    def _abandon(self, session: Session, request_id: int) -> None:
        for entry in [*self.table.queue, *self.table.grants.values()]:
            if (
                entry.session or entry.detached_by
            ) is not session or entry.request_id != request_id:
                continue
            if entry.grant:
                self._void(entry)
            else:
                self.table.queue.remove(entry)

    def _release(self, entry: Entry) -> None:
        self._end_run(entry, End(result="lost"))
        kept_until = entry.granted_at + entry.min_hold
        if kept_until > _time():
            entry.session = None
            entry.ends_at = kept_until
        else:
            detached.end(self.table, entry, _time())

    def _lose(self, entry: Entry, status: str, reason: str) -> None:
        self._end_run(entry, End(result="forced" if status == "forced" else "lost"))
        if status == "forced":
            self.table.remove(entry)
        else:
            detached.end(self.table, entry, _time())
        _notify(entry, Message(event="lost", grant=entry.grant, status=status, error=reason))

    def _store(self, entry: Entry, name: str, value_base64: str) -> Message:
        part = entry.part(name)
        if part.mode != "exclusive":
            return Message(status="mode_conflict", error="only an exclusive holder can store")
        if value_base64:
            token = entry.tokens[entry.parts.index(part)]
            self._values[name] = StoredValue(value_base64=value_base64, token=str(token)), _time()
        else:
            self._values.pop(name, None)
        return Message(status="ok")

    def _inspect(self, name: str) -> LockView:
        view = LockView(holders=[], limit=0, permits_held=0)
        for entry in self.table.holders(name):
            part = entry.part(name)
            token = entry.tokens[entry.parts.index(part)]
            holder = HolderView(
                owner=entry.owner,
                mode=part.mode,
                permits=part.permits,
                token=str(token),
                label=entry.label,
                who=entry.who,
                why=entry.why,
                held_ms=_time() - entry.granted_at,
            )
            view["holders"].append(holder)
            view["limit"] = min(view["limit"] or part.limit, part.limit)
            view["permits_held"] += part.permits
        if self.table.waiters(name):
            view["blocker"] = "an earlier waiter"
        if name in self._values:
            value, stored_at = self._values[name]
            view["stored"] = value.copy()
            view["stored"]["age_ms"] = _time() - stored_at
        return view


def _granted(entry: Entry) -> Message:
    result = Message(status="ok", grant=entry.grant, tokens=list(map(str, entry.tokens)), count=1)
    if entry.max_hold:
        result["until_ms"] = int(entry.ends_at)
    if entry.slot_ms:
        result["tick"] = tick(entry, "due")
    return result


def _notify(entry: Entry, message: Message) -> None:
    if entry.session is not None:
        entry.session(message)
