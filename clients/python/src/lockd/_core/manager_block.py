"""A manager's `with` block, which makes each of its grants the grant of an ordinary block.

That happens only once it has them all. Until then no work runs, so a close must not wait for them,
and after a loss the manager can start over.
"""

from __future__ import annotations

from collections.abc import Coroutine, Iterable
from typing import Any, Generic

from .._waiting import Steps, run_inline
from ..errors import Invalid
from .block import Blocks
from .lock import Handle, wait_seconds
from .manager import BaseLockManager, G, _Entry, _expect_batch
from .owner import Claim, current_owner
from .refusal import not_acquired
from .statement import Statement, guarded, take_statement


class _Block(Generic[G]):
    def __init__(
        self, manager: BaseLockManager[G], names: Iterable[str], timeout: float | None
    ) -> None:
        self._manager = manager
        self._locks = manager._in_order(names)
        self._wait = wait_seconds(timeout, blocking=True)
        self._blocks: Blocks[G] = Blocks("")  # it only identifies this block's statement
        self._unused = [True]  # a list, because `pop` is atomic
        self._entries: list[_Entry] = []

    async def _enter(self) -> dict[str, G]:
        statement = take_statement(self._blocks)
        try:
            self._unused.pop()
        except IndexError:
            raise Invalid("this block has already been entered: call hold for each one") from None
        try:
            if not await self._manager._acquire(
                self._locks, current_owner(), self._wait, self._entries
            ):
                names = ", ".join(map(repr, self._locks))
                claims = self._claims()
                raise not_acquired(
                    claims[-1].request.response if claims else None,
                    f"one of {names} was still held after {self._wait:g} s",
                    f" (timeout: {self._wait:g} s)",
                )
            statement.claims = self._claims()
            return self._begin()
        except BaseException:
            statement.reference = None
            try:
                unused = [entry for entry in self._entries if entry.is_open]
                await self._manager._roll_back(unused, waits=False)
            finally:
                self._withdraw()
            raise

    def _claims(self) -> list[Claim[G]]:
        return [entry.claim for entry in self._entries if entry.claim]

    def _begin(self) -> dict[str, G]:
        holds = [claim.request.hold for claim in self._claims() if claim.request.hold]
        grants = {}
        for entry in self._entries:
            entry.has_block = True
            claim = entry.claim
            if claim is None or not isinstance(entry.lock, Handle):
                continue
            grant = grants[entry.name] = entry.lock._grant_of(claim)
            grant._named = entry.name
            if grant._hold.entries is not None:
                grant._hold.entries[claim.request] = True
            claim.handle = entry.lock._identity
            # fault:python-manager-block-checks-one-lock in holds -> in ()
            claim.outer = [*claim.outer, *(hold for hold in holds if hold is not grant._hold)]
            claim.begin_block()
            claim.deliver(grant)
        return grants

    def _end(
        self, error_type: type[BaseException] | None, statement: Statement | None
    ) -> list[tuple[_Entry, Steps[Any] | None]]:
        """Starts to release all of lockd's locks, so that no wait counts as another lock's work."""
        for claim in self._claims():
            claim.end_block()  # first, or each would pass for work around the others' releases
        _expect_batch(self._entries)
        releases: list[tuple[_Entry, Steps[Any] | None]] = []
        for entry in reversed(self._entries):
            if isinstance(entry.lock, Handle):
                releases.append((entry, entry.lock._end_block(entry.claim, error_type, None)))
            else:
                releases.append((entry, None))
        self._entries = []
        if statement:
            statement.reference = None
        return releases

    def _withdraw(self) -> None:
        for claim in self._claims():
            claim.withdraw()
        self._entries = []


class SyncBlock(_Block[G]):
    def __enter__(self) -> dict[str, G]:
        return run_inline(self._enter())

    @guarded
    def __exit__(
        self, error_type: type[BaseException] | None, *_: object, statement: Statement | None = None
    ) -> None:
        try:
            run_inline(self._manager._await_releases(self._end(error_type, statement)))
        finally:
            self._withdraw()  # whatever KeyboardInterrupt has left


class AsyncBlock(_Block[G]):
    async def __aenter__(self) -> dict[str, G]:
        return await self._enter()

    @guarded
    def __aexit__(
        self, error_type: type[BaseException] | None, *_: object, statement: Statement | None = None
    ) -> Coroutine[Any, Any, None]:
        releases = self._end(error_type, statement)
        if error_type is GeneratorExit:  # a coroutine that is being closed must not suspend
            releases = [(entry, None) for entry, steps in releases if steps is None]
        return self._finish(releases)

    async def _finish(self, releases: list[tuple[_Entry, Steps[Any] | None]]) -> None:
        await self._manager._await_releases(releases)  # its result would suppress an exception
