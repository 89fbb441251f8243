//go:build external

package redisclients

import "github.com/lockd-io/lockd/test/kit/installed"

// pythonClients are programs in python/, run with Debian's Python and its packages.
func pythonClients() []client {
	program := func(name, file string, libraries ...library) client {
		return client{name, libraries, installed.DebianVersion, []string{"/usr/bin/python3", "-B", "python/" + file}}
	}
	redis := library{"redis-py", "python3-redis"}
	return []client{
		program("redis-py", "redis_py.py", redis),
		program("django-redis", "django_cache.py", library{"django-redis", "python3-django-redis"}, redis),
		program("tooz", "tooz_redis.py", library{"tooz", "python3-tooz"}, redis),
	}
}
