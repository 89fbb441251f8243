"""The reader of the file that docs/reference/client-configuration.md describes."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from typing import Any

from .errors import Invalid

FILE_KEYS = ("ca", "cert", "key", "auth-token-file")
KEYS = ("endpoints", "endpoints-only", *FILE_KEYS, "backend")
NEEDS_FILES = (
    'this client needs certificate files: issue them with "lockd cert client --fleet-key-file FILE '
    '--name NAME --out DIR", and set LOCKD_CA, LOCKD_CERT and LOCKD_KEY'
)

_NODE_KEY = re.compile(r"""(?m)^([^#\n]*[{,])? *["']?(node-id|data-dir|listen)["']? *:""")
_CLIENT_KEY = re.compile(r"""(?m)^([^#\n]*[{,])? *["']?(endpoints|backend)["']? *:""")
_SECRET = re.compile(r"^lockd_[A-Z2-7]{26,}$|-----BEGIN|\n")
_QUOTABLE_KEY = re.compile(r"[\w-]{1,20}", re.ASCII)  # too short to be a pasted secret
_ENDPOINT = re.compile(r"([\w.-]+|\[[\w.:%-]+\]):(\d{1,5})", re.ASCII)

_BAD_SYNTAX = 'the file must be one JSON object in UTF-8, such as {"endpoints": ["10.0.0.1:7600"]}'
_BAD_ENDPOINTS = 'endpoints must be a list of HOST:PORT, such as ["10.0.0.1:7600", "[::1]:7600"]'


class NodeFile(Invalid):
    """The file configures `lockd serve`."""


@dataclass
class Settings:
    """What one source configures. `files` has the file names, by their keys."""

    endpoints: list[str] = field(default_factory=list)
    files: dict[str, str] = field(default_factory=dict)
    backend: str = ""
    endpoints_only: bool | None = None
    is_default: bool = False  # no source has named an endpoint


def is_endpoint(text: object) -> bool:
    match = _ENDPOINT.fullmatch(text) if isinstance(text, str) else None
    return match is not None and 1 <= int(match[2]) <= 65535


def parse(name: str, content: bytes) -> Settings:
    """Returns a file's settings, with file names as written.

    Raises Invalid or NodeFile, which never quote a value, because it might be a secret.
    """
    values = _decode(name, content)
    for key in sorted(values):
        if problem := _check(key, values[key]):
            raise Invalid(f"{name}: {problem}")
    if "backend" in values and values.keys() & {"endpoints", "ca", "cert", "key"}:
        raise Invalid(f"{name}: backend cannot be used with endpoints, ca, cert or key")
    if "endpoints-only" in values and "endpoints" not in values:
        raise Invalid(f"{name}: endpoints-only needs endpoints in the same file")
    files = {key: values[key] for key in FILE_KEYS if key in values}
    endpoints = values.get("endpoints", [])
    return Settings(endpoints, files, values.get("backend", ""), values.get("endpoints-only"))


def _decode(name: str, content: bytes) -> dict[str, Any]:
    text = content.decode("utf-8-sig", errors="replace")
    if _NODE_KEY.search(text) and not _CLIENT_KEY.search(text):
        raise NodeFile(f"{name}: this is a node's configuration, not a client's")
    if not text.strip(" \t\r\n"):  # such as /dev/null
        return {}
    try:
        # int rejects NaN and Infinity, which are not JSON.
        values = json.loads(content.decode("utf-8-sig"), parse_constant=int)
    except json.JSONDecodeError as error:
        raise Invalid(f"{name}: {_BAD_SYNTAX}: see line {error.lineno}") from None
    except ValueError:
        raise Invalid(f"{name}: {_BAD_SYNTAX}") from None
    if not isinstance(values, dict):
        raise Invalid(f"{name}: {_BAD_SYNTAX}")
    return values


def _check(key: str, value: object) -> str | None:
    """Returns what is wrong with a setting."""
    text = value if isinstance(value, str) else ""
    if key == "endpoints":
        is_valid = isinstance(value, list) and value and all(map(is_endpoint, value))
        return None if is_valid else _BAD_ENDPOINTS
    if key == "endpoints-only":
        return None if isinstance(value, bool) else "endpoints-only must be true or false"
    if key == "backend":
        return None if "://" in text else "backend must be a URL, such as local:///run/locks"
    if key in FILE_KEYS:
        return None if text and not _SECRET.search(text) else f"{key} must be the name of a file"
    quoted = f' "{key}"' if _QUOTABLE_KEY.fullmatch(key) else ""
    if key.startswith("fleet-key"):
        return f"unknown key{quoted}: instead of a fleet key, {NEEDS_FILES}"
    return f"unknown key{quoted}: the keys are {', '.join(KEYS)}"
