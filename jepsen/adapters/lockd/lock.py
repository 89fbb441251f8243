"""The adapter for lockd's Python client, which uses the stream protocol."""
import sys

sys.path.insert(0, "../../clients/python/src")
import adapter  # noqa: E402
import lockd  # noqa: E402


class Lock:
    def __init__(self, _, hosts, ttl):
        self.client = lockd.Client([f"{host}:7600" for host in hosts], ttl=ttl, timeout=ttl)

    def acquire(self, name, wait):
        self.lock = self.client.lock(name)
        return self.lock.acquire(wait) and self.lock.grant.token

    def check(self):
        return self.lock.owned()

    def release(self):
        self.lock.release()


adapter.serve({"default": ({
    "name": "lockd, Python", "advice": "../guide/python.md", "settings": "The Python client, on the stream protocol.",
    **adapter.script(3, "lockd/server.sh", "leader")}, Lock)}, lockd.Error)
