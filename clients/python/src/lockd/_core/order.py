"""The order in which a manager takes its locks, and which of them it can try together."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar

from .._protocol.requests import WITHIN_MAX
from ..errors import Invalid
from .lock import Handle
from .reentrant import ReentrantHandle

L = TypeVar("L")


def to_list(names: Iterable[str]) -> list[str]:
    listed = list(names)
    if isinstance(names, str) or not all(isinstance(name, str) for name in listed):
        raise Invalid("pass a list of names; register_lock gives a lock its name")
    if len(set(listed)) < len(listed):
        raise Invalid(f"list each name once: {listed}")
    return listed


def in_order(locks: dict[str, L]) -> dict[str, L]:
    """Sorts by the names in the cluster, because managers can register a lock under any name."""
    if not 0 < len(locks) <= WITHIN_MAX:
        raise Invalid(f"acquire_all and hold take 1 to {WITHIN_MAX} names")
    listed_as: dict[object, str] = {}
    ranks = []
    for name, lock in locks.items():
        keys = []
        if isinstance(lock, Handle):
            cluster = tuple(sorted(lock._client._options.dialer.endpoints))
            for part in lock._spec.parts:
                keys.append((part.name, cluster))
            keys.sort()
        for key in id(lock), *keys:
            if listed_as.setdefault(key, name) != name:
                raise Invalid(f"{listed_as[key]!r} and {name!r} are the same lock: list only one")
        ranks.append((not keys, keys, name))
    return {name: locks[name] for _, _, name in sorted(ranks)}


def worth_trying(locks: Iterable[object], wait: float) -> list[Handle[Any]]:
    """Returns the locks before the first that must not be tried ahead of its turn."""
    handles: list[Handle[Any]] = []
    for lock in locks:
        if not isinstance(lock, Handle) or isinstance(lock, ReentrantHandle):
            break
        # Others would see a leader or skip a run, or the lock has its own timeout.
        if lock._spec.terms.candidate or lock._spec.leaves_trace or lock._timeout < wait:
            break
        if handles and lock._client is not handles[0]._client:  # one can have an outage alone
            break
        handles.append(lock)
    return handles
