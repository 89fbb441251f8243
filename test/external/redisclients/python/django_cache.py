"""django-redis: the locks of its cache, and its cache.add as a lock."""

from django.conf import settings
from django.core.cache import cache

import redis_py
from contract import main, step


def connect(host, port):
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{host}:{port}/1"}
    settings.configure(CACHES={"default": backend})
    return cache.lock


def answers(lock, key):
    redis_py.answers(lock, key)
    step("add", lambda: cache.add(key, "me", timeout=10))
    step("add by another", lambda: cache.add(key, "me", timeout=10))
    step("get", lambda: cache.get(key))
    step("delete", lambda: cache.delete(key))
    step("add by another", lambda: cache.add(key, "another", timeout=10))
    step("delete by another", lambda: cache.delete(key))
    step("delete again", lambda: cache.delete(key))


main(connect, answers)
