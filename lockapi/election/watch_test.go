package election_test

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A failingWatcher ends its first watch with err, unless that is nil.
type failingWatcher struct {
	*mem.Backend
	err error
}

func (b *failingWatcher) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	if err := b.err; err != nil {
		b.err = nil
		return func(yield func(backend.Events, error) bool) { yield(backend.Events{}, err) }
	}
	return b.Backend.Watch(ctx, q)
}

func TestObservePollsForWhatEventsMiss(t *testing.T) {
	for failure, want := range map[error][]float64{
		nil:                    {0, 2.5, 4.5, 6.5},
		lockapi.ErrCompacted:   {0, 2.5, 4.5, 6.5},
		lockapi.ErrForbidden:   {0, 3, 5, 7},
		lockapi.ErrUnsupported: {0, 3, 5, 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			machine := mem.New()
			defer machine.Close()
			c, err := lockapi.New(&failingWatcher{machine, failure}, lockapi.Options{})
			require.NoError(t, err)
			ctx := t.Context()
			defer c.Close(ctx)
			began := time.Now()
			const elected = 2500 * time.Millisecond
			time.AfterFunc(elected, func() {
				l, err := election.New(c, "seat", "a").Campaign(ctx)
				assert.NoError(t, err)
				time.Sleep(2 * time.Second)
				assert.NoError(t, l.Store(ctx, "value"))
				time.Sleep(2 * time.Second)
				assert.NoError(t, l.Resign(ctx))
			})
			observing, cancel := context.WithTimeout(ctx, 10*time.Second)
			defer cancel()
			var seconds []float64
			for leader, err := range election.Observe(observing, c, "seat") {
				if err == nil {
					seconds = append(seconds, time.Since(began).Seconds())
				}
				if leader.Token != 0 {
					assert.Equal(t, elected, leader.Since.Sub(began))
				}
			}
			assert.InDeltaSlice(t, want, seconds, 0.1, "after %v", failure)
			assert.Len(t, seconds, len(want))
		})
	}
}
