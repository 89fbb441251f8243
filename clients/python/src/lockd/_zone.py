"""Loads time zones, and names the process's, which the standard library cannot do."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timezone, tzinfo
from zoneinfo import ZoneInfo

_LINK = "/etc/localtime"
_NAME_FILE = "/etc/timezone"
_WEEK = 7 * 86400


def local_zone() -> str:
    """Returns the zone's IANA name, or an empty string if it has none."""
    for candidate in _candidates():
        name = candidate.rpartition("zoneinfo/")[2].removeprefix("posix/")
        if name == "Etc/UTC":
            name = "UTC"
        # A container that mounts its host's /etc/localtime still has the image's link and name.
        if _matches_local_time(name):
            return name
    return ""


def load_zone(name: str) -> tzinfo | None:
    """Returns a zone's rules, or None if this host's database lacks them."""
    try:
        return timezone.utc if name == "UTC" else ZoneInfo(name)  # UTC needs no database
    except (KeyError, ValueError, OSError):
        return None


def _candidates() -> Iterator[str]:
    variable = os.environ.get("TZ", _LINK).removeprefix(":")
    if variable != _LINK:
        yield variable or "UTC"
        return
    with suppress(OSError):
        yield os.readlink(_LINK)
    with suppress(OSError), open(_NAME_FILE, encoding="ascii", errors="replace") as file:
        yield file.read().strip()
    yield "UTC"


def _matches_local_time(name: str) -> bool:
    """Returns whether a zone agrees with the local time in each week of the coming year."""
    zone = load_zone(name)
    if zone is None:
        return False
    start = int(time.time())
    return all(
        datetime.fromtimestamp(t, zone).replace(tzinfo=None) == datetime.fromtimestamp(t)
        for t in range(start, start + 53 * _WEEK, _WEEK)
    )
