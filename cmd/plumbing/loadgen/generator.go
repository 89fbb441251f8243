package loadgen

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
)

const (
	// drainTimeout is how long clients get to finish their last cycle before they are canceled.
	drainTimeout = 10 * time.Second
	// closeTimeout bounds closing the sessions. Any that remain open expire.
	closeTimeout = 2 * time.Second
	// errorPause keeps a failing client from spinning.
	errorPause = 10 * time.Millisecond
	// parallelMax limits the concurrent calls of Parallel.
	parallelMax = 64
)

const (
	warmingUp int32 = iota + 1
	counting
	finished
)

// A Generator is a plan whose streams are open, ready to run once.
type Generator struct {
	plan    Plan
	conns   []Conn
	clients []*client
	phase   atomic.Int32
	stop    context.CancelFunc // ends the run
	drain   time.Duration      // see drainTimeout
	opened  time.Time          // origin of now
	began   time.Duration      // start of the counting phase; set before the phase changes

	Result
	mu sync.Mutex // guards Errors, FirstError and Violation
}

type client struct {
	mutex   Mutex
	grant   Grant
	checker *grantChecker
	cycles  uint64 // counted cycles; read after the client has stopped
}

// Measure runs p and returns its summary. A failed cycle or a violation is an error. If the host
// is so busy that no cycle completes, Measure retries with twice the duration.
func Measure(ctx context.Context, p Plan, dial Dial) (Summary, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute+p.Duration) // some libraries wait forever
	defer cancel()
	for ; ; p.Duration *= 2 {
		g, err := Open(ctx, p, dial)
		if err != nil {
			return Summary{}, err
		}
		g.drain = time.Minute
		if len(g.clients) > len(g.conns) { // some adapters open a session on a client's first acquire
			err := Parallel(len(g.clients), func(i int) error { return g.clients[i].mutex.Cycle(ctx) })
			if err != nil {
				return Summary{}, errors.Join(err, g.close(ctx))
			}
		}
		r, _ := g.Run(ctx, time.Now()) // a session that was not closed expires
		if problem := cmp.Or(r.Violation, r.FirstError); problem != "" {
			err = errors.New(problem)
		}
		if err = cmp.Or(ctx.Err(), err); err != nil || r.Cycle.Count() > 0 {
			return r.Summary(), err
		}
	}
}

// Open dials the streams of a valid plan and runs one cycle on each, which opens its session.
// On error nothing is left open.
func Open(ctx context.Context, p Plan, dial Dial) (*Generator, error) {
	g := &Generator{plan: p, conns: make([]Conn, p.streams()), drain: drainTimeout, opened: time.Now()}
	g.Result = Result{
		Streams: p.streams(), Processes: 1, Contended: p.Contended,
		Acquire: new(histogram), Cycle: new(histogram), Ends: newTimeline(p.Duration),
	}
	err := Parallel(len(g.conns), func(i int) error {
		conn, err := dial(ctx)
		if err != nil {
			return err
		}
		g.conns[i] = conn
		return conn.Mutex(p.Prefix + "open" + strconv.Itoa(p.First+i)).Cycle(ctx)
	})
	if err != nil {
		return nil, errors.Join(err, g.close(ctx))
	}
	var checker *grantChecker
	for i := range p.Clients {
		if i == 0 || !p.Contended {
			checker = &grantChecker{name: p.name(i)}
		}
		g.clients = append(g.clients, &client{mutex: g.conns[i%len(g.conns)].Mutex(p.name(i)), checker: checker})
	}
	return g, nil
}

// Parallel calls f for 0 to n-1, up to 64 at a time, and returns one of the errors, if any.
func Parallel(n int, f func(i int) error) error {
	errs, slots := make([]error, n), make(chan struct{}, parallelMax)
	var running sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		running.Go(func() { errs[i] = f(i); <-slots })
	}
	running.Wait()
	return cmp.Or(errs...)
}

func (g *Generator) close(ctx context.Context) error {
	return Parallel(len(g.conns), func(i int) error {
		if g.conns[i].Close == nil { // the dial failed
			return nil
		}
		return g.conns[i].Close(ctx)
	})
}

// Run starts the warm-up at start, measures, and closes the streams. If ctx ends, it returns the
// result so far. Afterwards no lock is held or awaited, unless the service has not responded for
// ten seconds. The error comes from closing; sessions that could not be closed expire.
func (g *Generator) Run(ctx context.Context, start time.Time) (Result, error) {
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	ctx, g.stop = context.WithCancel(ctx)
	defer g.stop()
	if wait.For(ctx, nil, time.Until(start)) {
		g.phase.Store(warmingUp)
		var running sync.WaitGroup
		for _, c := range g.clients {
			running.Go(func() { g.runClient(work, c) })
		}
		if wait.For(ctx, nil, time.Until(start.Add(g.plan.Warmup))) {
			g.count(ctx)
		}
		g.phase.Store(finished)
		late := time.AfterFunc(g.drain, cancel)
		running.Wait()
		late.Stop()
	}
	for _, c := range g.clients {
		g.Cycles = append(g.Cycles, c.cycles)
	}
	closing, done := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer done()
	return g.Result, g.close(closing)
}

func (g *Generator) count(ctx context.Context) {
	if read := g.plan.Counter; read != nil {
		before := read()
		defer func() { g.Counted = read() - before }()
	}
	g.began = g.now()
	g.phase.Store(counting)
	wait.For(ctx, nil, g.plan.Duration)
	g.Elapsed = g.now() - g.began
	g.phase.Store(finished)
}

// now returns the time since Open. It costs half as much as time.Now, which reads two clocks.
func (g *Generator) now() time.Duration { return time.Since(g.opened) }

func (g *Generator) runClient(ctx context.Context, c *client) {
	ctx, cancel := context.WithCancel(ctx) // clients that derive from one context contend for its mutex
	defer cancel()
	for g.phase.Load() != finished {
		g.runCycle(ctx, c)
		time.Sleep(g.plan.Hold)
	}
}

// runCycle runs one cycle and records it if it counts. A cycle can take less than a
// microsecond, so the critical section does only what it must.
func (g *Generator) runCycle(ctx context.Context, c *client) {
	begin := g.now()
	var err error
	if c.grant, err = c.mutex(ctx); err != nil {
		g.recordError(ctx, err)
		return
	}
	acquired, counts := g.now(), g.phase.Load() == counting
	if err := c.checker.enter(&c.grant); err != nil {
		g.recordViolation(err)
	}
	time.Sleep(g.plan.Hold)
	c.checker.leave(&c.grant)
	err = c.grant.Release(ctx)
	end := g.now()
	if counts {
		g.Acquire.Record(acquired - begin)
	}
	if err != nil {
		g.recordError(ctx, err)
		return
	}
	if counts && g.phase.Load() == counting {
		g.Cycle.Record(end - begin)
		g.Ends.mark(end - g.began)
		c.cycles++
	}
}

func (g *Generator) recordError(ctx context.Context, err error) {
	if ctx.Err() != nil {
		err = fmt.Errorf("no response within %v after the run ended: %w", g.drain, err)
	}
	g.mu.Lock()
	g.Errors++
	if g.Errors == 1 {
		g.FirstError = err.Error()
	}
	g.mu.Unlock()
	wait.For(ctx, nil, errorPause)
}

// recordViolation keeps the first violation and ends the run.
func (g *Generator) recordViolation(err error) {
	g.mu.Lock()
	g.Violation = cmp.Or(g.Violation, err.Error())
	g.mu.Unlock()
	g.stop()
}
