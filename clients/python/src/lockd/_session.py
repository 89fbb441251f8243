"""One session of docs/reference/client-protocol.md, without I/O. Other threads only read its promises and holds."""
from __future__ import annotations

import json
import os
import sys
import time
from collections import OrderedDict, deque
from math import ceil, inf
from typing import Any, Callable

from .errors import Error, Invalid, LockLost, error_for

_WINDOW = 1024
_SECONDS_PER_MS = (1 - 1 / 1024) / 1000  # of machine time, discounted for drift
# On Linux and macOS, time.monotonic stops while the system sleeps.
_CLOCK: Any = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC if sys.platform == "darwin" else None)
now: Callable[[], float] = time.monotonic if _CLOCK is None else lambda: time.clock_gettime(_CLOCK)


class Promise:
    """A value that one thread sets and others await. A callback returns False if its event loop is closed."""
    def __init__(self) -> None:
        self.value: Any = None
        self.callbacks: list[Callable[[Any], object]] = []

    def set(self, value: object) -> bool:
        self.value = value
        return False not in [callback(value) for callback in tuple(self.callbacks)]


class Request(Promise):
    """Its value becomes a Hold, a response or an Error. An acquire waits until its deadline; 0 is a try."""
    def __init__(self, op: str, deadline: float = inf, **fields: Any) -> None:
        super().__init__()
        self.op, self.deadline, self.fields = op, deadline, fields
        self.id, self.line, self.sent, self.queued = 0, b"", 0.0, False
        self.early: dict[str, Any] | None = None  # a `done` event that has overtaken the response


class Hold(Promise):
    """A grant. Its value becomes the reason why it was lost, and is never reset."""
    def __init__(self, session: Session, result: dict[str, Any]) -> None:
        super().__init__()
        self.session, self.id, self.tokens = session, result["grant"], result["tokens"]
        self.until_ms, self.released = result.get("until_ms", inf), False

    def remaining(self) -> float:
        """Reads the clock, and returns the seconds left, or 0 if the grant has ended."""
        if self.session.pid != os.getpid() and not self.released:
            self.value = self.value or LockLost("it belongs to the parent process")
        left = 0 if self.value or self.released else self.session.deadline(self.until_ms) - now()
        if left < 0:
            own = self.until_ms < self.session.ends_ms
            self.value = LockLost("its max hold expired" if own else "the session was not renewed in time")
            self.session.first_until_ms = -inf  # release it even if a renewal has just arrived
        return max(left, 0)


class Session:
    def __init__(self, ttl: float, label: str) -> None:
        self.id, self.seen, self.next_id, self.renewal, self.out = "", 0, 1, 0, bytearray()
        self.ttl_ms, self.margin, self.offset, self.ends_ms = int(ttl * 1000), max(ttl / 10, 0.2), -inf, 0
        self.hello = {"op": "open", "ttl_ms": self.ttl_ms, "label": label}
        self.stamp = ""  # the highest so far, by which the cluster notices that its disks were rolled back
        self.pid = os.getpid()  # the only process that may use it
        self.renew_after, self.renew_at, self.retry_at, self.first_until_ms = min(ttl / 3, 10), inf, inf, inf
        self.backlog: deque[Request] = deque()  # not yet in the window
        self.unanswered: OrderedDict[int, Request] = OrderedDict()
        self.acquires: dict[int, Request] = {}  # sent, and not yet finished
        self.retries: list[Request] = []
        self.holds: dict[str, Hold] = {}
        self.unconfirmed: dict[int, tuple[Hold, int]] = {}  # grants that were not valid, and next_id at the time
        self.lost_early: dict[str, tuple[Error, int]] = {}  # losses that overtook their grants, likewise

    def deadline(self, until_ms: float = inf) -> float:
        """Returns when the local lease ends, for a grant that ends at a machine time."""
        return self.offset + min(self.ends_ms, until_ms) * _SECONDS_PER_MS - self.margin

    def mark(self) -> int:
        return next(iter(self.unanswered), self.next_id)

    def connected(self, cluster: str) -> None:
        self.hello.setdefault("secret", os.urandom(32).hex())  # only now, so that copies of an unused client differ
        self.hello["cluster"] = cluster
        hello = {**self.hello, "session": self.id, "seen": self.seen} if self.id else self.hello
        if self.stamp:
            hello["stamp"] = self.stamp
        self.out = bytearray(json.dumps(hello).encode() + b"\n")
        self.write(*self.unanswered.values())
        self.renew_at = 0 if self.id else now() + self.renew_after

    def write(self, *requests: Request) -> None:
        """Writes nothing until the session is known. Behind a delayed `open`, a request could execute in another."""
        if self.id:
            for request in requests:
                self.out += request.line

    def send(self, request: Request) -> None:
        request.id, request.sent = self.next_id, now()
        line = {"op": request.op, "id": request.id, "mark": self.mark(), "seen": self.seen, **request.fields}
        if request.op == "acquire":
            self.acquires[request.id], left = request, (request.deadline - request.sent) * 1000
            line["wait_ms"] = -1 if left == inf else max(1, ceil(left)) if request.deadline else 0
            # From the kernel, because a copy of this process would have the same state in any other generator.
            line["salt"] = int.from_bytes(os.urandom(4), "big")
            request.early = None
        request.line = json.dumps(line).encode() + b"\n"
        self.unanswered[request.id], self.next_id = request, self.next_id + 1
        self.write(request)

    def advance(self) -> float:
        """Does what is due, and returns when to call it again."""
        self.expire()
        if self.renewal not in self.unanswered and now() >= self.renew_at:
            self.renewal, self.renew_at = self.next_id, now() + self.renew_after
            self.send(Request("renew"))
        if self.retries and now() >= self.retry_at:
            self.out += b"".join(request.line for request in self.retries if request.id in self.unanswered)
            self.retries, self.retry_at = [], inf
        while self.backlog and self.next_id - self.mark() < _WINDOW:
            if (request := self.backlog.popleft()).value is None:
                self.send(request)
        return min(self.retry_at, inf if self.renewal in self.unanswered else self.renew_at,
                   self.deadline(self.first_until_ms) if self.holds else inf)

    def expire(self) -> None:
        if self.holds and now() >= self.deadline(self.first_until_ms):
            for hold in [hold for hold in self.holds.values() if not hold.remaining()]:
                self.release(hold, Request("release", grant=hold.id))  # the session might still be open
            self.first_until_ms = min((hold.until_ms for hold in self.holds.values()), default=inf)

    def release(self, hold: Hold, request: Request) -> None:
        if self.holds.get(hold.id) is hold and self.holds.pop(hold.id):
            self.backlog.append(request)
        else:
            request.set({})
        if hold.value:
            hold.set(hold.value)

    def cancel(self, request: Request) -> None:
        """Withdraws an acquire whose caller has given up, whatever its state."""
        if isinstance(hold := request.value, Hold):
            self.release(hold, Request("release", grant=hold.id))
        elif self.acquires.get(request.id) is request:
            self.finish(request, Error("canceled"))
        else:
            request.value = Error("canceled")  # if it is in the backlog, it is never sent

    def finish(self, request: Request, value: object) -> None:
        """Ends an acquire. Without a value, it starts over as a new request."""
        self.acquires.pop(request.id), self.unanswered.pop(request.id, 0), self.unconfirmed.pop(request.id, 0)
        if value is None or isinstance(value, Error):  # an earlier attempt might have been granted
            self.backlog += [Request("abandon", target=request.id), request]  # skipped once it has a value
        if value is not None and not request.set(value):
            self.cancel(request)

    def receive(self, message: dict[str, Any]) -> None:
        event, self.seen = message.get("event"), message.get("seen", self.seen)
        if "stamp" in message:
            self.stamp = max(self.stamp, message["stamp"])
        if event == "opened" and not self.id:
            self.id = message["session"]
            self.write(*self.unanswered.values())
        elif event is None and message["id"] in self.unanswered:
            self.respond(self.unanswered[message["id"]], message)
        elif event == "done" and message["id"] in self.unanswered:
            self.unanswered[message["id"]].early = message  # only the response shows that it is not for a copy
        elif event == "done" and message["id"] in self.acquires:
            self.settle(self.acquires[message["id"]], message)
        elif event == "lost" and (hold := self.holds.pop(message["grant"], None)):
            hold.set(hold.value or LockLost(message["error"]))
        elif event == "lost":
            self.lost_early[message["grant"]] = LockLost(message["error"]), self.next_id
        elif event == "behind":
            self.renew_at = 0

    def respond(self, request: Request, message: dict[str, Any]) -> None:
        if message["status"] == "retry":
            self.retry_at = min(self.retry_at, now() + message["retry_ms"] / 1000)
            return self.retries.append(request)
        del self.unanswered[request.id]
        if "at_ms" in message:
            self.expire()  # first, so that an expired grant never becomes valid again
            # fault:python-lease-from-response request.sent -> now()
            self.offset = max(self.offset, request.sent - message["at_ms"] * _SECONDS_PER_MS)
            self.ends_ms = max(self.ends_ms, message["at_ms"] + self.ttl_ms)
        if request.op == "acquire":
            if request.early and message["status"] == "queued":
                message = request.early
            return self.settle(request, message)
        if request.op == "renew":
            for acquire, (granted, arrived) in list(self.unconfirmed.items()):
                self.deliver(self.acquires[acquire], granted, arrived, request.id)
            self.lost_early = {grant: loss for grant, loss in self.lost_early.items() if loss[1] > self.mark()}
        elif "until_ms" in message and (hold := self.holds.get(request.fields["grant"])):
            hold.until_ms = max(hold.until_ms, message["until_ms"])
        request.set(message if message["status"] == "ok" else error_for(message["status"], message["error"]))

    def settle(self, request: Request, result: dict[str, Any]) -> None:
        if (status := result["status"]) == "queued":
            request.queued = True
        elif status == "ok" and result["count"] > 1:  # a candidate leads, or has overtaken its own resignation
            leads = any(hold.tokens == result["tokens"] and hold.remaining() for hold in self.holds.values())
            self.finish(request, Invalid("this candidate already leads: resign first") if leads else None)
        elif status == "ok":
            self.deliver(request, Hold(self, result), self.next_id)
        else:
            self.finish(request, result if status in ("busy", "timeout") else error_for(status, result["error"]))

    def deliver(self, request: Request, hold: Hold, arrived: int, renewal: int = 0) -> None:
        """Passes a grant to its caller if it is valid now, and otherwise awaits a later renewal."""
        if hold.id in self.lost_early:
            self.finish(request, self.lost_early[hold.id][0])
        elif now() < self.deadline(hold.until_ms):
            self.holds[hold.id], self.first_until_ms = hold, min(self.first_until_ms, hold.until_ms)
            self.finish(request, hold)
        elif renewal >= arrived and now() < self.deadline():
            self.finish(request, LockLost("its max hold expired before the grant arrived"))
        else:
            self.unconfirmed[request.id], request.queued, self.renew_at = (hold, arrived), False, 0

    def end(self, why: Error) -> list[Request]:
        """Ends all grants, and returns the unfinished requests in order."""
        for hold in self.holds.values():
            hold.set(hold.value or why)
        unfinished = [r for _, r in sorted({**self.unanswered, **self.acquires}.items())] + list(self.backlog)
        for table in self.holds, self.unanswered, self.acquires, self.unconfirmed, self.backlog:
            table.clear()
        return [request for request in unfinished if request.value is None]
