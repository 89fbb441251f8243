"""Locks and releases through redis-py, in the multi-node mode that the first argument selects.
See ../doc_test.go for the remaining arguments and the output."""

import random
import sys
import time
import uuid

from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

TTL = 30_000  # milliseconds
SCRIPT = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"


def connect(kind, nodes):
    if kind == "cluster":
        return RedisCluster(startup_nodes=[ClusterNode(host, port) for host, port in nodes])
    return Sentinel(nodes).master_for("mymaster")


def now():
    return time.time_ns() // 1_000_000


def main(kind, nodes, prefix):
    redis = connect(kind, [(host, int(port)) for host, port in (node.split(":") for node in nodes.split(","))])
    while True:
        key, value = f"{prefix}-{random.randrange(32)}", uuid.uuid4().hex
        asked = held = left = now()
        answer = "taken"
        try:
            locked = redis.set(key, value, nx=True, px=TTL)
            held = now()
            time.sleep(0.005)
            left = now()
            if locked:
                answer = redis.eval(SCRIPT, 1, key, value)
        except Exception as error:
            answer = f"{type(error).__name__}: {error}".replace("\n", " ")
        print(asked, held, left, now(), key, answer, flush=True)
        time.sleep(0.015)


if __name__ == "__main__":
    main(*sys.argv[1:])
