package main

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

func goredisSingle(nodes []string) locker {
	return goredis(redis.NewClient(&redis.Options{Addr: nodes[0]}))
}

func goredisSentinel(nodes []string) locker {
	return goredis(redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: nodes}))
}

func goredisCluster(nodes []string) locker {
	return goredis(redis.NewUniversalClient(&redis.UniversalOptions{Addrs: nodes}))
}

// goredisAsking polls for the leader more often than the default of once a minute.
func goredisAsking(nodes []string) locker {
	return goredis(redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes, ClusterStateReloadInterval: time.Second}))
}

func goredis(c redis.UniversalClient) locker {
	ctx := context.Background()
	return locker{
		lock: func(key, value string) (bool, error) {
			ok, err := c.SetNX(ctx, key, value, ttl).Result()
			return !ok, err
		},
		release: func(key, value string) (int64, error) { return c.Eval(ctx, script, []string{key}, value).Int64() },
	}
}
