package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An Engine runs applications, each with a lockapi.Client of its own. It tests the
// client's engine, and above all when the client stops believing that it holds a lock.
// All applications want one name, and write to one resource while they believe that
// they hold it.
type Engine struct {
	Seed        uint64
	Clients     int
	FirstClient int // number of the first client; clients that share a resource need different numbers
	Time        time.Duration
	TTL         time.Duration
	Name        string
	// Resource is what they write to. It may be shared with other processes.
	Resource AnyResource
	// Clock times the beliefs. All who want the lock need the same clock.
	Clock func() int64
	// Work is the time between reading the resource and writing it. For the first half
	// an application checks the lock all the time, then it relies on it. A pause in the
	// first half must be noticed by the client's engine, a pause in the second half by
	// the resource.
	Work time.Duration
	// Open connects a client to the service.
	Open func(client int) (backend.Backend, error)
	// OnBelief is called each time a belief has grown, for a process that may be killed
	// before Run returns. It may be nil.
	OnBelief func(history.Belief) error

	mu      sync.Mutex // guards the fields below
	beliefs []history.Belief
	errs    []error
}

// longHoldOneIn: one hold in so many may outlast the TTL, so that renewals are tested.
// The others are short, so that there are many.
const longHoldOneIn = 50

// AnyResource is a Resource of this process or of another.
type AnyResource interface {
	Read(ReadRequest) (ReadResult, error)
	Write(WriteRequest) error
	Tally() (Tally, error)
}

var (
	_ AnyResource = (*Resource)(nil)
	_ AnyResource = (*RemoteResource)(nil)
)

// Run runs the applications until the time is up or ctx ends. It returns what each
// believed and when, and an error for what contradicts the resource.
func (e *Engine) Run(ctx context.Context) ([]history.Belief, error) {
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
	return e.beliefs, errors.Join(e.errs...)
}

func (e *Engine) fail(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.errs = append(e.errs, err)
}

// runClient acquires and holds the lock again and again, sometimes with a new session.
func (e *Engine) runClient(ctx context.Context, number int) error {
	b, err := e.Open(number)
	if err != nil {
		return err
	}
	defer b.Close()
	rng := rand.New(rand.NewPCG(e.Seed, uint64(number)))
	var failure error
	for ctx.Err() == nil && failure == nil {
		client, err := lockapi.New(b, lockapi.Options{TTL: e.TTL})
		if err != nil {
			return err
		}
		for ctx.Err() == nil && failure == nil && rng.IntN(50) > 0 { // sometimes with another session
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

// acquire waits for the lock. One call in three has a deadline, and may give up before
// the service has the acquire.
func (e *Engine) acquire(ctx context.Context, client *lockapi.Client, rng *rand.Rand) (_ *lockapi.Grant, gaveUp bool, err error) {
	waitCtx, done := ctx, context.CancelFunc(func() {})
	if rng.IntN(3) == 0 {
		waitCtx, done = context.WithTimeout(ctx, time.Duration(rng.Int64N(int64(e.TTL/4))>>rng.IntN(16)))
	}
	defer done()
	grant, err := client.Mutex(e.Name).Acquire(waitCtx)
	return grant, err != nil && waitCtx.Err() != nil, err
}

// hold keeps a grant for a while, and writes to the resource as long as the grant is
// valid. It returns an error of the resource, or one for a belief that the resource
// disproves.
func (e *Engine) hold(ctx context.Context, number int, grant *lockapi.Grant, d time.Duration) error {
	belief := history.Belief{Client: number, Token: uint64(grant.Token), From: e.Clock()}
	defer func() {
		if belief.To == 0 {
			return // it was lost before the first look
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		e.beliefs = append(e.beliefs, belief)
	}()
	for {
		seen, err := e.Resource.Read(ReadRequest{Client: number, Token: belief.Token})
		if err != nil {
			return fmt.Errorf("the resource: %w", err)
		}
		sure := e.watch(grant, &belief)
		if belief.To > 0 && e.OnBelief != nil {
			if err := e.OnBelief(belief); err != nil {
				return err
			}
		}
		if sure && seen.Overtaken {
			return fmt.Errorf("client %d is sure of the lock with token %d, and the resource has seen a greater one", number, belief.Token)
		}
		if !sure {
			return nil
		}
		time.Sleep(e.Work / 2)
		err = e.Resource.Write(WriteRequest{Client: number, Token: belief.Token, Fenced: seen.Fenced + 1, Unfenced: seen.Unfenced + 1})
		if err != nil {
			return fmt.Errorf("the resource: %w", err)
		}
		if belief.To >= belief.From+int64(d) || ctx.Err() != nil {
			return nil
		}
		time.Sleep(time.Millisecond)
	}
}

// watch checks the grant again and again, and reports whether it is still valid. It
// does not sleep: after a pause of the process the next check comes before any answer
// of the service is read.
func (e *Engine) watch(grant *lockapi.Grant, belief *history.Belief) (sure bool) {
	for began := e.Clock(); ; {
		now := e.Clock() // the clock first: the grant was valid at that time or later
		if !grant.Valid() {
			return false
		}
		belief.To = now
		if now >= began+int64(e.Work/2) {
			return true
		}
	}
}
