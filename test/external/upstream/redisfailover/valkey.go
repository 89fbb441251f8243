package main

import (
	"context"

	"github.com/valkey-io/valkey-go"
)

func valkeySentinel(nodes []string) locker {
	return valkeyClient(valkey.ClientOption{InitAddress: nodes, Sentinel: valkey.SentinelOption{MasterSet: "mymaster"}})
}

func valkeyCluster(nodes []string) locker {
	return valkeyClient(valkey.ClientOption{InitAddress: nodes})
}

func valkeyClient(o valkey.ClientOption) locker {
	c, ctx := must(valkey.NewClient(o)), context.Background()
	return locker{
		lock: func(key, value string) (bool, error) {
			err := c.Do(ctx, c.B().Set().Key(key).Value(value).Nx().Px(ttl).Build()).Error()
			if valkey.IsValkeyNil(err) {
				return true, nil
			}
			return false, err
		},
		release: func(key, value string) (int64, error) {
			return c.Do(ctx, c.B().Eval().Script(script).Numkeys(1).Key(key).Arg(value).Build()).AsInt64()
		},
	}
}
