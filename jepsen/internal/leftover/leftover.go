// Package leftover reads which locks are still taken after a run, for checker.LeftBehind.
package leftover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	readEvery   = 250 * time.Millisecond
	readTimeout = 5 * time.Second
	// creditMax is the most that one response proves. A slow one can hide an outage or a stalled
	// host.
	creditMax = time.Second
	// silenceMax is how long a service without faults may fail to respond, in total.
	silenceMax = time.Minute
)

// ErrUnread means that there is no evidence about the final state, and so no verdict.
var ErrUnread = errors.New("the locks could not be read after the run")

// Await reads all holders until isExplained accepts them, or the service has responded for as long
// as patience. It returns the last holders that it has read. The error is ErrUnread.
func Await(
	ctx context.Context, b backend.Backend, patience time.Duration, isExplained func([]checker.Leftover) bool,
) ([]checker.Leftover, error) {
	var responsive, silent time.Duration
	for last := time.Now(); ; {
		all, err := read(ctx, b)
		elapsed := time.Since(last)
		last = time.Now()
		if err != nil {
			silent += elapsed
		} else if responsive += min(elapsed, creditMax); isExplained(all) || responsive >= patience {
			return all, nil
		}
		if silent >= silenceMax || !wait.For(ctx, nil, readEvery) {
			return nil, fmt.Errorf("%w: %w", ErrUnread, errors.Join(err, ctx.Err()))
		}
	}
}

// None is Await's isExplained for a run whose clients have all exited.
func None(all []checker.Leftover) bool { return len(all) == 0 }

func read(ctx context.Context, b backend.Backend) (all []checker.Leftover, err error) {
	ctx, done := context.WithTimeout(ctx, readTimeout)
	defer done()
	for q := (backend.Query{}); ; {
		view, err := b.Inspect(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, lock := range view.Locks {
			for _, holder := range workload.Holders(lock.Holders) {
				all = append(all, checker.Leftover{Name: lock.Name, Holder: holder})
			}
			q.After = lock.Name
		}
		if !view.More {
			return all, nil
		}
	}
}
