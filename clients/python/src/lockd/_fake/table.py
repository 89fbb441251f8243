"""The fake's locks: who holds them, who waits, and who is next. It does no I/O."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from dataclasses import dataclass, field
from math import inf

from .._protocol.messages import Message
from .._protocol.spec import Part


@dataclass(frozen=True)
class TicketRecord:
    """What the node knows of a parked or resumed grant's ticket."""

    key: str
    stage: int  # the lowest that is still valid
    who: str  # of the parked grant, like `why`
    why: str
    deadline: int
    is_finished: bool = False  # any end of the resumed grant frees its locks


@dataclass(eq=False)
class Entry:
    """An acquire, first as a waiter and then as a grant. Times are in milliseconds."""

    session: Callable[[Message], None] | None  # None for a min hold, a run or a parked grant
    request_id: int
    parts: list[Part]
    owner: str = ""
    label: str = ""
    who: str = ""
    why: str = ""
    within: list[str] = field(default_factory=list)
    passes: bool = False  # it ignores the waiters ahead of it
    timeout_at: float = inf
    max_hold: int = 0
    min_hold: int = 0
    grant: str = ""
    tokens: list[int] = field(default_factory=list)
    ends_at: float = inf
    requested_at: int = 0
    granted_at: int = 0
    is_watched: bool = False
    was_wanted: bool = False
    job: str = ""
    slot_ms: int = 0  # Unix time; 0 unless the job has a schedule
    is_forced: bool = False
    ticket: TicketRecord | None = None  # it is parked or resumed
    detached_by: object = None  # the session whose abandon frees this parked grant

    @property
    def is_parked(self) -> bool:
        return self.ticket is not None and self.session is None

    def stays_detached(self, time: int) -> bool:
        """Returns whether it is resumed, and is parked again if its worker fails."""
        ticket = self.ticket
        return bool(ticket and self.session and not ticket.is_finished and ticket.deadline > time)

    def part(self, name: str) -> Part:
        return next(part for part in self.parts if part.name == name)


class Table:
    def __init__(self) -> None:
        self.grants: dict[str, Entry] = {}
        self.queue: list[Entry] = []  # one for all names, in the order of arrival
        self._holders: dict[str, list[Entry]] = {}
        self._last_token = 0

    def holders(self, name: str) -> list[Entry]:
        return self._holders.get(name, [])

    def waiters(self, name: str) -> list[Entry]:
        return _with_name(self.queue, name)

    def is_wanted(self, name: str) -> bool:
        """Returns whether another holder of an awaited name is to be notified."""
        waiting = [entry.part(name) for entry in self.waiters(name)]
        if waiting[0].mode != "permits":
            return True
        pinned = self.waiters(name)[0].within
        holders = self.holders(name)
        staying = [
            entry.part(name)
            for entry in holders
            if not entry.was_wanted or entry.session is None or entry.grant in pinned
        ]
        limit = min(waiting[0].limit, *(entry.part(name).limit for entry in holders))
        return sum(part.permits for part in staying + waiting) > limit

    def conflicts(self, entry: Entry) -> bool:
        """Returns whether a name is in use as a semaphore instead of a lock, or the reverse."""
        return any(
            (other.part(part.name).mode == "permits") != (part.mode == "permits")
            for part in entry.parts
            for other in self.holders(part.name)[:1] + self.waiters(part.name)[:1]
        )

    def admits(self, entry: Entry) -> bool:
        """Returns whether a new acquire can be granted without overtaking a waiter."""
        return all(
            fits(part, self.holders(part.name)) and not self.waiters(part.name)
            for part in entry.parts
        )

    def grant(self, entry: Entry, time: int) -> None:
        for part in entry.parts:
            self._last_token += 1
            entry.tokens.append(self._last_token)
            self._holders.setdefault(part.name, []).append(entry)
        entry.grant = str(self._last_token)
        entry.ends_at = time + entry.max_hold if entry.max_hold else inf
        entry.granted_at = time
        self.grants[entry.grant] = entry

    def remove(self, entry: Entry) -> None:
        del self.grants[entry.grant]
        for part in entry.parts:
            self._holders[part.name].remove(entry)
            if not self._holders[part.name]:
                del self._holders[part.name]

    def grant_waiters(self, time: int) -> list[Entry]:
        """Grants and returns the waiters that are first for all their names, and fit."""
        granted = []
        blocked: set[str] = set()
        for entry in self.queue.copy():
            names = {part.name for part in entry.parts}
            is_behind = names & blocked and not entry.passes
            if is_behind or not all(fits(p, self.holders(p.name)) for p in entry.parts):
                blocked |= names
            else:
                self.queue.remove(entry)
                self.grant(entry, time)
                granted.append(entry)
        return granted

    def is_in_own_lock(self, entry: Entry) -> bool:
        """Returns whether an acquire is nested in a grant of one of its names."""
        return any(h.grant in entry.within for part in entry.parts for h in self.holders(part.name))

    def let_pass(self, entry: Entry) -> bool:
        """Prevents an acquire's deadlock, if a request for one name only has to pass a set."""
        for waiter in entry, *self.queue:
            if waiter.within and len(waiter.parts) == 1 and not waiter.passes:
                line = self.waiters(waiter.parts[0].name)
                waiter.passes = any(len(other.parts) > 1 for other in line)
                if not self.would_deadlock(entry):
                    return True
                waiter.passes = False
        return False

    def is_within_resumed(self, entry: Entry, time: int) -> bool:
        """Returns whether an acquire is nested in a grant that its failure would not free."""
        return any(self.grants[g].stays_detached(time) for g in entry.within if g in self.grants)

    def victims(self, entry: Entry, time: int) -> list[Entry]:
        """Returns waiters whose failure prevents an acquire's deadlock and frees locks, if any."""
        victims = [w for w in self.queue if w.within and not self.is_within_resumed(w, time)]
        if self.would_deadlock(entry, victims):
            return []
        for waiter in victims.copy():  # the oldest are spared first
            others = [other for other in victims if other is not waiter]
            if not self.would_deadlock(entry, others):
                victims = others
        return victims

    def would_deadlock(self, entry: Entry, without: Container[Entry] = ()) -> bool:
        """Returns whether an acquire would still wait after all that can finish have finished."""
        waiting = [*(waiter for waiter in self.queue if waiter not in without), entry]
        while entry in waiting:
            pinned = {grant for waiter in waiting for grant in waiter.within}
            kept = [self.grants[grant] for grant in pinned if grant in self.grants]
            stuck: list[Entry] = []
            for waiter in waiting:
                ahead = [] if waiter.passes else stuck
                if any(
                    _with_name(ahead, part.name) or not fits(part, _with_name(kept, part.name))
                    for part in waiter.parts
                ):
                    stuck.append(waiter)
            if len(stuck) == len(waiting):
                return True
            waiting = stuck
        return False


def _with_name(entries: Iterable[Entry], name: str) -> list[Entry]:
    return [entry for entry in entries if any(part.name == name for part in entry.parts)]


def fits(part: Part, holders: list[Entry]) -> bool:
    held = [holder.part(part.name) for holder in holders]
    if part.mode == "permits":
        parts = [*held, part]
        return sum(p.permits for p in parts) <= min(p.limit for p in parts)
    if part.mode == "shared":
        return all(other.mode == "shared" for other in held)
    return not held
