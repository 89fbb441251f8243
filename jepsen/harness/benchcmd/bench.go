package benchcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// drainTimeout is how long clients may take to finish their last cycle. Then they
	// are cancelled: the cluster does not answer.
	drainTimeout = 10 * time.Second
	// closeTimeout is for closing the sessions. Those that are not closed expire.
	closeTimeout = 2 * time.Second
	// errorPause keeps a client that fails from asking in a busy loop.
	errorPause = 10 * time.Millisecond
)

type phase int32

const (
	_ phase = iota
	warming
	counting
	over
)

// A bench is ready to run: its sessions are open.
type bench struct {
	plan    plan
	streams []*stream
	clients []*client
	phase   atomic.Int32
	stop    context.CancelFunc // ends the run
	opened  time.Time          // see now
	began   time.Duration      // when cycles began to count; set before counting

	measurement
	mu sync.Mutex // guards Errors, FirstError and Violation of the measurement
}

// A stream is a lockapi.Client with a backend of its own.
type stream struct {
	backend backend.Backend
	client  *lockapi.Client
}

// A client does one cycle after the other.
type client struct {
	mutex   *lockapi.Mutex
	checker *grantChecker
	cycles  uint64 // that count; read when the client has ended
}

// openBench opens the streams, each with a backend from dial, and acquires a lock with each.
// On error nothing is left open. The plan was checked.
func openBench(ctx context.Context, p plan, dial func() (backend.Backend, error)) (*bench, error) {
	b := &bench{plan: p, opened: time.Now(), measurement: measurement{
		Streams: p.streams(), Processes: 1, Contended: p.Contended, Acquire: new(histogram), Cycle: new(histogram), Ends: newTimeline(p.Duration),
	}}
	for range p.streams() {
		s, err := open(ctx, p.Prefix+"open"+strconv.Itoa(p.First+len(b.streams)), dial)
		if err != nil {
			return nil, errors.Join(err, b.close(ctx))
		}
		b.streams = append(b.streams, s)
	}
	one := new(grantChecker)
	for i := range p.Clients {
		c := &client{mutex: b.streams[i%len(b.streams)].client.Mutex(p.name(i)), checker: one}
		if !p.Contended {
			c.checker = new(grantChecker)
		}
		b.clients = append(b.clients, c)
	}
	return b, nil
}

// open opens a stream and does one cycle, which opens its session.
func open(ctx context.Context, name string, dial func() (backend.Backend, error)) (*stream, error) {
	backend, err := dial()
	if err != nil {
		return nil, err
	}
	c, err := lockapi.New(backend, lockapi.Options{})
	if err != nil {
		return nil, errors.Join(err, backend.Close())
	}
	s := &stream{backend, c}
	grant, err := c.Mutex(name).Acquire(ctx)
	if err == nil {
		err = grant.Release(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.close(ctx))
	}
	return s, nil
}

func (s *stream) close(ctx context.Context) error {
	return errors.Join(s.client.Close(ctx), s.backend.Close())
}

// close closes the sessions, which releases what they still hold. The error is
// ErrUnknown if ctx ended first: then they expire.
func (b *bench) close(ctx context.Context) error {
	errs := make([]error, len(b.streams))
	var closing sync.WaitGroup
	for i, s := range b.streams {
		closing.Go(func() { errs[i] = s.close(ctx) })
	}
	closing.Wait()
	return errors.Join(errs...)
}

// run measures once: it starts with the warm-up at start, and then counts. If ctx ends, it
// returns what was measured so far. When it returns, nothing is held or waited for,
// unless the cluster has not answered for ten seconds. The sessions are closed; the error is ErrUnknown if some were not.
func (b *bench) run(ctx context.Context, start time.Time) (measurement, error) {
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	ctx, b.stop = context.WithCancel(ctx)
	defer b.stop()
	if wait.For(ctx, nil, time.Until(start)) {
		b.phase.Store(int32(warming))
		var running sync.WaitGroup
		for _, c := range b.clients {
			running.Go(func() { b.runClient(work, c) })
		}
		if wait.For(ctx, nil, time.Until(start.Add(b.plan.Warmup))) {
			b.began = b.now()
			b.phase.Store(int32(counting))
			wait.For(ctx, nil, b.plan.Duration)
			b.Elapsed = b.now() - b.began
		}
		b.phase.Store(int32(over))
		late := time.AfterFunc(drainTimeout, cancel)
		running.Wait()
		late.Stop()
	}
	for _, c := range b.clients {
		b.Cycles = append(b.Cycles, c.cycles)
	}
	farewell, done := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer done()
	return b.measurement, b.close(farewell)
}

// now is the time since openBench. It costs half as much as time.Now, which also reads the date.
func (b *bench) now() time.Duration { return time.Since(b.opened) }

func (b *bench) is(p phase) bool { return phase(b.phase.Load()) == p }

func (b *bench) runClient(ctx context.Context, c *client) {
	ctx, cancel := context.WithCancel(ctx) // its own: deriving contexts from a shared one contends for its mutex
	defer cancel()
	for !b.is(over) {
		b.runCycle(ctx, c)
	}
}

// runCycle does one cycle, and records it if it counts. A cycle may take three microseconds: only
// what must be done under the lock is done between acquire and release.
func (b *bench) runCycle(ctx context.Context, c *client) {
	begin := b.now()
	grant, err := c.mutex.Acquire(ctx)
	if err != nil {
		b.recordError(ctx, err)
		return
	}
	acquired, counts := b.now(), b.is(counting)
	if err := c.checker.enter(grant); err != nil {
		b.recordViolation(err)
	}
	c.checker.leave(grant)
	err = grant.Release(ctx)
	end := b.now()
	if counts {
		b.Acquire.Record(acquired - begin)
	}
	if err != nil {
		b.recordError(ctx, err)
		return
	}
	if counts && b.is(counting) {
		b.Cycle.Record(end - begin)
		b.Ends.mark(end - b.began)
		c.cycles++
	}
}

func (b *bench) recordError(ctx context.Context, err error) {
	if ctx.Err() != nil {
		err = fmt.Errorf("no answer within %v after the end: %w", drainTimeout, err)
	}
	b.mu.Lock()
	if b.Errors++; b.Errors == 1 {
		b.FirstError = err.Error()
	}
	b.mu.Unlock()
	wait.For(ctx, nil, errorPause)
}

// recordViolation keeps the first violation, and ends the run.
func (b *bench) recordViolation(err error) {
	b.mu.Lock()
	b.Violation = cmp.Or(b.Violation, err.Error())
	b.mu.Unlock()
	b.stop()
}
