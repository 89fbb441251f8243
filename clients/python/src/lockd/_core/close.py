"""Closes a client, and waits for its work (R4)."""

from __future__ import annotations

from .._native import green_library, in_green_hub
from .._protocol.engine import SLEEP_MAX, Engine
from .._protocol.finishes import UNCONFIRMED_AT_CLOSE, stays_held
from .._waiting import Steps
from ..errors import Unavailable
from .calls import logger, wait_for
from .owner import current_owner, enclosing_blocks

_WORK_TIMEOUT = 10  # seconds


def close(engine: Engine, *, blocks_thread: bool) -> Steps[None]:
    engine.close(engine.options.timeout)
    if in_green_hub():
        return
    blocks_thread = blocks_thread and not green_library()
    work = engine.work
    enclosing = [block.request for block in enclosing_blocks(current_owner())]
    if work.includes_any(enclosing) or (blocks_thread and work.needs_this_thread()):
        return  # that work cannot end before this call does
    if work:
        yield from wait_for(engine, engine.stopped, _WORK_TIMEOUT)
    if names := work.names():
        logger.warning(
            "the work under %s still runs %g s after close(), so the client keeps its locks until "
            "that work ends: call grant.check() between its steps",
            ", ".join(map(repr, names)),
            _WORK_TIMEOUT,
        )
        return
    yield from wait_for(engine, engine.stopped, engine.options.timeout + SLEEP_MAX)
    # fault:python-close-hides-unfreed-lock engine.unfreed -> False
    if engine.unfreed:
        names, engine.unfreed = engine.unfreed, []
        raise Unavailable(stays_held(names, UNCONFIRMED_AT_CLOSE))
