package redis

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/internal/wait"
)

// An evictionCheck asks the servers whether they can evict locks. No command waits for it.
type evictionCheck struct {
	start  sync.Once
	finish sync.Once
	done   chan struct{} // closed when caveat is final
	caveat string
}

// AwaitCaveat returns a warning if a server can evict locks. The servers are asked when the first
// session opens. It returns "" if none can, if they do not say, or if ctx ends first. A client logs
// the same warning.
func (b *Backend) AwaitCaveat(ctx context.Context) string {
	select {
	case <-b.eviction.done:
	case <-ctx.Done():
	}
	if !isClosed(b.eviction.done) {
		return ""
	}
	return b.eviction.caveat
}

// checkEviction asks each server until it responds, and warns of the first that can evict locks.
func (b *Backend) checkEviction() {
	var all sync.WaitGroup
	for _, s := range b.masters {
		all.Go(func() {
			for n := 0; s.findEvicting(b.ctx, b.setCaveat) != nil; n++ {
				if !wait.For(b.ctx, nil, wait.Backoff(n, time.Second, time.Minute)) {
					return
				}
			}
		})
	}
	all.Wait()
	b.setCaveat("")
}

func (b *Backend) setCaveat(text string) {
	b.eviction.finish.Do(func() {
		b.eviction.caveat = text
		b.trouble.Warn(text)
		close(b.eviction.done)
	})
}

// findEvicting calls warn for each master that can evict locks. All locks have a TTL, so the
// volatile policies evict them too. It uses INFO, because hosted servers disable CONFIG.
func (s *server) findEvicting(ctx context.Context, warn func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	ask := func(ctx context.Context, process *redis.Client, address string) error {
		info := process.InfoMap(ctx, "memory")
		limit, policy := info.Item("Memory", "maxmemory"), info.Item("Memory", "maxmemory_policy")
		if limit != "" && limit != "0" && policy != "" && policy != "noeviction" {
			warn(fmt.Sprintf("Redis at %s can evict held locks when it is full: "+
				"change maxmemory-policy from %s to noeviction", address, policy))
		}
		if isReply(info.Err()) {
			return nil // the user is not allowed to ask
		}
		return info.Err()
	}
	if cluster, is := s.client.(*redis.ClusterClient); is {
		return cluster.ForEachMaster(ctx, func(ctx context.Context, process *redis.Client) error {
			return ask(ctx, process, process.Options().Addr)
		})
	}
	return ask(ctx, s.client.(*redis.Client), s.label)
}
