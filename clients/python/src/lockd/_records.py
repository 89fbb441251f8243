"""The plain values that the API returns."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal, TypedDict

Outcome = Literal["acquired", "not_acquired", "failed"]
Mode = Literal["exclusive", "shared", "permits"]


@dataclass(frozen=True)
class Holder:
    """One holder of a lock, from `DistributedLock.holders`."""

    name: str
    """The lock that it holds."""

    mode: Mode
    """How it holds the lock. It is `permits` for a semaphore."""

    permits: int
    """How many of a semaphore's permits it has, or 0 for any other lock."""

    token: int
    """Its fencing token."""

    who: str
    """The requester that it has named, or an empty string."""

    why: str
    """The reason that it has given, or an empty string."""

    label: str
    """Its client's label."""

    held: float
    """The seconds since it got the lock."""


@dataclass(frozen=True)
class Report:
    """How one acquire ended. A client passes it to its `on_report` hook."""

    names: tuple[str, ...]
    """The locks that were requested."""

    wait: float
    """The seconds from the call until its outcome."""

    outcome: Outcome
    """It is `not_acquired` if another holder had the lock, or a job's slot got no grant.

    Any other error gives `failed`. Later versions can add outcomes: ignore those you do not know.
    """

    queued: bool
    """Whether the acquire waited in the queue. Otherwise `wait` was spent reaching the cluster."""


@dataclass(frozen=True)
class Stored:
    """The value that a lock's holder has stored."""

    value: bytes
    """What was passed to `Grant.store`. A string was encoded in UTF-8."""

    token: int
    """The fencing token of the grant that stored it."""

    age: float
    """The seconds since it was stored."""

    @property
    def text(self) -> str:
        """The value as a string. Raises UnicodeDecodeError unless it is UTF-8."""
        return self.value.decode()


class LockStats(TypedDict):
    """A manager's statistics. An `acquire_all` counts once for each of its names."""

    held: int
    """Locks that are held now, including those that an outage has interrupted."""

    waiting: int
    """Acquires in progress now."""

    acquisitions: int
    """Acquires that succeeded."""

    timeouts: int
    """Acquires that returned False."""

    failures: int
    """Acquires that raised an exception, except for an invalid argument."""

    releases: int
    """Locks that were released."""

    lost: int
    """Locks that were lost for good, or released while an outage had interrupted them."""
