//go:build external

package redisclients

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A knowing client is configured with several nodes.
type knowing struct {
	client
	by  string // its constructor
	why string // why it does not fail over, or takes more than two seconds
}

// severalNodes are each language's failover programs, whose first argument selects the client.
func severalNodes(t *testing.T) []knowing {
	binary := filepath.Join(t.TempDir(), "failover")
	servers.Build(t, binary, "../upstream", "./redisfailover")
	modules, err := installed.Cached("node", "node_modules")
	require.NoError(t, err)
	made := func(name, by, why string, l library, version func(string) (string, error), command ...string) knowing {
		return knowing{client{name, []library{l}, version, command}, by, why}
	}
	golang := func(kind, by, why string, l library) knowing {
		return made(kind, by, why, l, installed.GoVersion(binary), binary, kind)
	}
	node := func(kind, by, why string, l library) knowing {
		return made(kind, by, why, l, installed.NPMVersion(modules), "env", "NODE_PATH="+modules, "node",
			"node/failover.js", kind)
	}
	goredis := library{"go-redis", "github.com/redis/go-redis/v9"}
	rueidis := library{"rueidis", "github.com/redis/rueidis"}
	valkey := library{"valkey-go", "github.com/valkey-io/valkey-go"}
	redisPy, phpredis := library{"redis-py", "python3-redis"}, library{"phpredis", "php-redis"}
	ioredis, nodeRedis := library{"ioredis", "ioredis"}, library{"node-redis", "redis"}
	return []knowing{
		golang("goredis-single", "`NewClient`", "it has one address", goredis),
		golang("goredis-sentinel", "`NewFailoverClient`", "it first tries the killed node 40 times, if it was its sentinel",
			goredis),
		golang("goredis-cluster", "`NewUniversalClient`, `NewClusterClient`", "it asks once a minute who leads", goredis),
		golang("goredis-asking", "`NewClusterClient` with `ClusterStateReloadInterval: time.Second`",
			"it first tries the killed node again", goredis),
		golang("rueidis-sentinel", "`NewClient` with `Sentinel`", "", rueidis),
		golang("rueidis-cluster", "`NewClient`", "", rueidis),
		golang("valkey-sentinel", "`NewClient` with `Sentinel`", "", valkey),
		golang("valkey-cluster", "`NewClient`", "", valkey),
		node("ioredis-sentinel", "`sentinels`", "", ioredis),
		node("ioredis-cluster", "`Cluster`", "", ioredis),
		node("node-redis-sentinel", "`createSentinel`", "", nodeRedis),
		node("node-redis-cluster", "`createCluster`", "it never asks others who leads: take `createSentinel`", nodeRedis),
		node("glide-cluster", "`GlideClusterClient`", "", library{"valkey-glide", "@valkey/valkey-glide"}),
		made("redis-py-sentinel", "`Sentinel`", "", redisPy, installed.DebianVersion, "/usr/bin/python3", "-B",
			"python/failover.py", "sentinel"),
		made("redis-py-cluster", "`RedisCluster`", "a bug in this version: 8.0.0 fails over", redisPy,
			installed.DebianVersion, "/usr/bin/python3", "-B", "python/failover.py", "cluster"),
		made("phpredis-sentinel", "`RedisSentinel`, again after an error", "", phpredis, installed.DebianVersion, "php",
			"php/failover.php", "sentinel"),
		made("phpredis-cluster", "`RedisCluster`, again after an error", "", phpredis, installed.DebianVersion, "php",
			"php/failover.php", "cluster"),
	}
}
