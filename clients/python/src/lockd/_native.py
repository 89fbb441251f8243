"""The operating system's threads, locks and sockets, even if gevent or eventlet replaces them.

Renewals must continue while the application computes, so they cannot run on a green thread. The
library can be patched before or after this module is imported.
"""

from __future__ import annotations

import _socket
import _thread
import importlib
import os
import socket
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import Context
from typing import Any, Literal

from ._uwsgi import require_threads

Socket = _socket.socket
"""The C class beneath `socket.socket`, which neither library patches."""

Mutex = _thread.LockType


def green_library() -> Literal["gevent", "eventlet"] | None:
    """Returns the library that has patched the standard library, if any."""
    gevent = sys.modules.get("gevent.monkey")
    if gevent is not None and gevent.is_anything_patched():
        return "gevent"
    eventlet = sys.modules.get("eventlet.patcher")
    if eventlet is not None and eventlet.already_patched:
        return "eventlet"
    return None


def in_green_hub() -> bool:
    """Returns whether the caller is a hub's callback or signal handler, which cannot wait."""
    library = green_library()
    if library is None:
        return False
    current = sys.modules["greenlet"].getcurrent()
    if library == "gevent":
        return current is sys.modules["gevent.hub"].get_hub()
    return current is sys.modules["eventlet.hubs"].get_hub().greenlet


def _original(module: str, name: str) -> Any:
    """Returns a module's attribute as it was before any patch, or None if it has none."""
    library = green_library()
    if library == "gevent" and sys.modules["gevent.monkey"].is_object_patched(module, name):
        return sys.modules["gevent.monkey"].get_original(module, name)
    if library == "eventlet":
        return getattr(sys.modules["eventlet.patcher"].original(module), name, None)
    return getattr(importlib.import_module(module), name, None)


new_mutex: Callable[[], Mutex] = _original("_thread", "allocate_lock")
_start_new_thread = _original("_thread", "start_new_thread")
_this_thread = _original("_thread", "_local")()
_poll = _original("select", "poll")
_select = _original("select", "select")
posix_spawn: Callable[..., int] | None = _original("os", "posix_spawn")
waitpid: Callable[[int, int], tuple[int, int]] = _original("os", "waitpid")
_POLLIN = 1
_POLLOUT = 4
_FORK_DELAY_MAX = 1.0  # seconds
_native_calls: dict[object, int] = {}  # in progress, each with its PID

# On Linux and macOS, time.monotonic stops while the system sleeps.
if sys.platform == "linux":
    _CLOCK = getattr(time, "CLOCK_BOOTTIME", 7)  # PyPy lacks the name
elif sys.platform == "darwin":
    _CLOCK = time.CLOCK_MONOTONIC
else:
    _CLOCK = None


def now() -> float:
    """Returns seconds on a monotonic clock that counts system sleep, where there is one."""
    if _CLOCK is None:
        return time.monotonic()
    return time.clock_gettime(_CLOCK)


def allows_daemon_threads() -> bool:
    """Returns False in a subinterpreter."""
    allowed = getattr(_thread, "daemon_threads_allowed", None)
    return allowed is None or bool(allowed())


def start_thread(function: Callable[[], object]) -> None:
    """Calls a function on a new thread, which does not keep the program from exiting."""

    def run() -> None:
        _this_thread.is_own = True
        function()

    require_threads()
    if green_library():
        _start_new_thread(run, ())
    else:
        thread = threading.Thread(target=run, name="lockd", daemon=allows_daemon_threads())
        Context().run(thread.start)  # or it could inherit, and keep alive, the caller's context


def on_own_thread() -> bool:
    """Returns whether `start_thread` started the current thread."""
    return "is_own" in vars(_this_thread)


class _Life:
    """Lives as long as its thread."""


ThreadRef = Callable[[], object]
"""A weak reference, which returns None once its thread has ended."""


def this_thread() -> ThreadRef:
    local = vars(_this_thread)
    return weakref.ref(local.get("life") or local.setdefault("life", _Life()))


@contextmanager
def native_call() -> Iterator[None]:
    """Marks a call of the resolver or OpenSSL, whose mutexes a forked child would find locked."""
    key = object()
    _native_calls[key] = os.getpid()
    try:
        yield
    finally:
        del _native_calls[key]


def await_native_calls() -> None:
    """Delays a fork, which often follows the import that has started to declare a job."""
    deadline = now() + _FORK_DELAY_MAX
    while os.getpid() in _native_calls.copy().values() and now() < deadline:
        wait_for_io([], [], 0.001)


def socket_pair() -> tuple[Socket, Socket]:
    """Returns two non-blocking sockets that are connected to each other."""
    create = getattr(_socket, "socketpair", socket.socketpair)  # Windows only has the emulation
    first, second = create()
    first.setblocking(False)
    second.setblocking(False)
    return first, second


def wait_for_io(reading: list[int], writing: list[int], timeout: float) -> list[int]:
    """Waits up to `timeout` seconds, and returns the descriptors that are ready or have failed."""
    if _poll is None:
        # Windows reports a failed `connect` as an exceptional condition.
        readable, writable, failed = _select(reading, writing, writing, timeout)
        return [*readable, *writable, *failed]
    poller = _poll()  # not epoll, which a forked child would share
    for descriptor in reading:
        poller.register(descriptor, _POLLIN)
    for descriptor in writing:
        poller.register(descriptor, _POLLOUT | (_POLLIN if descriptor in reading else 0))
    return [descriptor for descriptor, _ in poller.poll(timeout * 1000)]
