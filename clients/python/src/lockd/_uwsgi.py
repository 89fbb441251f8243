"""What uWSGI needs before a process can have a background thread."""

from __future__ import annotations

import sys
from typing import Any

from .errors import Unsupported

_FORK_HOOKS = "py-call-uwsgi-fork-hooks"
_OFF = (b"false", b"off", b"no", b"0")


def require_threads() -> None:
    """Raises `Unsupported` if this process belongs to uWSGI and must not start a thread."""
    uwsgi = sys.modules.get("uwsgi")
    if uwsgi is None or not hasattr(uwsgi, "has_threads"):
        return
    # Without that option, the thread would stop between requests.
    if not uwsgi.has_threads:
        raise Unsupported("lockd renews its locks on a thread: start uWSGI with --enable-threads")
    # By default, uWSGI (2.0.21 and 2.0.31) does not reinitialize the interpreter after a fork, as
    # the documentation of PyOS_AfterFork_Child requires. Workers can then hang.
    if _will_fork(uwsgi) and not _is_on(uwsgi.opt.get(_FORK_HOOKS)):
        raise Unsupported(
            "lockd cannot start its thread before uWSGI forks the workers: "
            f"start uWSGI with --{_FORK_HOOKS} or --lazy-apps"
        )


def _will_fork(uwsgi: Any) -> bool:
    is_child = uwsgi.worker_id() or uwsgi.mule_id() or uwsgi.i_am_the_spooler()
    return not is_child and bool(uwsgi.masterpid() or uwsgi.numproc > 1)


def _is_on(option: object) -> bool:
    """Interprets a flag or a value from a configuration file. A repeated one is a list."""
    if isinstance(option, list):
        option = option[-1]
    if isinstance(option, bytes):
        return option.lower() not in _OFF
    return bool(option)
