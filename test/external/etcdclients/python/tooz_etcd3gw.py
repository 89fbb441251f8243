"""tooz with its driver for etcd3gw. The driver calls etcd3gw.client with api_path, which only the
class behind that function takes: the line at the top gives it the class."""

import etcd3gw
from tooz import coordination

from contract import main

etcd3gw.client = etcd3gw.Etcd3Client


class Lock:
    """A tooz lock is refreshed by its coordinator's heartbeat."""

    def __init__(self, coordinator, name):
        self.lock = coordinator.get_lock(name.encode())
        self.acquire, self.release, self.refresh = self.lock.acquire, self.lock.release, coordinator.heartbeat


def connect(host, port):
    # The coordinator's URL sets the TTL of all its locks.
    def lock(name, ttl):
        if ttl not in coordinators:
            url = f"etcd3+http://{host}:{port}?api_version=v3&lock_timeout={ttl}"
            coordinators[ttl] = coordination.get_coordinator(url, b"member")
            coordinators[ttl].start()
        return Lock(coordinators[ttl], name)

    coordinators = {}
    return lock


main(connect)
