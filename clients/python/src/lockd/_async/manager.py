from __future__ import annotations

from collections.abc import Coroutine, Iterable
from typing import Any

from .._core.client import BaseClient
from .._core.manager import BaseLockManager
from .._protocol.spec import Spec
from .._waiting import run_async
from .client import Client
from .grant import Grant
from .lock import DistributedLock
from .must_await import MustAwait


class LockManager(BaseLockManager[Grant]):
    """Acquires sets of locks by name, and counts the outcomes. Threads and tasks can share it."""

    def __init__(self, client: Client | None = None) -> None:
        """With a client, each unregistered name is that client's exclusive lock."""
        if client is not None and not isinstance(client, Client):
            raise TypeError("this client needs lockd.LockManager")
        super().__init__(client)

    def register_lock(self, name: str, lock: DistributedLock) -> None:
        """Gives a lock, a semaphore or one side of a read-write lock a name in this manager.

        Raises:
            Invalid: The name is taken, or the lock belongs to a different client from the others.
        """
        self._register(name, lock)

    def acquire_all(
        self, names: Iterable[str], timeout: float | None = None
    ) -> Coroutine[Any, Any, bool]:
        """Acquires up to 64 locks in one step, and holds none while it waits.

        The order of the names therefore cannot cause a deadlock. If a lock has options such as
        `max_hold`, they apply to all. The timeout, result and errors are as for a lock's `acquire`.

        Raises:
            Invalid: A name is not registered, or two of the locks have different options.
        """
        return MustAwait(run_async(self._acquire_all(names, timeout)))

    def release_all(self, names: Iterable[str] | None = None) -> Coroutine[Any, Any, None]:
        """Releases these locks of the caller, or all that the caller has acquired here.

        Locks from one `acquire_all` are freed together, once the last of them is released.

        Raises:
            NotHeld: This thread or task has not acquired one of the names. Nothing is released.
            LockLost: A grant had already been lost. The others are released too.
            Unavailable: No node has confirmed a release, which continues in the background.
        """
        return run_async(self._release_all(names))

    def _new_lock(self, client: BaseClient, spec: Spec) -> DistributedLock:
        return DistributedLock(client, spec)
