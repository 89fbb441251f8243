"""The adapter for kazoo's Lock on ZooKeeper."""
import functools

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException, LockTimeout
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.version import __version__

import adapter


class Lock:
    def __init__(self, _, hosts, ttl, listen):
        self.client, self.lock, self.interrupted = KazooClient(hosts=",".join(hosts), timeout=ttl), None, False
        if listen:
            self.client.add_listener(self.state_changed)
        self.client.start(ttl)

    def state_changed(self, state):
        self.interrupted |= state != KazooState.CONNECTED

    def acquire(self, name, wait):
        # One object for all attempts, because it finds a node that an earlier attempt left behind.
        self.lock = self.lock or self.client.Lock("/" + name)
        if self.lock.is_acquired:  # the last release failed
            self.release()
        self.interrupted = False
        try:
            if not self.lock.acquire(timeout=wait):
                return False
        except LockTimeout:
            return False
        return self.client.get(f"/{name}/{self.lock.node}")[1].czxid

    def check(self):
        return self.lock.is_acquired and not self.interrupted

    def release(self):
        self.lock.release()


def variant(name, settings, listen):
    service = {"name": name, "settings": settings, "version": "kazoo " + __version__,
               "advice": "https://kazoo.readthedocs.io/en/latest/basic_usage.html#listening-for-connection-events",
               **adapter.script(3, "zookeeper/server.sh", "leader")}
    return service, functools.partial(Lock, listen=listen)


adapter.serve({
    "default": variant("ZooKeeper", "Three servers. kazoo's `Lock`, used while `is_acquired`. The token is the "
                       "node's `czxid`.", listen=False),
    "recommended": variant("ZooKeeper, recommended", "The holder also stops when a listener reports `SUSPENDED` or "
                           "`LOST`.", listen=True),
}, (KazooException, KazooTimeoutError))
