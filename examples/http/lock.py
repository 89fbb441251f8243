"""Holds a lock while it works: python3 lock.py 127.0.0.1:7600,127.0.0.1:7610 nightly"""
import json
import secrets
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

TTL = 10  # seconds after which the lock expires if this program dies


class Lost(Exception):
    """Another client might hold the lock."""


class Lock:
    """with Lock(nodes, name) as lock: holds the lock for the block. lock.token is its fencing token."""

    def __init__(self, nodes, name):
        self.nodes, self.name = list(nodes), urllib.parse.quote(name, safe="")
        self.secret, self.over = secrets.token_hex(32), threading.Event()

    def call(self, path, body, method="POST", timeout=60):
        """Tries each node until one responds. The idempotency key makes retries safe."""
        headers = {"Content-Type": "application/json", "Lockd-Session-Secret": self.secret, "Idempotency-Key": secrets.token_hex(16)}
        began, request = time.monotonic(), json.dumps(body).encode()
        while True:
            try:
                url = f"http://{self.nodes[0]}/v1/{path}"
                with urllib.request.urlopen(urllib.request.Request(url, request, headers, method=method), timeout=timeout) as response:
                    return json.loads(response.read() or "{}")
            except urllib.error.HTTPError as refused:
                if refused.code < 500:
                    raise RuntimeError(refused.read().decode()) from None
            except OSError:  # this node is down
                pass
            if time.monotonic() - began > timeout:
                raise TimeoutError("no node responded")
            self.nodes.append(self.nodes.pop(0))
            time.sleep(0.2)

    def renew(self):
        while not self.over.wait(TTL / 3):
            sent = time.monotonic()
            try:
                self.call(f"sessions/{self.session}/renew", {}, timeout=TTL / 3)
                self.until = sent + TTL  # count from before the request was sent, as the cluster might
            except TimeoutError:
                pass  # the next renewal can still reach a node in time
            except RuntimeError:
                return  # the session has ended

    def check(self):
        """Raises Lost if the lock might have expired. Call it before each step that must not happen twice."""
        if time.monotonic() > self.until - 1:
            raise Lost(self.name)

    def __enter__(self):
        self.until = time.monotonic() + TTL
        self.session = self.call("sessions", {"ttl_ms": TTL * 1000, "label": "lock.py"})["session"]
        threading.Thread(target=self.renew, daemon=True).start()
        try:
            self.token = int(self.call(f"locks/{self.name}/acquire", {"session": self.session, "wait_ms": 600_000}, timeout=600)["token"])
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.over.set()
        self.call(f"sessions/{self.session}", {}, "DELETE", timeout=TTL)  # releases the lock


if __name__ == "__main__":
    with Lock(sys.argv[1].split(","), sys.argv[2]) as lock:
        for step in range(3):
            lock.check()
            # Each write carries the fencing token, so the resource can reject a stale holder.
            print(f"step {step} with token {lock.token}", flush=True)
            time.sleep(1)
