"""The exceptions of lockd. All of them extend `Error`."""

from __future__ import annotations

from datetime import datetime

from ._text import printable


class Error(Exception):
    """The base of this package's exceptions."""

    def __str__(self) -> str:
        return printable(super().__str__())


class NotAcquired(Error, TimeoutError):
    """Another holder had the lock for longer than a `with` block or a decorator could wait.

    From `Client.resume`, another worker has the lock now: retry later.

    The attributes say who was in the way. They keep their defaults if the client has no right to
    read the lock, if the backend is Redis or etcd, or if the response had to
    be repeated.
    """

    name: str = ""
    """The lock. Of several, it is the first that was not available."""

    who: str = ""
    """The other client's name for people, as in listings. It is not escaped, nor is `why`."""

    why: str = ""
    """The reason that a holder has given, or an empty string."""

    queued: bool = False
    """Whether `who` is ahead in the queue rather than a holder."""

    since: datetime | None = None
    """When it got the lock, or began to wait."""

    until: datetime | None = None
    """The end of a hold that needs no renewal, such as a manual one."""


class HoldEnded(Error):
    """No detached lock has this ticket any more, so a retry cannot succeed.

    A worker has freed it or detached it again, a later stage has resumed it, the ticket was
    discarded, its max hold has expired, or an operator has released it. So this does not prove
    that the work was done: check your own records.
    """


class NotRun(Error):
    """A job's slot has not succeeded, and this call cannot run it.

    Do not assume that another process does the work. The message says why, and what to do.
    """


class LockLost(Error):
    """The grant, or that of an enclosing block, has ended, or an outage has interrupted it.

    Another client might hold the lock, and recent work might have overlapped with its work.
    """


class NotHeld(Error, RuntimeError):
    """The caller has not acquired the lock, or has already released it."""


class Ambiguous(Error, RuntimeError):
    """The call could refer to a grant that is not the caller's, so it has released none.

    Call the `Grant`'s methods instead of the lock's, and give each block its own `lock()`.
    """


class Deadlock(Error):
    """The acquire would wait forever. Release your locks and start over."""


class Unavailable(Error, ConnectionError):
    """No node responded in time.

    After an acquire, the caller does not hold the lock, and it is unknown who does. An extension or
    a store continues in the background, and might still take effect, and so does a discard. A
    detach that might have been sent ends its grant, and the client undoes it in the background.
    From `Client.close`, a lock that the client should have freed might stay held for its ticket.
    """


class Closed(Error, RuntimeError):
    """The client was closed before or during the call, so a retry cannot succeed.

    From `Grant.check`, it tells a block or a job to stop. The lock is held until that has ended.
    A grant from `acquire` raises it once the close has released its lock.
    """


class Forbidden(Error, PermissionError):
    """The cluster's policy denies the request, or a node's certificate is not trusted."""


class Invalid(Error, ValueError):
    """An argument or the configuration is wrong. Nothing was changed."""


class Conflict(Invalid):
    """The name is in use as another kind of lock, or the grant's mode does not allow the call."""


class BadTick(Invalid):
    """A job did not run, because the cluster rejects its schedule, its zone or this host's clock.

    Or a call with other arguments has taken its slot. The message says which, and what to do.
    """


class Unsupported(Error):
    """No endpoint is a node that supports the request, or the backend lacks the feature.

    Or a backend's URL needs the program `lockd`, or uWSGI lacks a necessary option.
    """
