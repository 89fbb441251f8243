class Error(Exception):
    """The base of this package's exceptions."""

class NotAcquired(Error, TimeoutError):
    """A `with` block timed out because another client holds the lock."""

class LockLost(Error):
    """The grant ended before it was released, so another client might hold the lock."""

class NotHeld(Error, RuntimeError):
    """The lock was not acquired, or was already released."""

class Deadlock(Error):
    """The acquire would wait forever. Release your locks and start over."""

class Unavailable(Error, ConnectionError):
    """No node responded in time, or the client is closed. After an acquire, the lock is not held."""

class Forbidden(Error, PermissionError):
    """The cluster's policy denies the request, or a node's certificate is not trusted."""

class Invalid(Error, ValueError):
    """An argument or the configuration is wrong. Nothing was changed."""

class Unsupported(Error):
    """The nodes are too old for this client, or do not support the request."""


def error_for(status: str, message: str) -> Error:
    kinds = {"deadlock": Deadlock, "not_held": LockLost, "retry": Unavailable, "invalid": Invalid,
             "forbidden": Forbidden, "unauthenticated": Forbidden, "level": Unsupported, "guarded": Unsupported,
             "wrong_cluster": Invalid}
    return kinds.get(status, Error)(message)
