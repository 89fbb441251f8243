"""Distributed locks for asyncio.

    import lockd.asyncio

    client = lockd.asyncio.Client()
    async with client.lock("nightly") as grant:
        await write(data, token=grant.token)

The classes mirror the synchronous ones in `lockd`, which also has the exceptions, and plain values
such as `Holder` and `LockStats`.
"""

from ._async.client import Client
from ._async.grant import Grant, Lost, Wanted, job_grant
from ._async.lock import (
    BaseLock,
    DistributedLock,
    Election,
    ReadWriteLock,
    ReentrantLock,
    ResumableLock,
    Semaphore,
)
from ._async.manager import LockManager

__all__ = [
    "BaseLock",
    "Client",
    "DistributedLock",
    "Election",
    "Grant",
    "LockManager",
    "Lost",
    "ReadWriteLock",
    "ReentrantLock",
    "ResumableLock",
    "Semaphore",
    "Wanted",
    "job_grant",
]
