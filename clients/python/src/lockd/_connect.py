"""Finds the nodes and credentials by the same rules as the lockd command, and connects to a node."""
from __future__ import annotations

import contextlib
import encodings.idna  # noqa: F401 (getaddrinfo imports it on first use, and a fork during that would hang the child)
import http.client
import json
import logging
import os
import re
import socket
import ssl
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .errors import Error, Forbidden, Invalid, Unavailable, Unsupported, error_for

_IDENTITY = ("cert", "key", "token-file")
_KEYS = ("endpoints", "backend", "ca", *_IDENTITY)
_SURVEY_SECONDS = 0.5  # how long a new client waits for its other endpoints to name their cluster


@dataclass(frozen=True)
class Connection:
    """An upgraded, non-blocking socket, and the ID of its node's cluster, or "" if the node has none yet."""
    sock: socket.socket
    cluster: str


def configure(given: dict[str, Any], path: object) -> dict[str, Any]:
    """Completes the arguments from LOCKD_* variables, and then from a configuration file."""
    settings: dict[str, Any] = {}
    for source in given, {key: os.getenv("LOCKD_" + key.upper().replace("-", "_")) for key in _KEYS}, None:
        taken = _IDENTITY if settings.keys() & _IDENTITY else ()  # or a token would override a certificate
        if source is None and taken and {"endpoints", "ca"} <= settings.keys():
            break  # the file could add nothing, and might be private to another user
        found = {key: value for key, value in (source or _read(path)).items() if value and key not in taken}
        if "backend" in found and "endpoints" not in settings:  # two services would not exclude each other
            raise Unsupported("a backend URL is configured, but this client needs a cluster: give it endpoints")
        settings = {**found, **settings}
    nodes = settings.get("endpoints", "127.0.0.1:7600")
    nodes = settings["endpoints"] = [str(n).strip() for n in (nodes.split(",") if isinstance(nodes, str) else nodes)]
    if not all(re.fullmatch(r"(\[[\w:.%]+\]|[\w.-]+):\d{1,5}", node, re.ASCII) for node in nodes):
        raise Invalid("endpoints must be a list of HOST:PORT, such as 10.0.0.1:7600")
    for key in settings.keys() & ("ca", *_IDENTITY):
        settings[key] = os.path.abspath(settings[key])
        if not os.path.isfile(settings[key]):  # do not quote it: it might be a pasted secret
            raise Invalid(f"{key} must be the name of an existing file")
    return settings


def _read(path: object) -> dict[str, str]:
    home = os.getenv("XDG_CONFIG_HOME") or os.path.expanduser("~/.config")
    usual = filter(os.path.exists, [f"{home}/lockd/client.yaml", "/etc/lockd/client.yaml"])
    for name in filter(None, [str(path or ""), os.getenv("LOCKD_CONFIG", ""), *usual]):
        text = (file := Path(name, "client.yaml" if os.path.isdir(name) else "")).read_text("utf-8-sig")
        if path or not re.search(r"(?m)^(node-id|data-dir|listen):", text):  # `lockd serve` reads LOCKD_CONFIG too
            return _parse(str(file), text)
    return {}


def _parse(name: str, text: str) -> dict[str, str]:
    """Parses the flat YAML of a client configuration. Errors never quote a value."""
    values, key = dict[str, str](), ""
    for number, line in enumerate(text.splitlines(), 1):
        line = re.sub(r"(^|\s)#.*", "", line).rstrip()
        pair = re.fullmatch(r"""([a-z-]+):\s+(?:"([^"\\]+)"|'([^']+)'|([^"'&*!|>{\s].*))|(endpoints):""", line)
        if pair and (pair[1] or pair[5]) in _KEYS - values.keys():
            key = pair[1] or pair[5]
            values[key] = pair[2] or pair[3] or pair[4] or " "
        elif key == "endpoints" and line[:1] in (" ", "-", "]"):
            values[key] += re.sub(r"^\s*(-\s)?", " ", line)
        elif line not in ("", "---"):
            raise Invalid(f"{name}:{number}: expected `KEY: VALUE`, with each of {', '.join(_KEYS)} at most once")
    nodes = re.findall(r"""[^\s,'"]+""", re.sub(r"^\s*\[(.*)\]$", r"\1", values.get("endpoints", "")))
    return {key: ",".join(nodes) or " " if key == "endpoints" else os.path.join(os.path.dirname(name), value)
            for key, value in values.items()}


def dial(endpoint: str, settings: dict[str, Any], timeout: float) -> Connection | Error:
    """Returns a connection, or why there is none. Only Unavailable is temporary."""
    host, port, tls, authorization = endpoint.rsplit(":", 1)[0].strip("[]"), int(endpoint.split(":")[-1]), None, ""
    try:  # for each connection, so that the files can be rotated
        if settings.keys() & ("ca", "cert", "key"):
            tls = ssl.create_default_context(cafile=settings.get("ca"))
            if "cert" in settings:
                tls.load_cert_chain(settings["cert"], settings.get("key"), password="")  # never prompt
        if "token-file" in settings:
            [token] = Path(settings["token-file"]).read_text("ascii").split()
            authorization = f"Authorization: Bearer {token}\r\n"
    except (OSError, ValueError) as error:
        return Invalid(f"cannot load the certificates, or a file with one token: {error}")
    try:
        with contextlib.ExitStack() as on_failure:
            sock = on_failure.enter_context(socket.create_connection((host, port), timeout))
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                sock = on_failure.enter_context(tls.wrap_socket(sock, server_hostname=host))
            elif authorization and not re.match(r"127\.|::1$", sock.getpeername()[0]):
                return Invalid("refusing to send the token over an unencrypted connection: use TLS")
            sock.sendall(f"GET /v1/stream HTTP/1.1\r\nHost: {endpoint}\r\n{authorization}"
                         "Connection: Upgrade\r\nUpgrade: lockd\r\n\r\n".encode())
            with http.client.HTTPResponse(sock) as response:  # it cannot read ahead: the client speaks next
                response.begin()
                status, body = response.status, response.read(4096).decode(errors="replace").strip()
            if status == 404:
                return Unsupported("not a lockd node, or one that is too old for this client: upgrade it")
            if status in (401, 403) and body.startswith("{"):
                return error_for(json.loads(body)["code"], json.loads(body)["error"])
            if status != 101:
                return Unavailable(f"HTTP {status}: {body[:300]}")
            sock.setblocking(False)
            on_failure.pop_all()
            return Connection(sock, response.getheader("Lockd-Cluster", ""))
    except ssl.SSLCertVerificationError as error:
        return Forbidden(f"its certificate is not trusted: {error.verify_message}")
    except Exception as error:  # whatever the peer is, the engine must hear of it
        return Unavailable(f"{error}: is lockd running there?")


def choose_cluster(reached: str, cluster: str, settings: dict[str, Any]) -> str:
    """Returns the cluster of the lowest endpoint that responds, given that the endpoint `reached` is in `cluster`.
    If the endpoints name several clusters, all clients then choose the same one, in whatever order they list them."""
    responses = {reached: cluster}

    def ask(endpoint: str) -> None:
        result = dial(endpoint, settings, _SURVEY_SECONDS)
        if isinstance(result, Connection):
            result.sock.close()
            responses[endpoint] = result.cluster

    deadline = time.monotonic() + _SURVEY_SECONDS
    threads = [threading.Thread(target=ask, args=(endpoint,), name="lockd", daemon=True)
               for endpoint in set(settings["endpoints"]) - {reached}]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(deadline - time.monotonic())
    clusters = {endpoint: named for endpoint, named in sorted(responses.copy().items()) if named}
    if len(set(clusters.values())) > 1:
        logging.getLogger("lockd").error("the endpoints belong to different clusters, which would grant the same "
                                         "locks: %s. Using only the first; remove the others", clusters)
    return next(iter(clusters.values()), "")
