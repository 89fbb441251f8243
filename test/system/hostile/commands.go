package main

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// commands opens a session and sends what no client library would: sequence numbers with large
// gaps, missing acknowledgments, duplicates, and hundreds of attaches. It never closes the session.
func commands(ctx context.Context, c *client) error {
	b, err := backend.Open(ctx, c.address())
	if err != nil {
		return err
	}
	defer func() { _ = b.Close() }()
	nonce := func() api.Nonce { return api.Nonce{Hi: c.Uint64() | 1, Lo: c.Uint64()} }
	secret := api.Secret{1}
	for range 20 {
		ttl := pick(c, api.TTLMin, 10*api.Second, api.TTLMax)
		opened, err := b.Do(ctx, api.Command{Op: api.OpOpen, Nonce: nonce(), Secret: secret, TTL: ttl})
		c.sent.Add(1)
		if err != nil || opened.Status != api.StatusOK {
			return err
		}
		seqs := []api.Seq{1, 2, 3, 1 + api.WindowSize/2, api.WindowSize, 1 << 32, api.SeqMax, math.MaxUint64}
		var all sync.WaitGroup
		for range c.count(500) {
			seq := pick(c, seqs...) + api.Seq(c.IntN(8))
			command := api.Command{
				Op: pick(c, api.OpAcquire, api.OpAcquire, api.OpRelease, api.OpExtend, api.OpAbandon, api.OpAttach,
					api.OpRenew, api.OpClose),
				Session: opened.Session, Seq: seq, Mark: pick(c, 1, seq), Secret: secret, Nonce: nonce(),
				Grant: api.GrantID(c.IntN(1000)), Target: pick(c, seqs...),
			}
			if command.Op == api.OpAcquire {
				command.Specs = []api.LockSpec{backend.Exclusive(c.key())}
				command.Wait = pick(c, 0, api.Second, api.Forever)
			}
			all.Go(func() {
				limited, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_, _ = b.Do(limited, command)
				c.sent.Add(1)
			})
		}
		all.Wait()
	}
	return nil
}
