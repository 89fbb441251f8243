package workload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An Engine runs applications, each with its own lockapi.Client. It tests the client library,
// especially when its local lease expires. All applications contend for one lock, and write to one
// resource while their local lease is valid.
type Engine struct {
	Seed        uint64
	Clients     int
	FirstClient int // number of the first client; must be unique among users of a resource
	Time        time.Duration
	TTL         time.Duration
	Name        string
	// Resource is the resource that they write to. Other processes can share it.
	Resource AnyResource
	// Clock timestamps the leases. All contenders must use the same clock.
	Clock func() int64
	// Work is the time between reading and writing the resource. An application checks the lock
	// continuously during the first half, and then relies on it. The client must detect a pause in
	// the first half, and the resource a pause in the second.
	Work time.Duration
	// Open connects a client to the service.
	Open func(client int) (backend.Backend, error)
	// OnHold, if not nil, is called whenever a lease grows. It is for processes that might be
	// killed before Run returns.
	OnHold func(history.Hold) error

	mu     sync.Mutex // guards the fields below
	leases []history.Hold
	errs   []error
}

// One in longHoldOneIn holds can outlast the TTL, to test renewals. The rest are short, so that
// there are many.
const longHoldOneIn = 50

// AnyResource is a local or remote Resource.
type AnyResource interface {
	Read(ReadRequest) (ReadResult, error)
	Write(WriteRequest) error
	Tally() (Tally, error)
}

var (
	_ AnyResource = (*Resource)(nil)
	_ AnyResource = (*RemoteResource)(nil)
)

// Run runs the applications until Time has elapsed or ctx ends. It returns their leases, and an
// error if the resource contradicts any.
func (e *Engine) Run(ctx context.Context) ([]history.Hold, error) {
	ctx, cancel := context.WithTimeout(ctx, e.Time)
	defer cancel()
	var running sync.WaitGroup
	for i := range e.Clients {
		running.Go(func() {
			if err := e.runClient(ctx, e.FirstClient+i); err != nil {
				e.fail(err)
			}
		})
	}
	running.Wait()
	return e.leases, errors.Join(e.errs...)
}

func (e *Engine) fail(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.errs = append(e.errs, err)
}

// runClient repeatedly acquires and holds the lock, occasionally starting a new session.
func (e *Engine) runClient(ctx context.Context, number int) error {
	b, err := e.Open(number)
	if err != nil {
		return err
	}
	defer b.Close()
	rng := rand.New(rand.NewPCG(e.Seed, uint64(number)))
	var failure error
	for ctx.Err() == nil && failure == nil {
		client, err := lockapi.New(b, lockapi.Options{TTL: e.TTL, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		for ctx.Err() == nil && failure == nil && rng.IntN(50) > 0 {
			grant, gaveUp, err := e.acquire(ctx, client, rng)
			if gaveUp {
				continue
			}
			if err != nil {
				break
			}
			d := time.Duration(rng.IntN(20)) * time.Millisecond
			if rng.IntN(longHoldOneIn) == 0 {
				d = time.Duration(rng.Int64N(int64(2 * e.TTL)))
			}
			failure = e.hold(ctx, number, grant, d)
			over, done := context.WithTimeout(context.WithoutCancel(ctx), e.TTL)
			_ = grant.Release(over)
			done()
		}
		over, done := context.WithTimeout(context.WithoutCancel(ctx), e.TTL)
		_ = client.Close(over)
		done()
	}
	return failure
}

// acquire waits for the lock. One call in three has a deadline, which can expire before the request
// reaches the service.
func (e *Engine) acquire(
	ctx context.Context, client *lockapi.Client, rng *rand.Rand,
) (_ *lockapi.Grant, gaveUp bool, err error) {
	waitCtx, done := ctx, context.CancelFunc(func() {})
	if rng.IntN(3) == 0 {
		waitCtx, done = context.WithTimeout(ctx, time.Duration(rng.Int64N(int64(e.TTL/4))>>rng.IntN(16)))
	}
	defer done()
	grant, err := client.Mutex(e.Name).Acquire(waitCtx)
	return grant, err != nil && waitCtx.Err() != nil, err
}

// hold keeps a grant for about d, writing to the resource while the grant is valid. It returns an
// error if the resource fails or contradicts the local lease.
func (e *Engine) hold(ctx context.Context, number int, grant *lockapi.Grant, d time.Duration) error {
	lease := history.Hold{Client: number, Token: uint64(grant.Token), From: e.Clock()}
	defer func() {
		if lease.To == 0 {
			return // lost before the first check
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		e.leases = append(e.leases, lease)
	}()
	for {
		seen, err := e.Resource.Read(ReadRequest{Client: number, Token: lease.Token})
		if err != nil {
			return fmt.Errorf("the resource: %w", err)
		}
		sure := e.watch(grant, &lease)
		if lease.To > 0 && e.OnHold != nil {
			if err := e.OnHold(lease); err != nil {
				return err
			}
		}
		if sure && seen.Overtaken {
			return fmt.Errorf("client %d is sure of the lock with token %d, but the resource has seen a higher one",
				number, lease.Token)
		}
		if !sure {
			return nil
		}
		time.Sleep(e.Work / 2)
		err = e.Resource.Write(WriteRequest{
			Client: number, Token: lease.Token, Fenced: seen.Fenced + 1, Unfenced: seen.Unfenced + 1,
		})
		if err != nil {
			return fmt.Errorf("the resource: %w", err)
		}
		if lease.To >= lease.From+int64(d) || ctx.Err() != nil {
			return nil
		}
		time.Sleep(time.Millisecond)
	}
}

// watch polls the grant and reports whether it is still valid. It does not sleep, so that after a
// process pause the next check runs before any response is read.
func (e *Engine) watch(grant *lockapi.Grant, lease *history.Hold) (sure bool) {
	for began := e.Clock(); ; {
		now := e.Clock() // read the clock first: a valid grant was then valid at now
		if !grant.Valid() {
			return false
		}
		lease.To = now
		if now >= began+int64(e.Work/2) {
			return true
		}
	}
}
