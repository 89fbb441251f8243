//go:build external

package redisclients

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A failoverClient is a client that is configured with several nodes.
type failoverClient struct {
	client
	constructor string // as the table in clients.md spells it
	caveat      string // why it does not fail over, or takes more than two seconds
}

// A failoverProgram is one language's program. Its first argument selects the client.
type failoverProgram struct {
	version func(string) (string, error)
	command []string
	prefix  string // of its clients' names, but not of that argument
}

func (p failoverProgram) client(kind string, l library, constructor, caveat string) failoverClient {
	command := append(slices.Clone(p.command), kind)
	return failoverClient{client{p.prefix + kind, []library{l}, p.version, command}, constructor, caveat}
}

// failoverClients returns the clients in the order of the table in clients.md.
func failoverClients(t *testing.T) []failoverClient {
	binary := filepath.Join(t.TempDir(), "failover")
	servers.Build(t, binary, "../upstream", "./redisfailover")
	modules, err := installed.Cached("node", "node_modules")
	require.NoError(t, err)
	golang := failoverProgram{installed.GoVersion(binary), []string{binary}, ""}
	node := failoverProgram{
		installed.NPMVersion(modules), []string{"env", "NODE_PATH=" + modules, "node", "node/failover.js"}, "",
	}
	python := failoverProgram{
		installed.DebianVersion, []string{"/usr/bin/python3", "-B", "python/failover.py"}, "redis-py-",
	}
	php := failoverProgram{installed.DebianVersion, []string{"php", "php/failover.php"}, "phpredis-"}

	goredis := library{"go-redis", "github.com/redis/go-redis/v9"}
	rueidis := library{"rueidis", "github.com/redis/rueidis"}
	valkey := library{"valkey-go", "github.com/valkey-io/valkey-go"}
	redisPy, phpredis := library{"redis-py", "python3-redis"}, library{"phpredis", "php-redis"}
	ioredis, nodeRedis := library{"ioredis", "ioredis"}, library{"node-redis", "redis"}
	glide := library{"valkey-glide", "@valkey/valkey-glide"}
	return []failoverClient{
		golang.client("goredis-single", goredis, "`NewClient`", "it has one address"),
		golang.client("goredis-sentinel", goredis, "`NewFailoverClient`",
			"it first tries the killed node 40 times, if it was its sentinel"),
		golang.client("goredis-cluster", goredis, "`NewUniversalClient`, `NewClusterClient`",
			"it asks once a minute who leads"),
		golang.client("goredis-asking", goredis, "`NewClusterClient` with `ClusterStateReloadInterval: time.Second`",
			"it first tries the killed node again"),
		golang.client("rueidis-sentinel", rueidis, "`NewClient` with `Sentinel`", ""),
		golang.client("rueidis-cluster", rueidis, "`NewClient`", ""),
		golang.client("valkey-sentinel", valkey, "`NewClient` with `Sentinel`", ""),
		golang.client("valkey-cluster", valkey, "`NewClient`", ""),
		node.client("ioredis-sentinel", ioredis, "`sentinels`", ""),
		node.client("ioredis-cluster", ioredis, "`Cluster`", ""),
		node.client("node-redis-sentinel", nodeRedis, "`createSentinel`", ""),
		node.client("node-redis-cluster", nodeRedis, "`createCluster`",
			"it never asks others who leads: take `createSentinel`"),
		node.client("glide-cluster", glide, "`GlideClusterClient`", ""),
		python.client("sentinel", redisPy, "`Sentinel`", ""),
		python.client("cluster", redisPy, "`RedisCluster`", "a bug in this version: 8.0.0 fails over"),
		php.client("sentinel", phpredis, "`RedisSentinel`, again after an error", ""),
		php.client("cluster", phpredis, "`RedisCluster`, again after an error", ""),
	}
}
