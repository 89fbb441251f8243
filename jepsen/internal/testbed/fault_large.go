//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/internal/nemesis"
	"github.com/lockd-io/lockd/lockapi"
)

// A wrong MTU does nothing until a message is large, so this fault brings its own client, which
// acquires many locks at once. That entry passes none of the leader's links. Its grant therefore
// shows that the other nodes have taken over, and that clients have found them.

const (
	// The names in a large acquire fill several packets.
	largeNames, largeNameSize = 32, 250
	// stallMemory is how long a cluster remembers that a leader made way. Each stall within that
	// time doubles the next leader's patience, which would soon exceed electionMax.
	stallMemory = 15 * time.Second
	// largeCloseTimeout is short, because another fault can still block the cluster. The client's
	// session then expires.
	largeCloseTimeout = time.Second
)

// A largeAcquire is the state of a rig's latest nemesis.LargePacketLoss.
type largeAcquire struct {
	granted chan struct{} // closed by the grant
	healed  time.Time
}

// withLargeAcquire returns a fault that also sends a large acquire, until it is granted or the
// fault is undone.
func withLargeAcquire(f Fault) Fault {
	dropLarge := f.begin
	f.begin = func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
		if time.Since(r.large.healed) < stallMemory {
			return nil, "", errCannotAct
		}
		heal, hit, err := dropLarge(ctx, r, rng)
		if err != nil {
			return nil, hit, err
		}
		ctx, stop := context.WithCancel(ctx)
		prefix := fmt.Sprintf("large/%x", rng.Uint64())
		granted := make(chan struct{})
		r.large.granted = granted
		var client sync.WaitGroup
		var failed error
		client.Go(func() { failed = r.acquireLarge(ctx, prefix, granted) })
		return func() error {
			err := heal()
			r.large.healed = time.Now()
			stop()
			client.Wait()
			return errors.Join(err, failed)
		}, hit, nil
	}
	return f
}

// acquireLarge retries a large acquire until ctx ends, or until it succeeds and closes granted. An
// error means that the client could not be created.
func (r *Rig) acquireLarge(ctx context.Context, prefix string, granted chan<- struct{}) error {
	b, err := r.Open("")
	if err != nil {
		return err
	}
	defer b.Close()
	client, err := lockapi.New(b, lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer func() {
		ctx, done := context.WithTimeout(context.WithoutCancel(ctx), largeCloseTimeout)
		defer done()
		_ = client.Close(ctx) // releases the locks
	}()
	var specs []lockapi.LockSpec
	for i := range largeNames {
		specs = append(specs, lockapi.Exclusive(fmt.Sprintf("%s/%0*d", prefix, largeNameSize, i)))
	}
	for {
		if _, err := client.All(specs...).Acquire(ctx); err == nil {
			close(granted)
			return nil
		}
		if !wait.For(ctx, nil, changePause) {
			return nil
		}
	}
}

// awaitLargeGrant reports whether the current fault's large acquire is granted within electionMax.
func (r *Rig) awaitLargeGrant() bool {
	select {
	case <-r.large.granted:
		return true
	case <-time.After(electionMax):
		return false
	}
}

// stallsLeader reports whether the fault blocks the leader's entries but not its heartbeats, so
// that the leader must make way.
func (f Fault) stallsLeader() bool { return f.Name == nemesis.LargePacketLoss }
