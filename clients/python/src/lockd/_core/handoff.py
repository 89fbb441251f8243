"""Passes a ticket to the program's queue, and ends the ticket of a job that will not run."""

from __future__ import annotations

import inspect
from collections.abc import Coroutine
from typing import TypeVar

from .._native import now
from .._protocol.engine import Engine
from .._protocol.finishes import stays_held
from .._protocol.requests import Finish
from .._protocol.ticket import parse_ticket
from .._waiting import Steps
from ..errors import Closed, Error
from .calls import call, logger, timeout_or_default, wait_for
from .enclosing import release_deadline
from .grant import BaseGrant

T = TypeVar("T")

_NOT_RUN = (
    "enqueue has returned a {} that has not run, so it has not enqueued the ticket: "
    "use a plain function, or await it with lockd.asyncio"
)


class Handoff:
    """One call of `Grant.hand_off`. Its caller runs `enqueue` between `detach` and `end`."""

    def __init__(
        self, grant: BaseGrant, enqueue: object, max_hold: float, timeout: float | None
    ) -> None:
        if not callable(enqueue):
            raise TypeError(f"enqueue must be a function, not {type(enqueue).__name__}")
        self._grant = grant
        self._engine = grant._engine
        self._timeout = timeout_or_default(self._engine, timeout)
        self._request = grant._new_detach(max_hold, is_handoff=True)

    def detach(self) -> Steps[str]:
        self._engine.handoffs.add(self)
        return self._grant._run_detach(self._request, self._timeout)

    def undo(self, error: BaseException) -> Steps[None]:
        """Starts to finish the new ticket now. The steps do not delay an interrupt."""
        request, engine = self._request, self._engine
        # fault:python-failed-stage-frees-lock request.keeps_ticket -> False
        if not request.is_delivered or request.keeps_ticket:
            return self._await_finish(None)
        finish = Finish(request.ticket)
        # fault:python-failed-enqueue-keeps-lock engine.submit(finish) -> finish.settle()
        engine.submit(finish)
        if engine.stopped.done and not finish.done:
            logger.error("%s", stays_held([request.ticket.name], "the client was closed"))
            return self._await_finish(None)
        return self._await_finish(finish if isinstance(error, Exception) else None)

    def end(self) -> None:
        self._engine.handoffs.discard(self)

    def _await_finish(self, finish: Finish | None) -> Steps[None]:
        if finish is None:
            return
        engine = self._engine
        yield from wait_for(engine, finish, min(engine.finish_timeout, release_deadline() - now()))
        if not finish.done:
            logger.warning(
                "the discard of the ticket for %r is not confirmed, and continues in the "
                "background: %s",
                finish.ticket.name,
                finish.explain(engine.failover.describe()),
            )


def require_run(result: T) -> T:
    """Returns the result of `enqueue`, unless the function's body has not run."""
    if isinstance(result, Coroutine) or inspect.isgenerator(result):
        result.close()
    elif not inspect.isasyncgen(result):
        return result
    raise TypeError(_NOT_RUN.format(type(result).__name__))


def discard(engine: Engine, ticket: str | bytes, timeout: float | None) -> Steps[None]:
    finish = Finish(parse_ticket(ticket), is_awaited=True)
    wait = timeout_or_default(engine, timeout)
    if engine.is_ending:
        raise Closed("the client was closed")
    try:
        yield from call(engine, finish, wait)
    except BaseException as error:
        if not (finish.done and isinstance(error, Error)):
            engine.leave(finish)
        raise
