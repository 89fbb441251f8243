"""Fills in the name of a lock or a job from a call's arguments."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Mapping
from string import Formatter

from .._text import quote
from ..errors import Invalid
from .stable import instability

_ESCAPE = "for a literal brace, write two"
_FORMATTER = Formatter()


class Template:
    """A format string whose fields are a function's parameters."""

    def __init__(self, name: str, function: Callable[..., object]) -> None:
        """Raises Invalid if the name refers to anything else."""
        self._name = name
        try:
            self.parameters = _parameters_in(name)
        except ValueError as error:
            raise Invalid(f"the name {quote(name)}: {error}: {_ESCAPE}") from None
        # Some built-in functions have no signature.
        self._signature = inspect.signature(function) if self.parameters else inspect.Signature()
        if unknown := self.parameters - self._signature.parameters.keys():
            raise Invalid(
                f"the name {quote(name)} has {{{min(unknown)}}}, but the function has no such "
                f"parameter: {_ESCAPE}"
            )

    def fill(self, args: tuple[object, ...], kwargs: Mapping[str, object]) -> str:
        """Raises TypeError if the name needs arguments, and the function does not take these.

        Raises Invalid if an argument could have another text in another process.
        """
        if not self.parameters:
            return self._name.format()
        bound = self._signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return self._format(self._name, bound.arguments)

    def _format(self, template: str, arguments: Mapping[str, object]) -> str:
        """Is `str.format_map`, with a check of each field."""
        pieces = []
        for literal, field, format_spec, conversion in _FORMATTER.parse(template):
            pieces.append(literal)
            if field is None:
                continue
            value, _ = _FORMATTER.get_field(field, (), arguments)
            converted = _FORMATTER.convert_field(value, conversion)
            text = format(converted, self._format(format_spec, arguments) if format_spec else "")
            whole = converted if conversion else text  # a precision can cut an address short
            # fault:python-unstable-name instability(value, whole) -> None
            if problem := instability(value, whole):
                raise Invalid(
                    f"the name {quote(self._name)}: {{{field}}} is {whole!r:.100}, and {problem}"
                )
            pieces.append(text)
        return "".join(pieces)


def _parameters_in(name: str) -> set[str]:
    parameters = set()
    for _, field, format_spec, _ in Formatter().parse(name):
        if field is not None:
            parameters.add(re.split(r"[.\[]", field)[0])
            parameters |= _parameters_in(format_spec or "")
    return parameters
