from __future__ import annotations

from collections.abc import Coroutine, Generator
from typing import Any, NoReturn


class MustAwait(Coroutine[Any, Any, bool]):
    """An acquire that has no truth value. `if lock.acquire():` would otherwise always be true."""

    def __init__(self, coroutine: Coroutine[Any, Any, bool]) -> None:
        self._coroutine = coroutine

    def __bool__(self) -> NoReturn:
        self.close()
        raise TypeError("the lock is not acquired yet: add `await`")

    def __await__(self) -> Generator[Any, None, bool]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()
