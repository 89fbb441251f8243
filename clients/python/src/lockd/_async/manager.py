from __future__ import annotations

from collections.abc import Coroutine, Iterable
from contextlib import AbstractAsyncContextManager
from typing import Any

from .._core.manager import BaseLockManager
from .._core.manager_block import AsyncBlock
from .client import Client
from .grant import Grant
from .lock import BaseLock
from .must_await import MustAwait


class LockManager(BaseLockManager[Grant]):
    """Acquires sets of locks by name, and counts the outcomes. Threads and tasks can share it."""

    _is_synchronous = False

    def __init__(self, client: Client | None = None) -> None:
        """With a client, each unregistered name is that client's exclusive lock."""
        if client is not None and not isinstance(client, Client):
            raise TypeError("this client needs lockd.LockManager")
        super().__init__(client)

    def register_lock(self, name: str, lock: BaseLock) -> None:
        """Gives a lock a name in this manager. It can be any client's, or of your own class.

        Raises:
            Invalid: The name is taken.
        """
        if not isinstance(lock, BaseLock):
            raise TypeError("expected a lockd.asyncio.BaseLock, such as a ReadWriteLock's `read`")
        self._register(name, lock)

    def hold(
        self, names: Iterable[str], timeout: float | None = None
    ) -> AbstractAsyncContextManager[dict[str, Grant]]:
        """Returns a block that holds the locks: `async with manager.hold(names) as grants:`.

        It acquires as `acquire_all` does, and raises NotAcquired after `timeout` seconds. `grants`
        has the grant of each of lockd's locks by its name here, with that lock's own token. Each
        grant's `check` and `lost` report the loss of any of them.

        It ends as a `DistributedLock`'s block does. It releases all the locks, even if the block
        raises or is canceled. Otherwise it then raises LockLost if any was lost during the block.
        Call `hold` again for each block.

        Raises:
            Invalid: As for `acquire_all`, whose other errors the block's entry raises.
        """
        return AsyncBlock(self, names, timeout)

    def acquire_all(
        self, names: Iterable[str], timeout: float | None = None
    ) -> Coroutine[Any, Any, bool]:
        """Acquires up to 64 locks, each with its own options. After a failure, it leaves none held.

        It waits for them one at a time, in the order of their names in the cluster, and locks of
        your own classes last. So the order of `names` cannot cause a deadlock. It holds the
        earlier locks while it waits: `Client.all` acquires in one step instead. Their max holds
        must outlast that wait, and start over when it returns.

        The timeout covers the whole call. The result and errors are as for a lock's `acquire`.

        Raises:
            Invalid: A name is not registered, or two names refer to the same lock.
            LockLost: An enclosing lock was lost, a max hold is too short for the wait, or a lock
                was lost during the wait for a user's own. After another loss, it starts over.
        """
        return MustAwait(self._acquire_all(names, timeout))

    def release_all(self, names: Iterable[str] | None = None) -> Coroutine[Any, Any, bool]:
        """Releases these locks of the caller, or all that the caller has from `acquire_all`.

        If one release fails, it still releases the other locks before it raises. It returns False
        if any release does, as in an outage. Those continue in the background.

        Raises:
            NotHeld: This thread or task has not acquired one of the names. Nothing is released.
            Ambiguous: One of the names is a `hold` block's. Nothing is released.
            LockLost: A grant was lost for good.
        """
        return self._release_all(names)
