"""The fake's refusals, which name who is in the way as a node's do."""

from __future__ import annotations

from .._protocol.messages import Blocker, Message
from .table import Entry, Table, fits


def blocked(status: str, table: Table, entry: Entry, time: int) -> Message:
    """Returns the result of a blocked acquire. A waiter must still be in the queue."""
    for part in entry.parts:
        holders, waiters = table.holders(part.name), table.waiters(part.name)
        if not fits(part, holders):
            other = holders[0]
            blocker = _blocker(part.name, other, "holder", time - other.granted_at)
            blocker["why"] = other.why
            if other.is_parked:
                blocker["left_ms"] = int(other.ends_at - time)
        elif waiters and (other := waiters[0]) is not entry:
            writes = part.mode == "shared" and other.part(part.name).mode == "exclusive"
            role = "writer" if writes else "waiter"
            blocker = _blocker(part.name, other, role, time - other.requested_at)
        else:
            continue
        return Message(status=status, blocked_by=blocker)
    return Message(status=status)


def _blocker(name: str, other: Entry, role: str, for_ms: int) -> Blocker:
    who = " for ".join(filter(None, (other.label, other.who)))
    return Blocker(name=name, who=who, role=role, for_ms=for_ms)
