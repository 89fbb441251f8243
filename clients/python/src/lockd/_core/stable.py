"""Finds the values whose text can differ between processes, so that they cannot name a lock."""

from __future__ import annotations

import re
from collections import OrderedDict, deque
from collections.abc import Iterator, Mapping, MappingView, Set
from contextlib import suppress
from types import MemberDescriptorType, ModuleType

_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+>")
_INNER_ADDRESS = re.compile(r"<[^<>]* at 0x[0-9a-fA-F]{8}")  # as in a weak reference's text
_ATOMS = (str, bytes, int, float, type(None), type, ModuleType)
_DEPTH_MAX = 4  # of objects within objects, because one database row can lead to all others


def instability(value: object, text: str) -> str | None:
    """Returns why an equal value could have another text elsewhere, with advice, or None."""
    if _ADDRESS.search(text) or (not isinstance(value, str) and _INNER_ADDRESS.search(text)):
        return "has an address, which differs in every process: name an attribute, like {tenant.id}"
    if isinstance(value, _ATOMS) or not ("{" in text or "([" in text):
        return None
    for part in _unordered(value, _DEPTH_MAX, set()):
        # An object that writes its own text decides in which order its mappings are filled.
        is_chosen = _has_own_text(value) and not isinstance(part, (set, frozenset))
        if not is_chosen and repr(part) in text:
            return (
                f"has a {type(part).__name__}, whose order can differ between processes: "
                "pass a sorted list, or name one item, like {order[id]}"
            )
    return None


def _has_own_text(value: object) -> bool:
    owners = [
        next(base for base in type(value).__mro__ if method in vars(base))
        for method in ("__str__", "__format__")
    ]
    return any(owner is not object for owner in owners)


def _unordered(value: object, depth: int, seen: set[int]) -> Iterator[object]:
    """Yields the collections within a value whose equality ignores the order of their items."""
    if isinstance(value, _ATOMS) or id(value) in seen:
        return
    seen.add(id(value))
    items: list[object] = []
    is_ordered = isinstance(value, OrderedDict)
    if isinstance(value, (Set, Mapping, MappingView)) and not is_ordered and len(value) > 1:
        yield value
    if isinstance(value, dict):
        items = [*value, *value.values()]
    elif isinstance(value, (list, tuple, deque, set, frozenset)):
        items = list(value)
    elif depth:
        items = _attributes(value)
        depth -= 1
    for item in items:
        yield from _unordered(item, depth, seen)


def _attributes(value: object) -> list[object]:
    """Calls no property, which could do anything."""
    attributes = list(getattr(value, "__dict__", {}).values())
    for base in type(value).__mro__:
        for member in vars(base).values():
            if isinstance(member, MemberDescriptorType):
                with suppress(AttributeError):  # an empty slot
                    attributes.append(member.__get__(value))
    return attributes
