"""Names the process's time zone, which the standard library cannot do."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timezone
from zoneinfo import ZoneInfo

from .errors import Invalid

_LINK = "/etc/localtime"
_NAME_FILE = "/etc/timezone"
_WEEK = 7 * 86400


def local_zone() -> str:
    """Returns the zone's IANA name, or raises Invalid."""
    for candidate in _candidates():
        name = candidate.rpartition("zoneinfo/")[2].removeprefix("posix/")
        if name == "Etc/UTC":
            name = "UTC"
        # A container that mounts its host's /etc/localtime still has the image's link and name.
        if _matches_local_time(name):
            return name
    raise Invalid('cannot name this host\'s time zone: pass tz, such as tz="Europe/Berlin"')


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
    try:
        zone = timezone.utc if name == "UTC" else ZoneInfo(name)  # UTC needs no database
    except (KeyError, ValueError, OSError):
        return False
    start = int(time.time())
    return all(
        datetime.fromtimestamp(t, zone).replace(tzinfo=None) == datetime.fromtimestamp(t)
        for t in range(start, start + 53 * _WEEK, _WEEK)
    )
