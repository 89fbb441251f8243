"""The fake's tickets. A grant changes hands, by the rules of fsm/ticket.go at feature level 3."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from .._protocol.messages import Message
from .refusal import blocked
from .table import Entry, Table, TicketRecord

Line = dict[str, Any]

_WHY = "detached for a worker"
_ENDED = Message(status="not_held", error="no detached lock has this ticket")
_OTHER_LOCKS = Message(status="invalid", error="the ticket is for other locks")


def detach(table: Table, entry: Entry, line: Line, time: int) -> Message:
    """Parks a grant. The client has refused all unsuitable grants."""
    earlier = entry.ticket
    keeps = earlier is not None and earlier.key == line["hold_key"] and not earlier.is_finished
    # fault:python-fake-handoff-ends-ticket keeps -> False
    if earlier is not None and keeps:
        ticket = replace(earlier, deadline=time + line["max_hold_ms"])
    else:
        ticket = TicketRecord(
            line["hold_key"],
            line.get("stage", 0),
            who=entry.who or entry.label,
            why=f"{entry.why} ({_WHY})" if entry.why else _WHY,
            deadline=time + line["max_hold_ms"],
        )
    parked = _park(table, entry, ticket, time)
    if keeps:
        return Message(status="ok", keeps_ticket=True)
    parked.detached_by, parked.request_id = entry.session, line["id"]
    return Message(status="ok")


def resume(table: Table, entry: Entry, line: Line, time: int) -> Message | None:
    """Passes a parked grant to an acquire, or returns why it cannot."""
    holder, ticket = _presented(table, line)
    if holder is None or ticket is None:
        return _ENDED.copy()
    if set(holder.parts) != set(entry.parts):
        return _OTHER_LOCKS.copy()
    if not holder.is_parked:
        is_mutex = [part.mode for part in entry.parts] == ["exclusive"]
        return blocked("busy", table, entry, time) if is_mutex else Message(status="busy")
    entry.ticket = replace(ticket, stage=line.get("stage", 0))
    _pass(table, holder, entry, time)
    return None


def finish(table: Table, line: Line) -> Message:
    """Frees a parked grant. A resumed one is freed by any end."""
    holder, ticket = _presented(table, line)
    if holder is None or ticket is None:
        return _ENDED.copy()
    if {part.name for part in holder.parts} != set(line.get("names") or [line["name"]]):
        return _OTHER_LOCKS.copy()
    # fault:python-fake-finish-ends-work holder.is_parked -> True
    if holder.is_parked:
        table.remove(holder)
    else:
        holder.ticket = replace(ticket, is_finished=True)
    return Message(status="ok")


def end(table: Table, entry: Entry, time: int) -> None:
    """Ends any grant without a success. A resumed one is parked for a redelivery."""
    if entry.ticket is not None and entry.stays_detached(time):
        _park(table, entry, entry.ticket, time)
    else:
        table.remove(entry)


def _presented(table: Table, line: Line) -> tuple[Entry | None, TicketRecord | None]:
    for entry in table.grants.values():
        ticket = entry.ticket
        if ticket and ticket.key == line["hold_key"] and ticket.stage <= line.get("stage", 0):
            return entry, ticket
    return None, None


def _park(table: Table, entry: Entry, ticket: TicketRecord, time: int) -> Entry:
    max_hold = ticket.deadline - time
    parked = Entry(
        None, 0, entry.parts, who=ticket.who, why=ticket.why, max_hold=max_hold, ticket=ticket
    )
    _pass(table, entry, parked, time)
    return parked


def _pass(table: Table, holder: Entry, successor: Entry, time: int) -> None:
    table.remove(holder)
    table.grant(successor, time)
    successor.granted_at = holder.granted_at  # the hold continues
