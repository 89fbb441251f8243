package advice

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// Node is the part of a serving.Node that an Advisor needs.
type Node struct {
	Follow  func(after api.Index) (*feed.Follower, error)
	Look    func(func(fsm.BriefView)) error
	History *history.Recorder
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
	recalls  recalls
}

// New starts an advisor, which must be closed. It sees changes from now on or, if the node has just
// been opened, from its last snapshot.
func New(n Node) *Advisor {
	ctx, stop := context.WithCancel(context.Background())
	a := &Advisor{
		node: n, stop: stop, holds: newHolds(), orders: newOrders(), queues: newQueues(),
		renewals: renewals{late: make(map[api.SessionID]*lateness)}, recalls: make(recalls),
	}
	a.done.Go(func() { a.run(ctx) })
	return a
}

// Close stops the advisor. Its advice remains readable.
func (a *Advisor) Close() {
	a.stop()
	a.done.Wait()
}

// run follows changes until ctx ends or the node stops.
func (a *Advisor) run(ctx context.Context) {
	for next := time.Now().Add(scanInterval); ctx.Err() == nil; {
		changes, err := a.node.Follow(0)
		if err == nil {
			err = a.follow(ctx, changes, &next)
		}
		if errors.Is(err, backend.ErrClosed) {
			return
		}
		a.mu.Lock()
		a.holds = newHolds() // releases may have been missed
		a.mu.Unlock()
	}
}

// follow reads changes until it misses some, the feed ends, or it exceeds its work budget. next is
// when the next scan is due.
func (a *Advisor) follow(ctx context.Context, changes *feed.Follower, next *time.Time) error {
	buffer := make([]api.Change, 0, changeBatchSize)
	for work := 0; ; {
		waits, cancel := context.WithDeadline(ctx, *next)
		all, err := changes.Next(waits, buffer[:0])
		due := waits.Err() != nil && ctx.Err() == nil
		cancel()
		if err != nil && !due {
			return err
		}
		work += a.add(all, workPerPoll-work)
		clear(all) // release the strings
		if due || !time.Now().Before(*next) {
			a.scan()
			*next = time.Now().Add(scanInterval)
		}
		if len(all) > changeBatchSize/2 && work < workPerPoll {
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

// add records changes until the work reaches limit, and returns the work done.
func (a *Advisor) add(all []api.Change, limit int) (work int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.orders.work
	for i := range all {
		work = i*changeWork + a.orders.work - before
		if work >= limit {
			return work
		}
		c := &all[i]
		if !c.Kind.HasParty() {
			continue
		}
		if !c.ByValue { // Redis keys have no owner: many clients can write the same value
			// A request that can do without the lock never completes a cycle.
			if before := a.holds.add(c); len(before) > 0 && !c.Optional {
				a.orders.add(c, before)
			}
		}
		a.queues.add(c)
		a.recalls.add(c)
	}
	return len(all)*changeWork + a.orders.work - before
}

// scan scans the queues and sessions. If the state is untrusted, it skips this scan.
func (a *Advisor) scan() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.queues.scan(&a.node) == nil && a.renewals.scan(&a.node) == nil {
		_ = a.recalls.scan(&a.node)
	}
}
