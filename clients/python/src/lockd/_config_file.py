"""The parser of the file that docs/reference/client-configuration.md specifies."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from .errors import Invalid

FILE_KEYS = ("ca", "cert", "key", "token-file")
KEYS = ("endpoints", *FILE_KEYS, "backend")

_NODE_KEY = re.compile(r"""([^#]*[{,])? *["']?(node-id|data-dir|listen)["']? *:""")
_CLIENT_KEY = re.compile(r"""([^#]*[{,])? *["']?(endpoints|backend)["']? *:""")
_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029\ufeff]")
_IGNORED = re.compile(r" *(#.*)?")
_START = re.compile(r"---( +#.*)? *")
_PAIR = re.compile(r"([a-z-]+):( .*)?")
_ITEM = re.compile(r"( *)-( .*)?")
_QUOTED = re.compile(r"""'[^']+'|"[^"\\]+\"""")
_QUOTED_VALUE = re.compile(rf" *({_QUOTED.pattern})( +#.*)? *")
_NOT_PLAIN = re.compile(r"""^[-?:,\[\]{}#&*!|>'"%@`]|: |:$|^(~|null|Null|NULL|)$""")
_SECRET = re.compile(r"-----BEGIN|^lockd_[A-Z2-7]{26,}$")
_ENDPOINT = re.compile(r"([\w.-]+|\[[\w.:%-]+\]):(\d{1,5})", re.ASCII)

_BAD_ENDPOINTS = "endpoints must be a list of HOST:PORT, such as [10.0.0.1:7600, 10.0.0.2:7600]"


class NodeFile(Invalid):
    """The file configures `lockd serve`."""


class _LineError(Exception):
    """What is wrong with a line. It never quotes a value, which might be a secret."""


@dataclass
class Settings:
    """What one source configures. `files` has the file names, by their keys."""

    endpoints: list[str] = field(default_factory=list)
    files: dict[str, str] = field(default_factory=dict)
    backend: str = ""


def is_endpoint(text: str) -> bool:
    match = _ENDPOINT.fullmatch(text)
    return match is not None and 1 <= int(match[2]) <= 65535


def parse(name: str, content: bytes) -> Settings:
    """Returns a file's settings, with file names as written. Raises Invalid or NodeFile."""
    try:
        lines = re.split(r"\r?\n", content.decode("utf-8-sig"))
    except UnicodeDecodeError:
        raise Invalid(f"{name}: the file must be in UTF-8") from None
    if any(map(_NODE_KEY.match, lines)) and not any(map(_CLIENT_KEY.match, lines)):
        raise NodeFile(f"{name}: this is a node's configuration, not a client's")
    for number, line in enumerate(lines, 1):
        if _CONTROL.search(line):
            raise Invalid(f"{name}:{number}: tabs and control characters are not allowed")

    parser = _Parser()
    try:
        for line in lines:
            parser.read(line)
        parser.end_list()
    except _LineError as error:
        raise Invalid(f"{name}:{parser.number}: {error}") from None
    if "backend" in parser.keys and parser.keys & {"endpoints", "ca", "cert", "key"}:
        raise Invalid(f"{name}: backend cannot be used with endpoints, ca, cert or key")
    return parser.settings


class _Parser:
    def __init__(self) -> None:
        self.settings = Settings()
        self.keys: set[str] = set()
        self.number = 0  # of the current line, or of the line that an error is about
        self._started = False
        self._list_line = 0  # where the current block list began
        self._indentation: str | None = None  # of its items

    def read(self, line: str) -> None:
        self.number += 1
        if _IGNORED.fullmatch(line):
            return
        is_first = not self._started
        self._started = True
        if is_first and _START.fullmatch(line):
            return
        item = _ITEM.fullmatch(line)
        if item and self._list_line and self._indentation in (None, item[1]):
            self._indentation = item[1]
            self._add_endpoint(_scalar(_value(item[2])))
            return
        self.end_list()
        pair = _PAIR.fullmatch(line)
        if not pair:
            raise _LineError("expected KEY: VALUE")
        self._set(pair[1], _value(pair[2]))

    def end_list(self) -> None:
        if self._list_line and not self.settings.endpoints:
            self.number = self._list_line
            raise _LineError(_BAD_ENDPOINTS)
        self._list_line = 0

    def _set(self, key: str, value: str) -> None:
        if key not in KEYS:
            raise _LineError(f"unknown key: the keys are {', '.join(KEYS)}")
        if key in self.keys:
            raise _LineError(f"{key} is set twice")
        self.keys.add(key)
        if key == "endpoints":
            self._set_endpoints(value)
        elif key == "backend":
            self.settings.backend = _scalar(value)
            if "://" not in self.settings.backend:
                raise _LineError("backend must be a URL, such as local:///run/locks")
        elif _SECRET.search(_scalar(value)):
            raise _LineError(f"{key} must be the name of a file, not its content")
        else:
            self.settings.files[key] = _scalar(value)

    def _set_endpoints(self, value: str) -> None:
        if not value:
            self._list_line = self.number
        elif value.startswith("[") and value.endswith("]"):
            for item in value[1:-1].split(","):
                self._add_endpoint(_scalar(item.strip(" ")))
        else:
            for item in _scalar(value).split(","):
                self._add_endpoint(item.strip(" "))

    def _add_endpoint(self, endpoint: str) -> None:
        if not is_endpoint(endpoint):
            raise _LineError(_BAD_ENDPOINTS)
        self.settings.endpoints.append(endpoint)


def _value(rest: str | None) -> str:
    """Returns the rest of a line without its comment and its spaces."""
    if rest is None:
        return ""
    if quoted := _QUOTED_VALUE.fullmatch(rest):
        return quoted[1]
    return rest.partition(" #")[0].strip(" ")


def _scalar(value: str) -> str:
    if _QUOTED.fullmatch(value):
        return value[1:-1]
    if _NOT_PLAIN.search(value):
        raise _LineError("expected a plain value, or one in quotes without escapes")
    return value
