"""Gives each process its own engine, and closes the engines when the program exits."""

from __future__ import annotations

import atexit
import os
import threading
import weakref
from functools import partial

from .._native import allows_daemon_threads, await_native_calls
from .._waiting import ThreadWaiter
from .bridge import end_bridges, own_bridges
from .declarer import Declarer
from .engine import Engine
from .notices import log_notices
from .options import EngineOptions
from .spec import JobTerms

_EXIT_TIMEOUT = 1.0

_engines: weakref.WeakSet[Engine] = weakref.WeakSet()
_declarers: weakref.WeakSet[Declarer] = weakref.WeakSet()


class ProcessEngine:
    """A client's engine, which closes once this object is unreferenced and nothing is held."""

    def __init__(self, options: EngineOptions, cluster: str) -> None:
        self._engine = _new_engine(options, cluster)
        self._successors: dict[tuple[Engine, int], Engine] = {}  # by parent and PID
        self._declarer: Declarer | None = None

    def get(self) -> Engine:
        """Returns this process's engine. It compares PIDs, because uWSGI runs no fork hooks."""
        parent = self._engine
        if parent.pid == os.getpid():
            return parent
        parent.disown()
        engine = spare_engine(parent)
        engine.has_connected = parent.has_connected
        if parent.closed:
            engine.close(0)
        # Threads that race to get here all end up with the same engine.
        self._engine = self._successors.setdefault((parent, engine.pid), engine)
        return self._engine

    def declare(self, job: JobTerms) -> None:
        """Registers a job in the background. A forked child leaves earlier ones to its parent."""
        engine = self.get()
        declarer = self._declarer
        if declarer is None or declarer.client is not engine or declarer.is_canceled:
            declarer = Declarer(engine, partial(spare_engine, engine))
            _declarers.add(declarer)
            self._declarer = declarer
        declarer.add(job)

    def __del__(self) -> None:
        self._engine.unreferenced = True


def spare_engine(engine: Engine) -> Engine:
    """Returns an engine for another session with the same cluster. The caller must close it."""
    other = _new_engine(engine.options, engine.cluster)
    other.failover.members.learn(engine.failover.members.named, is_current=True)
    other.fleet.inherit(engine.fleet)
    return other


def _new_engine(options: EngineOptions, cluster: str) -> Engine:
    engine = Engine(options, cluster)
    _engines.add(engine)
    return engine


def cancel_declarations() -> None:
    """Stops registering the jobs that have been defined so far."""
    for declarer in list(_declarers):
        declarer.cancel()


def _close_all() -> None:
    cancel_declarations()
    bridges = own_bridges()  # a job that ends later starts another, for its report
    running = [e for e in list(_engines) if e.pid == os.getpid() and e.is_running]
    for engine in running:
        engine.close(_EXIT_TIMEOUT, is_exit=True)
    spares = [declarer.engine for declarer in list(_declarers)]
    for engine in [e for e in running if e not in spares]:  # a declaration never delays the exit
        ThreadWaiter(engine.relay).wait(engine.stopped, 2 * _EXIT_TIMEOUT)
        if engine.options.background_release:  # no later call can log a failed one
            log_notices(engine.notices)
    end_bridges(bridges)


def _after_fork() -> None:
    """Disowns the engines immediately, because the child might never use a client."""
    for engine in list(_engines):
        engine.disown()


if allows_daemon_threads():
    atexit.register(_close_all)
else:
    # A subinterpreter joins its threads before it calls the functions of atexit. This earlier hook
    # is private, but concurrent.futures relies on it for the same reason.
    vars(threading)["_register_atexit"](_close_all)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=await_native_calls, after_in_child=_after_fork)
