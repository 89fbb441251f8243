// Package blackbox tests any lock service under one fault, through an adapter: a program that wraps
// the service's client, and says how to start its servers. docs/reference/jepsen-adapters.md
// specifies adapters.
//
// Three clients take turns at one lock, and increment a counter while they hold it. The trial
// injects its fault three times, and then judges what the clients claimed. All times come from this
// process's monotonic clock, which no fault affects.
package blackbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/netns"
)

const (
	// Clients is the number of client processes: a holder, its successor, and a third that gets the
	// lock if the first one damages the second one's hold.
	Clients = 3
	// StallTimeout is how long the lock may take to change hands twice after a fault has ended.
	StallTimeout = 45 * time.Second

	startTimeout = 3 * time.Minute // for a JVM or a database's first start on a busy machine
	serversMax   = 9               // each has a disk image
	pollInterval = 10 * time.Millisecond
)

// A Trial is one service under one fault.
type Trial struct {
	Program clientdriver.Options // the adapter
	Service clientdriver.Service
	Fault   Fault
	TTL     time.Duration // of the lock; the durations of faults and holds are multiples of it
	Seed    uint64        // determines those durations, but not the service's timing
	Brief   bool          // injects only the first, short fault: for smoke tests
	Dir     string        // keeps the logs; "" discards them
}

// Describe asks a program for its service. It returns nil if the program is not an adapter.
func Describe(ctx context.Context, program clientdriver.Options) (*clientdriver.Service, error) {
	p, err := clientdriver.Start(program)
	if err != nil {
		return nil, err
	}
	defer p.Kill()
	ctx, done := context.WithTimeoutCause(ctx, time.Minute,
		errors.New(`no response to the request "describe": flush stdout after each line`))
	defer done()
	s, err := p.Describe(ctx)
	switch {
	case s == nil:
		return nil, err
	case s.Name == "":
		return nil, errors.New(`the service has no "name"`)
	case s.Servers < 0 || s.Servers > serversMax:
		return nil, fmt.Errorf(`"servers" is %d: must be 0 to %d`, s.Servers, serversMax)
	case (s.Servers == 0) != (s.Start == ""):
		return nil, errors.New(`the service needs both "servers" and "start", or neither`)
	case (s.Backup == "") != (s.Restore == ""):
		return nil, errors.New(`the service needs both "backup" and "restore", or neither`)
	case (s.Fill == "") != (s.Free == ""):
		return nil, errors.New(`the service needs both "fill" and "free", or neither`)
	}
	return s, nil
}

// errUntested ends a trial whose fault could not act, so that it is no pass.
var errUntested = errors.New("the fault was not tested")

// A run is a Trial in progress.
type run struct {
	Trial
	scratch    string     // for all files but the logs
	rng        *rand.Rand // only for the goroutine that injects faults
	network    *netns.Network
	servers    []*server
	clients    []*client
	interrupts chan func(*client, *hold) // a holder calls these during an update
	counter    workload.Resource
	began      time.Time

	mu        sync.Mutex // guards the fields below, and the holds in the record
	record    record
	pinned    bool  // holders keep the lock until they lose it
	lastError error // the latest error that a client reported
}

// Run runs the trial, which takes about ten TTLs. The verdict is NotApplicable if the fault has no
// meaning for the service, Unsupported if this host cannot inject it, and Undecided if it found
// only dead targets. An error means that there is no verdict: the service or the adapter did not
// start, the adapter broke the protocol, the injection failed, or ctx ended. Only the logs remain.
func (t Trial) Run(ctx context.Context) (result Result, err error) {
	without := func(v verdict.Verdict, reason string) Result {
		return Result{Fault: t.Fault.Name, Seed: t.Seed, Verdict: v, Reason: reason}
	}
	if reason := t.Fault.Inapplicable(t.Service); reason != "" {
		return without(verdict.NotApplicable, reason), nil
	}
	if err := netns.Supported(); err != nil && t.needsHosts() {
		return without(verdict.Unsupported, err.Error()), nil
	}
	r := &run{
		Trial: t, rng: rand.New(rand.NewPCG(t.Seed, 0)), interrupts: make(chan func(*client, *hold)), began: time.Now(),
	}
	if r.scratch, err = os.MkdirTemp("", "lockd-trial-"); err != nil {
		return Result{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.scratch)) }()
	r.Dir = cmp.Or(r.Dir, r.scratch)
	// Servers may run as other users.
	if err := errors.Join(os.MkdirAll(r.Dir, 0o755), os.Chmod(r.scratch, 0o755)); err != nil {
		return Result{}, err
	}
	err = r.execute(ctx)
	if errors.Is(err, errClock) || errors.Is(err, errNoPause) {
		return without(verdict.Unsupported, err.Error()), nil
	}
	if err != nil {
		return Result{}, err
	}
	result = Result{Fault: t.Fault.Name, Seed: t.Seed}
	tally, _ := r.counter.Tally() // in process, so it cannot fail
	r.record.judge(&result, tally, t.TTL, t.Fault.layer == onClients)
	return result, nil
}

func (t Trial) needsHosts() bool { return t.Service.Servers > 0 || t.Fault.layer != onClients }

// execute fills the record, and cleans up.
func (r *run) execute(ctx context.Context) (err error) {
	ctx, abort := context.WithCancelCause(ctx)
	var working sync.WaitGroup
	defer func() {
		abort(nil)
		working.Wait()
		err = errors.Join(err, r.removeHosts())
	}()
	if err := r.createHosts(); err != nil {
		return err
	}
	r.start(r.servers...)
	if s := r.awaitReady(ctx, startTimeout); s != nil {
		return r.explain(ctx, fmt.Sprintf("server %d did not become ready", s.number), s)
	}
	for _, c := range r.clients {
		working.Go(func() { abort(c.run(ctx)) })
	}
	if !r.awaitHolds(ctx, Clients) {
		return r.explain(ctx, "the clients could not acquire and check the lock, even without a fault", r.servers...)
	}
	if c := r.awaitClients(ctx); c != nil {
		return r.explain(ctx, fmt.Sprintf("client %d did not get to work, even without a fault", c.number))
	}
	for _, in := range r.injections() {
		switch err := r.inject(ctx, in); {
		case errors.Is(err, errNoHolder):
			r.update(func() { r.record.stalled = true })
		case errors.Is(err, errUntested):
			r.update(func() { r.record.doubt = err.Error() })
		case err != nil:
			return errors.Join(context.Cause(ctx), err)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if r.record.stalled || r.record.doubt != "" || r.Brief {
			break
		}
	}
	r.update(func() { r.record.ended = r.now() })
	return nil
}

// explain returns the error for a service that does not start.
func (r *run) explain(ctx context.Context, what string, servers ...*server) (err error) {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	r.update(func() { err = errors.Join(errors.New(what), r.lastError) })
	for _, s := range servers {
		err = errors.Join(err, s.logTail())
	}
	return err
}

// An injection is one occurrence of the fault.
type injection struct {
	lasts time.Duration
	// pinned means that the holder is in a long job, which shows whether it notices a loss. In the
	// other one the lock keeps changing hands, so the fault hits acquires and releases.
	pinned bool
	live   []*server // when the fault begins
}

// injections returns a fault that a lease survives, one that it does not, and one in between.
func (r *run) injections() []injection {
	return []injection{
		{lasts: r.ttls(0.05, 0.2), pinned: true}, {lasts: r.ttls(3, 3.25), pinned: true}, {lasts: r.ttls(0.5, 1.25)},
	}
}

// inject runs one injection, and waits until the service has recovered or stalled.
func (r *run) inject(ctx context.Context, in injection) (err error) {
	if r.Fault.prepare != nil {
		if err := r.Fault.prepare(r, ctx); err != nil {
			return err
		}
	}
	r.update(func() { r.pinned = in.pinned })
	if _, err := r.holder(ctx); err != nil {
		return err
	}
	wait.For(ctx, nil, r.ttls(0, 0.3)) // any point between two renewals
	if in.live, err = r.liveServers(ctx); err != nil {
		return err
	}
	began := r.now()
	if err := r.Fault.inject(r, ctx, in); err != nil {
		return err
	}
	if s := r.awaitReady(ctx, StallTimeout); s != nil {
		r.update(func() { r.record.unready = s.number })
	}
	if in.pinned {
		// A holder that has missed its loss is exposed only by a successor, which might first
		// have to reconnect. Its backoff grows with the length of the outage.
		succeeded := func() bool { return r.record.workedSince(began) > 0 }
		if r.await(ctx, min(r.TTL+2*in.lasts, 5*r.TTL/2), succeeded) {
			wait.For(ctx, nil, r.TTL/2)
		}
	}
	r.update(func() { r.pinned = false })
	if !r.awaitHolds(ctx, 2) {
		r.update(func() { r.record.stalled = true })
	} else if c := r.awaitClients(ctx); c != nil {
		return fmt.Errorf("%w: client %d did not get back to work", errUntested, c.number)
	}
	return nil
}

// awaitHolds reports whether count more holds have updated the counter within StallTimeout.
func (r *run) awaitHolds(ctx context.Context, count int) bool {
	since := r.now()
	return r.await(ctx, StallTimeout, func() bool { return r.record.workedSince(since) >= count })
}

// await reports whether condition, which it calls with r.mu held, became true in time.
func (r *run) await(ctx context.Context, timeout time.Duration, condition func() bool) (met bool) {
	for end := time.Now().Add(timeout); ; {
		r.update(func() { met = condition() })
		if met || time.Now().After(end) || !wait.For(ctx, nil, pollInterval) {
			return met
		}
	}
}

func (r *run) update(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// note adds the start or end of a fault to the record.
func (r *run) note(format string, args ...any) {
	r.update(func() { r.record.faults = append(r.record.faults, event{r.now(), fmt.Sprintf(format, args...)}) })
}

func (r *run) now() time.Duration { return time.Since(r.began) }

// ttls returns a random duration between two multiples of the TTL.
func (r *run) ttls(least, most float64) time.Duration { return between(r.rng, r.TTL, least, most) }

func between(rng *rand.Rand, unit time.Duration, least, most float64) time.Duration {
	return time.Duration((least + (most-least)*rng.Float64()) * float64(unit))
}
