"""A client's configuration, and the specs of the locks that it creates."""

from __future__ import annotations

import os
import socket
import sys
from collections.abc import Callable, Iterable, Sequence
from math import inf
from operator import index
from typing import Any, NoReturn, TypeVar

from .._config import FileName, inherited_chain, resolve
from .._protocol.bridge import BridgeDialer
from .._protocol.dialer import Dialer, NetworkDialer
from .._protocol.engine import Engine
from .._protocol.lease import MARGIN_MIN
from .._protocol.options import EngineOptions, SessionOptions
from .._protocol.process import ProcessEngine
from .._protocol.spec import PERMITS_MAX, YEAR, Part, Spec, Terms, check_text, to_milliseconds
from .._records import Report
from ..errors import Invalid
from .calls import refuse_pickling
from .functions import Functions
from .lock import Handle

Self = TypeVar("Self", bound="BaseClient")
Hook = Callable[[Report], object]

_TTL_MIN = 0.5
_TTL_MAX = 86400
_LABEL_SIZE_MAX = 128
_NOTE_SIZE_MAX = 1024  # the node truncates it further
_NO_TERMS = Terms()

open_fakes: list[Callable[[BaseClient], BaseClient]] = []
"""For each open FakeCluster, oldest first, a function that returns a client's stand-in."""


class BaseClient:
    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        ttl: float = 10,
        timeout: float = 10,
        label: str | None = None,
        cluster: str | None = None,
        endpoints_only: bool | None = None,
        ca: FileName | None = None,
        cert: FileName | None = None,
        key: FileName | None = None,
        auth_token_file: FileName | None = None,
        config: FileName | None = None,
        on_report: Hook | None = None,
        background_release: bool = False,
    ) -> None:
        """Creates a client, which connects on first use.

        Arguments override the `LOCKD_*` variables, which override the configuration file.
        Under `lockd run`, all acquires are nested in the locks that `LOCKD_WITHIN` lists now.

        Args:
            endpoints: The nodes, each as HOST:PORT. The default is 127.0.0.1:7600. Or, as an
                experiment, a backend's URL: local://, redis:// or etcd://. The client then runs the
                `lockd` in PATH as its child, and calls raise Unsupported if there is none.
            ttl: The seconds for which locks outlive a crashed process, from 0.5 to a day.
            timeout: The seconds to wait for the response to a try, or to any call other than an
                acquire. An acquire waits through outages for as long as its own timeout allows.
            label: The client's name in listings. The default is host/pid/program.
            cluster: The ID of the only cluster that may serve this client.
            endpoints_only: Whether to dial only the endpoints, as behind a proxy or a tunnel.
                Otherwise the client dials the cluster's other members when no endpoint serves.
            ca: The PEM file with the cluster's CA. It enables TLS.
            cert: The PEM file with the client's certificate.
            key: The PEM file with the certificate's key.
            auth_token_file: The file with the auth token. It needs TLS, except on loopback.
            config: The configuration file, or its directory.
            on_report: A function that each acquire's caller runs just before it returns or
                raises. Its exceptions are logged, and do not affect the acquire.
            background_release: Whether releasing a valid grant returns without waiting for the
                cluster. A forced release that the client has not yet learned of is then logged
                instead of raised, and another client's try can fail just after the release. This
                client's own tries and reads wait for it. Jobs, elections and forked
                `multiprocessing` workers are unaffected.

        Raises:
            Invalid: An argument or the configuration is wrong.
            Unsupported: The URL is of another backend, such as mem://.
        """
        files = {"ca": ca, "cert": cert, "key": key, "auth-token-file": auth_token_file}
        settings = resolve(endpoints, files, config, endpoints_only)
        if settings.backend and cluster:
            raise Invalid("cluster does not apply to a backend's URL")
        dialer = BridgeDialer(settings.backend) if settings.backend else NetworkDialer(settings)
        self._configure(dialer, ttl, timeout, label, cluster, on_report, background_release)

    def __repr__(self) -> str:
        return f"<Client {','.join(self._engine.options.dialer.endpoints)}>"

    def __reduce__(self) -> NoReturn:
        refuse_pickling(self)

    @classmethod
    def _with_dialer(
        cls: type[Self],
        dialer: Dialer,
        ttl: float,
        on_report: Hook | None,
        background_release: bool,
        label: str | None = None,
    ) -> Self:
        """Creates a client that reads no configuration."""
        client = cls.__new__(cls)
        client._configure(dialer, ttl, YEAR, label, None, on_report, background_release)
        return client

    def _configure(
        self,
        dialer: Dialer,
        ttl: float,
        timeout: float,
        label: str | None,
        cluster: str | None,
        on_report: Hook | None,
        background_release: bool,
    ) -> None:
        if not _TTL_MIN <= ttl <= _TTL_MAX:
            raise Invalid(f"ttl must be {_TTL_MIN} seconds to a day")
        if not 0 < timeout <= YEAR:
            raise Invalid("timeout must be positive, and at most a year")
        if label:
            check_text("label", label, _LABEL_SIZE_MAX)
        session = SessionOptions(float(ttl), lambda: label or _default_label())
        chain = () if dialer.is_fake else inherited_chain()
        options = EngineOptions(dialer, session, float(timeout), bool(background_release), chain)
        self._own_engine = ProcessEngine(options, str(cluster or ""))
        self._own_functions = Functions()
        self._options = options
        self._on_report = on_report

    def _acting(self) -> BaseClient:
        """Returns the client whose session to use. Decorators bind this one before a test runs."""
        if (newest := open_fakes[-1:]) and not self._options.dialer.is_fake:
            return newest[0](self)
        return self

    @property
    def _process_engine(self) -> ProcessEngine:
        return self._acting()._own_engine

    @property
    def _functions(self) -> Functions:
        return self._acting()._own_functions

    @property
    def _engine(self) -> Engine:
        return (self._process_engine if open_fakes else self._own_engine).get()

    def _terms(
        self, max_hold: float | None, min_hold: float | None, who: str | None, why: str | None
    ) -> Terms:
        if max_hold is None and not (min_hold or who or why):
            return _NO_TERMS
        max_hold_ms = 0
        if max_hold is not None:
            max_hold_ms = to_milliseconds("max_hold", max_hold, above=MARGIN_MIN)
        min_hold_ms = to_milliseconds("min_hold", min_hold) if min_hold else 0
        if 0 < max_hold_ms < min_hold_ms:
            raise Invalid("min_hold must not exceed max_hold")
        return Terms(
            max_hold_ms,
            min_hold_ms,
            who=check_text("who", who, _NOTE_SIZE_MAX) if who else "",
            why=check_text("why", why, _NOTE_SIZE_MAX) if why else "",
        )

    def _semaphore_spec(self, name: str, limit: int, permits: int, terms: Terms) -> Spec:
        if not 0 < index(limit) <= PERMITS_MAX:
            raise Invalid(f"limit must be 1 to {PERMITS_MAX}: for more, count in larger units")
        if not 0 < index(permits) <= index(limit):
            raise Invalid(f"permits must be at least 1, and at most the limit of {limit}")
        return Spec([Part(name, "permits", index(permits), index(limit))], terms)

    def _election_spec(self, name: str, candidate: str) -> Spec:
        terms = Terms(candidate=check_text("candidate", candidate, _LABEL_SIZE_MAX))
        return Spec([Part(name)], terms)

    def _combined_spec(self, locks: Iterable[str | Handle[Any]], terms: Terms) -> Spec:
        if isinstance(locks, str):
            raise Invalid("pass a list of names, not one string")
        parts: list[Part] = []
        for lock in locks:
            if isinstance(lock, str):
                parts.append(Part(lock))
            elif not isinstance(lock, Handle):
                raise TypeError("expected a name, a lock, or a ReadWriteLock's `read` or `write`")
            elif lock._client is not self:
                raise Invalid(f"{lock.name!r} belongs to another client")
            elif lock._spec.terms not in (_NO_TERMS, terms):
                raise Invalid(
                    f"{lock.name!r} is an election or has its own options, but locks that are "
                    "acquired together share one max_hold, min_hold, who and why"
                )
            elif lock._timeout < inf:
                raise Invalid(
                    f"{lock.name!r} has its own timeout, but locks that are acquired together "
                    "share one: write client.all(locks)(timeout=...)"
                )
            else:
                lock._require_combinable()
                parts += lock._spec.parts
        return Spec(parts, terms)


def _default_label() -> str:
    """Is called for each session, because a forked child has another PID."""
    program = os.path.basename(sys.argv[0]) if sys.argv else ""
    label = f"{socket.gethostname()[:64]}/{os.getpid()}/{program[:50]}"
    return label.encode("ascii", "replace").decode()
