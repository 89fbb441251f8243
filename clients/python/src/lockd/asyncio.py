"""Distributed locks for asyncio.

    import lockd.asyncio

    client = lockd.asyncio.Client()
    async with client.lock("nightly") as grant:
        await write(data, token=grant.token)

The classes mirror the synchronous ones in `lockd`, which also has the exceptions.
"""

from ._async.client import Client
from ._async.grant import Grant, Lost, Wanted, job_grant
from ._async.lock import Election, Lock, RWLock, Semaphore
from ._async.manager import LockManager

__all__ = [
    "Client",
    "Election",
    "Grant",
    "Lock",
    "LockManager",
    "Lost",
    "RWLock",
    "Semaphore",
    "Wanted",
    "job_grant",
]
