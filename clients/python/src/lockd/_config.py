"""Finds the nodes and credentials, as docs/reference/client-configuration.md describes."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Union

from ._config_file import FILE_KEYS, NEEDS_FILES, NodeFile, Settings, is_endpoint, parse
from ._files import read_text
from .errors import Invalid, Unsupported

FileName = Union[str, "os.PathLike[str]"]

_DEFAULT_ENDPOINT = "127.0.0.1:7600"
_CLUSTER_SCHEMES = ("http", "https", "ws", "wss")  # wrong too, but meant for a node
_BACKEND_SCHEMES = ("local", "redis", "rediss", "etcd", "etcds")
_NODES_URL = re.compile(r"lockd://([^/?@]+)/?")
_FILE_NAME = "client.json"
_SYSTEM_DIRECTORY = "/etc/lockd"
_IDENTITY_KEYS = {"cert", "key", "auth-token-file"}
_TRUE = ("1", "t", "T", "true", "True", "TRUE")  # as for the flags of `lockd`
_FALSE = ("0", "f", "F", "false", "False", "FALSE")
_FLEET_KEY_VARIABLES = ("LOCKD_FLEET_KEY", "LOCKD_FLEET_KEY_FILE")
_CHAIN_WORD = re.compile(r"[0-9]{1,20}:[0-9]{1,20}:[0-9a-fA-F]{1,16}")


def resolve(
    endpoints: str | Sequence[str] | None,
    files: dict[str, FileName | None],
    config: FileName | None,
    endpoints_only: bool | None,
) -> Settings:
    """Completes a client's arguments from the variables, and then from a file."""
    settings = _from_variables()
    if endpoints is not None:
        given = endpoints if isinstance(endpoints, str) else ",".join(map(str, endpoints))
        settings.backend = given if _is_backend_url(given) else ""
        settings.endpoints = [] if settings.backend else _split(endpoints)
    for key, name in files.items():
        if name:
            settings.files[key] = os.fspath(name)
    settings.endpoints_only = _endpoints_only(endpoints_only)

    has_identity = bool(settings.files.keys() & _IDENTITY_KEYS)
    is_complete = bool(settings.endpoints) and "ca" in settings.files and has_identity
    if not settings.backend and not is_complete:
        _complete(settings, _find_file(config))

    if settings.backend and settings.endpoints:
        raise Invalid("LOCKD_BACKEND and LOCKD_ENDPOINTS are both set: unset one")
    if nodes := _NODES_URL.fullmatch(settings.backend):
        settings.endpoints = _split(nodes[1])
        settings.backend = ""
    if settings.backend:
        _check_backend(settings, has_options=any(files.values()) or endpoints_only is not None)
        return Settings(backend=settings.backend)
    if not settings.endpoints:
        settings.endpoints = [_DEFAULT_ENDPOINT]
        settings.is_default = True
    _check_endpoints(settings.endpoints)
    if any(map(os.getenv, _FLEET_KEY_VARIABLES)) and not settings.files.keys() & {"ca", "cert"}:
        raise Invalid(f"the environment has a fleet key, but {NEEDS_FILES}")
    if "key" in settings.files and "cert" not in settings.files:
        raise Invalid("key needs cert, the certificate that it belongs to")
    for key, name in settings.files.items():
        if not os.path.isfile(name):
            raise Invalid(f"{key} must be the name of an existing file")  # it might be a secret
        settings.files[key] = os.path.abspath(name)
    return settings


def inherited_chain() -> tuple[str, ...]:
    """Returns the grants of the enclosing `lockd run` commands, without any malformed ones."""
    return tuple(filter(_CHAIN_WORD.fullmatch, os.getenv("LOCKD_WITHIN", "").split()))


def _is_backend_url(endpoint: str) -> bool:
    scheme, separator, _ = endpoint.partition("://")
    return bool(separator) and scheme not in _CLUSTER_SCHEMES


def _check_endpoints(endpoints: list[str]) -> None:
    """Its error omits the endpoint, which might be a misplaced secret."""
    for position, endpoint in enumerate(endpoints, 1):
        if not is_endpoint(endpoint):
            raise Invalid(
                f"endpoint {position} of {len(endpoints)} is not HOST:PORT: "
                "endpoints must be a list such as 10.0.0.1:7600,10.0.0.2:7600"
            )


def _check_backend(settings: Settings, *, has_options: bool) -> None:
    """Its errors omit the URL, which can have a password."""
    scheme = settings.backend.partition("://")[0]
    if scheme == "mem":
        raise Unsupported(
            "mem:// would exclude no other client: use local://, or FakeCluster in a test"
        )
    if scheme not in _BACKEND_SCHEMES:
        raise Unsupported(
            "a backend's URL must begin with local://, redis://, rediss://, etcd:// or etcds://. "
            "For a cluster, give HOST:PORT, or a lockd:// URL without parameters"
        )
    if has_options:
        raise Invalid(
            "ca, cert, key, auth_token_file and endpoints_only apply only to a cluster: "
            "put a backend's credentials in its URL"
        )


def _from_variables() -> Settings:
    settings = Settings(backend=os.getenv("LOCKD_BACKEND", ""))
    if endpoints := os.getenv("LOCKD_ENDPOINTS"):
        settings.endpoints = _split(endpoints)
    for key in FILE_KEYS:
        if name := os.getenv("LOCKD_" + key.upper().replace("-", "_")):
            settings.files[key] = name
    return settings


def _endpoints_only(argument: object) -> bool | None:
    if isinstance(argument, bool):
        return argument
    if argument is not None:
        raise Invalid("endpoints_only must be True, False or None")
    text = os.getenv("LOCKD_ENDPOINTS_ONLY")
    if text and text.strip() not in _TRUE + _FALSE:
        raise Invalid("LOCKD_ENDPOINTS_ONLY must be true or false")
    return text.strip() in _TRUE if text else None


def _split(endpoints: str | Sequence[str]) -> list[str]:
    if isinstance(endpoints, str):
        endpoints = endpoints.split(",")
    if not endpoints:
        raise Invalid("endpoints must not be empty: pass None to use the configuration")
    return [str(endpoint).strip() for endpoint in endpoints]


def _complete(settings: Settings, file: Settings) -> None:
    if not settings.endpoints:
        settings.endpoints = file.endpoints
        settings.backend = file.backend
        if settings.endpoints_only is None:
            settings.endpoints_only = file.endpoints_only
    # Identities are never mixed: the file's auth token would override the given certificate.
    has_identity = bool(settings.files.keys() & _IDENTITY_KEYS)
    for key, name in file.files.items():
        if key == "ca" or not has_identity:
            settings.files.setdefault(key, name)


def _find_file(config: FileName | None) -> Settings:
    if config:
        return _read(config)
    if variable := os.getenv("LOCKD_CONFIG"):
        try:
            return _read(variable)
        except NodeFile:
            pass  # `lockd serve` uses the same variable
    home = os.getenv("XDG_CONFIG_HOME", "")
    if not os.path.isabs(home):
        home = os.path.expanduser("~/.config")
    for directory in os.path.join(home, "lockd"), _SYSTEM_DIRECTORY:
        if os.path.exists(os.path.join(directory, _FILE_NAME)):
            return _read(directory)
    return Settings()


def _read(name: FileName) -> Settings:
    path = Path(os.path.abspath(name))
    if os.path.isdir(path):
        path /= _FILE_NAME
    try:
        content = read_text(path)
    except OSError as error:
        raise Invalid(f"cannot read the client configuration: {error}") from error
    settings = parse(str(path), content)
    for key, file in settings.files.items():
        settings.files[key] = str(path.parent / file)
    return settings
