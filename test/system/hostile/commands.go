package main

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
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
	nonce := func() fsm.Nonce { return fsm.Nonce{Hi: c.Uint64() | 1, Lo: c.Uint64()} }
	secret := fsm.Secret{1}
	for range 20 {
		ttl := pick(c, fsm.TTLMin, 10*fsm.Second, fsm.TTLMax)
		opened, err := b.Do(ctx, fsm.Command{Op: fsm.OpOpen, Nonce: nonce(), Secret: secret, TTL: ttl})
		c.sent.Add(1)
		if err != nil || opened.Status != fsm.StatusOK {
			return err
		}
		seqs := []fsm.Seq{1, 2, 3, 1 + fsm.WindowSize/2, fsm.WindowSize, 1 << 32, fsm.SeqMax, math.MaxUint64}
		var all sync.WaitGroup
		for range c.count(500) {
			seq := pick(c, seqs...) + fsm.Seq(c.IntN(8))
			command := fsm.Command{
				Op: pick(c, fsm.OpAcquire, fsm.OpAcquire, fsm.OpRelease, fsm.OpExtend, fsm.OpAbandon, fsm.OpAttach,
					fsm.OpRenew, fsm.OpClose),
				Session: opened.Session, Incarnation: 1, Seq: seq, Mark: pick(c, 1, seq), Secret: secret, Nonce: nonce(),
				Grant: fsm.GrantID(c.IntN(1000)), Target: pick(c, seqs...),
			}
			if command.Op == fsm.OpAcquire {
				command.Specs = []fsm.LockSpec{backend.Exclusive(c.key())}
				command.Wait = pick(c, 0, fsm.Second, fsm.Forever)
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
