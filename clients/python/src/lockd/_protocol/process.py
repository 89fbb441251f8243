"""Gives each process its own engine, and closes the engines when the program exits."""

from __future__ import annotations

import atexit
import logging
import os
import threading
import weakref
from functools import cache, partial
from math import inf

from .._native import allows_daemon_threads, await_native_calls, now
from .._waiting import ThreadWaiter
from .bridge import end_bridges, own_bridges
from .declarer import Declarer
from .engine import Engine
from .finishes import stays_held
from .notices import Notice, log_notices
from .options import EngineOptions
from .releases import is_forked_worker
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
    if is_forked_worker():
        _await_finishes_with_worker(os.getpid())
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
        if (left := engine.stop_at - now()) < inf:  # it waits longer for a finish
            ThreadWaiter(engine.relay).wait(engine.stopped, max(left + _EXIT_TIMEOUT, 0))
        if engine.options.background_release or engine.unfreed:  # no later call can log a failure
            log_notices(engine.notices)
    end_bridges(bridges)


@cache  # once per process
def _await_finishes_with_worker(_pid: int) -> None:
    """A forked worker of multiprocessing runs its finalizers, but no exit handlers."""
    from multiprocessing.util import Finalize  # only a worker has loaded it

    Finalize(None, _await_finishes, exitpriority=0)


def _await_finishes() -> None:
    """Closes no engine, because the worker's threads might still use their locks."""
    start = now()
    for engine in [e for e in list(_engines) if e.pid == os.getpid() and e.is_running]:
        for finish in engine.unfinished():
            ThreadWaiter(engine.relay).wait(finish, max(start + engine.finish_timeout - now(), 0))
        if names := [finish.ticket.name for finish in engine.unfinished()]:
            cause = "the process ended before a node confirmed that it is free"
            engine.notices.append(Notice(logging.ERROR, stays_held(names, cause)))
            log_notices(engine.notices)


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
