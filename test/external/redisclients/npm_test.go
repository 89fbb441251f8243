//go:build external

package redisclients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/installed"
)

// npmClients are the programs in node/. .ci/deps clients installs their packages.
func npmClients(t *testing.T) []client {
	modules, err := installed.Cached("node", "node_modules")
	require.NoError(t, err)
	program := func(name, file, argument string, libraries ...library) client {
		command := []string{"env", "NODE_PATH=" + modules, "node", "node/" + file}
		if argument != "" {
			command = append(command, argument)
		}
		return client{name, libraries, installed.NPMVersion(modules), command}
	}
	npm := func(name string) library { return library{name, name} }
	ioredis, nodeRedis := npm("ioredis"), library{"node-redis", "redis"}
	semaphore := func(name, class string) client {
		return program(name, "redis-semaphore.js", class, library{"redis-semaphore's " + class, "redis-semaphore"}, ioredis)
	}
	return []client{
		program("redlock-4", "redlock-4.js", "", library{"redlock", "redlock-4"}, ioredis),
		program("redlock-5", "redlock-5.js", "redlock-5", library{"redlock", "redlock-5"}, ioredis),
		program("sesamecare-redlock", "redlock-5.js", "@sesamecare-oss/redlock", npm("@sesamecare-oss/redlock"), ioredis),
		program("redlock-universal", "redlock-universal.js", "ioredis", npm("redlock-universal"), ioredis),
		program("redlock-universal-node-redis", "redlock-universal.js", "node-redis", npm("redlock-universal"), nodeRedis),
		semaphore("redis-semaphore-mutex", "Mutex"),
		semaphore("redis-semaphore-redlock", "RedlockMutex"),
		semaphore("redis-semaphore", "Semaphore"),
		semaphore("redis-semaphore-multi", "MultiSemaphore"),
		program("simple-redis-mutex", "simple-redis-mutex.js", "", npm("simple-redis-mutex"), nodeRedis),
		program("redis-lock", "redis-lock.js", "", npm("redis-lock"), library{"node-redis", "redis-4"}),
		program("node-redis-warlock", "node-redis-warlock.js", "", npm("node-redis-warlock"),
			library{"node-redis", "redis-3"}),
		program("ioredfour", "ioredfour.js", "", npm("ioredfour"), ioredis),
		program("node-redisson", "node-redisson.js", "", npm("node-redisson"), ioredis),
	}
}
