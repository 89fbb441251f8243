package main

import (
	"context"

	"github.com/redis/rueidis"
)

func rueidisSentinel(nodes []string) locker {
	return rueidisClient(rueidis.ClientOption{InitAddress: nodes, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"}})
}

func rueidisCluster(nodes []string) locker {
	return rueidisClient(rueidis.ClientOption{InitAddress: nodes})
}

func rueidisClient(o rueidis.ClientOption) locker {
	c, ctx := must(rueidis.NewClient(o)), context.Background()
	return locker{
		lock: func(key, value string) (bool, error) {
			err := c.Do(ctx, c.B().Set().Key(key).Value(value).Nx().Px(ttl).Build()).Error()
			if rueidis.IsRedisNil(err) {
				return true, nil
			}
			return false, err
		},
		release: func(key, value string) (int64, error) {
			return c.Do(ctx, c.B().Eval().Script(script).Numkeys(1).Key(key).Arg(value).Build()).AsInt64()
		},
	}
}
