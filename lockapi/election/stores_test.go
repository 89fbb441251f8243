package election_test

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A nodeKind is how the node of an observer's watch behaves.
type nodeKind string

const (
	currentNode nodeKind = "current"
	refusesNode nodeKind = "refuses" // it serves reads, but no watch
	cutOffNode  nodeKind = "cut off" // it sends heartbeats, but learns of no change
)

// A movingWatcher counts reads, and moves its one watch to each node that it is sent.
type movingWatcher struct {
	*mem.Backend
	reads atomic.Int32
	node  nodeKind
	moves chan nodeKind
}

func (b *movingWatcher) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	b.reads.Add(1)
	return b.Backend.Inspect(ctx, q)
}

func (b *movingWatcher) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if b.node == refusesNode {
			select {
			case b.node = <-b.moves:
			case <-ctx.Done():
			}
			yield(backend.Events{}, backend.ErrUnavailable)
			return
		}
		node := b.node
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		go func() {
			select {
			case b.node = <-b.moves:
				end(backend.ErrUnavailable)
			case <-ctx.Done():
			}
		}()
		if node == cutOffNode {
			q.Prefix = "nothing"
		}
		b.Backend.Watch(ctx, q)(yield)
	}
}

//fault:observe-trusts-interrupted-watch
func TestObservePollsSlowlyOnlyWhileStoresAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := mem.New()
		defer machine.Close()
		b := &movingWatcher{Backend: machine, node: currentNode, moves: make(chan nodeKind)}
		c, err := lockapi.New(session.Clocked{Backend: b, Now: bubble.Clock}, lockapi.Options{})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer c.Close(t.Context())
		defer cancel()
		leadership, err := election.New(c, "seat", "a").Campaign(ctx)
		require.NoError(t, err)
		values := make(chan string, 2)
		go func() {
			for leader, err := range election.Observe(ctx, c, "seat") {
				if err == nil {
					values <- leader.Value
				}
			}
		}()
		<-values
		for _, step := range []struct {
			node           nodeKind
			value          string
			readsPerMinute int
			delayMax       time.Duration
		}{
			{currentNode, "a", 6, 0}, {currentNode, "", 6, 0}, {refusesNode, "b", 60, time.Second},
			{currentNode, "c", 6, 0}, {cutOffNode, "e", 6, 10 * time.Second},
		} {
			b.moves <- step.node
			time.Sleep(20*time.Second + 100*time.Millisecond)
			b.reads.Store(0)
			time.Sleep(time.Minute)
			assert.InDelta(t, step.readsPerMinute, b.reads.Load(), 1, step.node)
			require.NoError(t, leadership.Store(ctx, step.value))
			stored := time.Now()
			assert.Equal(t, step.value, <-values)
			assert.LessOrEqual(t, time.Since(stored), step.delayMax, step.node)
		}
	})
}
