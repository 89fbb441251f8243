"""The fake's detached holds. Each is a grant without a session, and admits one guest."""

from __future__ import annotations

from typing import Any

from .._protocol.messages import Message
from .refusal import blocked
from .table import Entry, Table

_WHY = "detached for a worker"


def detach(table: Table, entry: Entry, line: dict[str, Any], time: int) -> Message:
    """Replaces a grant with a detached hold. The client has refused all unsuitable grants."""
    free_host(table, entry)
    table.remove(entry)
    hold = Entry(
        None,
        line["id"],
        entry.parts,
        who=entry.who or entry.label,
        why=f"{entry.why} ({_WHY})" if entry.why else _WHY,
        max_hold=line["max_hold_ms"],
        hold_key=line["hold_key"],
        detached_by=entry.session,
    )
    table.grant(hold, time)
    return Message(status="ok")


def resume(table: Table, entry: Entry, key: str, time: int) -> Message | None:
    """Grants an acquire as a detached hold's guest, or returns why it cannot."""
    holders = table.holders(entry.parts[0].name)
    entry.host = next((holder for holder in holders if holder.hold_key == key), None)
    if entry.host is None:
        return Message(status="not_held", error="no detached hold has this ticket")
    if len(holders) > 1:
        return blocked("busy", table, entry, time)
    table.grant(entry, time)
    return None


def free_host(table: Table, entry: Entry) -> None:
    """Ends the detached hold that a grant has resumed, unless it has expired."""
    if entry.host is not None and entry.host.grant in table.grants:
        table.remove(entry.host)
