"""A cluster in memory, for testing code that takes locks.

    with lockd.testing.FakeCluster() as cluster:
        with pytest.raises(lockd.LockLost), app.client.lock("nightly"):
            cluster.revoke("nightly")

Its clients are the real classes, with the real leases. Only the nodes are replaced.
"""

from __future__ import annotations

import weakref
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import TypeVar

from ._async.client import Client as AsyncClient
from ._core.calls import call
from ._core.client import BaseClient, Hook, open_fakes
from ._core.close import close
from ._core.grant import slot_time
from ._fake.dialer import FakeDialer
from ._protocol.engine import Engine
from ._protocol.process import cancel_declarations
from ._protocol.requests import Inspect
from ._sync.client import Client
from ._waiting import run
from .errors import Closed, Invalid

__all__ = ["FakeCluster", "RecordedRun"]

_TTL = 10

_C = TypeVar("_C", bound=BaseClient)


@dataclass(frozen=True)
class RecordedRun:
    """A run in a job's history, from `FakeCluster.runs`."""

    slot: datetime | None
    """As `Run.slot`. The first slot is the minute of the first call, and each next is one later."""

    result: str
    """As in `lockd jobs`: running, ok, repeated, failed, stopped, interrupted, forced or lost."""

    output: str
    """The end of the traceback, if the function has failed."""


class FakeCluster:
    """Locks for the clients of one process. It needs no server, and reads no configuration.

    It has FIFO queues, increasing tokens, max and min holds, deadlock detection, `wanted`, stored
    values, jobs and tickets. It has no access policy and no outages.

    From its creation until `close`, every client of the process uses it instead of the network,
    even one that decorated functions at import. If several are open, they use the newest. Only a
    session from before keeps its connection, so that it loses no lock.
    """

    def __init__(self) -> None:
        self._dialer = FakeDialer()
        # Not the clients, because a grant can outlive its client.
        self._engines: weakref.WeakSet[Engine] = weakref.WeakSet()
        self._clients: weakref.WeakSet[BaseClient] = weakref.WeakSet()
        self._stand_ins: weakref.WeakKeyDictionary[BaseClient, Client] = weakref.WeakKeyDictionary()
        open_fakes.append(self._stand_in)
        cancel_declarations()

    def client(
        self, *, ttl: float = _TTL, on_report: Hook | None = None, background_release: bool = False
    ) -> Client:
        """Returns a new `lockd.Client` of this cluster. The arguments are as for that class."""
        return self._add(Client._with_dialer(self._dialer, ttl, on_report, background_release))

    def async_client(
        self, *, ttl: float = _TTL, on_report: Hook | None = None, background_release: bool = False
    ) -> AsyncClient:
        """Returns a new `lockd.asyncio.Client` of this cluster."""
        return self._add(AsyncClient._with_dialer(self._dialer, ttl, on_report, background_release))

    def revoke(self, name: str) -> int:
        """Revokes the grants of all of a lock's holders, and returns how many there were.

        When it returns, their `check` raises LockLost, and the next waiter has been granted. A
        detached or resumed lock is freed too, and its ticket ends.
        """
        with self._dialer.mutex:
            count = self._dialer.node.revoke(name)
        for engine in [engine for engine in list(self._engines) if engine.is_running]:
            # The response follows the loss on the same connection.
            with suppress(Closed):
                run(call(engine, Inspect(name), engine.options.timeout))
        return count

    def holders(self, name: str) -> int:
        """Returns how many grants hold a lock. A min hold that outlasts its grant counts as one.

        So does a detached lock, whether or not a worker has resumed it.
        """
        with self._dialer.mutex:
            self._dialer.node.advance()  # nothing else does, once all clients have closed
            return len(self._dialer.node.table.holders(name))

    def waiters(self, name: str) -> int:
        """Returns how many acquires wait for a lock."""
        with self._dialer.mutex:
            return len(self._dialer.node.table.waiters(name))

    def next_slot(self, name: str) -> None:
        """Makes a job due again. A call that still waits for the job's lock raises NotRun.

        The fake neither checks nor evaluates schedules: a slot stays open until this call.

        Raises:
            Invalid: No job with this name and a schedule has been called.
        """
        with self._dialer.mutex:
            job = self._dialer.node.jobs.get(name)
            if job is None or not job.slot_ms:
                raise Invalid(f"{name!r} has no slot yet: call the scheduled job first")
            self._dialer.node.next_slot(name)
        for client in list(self._clients):
            client._functions.forget(name)

    def runs(self, name: str) -> list[RecordedRun]:
        """Returns a job's runs, oldest first. A call that was not due is not a run."""
        with self._dialer.mutex:
            job = self._dialer.node.jobs.get(name)
            return [
                RecordedRun(
                    slot_time(entry.slot_ms) if entry.slot_ms else None,
                    end["result"],
                    end.get("output", ""),
                )
                for entry, end in (job.runs.items() if job else ())
            ]

    def close(self) -> None:
        """Closes the cluster's sessions. Other clients then return to what they used."""
        for engine in list(self._engines):
            run(close(engine, blocks_thread=True))
        with suppress(ValueError):  # it was closed before
            open_fakes.remove(self._stand_in)

    def __enter__(self) -> FakeCluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _add(self, client: _C) -> _C:
        self._clients.add(client)
        self._engines.add(client._engine)
        return client

    def _stand_in(self, client: BaseClient) -> Client:
        if known := self._stand_ins.get(client):
            return known
        session = client._options.session
        background_release = client._options.background_release
        new = Client._with_dialer(
            self._dialer, session.ttl, None, background_release, session.label()
        )
        return self._stand_ins.setdefault(client, self._add(new))
