"""Warns of a grant that the program has dropped without a release.

It is not released, because the code that has acquired it might still rely on the lock.
"""

from __future__ import annotations

import logging
import warnings
import weakref
from functools import partial

from .._native import on_own_thread
from .._protocol.engine import Engine
from .._protocol.lease import Hold
from .._protocol.notices import Notice


class _Sentinel:
    """Lives as long as any of a hold's grants.

    It has no `__del__`, which would run for released grants too, and could swallow a Ctrl-C.
    """


def share(hold: Hold) -> object:
    """Returns what a further grant must keep to prevent the warning, if the hold is watched."""
    reference = hold.sentinel
    return None if reference is None else reference()


def watch(engine: Engine, hold: Hold) -> object:
    """Returns an object whose collection causes the warning, unless the hold has ended by then."""
    sentinel = share(hold) or _Sentinel()
    hold.sentinel = weakref.ref(sentinel, partial(_warn, engine, hold))
    return sentinel


def _warn(engine: Engine, hold: Hold, _reference: object) -> None:
    if engine.closed or not hold.remaining():
        return
    text = (
        f"a grant of {hold.spec.name!r} was dropped without a release, so the lock stays held: "
        "use `with`, or keep lock.grant until you release it. lock.grants recovers it"
    )
    if on_own_thread():  # a blocked stderr must not delay renewals
        engine.notices.append(Notice(logging.WARNING, text))
    else:  # Python hides a ResourceWarning by default
        warnings.warn(text, RuntimeWarning, stacklevel=2)
