package advice

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/backend/feed"
)

// A Node is what the advice is about: methods of a cluster.Node.
type Node struct {
	Follow func(after fsm.Index) (*feed.Follower, error)
	Look   func(func(fsm.BriefView)) error
}

// An Advisor watches a node. All methods are safe for concurrent use.
type Advisor struct {
	node Node
	stop context.CancelFunc
	done sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	holds    holds
	orders   orders
	queues   queues
	renewals renewals
}

// New returns an advisor, which must be closed. It works from now on; at a node that has just been
// opened, that is from its last snapshot on.
func New(n Node) *Advisor {
	ctx, stop := context.WithCancel(context.Background())
	a := &Advisor{node: n, stop: stop, holds: newHolds(), orders: newOrders(), queues: newQueues(), renewals: renewals{late: make(map[fsm.SessionID]*lateness)}}
	a.done.Go(func() { a.run(ctx) })
	return a
}

// Close ends the work. What was found can still be read.
func (a *Advisor) Close() {
	a.stop()
	a.done.Wait()
}

// run works until ctx ends, or the node has stopped.
func (a *Advisor) run(ctx context.Context) {
	for next := time.Now().Add(lookInterval); ctx.Err() == nil; {
		changes, err := a.node.Follow(0)
		if err == nil {
			err = a.follow(ctx, changes, &next)
		}
		if errors.Is(err, backend.ErrClosed) {
			return
		}
		a.mu.Lock()
		a.holds = newHolds() // the ends of some may have been missed
		a.mu.Unlock()
	}
}

// follow reads changes until some were missed, there are no more, or there are too many. next is
// when to look at queues and sessions.
func (a *Advisor) follow(ctx context.Context, changes *feed.Follower, next *time.Time) error {
	buffer := make([]fsm.Change, 0, changesAtOnce)
	for work := 0; ; {
		waits, cancel := context.WithDeadline(ctx, *next)
		all, err := changes.Next(waits, buffer[:0])
		due := waits.Err() != nil && ctx.Err() == nil
		cancel()
		if err != nil && !due {
			return err
		}
		work += a.add(all, workPerPoll-work)
		clear(all) // so that no text is kept
		if due || !time.Now().Before(*next) {
			a.look()
			*next = time.Now().Add(lookInterval)
		}
		if len(all) > changesAtOnce/2 && work < workPerPoll {
			continue
		}
		if !wait.For(ctx, nil, pollInterval) {
			return context.Cause(ctx)
		}
		if work >= workPerPoll {
			return nil
		}
		work = 0
	}
}

// add notes changes, until that has taken as much work as it may. It returns how much it has taken.
func (a *Advisor) add(all []fsm.Change, limit int) (work int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.orders.work
	for i := range all {
		if work = i*changeWork + a.orders.work - before; work >= limit {
			return work
		}
		c := &all[i]
		if c.Kind == fsm.ChangeMessage {
			continue
		}
		if !c.ByValue { // of keys of Redis clients nobody knows which belong together: many clients may write the same value
			if before := a.holds.add(c); len(before) > 0 {
				a.orders.add(c, before)
			}
		}
		a.queues.add(c)
	}
	return len(all)*changeWork + a.orders.work - before
}

// look looks at queues and sessions. If the state cannot be trusted now, the next look will do.
func (a *Advisor) look() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.queues.look(&a.node) == nil {
		_ = a.renewals.lookAt(&a.node)
	}
}
