"""Builds NotAcquired from a node's refusal, in the words of the Go and JavaScript clients."""

from __future__ import annotations

import re
from datetime import datetime, timedelta

from .._protocol.messages import Message
from ..errors import NotAcquired

# strftime would follow the locale.
_MONTHS = (
    *("January", "February", "March", "April", "May", "June"),
    *("July", "August", "September", "October", "November", "December"),
)


def not_acquired(response: Message | None, otherwise: str, suffix: str) -> NotAcquired:
    """Names who was in the way, before `suffix`. If that is unknown, it says `otherwise`."""
    blocker = response.get("blocked_by") if response else None
    if not blocker:
        return NotAcquired(otherwise)
    now = datetime.now().astimezone()
    since = (now - timedelta(milliseconds=blocker["for_ms"])).astimezone()
    left = blocker.get("left_ms")
    until = (now + timedelta(milliseconds=left)).astimezone() if left else None
    who, why, role = blocker["who"], blocker.get("why", ""), blocker["role"]
    if role == "holder":
        text = f"held by {who} since {_clock(since, now)}"
        text += f" until {_clock(until, now)}" if until else ""
        text += f": {why}" if why else ""
    else:
        ahead = "a writer" if role == "writer" else "another client"
        text = f"{ahead} is ahead in the queue: {who}, waiting since {_clock(since, now)}"
    line = re.sub("[\n\t]", "\ufffd", text)  # Error replaces the other control characters
    error = NotAcquired(f"{blocker['name']!r}: not acquired: {line}{suffix}")
    error.name, error.who, error.why = blocker["name"], who, why
    error.queued, error.since, error.until = role != "holder", since, until
    return error


def _clock(time: datetime, now: datetime) -> str:
    """Includes the date unless it is today."""
    if time.date() == now.date():
        return f"{time:%H:%M}"
    year = "" if time.year == now.year else f" {time.year}"
    return f"{time.day} {_MONTHS[time.month - 1]}{year} {time:%H:%M}"
