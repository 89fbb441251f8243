"""What the engine's thread has to log."""

from __future__ import annotations

import logging
from collections import deque
from typing import NamedTuple


class Notice(NamedTuple):
    """A log record. Callers emit it, because a handler can block, or need a green thread."""

    level: int
    text: str
    error: Exception | None = None


def add_notice(notices: deque[Notice], level: int, text: str) -> None:
    if level > logging.DEBUG or not notices:  # it must not displace a warning
        notices.append(Notice(level, text))


def log_notices(notices: deque[Notice]) -> None:
    """Emits the notices on the caller's thread."""
    while True:
        try:
            notice = notices.popleft()
        except IndexError:
            return
        logging.getLogger("lockd").log(notice.level, "%s", notice.text, exc_info=notice.error)
