"""What the engine's thread has to log."""

from __future__ import annotations

import logging
from collections import deque
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from .._native import green_library, start_thread
from .._text import printable


class Notice(NamedTuple):
    """A log record. Callers emit it, because a handler can block, or need a green thread."""

    level: int
    text: str
    error: Exception | None = None


def add_notice(notices: deque[Notice], level: int, text: str) -> None:
    if level > logging.DEBUG or not notices:  # it must not displace a warning
        notices.append(Notice(level, text))


def log_soon(notices: deque[Notice], urgent: list[Notice]) -> None:
    """Logs on a helper thread if it can, because the program might never make another call."""
    if not green_library():
        with suppress(RuntimeError):  # no thread is available, or the program is exiting
            start_thread(partial(log_notices, deque(urgent)))
            return
    notices.extend(urgent)


def log_notices(notices: deque[Notice]) -> None:
    """Emits the notices on the caller's thread."""
    while True:
        try:
            notice = notices.popleft()
        except IndexError:
            return
        text = printable(notice.text)
        logging.getLogger("lockd").log(notice.level, "%s", text, exc_info=notice.error)
