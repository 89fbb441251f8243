"""Users' text in messages, where it must not control a terminal or forge a line of a log.

A valid name needs only `repr`, which escapes whatever is not printable.
"""

from __future__ import annotations

_QUOTED_LENGTH_MAX = 512  # the longest lock name
_START_LENGTH = 64  # enough to recognize a longer input


def printable(message: str) -> str:
    """Replaces control characters with U+FFFD, except for newlines and tabs."""
    return "".join(c if c.isprintable() or c in "\n\t" else "\ufffd" for c in message)


def quote(value: object) -> str:
    """Is `repr` for an input that has not been validated. Of a long one, it has only the start."""
    if isinstance(value, str) and len(value) > _QUOTED_LENGTH_MAX:
        return f"{value[:_START_LENGTH]!r}... ({len(value)} characters)"
    return repr(value)
