package redisurl

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// A masterCheck asks the sentinels for the master whenever a server responds with NOREPLICAS, as a
// former master with min-replicas-to-write does. Sentinel announces a failover only once the other
// replicas have synchronized, which can outlast a lease.
type masterCheck struct{ options *redis.Options }

// after returns err. go-redis asks the sentinels at each dial, and then closes its connections to
// any other server.
func (m masterCheck) after(ctx context.Context, err error) error {
	if err != nil && redis.HasErrorPrefix(err, "NOREPLICAS") {
		if c, failed := m.options.Dialer(ctx, "tcp", m.options.Addr); failed == nil {
			_ = c.Close()
		}
	}
	return err
}

func (masterCheck) DialHook(next redis.DialHook) redis.DialHook { return next }

func (m masterCheck) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, c redis.Cmder) error { return m.after(ctx, next(ctx, c)) }
}

func (m masterCheck) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, all []redis.Cmder) error { return m.after(ctx, next(ctx, all)) }
}
