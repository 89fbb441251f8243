"""Numbers a session's requests, and sends each until it has a response."""

from __future__ import annotations

import os
from collections import OrderedDict, deque
from math import inf

from .._native import now
from .requests import Abandon, Acquire, Detach, Request, has_result

WINDOW_SIZE = 1024
# An unsettled detach holds the window back until its abandon has a response. So each needs room for
# that abandon, and there must be some for the renewals that precede it.
_SIZE_WITH_DETACH = WINDOW_SIZE // 2 - 32


class Window:
    """The requests in flight. It does no I/O: the engine writes `output` to the connection."""

    def __init__(self) -> None:
        self.backlog: deque[Request] = deque()  # not yet numbered
        self.unanswered: OrderedDict[int, Request] = OrderedDict()
        # The ids of the detaches that the cluster must remember, so that an abandon can undo them.
        self.unsettled: dict[int, None] = {}
        self.output = bytearray()
        self.next_id = 1
        self.seen = 0  # the last event that was handled
        self.retry_at = inf
        self._retries: list[Request] = []
        # Behind a delayed `open`, a request could execute in another session. So nothing is written
        # until the session is known.
        self._is_open = False

    @property
    def mark(self) -> int:
        """The lowest id that has no response, or is unsettled."""
        mark = next(iter(self.unanswered), self.next_id)
        return min(mark, next(iter(self.unsettled))) if self.unsettled else mark

    @property
    def has_results(self) -> bool:
        """Whether the end of a job's run is still to be delivered."""
        return any(map(has_result, [*self.unanswered.values(), *self.backlog]))

    def open(self) -> None:
        """Writes all unanswered requests, and from now on each new one."""
        self._is_open = True
        for request in self.unanswered.values():
            self._write(request)

    def send(self, request: Request) -> None:
        """Numbers and writes a request, even if the window is full."""
        self._send(request, now(), self._progress())

    def _progress(self) -> str:
        """Returns the JSON members that tell what has arrived. Sending does not change them."""
        return f'"mark":{self.mark},"seen":{self.seen}'

    def _send(self, request: Request, time: float, progress: str) -> None:
        request.id = self.next_id
        request.sent = time
        line = f'{{"op":"{request.op}","id":{request.id},{progress}{request.fields()}}}\n'
        request.line = line.encode()
        self.unanswered[request.id] = request
        self.next_id += 1
        if self._is_open:
            self._write(request)

    def send_backlog(self) -> list[Acquire]:
        """Sends as much of the backlog as the window admits, and returns the acquires among it."""
        acquires: list[Acquire] = []
        salt = 0
        if self.unsettled:  # renewals can use up the room, if a caller is stalled for long enough
            self.unsettled = {i: None for i in self.unsettled if self.next_id < i + WINDOW_SIZE}
        mark = self.mark
        # One reading precedes them all (L1), so their responses renew the lease only once.
        time = now()
        progress = self._progress()
        while self.backlog and self.next_id < mark + self._size_for(self.backlog[0]):
            request = self.backlog.popleft()
            if request.done:  # its caller has given up
                continue
            if isinstance(request, Acquire):
                # From the kernel, because a copy of this process would have the same state in any
                # other generator. The call releases the GIL, so a batch makes only one.
                salt = salt or int.from_bytes(os.urandom(4), "big")
                request.salt = (salt + self.next_id) % 2**32
                request.early_result = None
                acquires.append(request)
            elif isinstance(request, Detach):
                self.unsettled[self.next_id] = None
            self._send(request, time, progress)
        return acquires

    def take_back(self, request: Detach) -> None:
        """Removes the copies of a detach that no connection has taken."""
        if request.id:
            request.copies -= self.output.count(request.line)
            self.output[:] = self.output.replace(request.line, b"")

    def _size_for(self, request: Request) -> int:
        if not (self.unsettled or isinstance(request, Detach)):
            return WINDOW_SIZE
        undoes_detach = isinstance(request, Abandon) and isinstance(request.target, Detach)
        return WINDOW_SIZE if undoes_detach else _SIZE_WITH_DETACH

    def retry_later(self, request: Request, pause: float) -> None:
        self._retries.append(request)
        self.retry_at = min(self.retry_at, now() + pause)

    def send_retries(self) -> None:
        for request in self._retries:
            if self.unanswered.get(request.id) is request:
                self._write(request)
        self._retries.clear()
        self.retry_at = inf

    def _write(self, request: Request) -> None:
        if isinstance(request, Detach):
            request.copies += 1
        self.output += request.line
