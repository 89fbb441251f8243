"""Distributed locks with fencing tokens.

    import lockd

    client = lockd.Client()
    with client.lock("nightly") as grant:
        write(data, token=grant.token)

All times are in seconds. `lockd.asyncio` has the same classes for asyncio, and `lockd.testing` has
a cluster in memory for tests. `lockd.__version__` is the package's version.
"""

from ._core.job import Job
from ._records import Holder, LockStats, Report, Stored
from ._sync.client import Client
from ._sync.grant import Grant, Lost, Wanted, job_grant
from ._sync.lock import (
    BaseLock,
    DistributedLock,
    Election,
    ReadWriteLock,
    ReentrantLock,
    ResumableLock,
    Semaphore,
)
from ._sync.manager import LockManager
from .errors import (
    Ambiguous,
    BadTick,
    Closed,
    Conflict,
    Deadlock,
    Error,
    Forbidden,
    HoldEnded,
    Invalid,
    LockLost,
    NotAcquired,
    NotHeld,
    NotRun,
    Unavailable,
    Unsupported,
)

__version__ = "0.3.0"

__all__ = [
    "Ambiguous",
    "BadTick",
    "BaseLock",
    "Client",
    "Closed",
    "Conflict",
    "Deadlock",
    "DistributedLock",
    "Election",
    "Error",
    "Forbidden",
    "Grant",
    "HoldEnded",
    "Holder",
    "Invalid",
    "Job",
    "LockLost",
    "LockManager",
    "LockStats",
    "Lost",
    "NotAcquired",
    "NotHeld",
    "NotRun",
    "ReadWriteLock",
    "ReentrantLock",
    "Report",
    "ResumableLock",
    "Semaphore",
    "Stored",
    "Unavailable",
    "Unsupported",
    "Wanted",
    "job_grant",
]
