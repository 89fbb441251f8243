"""What a call's arguments say about its job: the job's name, and which work is meant."""

from __future__ import annotations

import dataclasses
import functools
import hashlib
import inspect
import os
from collections.abc import Callable
from contextlib import suppress
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Literal
from uuid import UUID

from .._protocol.spec import NAME_SIZE_MAX, JobTerms, check_text
from .template import Template

Kind = Literal["tick", "catch_up", "force"]

_SCALARS = (
    type(None),
    int,
    float,
    str,
    bytes,
    Enum,
    date,
    time,
    timedelta,
    Decimal,
    UUID,
    PurePath,
)

_process_ids: dict[int, str] = {}  # by PID, because uWSGI runs no fork hooks
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_process_ids.clear)


def process_id() -> str:
    """Returns a random ID, because a restarted container has the same host name and PID."""
    return _process_ids.setdefault(os.getpid(), os.urandom(16).hex())


def is_a(value: object, class_name: str) -> bool:
    """Is `isinstance` for a class whose package must not be imported."""
    classes = value.__class__.__mro__  # unlike `type`, it sees through Celery's proxies
    return any(f"{c.__module__}.{c.__qualname__}" == class_name for c in classes)


class Work:
    """Derives the terms of each call of one function."""

    def __init__(self, terms: JobTerms, function: Callable[..., object]) -> None:
        """Raises Invalid if the job's name refers to anything but the function's parameters."""
        self._terms = terms
        self.function, self._bound = _unbind(function)
        self._signature = inspect.signature(function)
        # A decorator in between can supply arguments, so only its own signature binds the caller.
        self._outer_signature = inspect.signature(function, follow_wrapped=False)
        self.rank = 0  # among the different functions under the job's name
        self._template = Template(terms.name, function)
        self._parameters = self._template.parameters
        # The last call's objects stay alive, or the next call's could have the same addresses.
        self._objects: list[object] = []

    def declaration(self) -> JobTerms | None:
        """Returns the terms of a scheduled job whose name is known before any call."""
        if self._parameters or not self._terms.schedule:
            return None
        return self._terms._replace(name=self._name((), {}))

    def terms(self, args: tuple[object, ...], kwargs: dict[str, object], kind: Kind) -> JobTerms:
        """Raises TypeError if the function does not take the arguments."""
        try:
            self._outer_signature.bind(*args, **kwargs)
        except TypeError as error:
            hint = "" if kind == "tick" else f". For a method, pass the instance to {kind}()"
            raise TypeError(f"job {self._terms.name!r}: {error}{hint}") from None
        passed = self._bind(args, kwargs)
        terms = self._terms._replace(name=self._name(args, kwargs))
        if not terms.schedule:
            return terms
        if kind == "force":
            return terms._replace(force=True)
        objects: list[object] = []
        try:
            given = self._given(passed)
            # An instance stays the same while its methods change it.
            instance = _identify(given.pop("self"), objects) if "self" in given else ""
            text = instance + _describe(given, objects)
        except RecursionError:  # an argument contains itself
            objects = [*self._bound.values(), *args, *kwargs.values()]
            text = repr([id(value) for value in objects])
        self._objects = objects
        # A queue hands calls to any worker, so plain data is compared among all of them.
        caller = process_id() if objects else "python"
        work = _digest(f"{self.rank}/{text}")
        return terms._replace(caller=caller, work=work, catch_up=kind == "catch_up")

    def _given(self, passed: dict[str, object]) -> dict[object, object]:
        """Returns the arguments that say which work is meant, by position if they have one.

        Defaults and parameters' names belong to the code, which can differ between releases.
        """
        given = {**self._bound, **passed}
        positions: dict[object, object] = {}
        for position, (name, parameter) in enumerate(self._signature.parameters.items()):
            if name not in given or name == "self":
                continue
            if _describe(given[name], []) == _describe(parameter.default, []):
                if name not in self._bound:  # a partial's keywords look like defaults
                    del given[name]
            elif parameter.kind is not parameter.KEYWORD_ONLY:
                positions[name] = "**" if parameter.kind is parameter.VAR_KEYWORD else position
        return {positions.get(k, k): v for k, v in given.items() if k not in self._parameters}

    def _bind(self, args: tuple[object, ...], kwargs: dict[str, object]) -> dict[str, object]:
        """Returns the arguments that were passed, by name."""
        try:
            return self._signature.bind(*args, **kwargs).arguments
        except TypeError:
            return {"*": args, **kwargs}  # a decorator supplies the rest

    def _name(self, args: tuple[object, ...], kwargs: dict[str, object]) -> str:
        return check_text("a job's name", self._template.fill(args, kwargs), NAME_SIZE_MAX)


def _unbind(function: object) -> tuple[object, dict[str, object]]:
    """Returns the function within a method or a partial, and the arguments that these pass."""
    if isinstance(function, functools.partial):
        inner, bound = _unbind(function.func)
        return inner, {**bound, f"*{len(bound)}": function.args, **function.keywords}
    if inspect.ismethod(function):
        return function.__func__, {"self": function.__self__}
    return function, {}


def _describe(value: object, objects: list[object]) -> str:
    """Returns a text that is the same for equal data, and collects whatever is not plain data."""
    kind = type(value).__qualname__
    if isinstance(value, _SCALARS):
        return f"{kind}({str(value) if not isinstance(value, bytes) else value.hex()!r})"
    if isinstance(value, (list, tuple)):  # a task queue turns one into the other
        return f"[{','.join(_describe(item, objects) for item in value)}]"
    if isinstance(value, (dict, set, frozenset)):
        items = value.items() if isinstance(value, dict) else value
        return f"{{{','.join(sorted(_describe(item, objects) for item in items))}}}"
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        fields = [field.name for field in dataclasses.fields(value) if field.compare]
        return kind + _describe([getattr(value, name, None) for name in fields], objects)
    return _identify(value, objects)


def _identify(value: object, objects: list[object]) -> str:
    """Returns a text that is the same for one object in one process, and collects it."""
    kind = type(value).__qualname__
    if is_a(value, "celery.app.task.Task"):  # with bind=True; it is the same in every worker
        return "task"
    objects.append(value)
    with suppress(TypeError):
        if type(value).__hash__ is not object.__hash__:  # such as a database row's
            return f"{kind}#{hash(value)}"
    return f"{kind}@{id(value)}"


def _digest(text: str) -> str:
    """Keeps the text, which can be long or secret, from leaving the process."""
    return hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()
