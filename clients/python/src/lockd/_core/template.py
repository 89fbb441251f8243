"""Fills in the name of a lock or a job from a call's arguments."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Mapping
from string import Formatter

from ..errors import Invalid

_ESCAPE = "for a literal brace, write two"


class Template:
    """A format string whose fields are a function's parameters."""

    def __init__(self, name: str, function: Callable[..., object]) -> None:
        """Raises Invalid if the name refers to anything else."""
        self._name = name
        try:
            self.parameters = _parameters_in(name)
        except ValueError as error:
            raise Invalid(f"the name {name!r}: {error}: {_ESCAPE}") from None
        # Some built-in functions have no signature.
        self._signature = inspect.signature(function) if self.parameters else inspect.Signature()
        if unknown := self.parameters - self._signature.parameters.keys():
            raise Invalid(
                f"the name {name!r} has {{{min(unknown)}}}, but the function has no such "
                f"parameter: {_ESCAPE}"
            )

    def fill(self, args: tuple[object, ...], kwargs: Mapping[str, object]) -> str:
        """Raises TypeError if the name needs arguments, and the function does not take these."""
        if not self.parameters:
            return self._name.format()
        bound = self._signature.bind(*args, **kwargs)
        bound.apply_defaults()
        name = self._name.format_map(bound.arguments)
        if re.search(r" at 0x[0-9a-fA-F]+>", name):
            raise Invalid(
                f"the name {name!r} has an address, so it would differ in every process: "
                "name an attribute, as in {tenant.id}"
            )
        return name


def _parameters_in(name: str) -> set[str]:
    parameters = set()
    for _, field, format_spec, _ in Formatter().parse(name):
        if field is not None:
            parameters.add(re.split(r"[.\[]", field)[0])
            parameters |= _parameters_in(format_spec or "")
    return parameters
