package jobqueue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// calm is the mean time for which a process works before a fault can hit it.
const calm = 8 * time.Second

// A worker runs one process of a library after another.
type worker struct {
	Library
	queue   *Queue
	serving chan *process // always offers the current process, if that is connected
}

// A process is one client of a library.
type process struct {
	*clientdriver.Process
	library string
	// doomed offers the kind of the process's fault, once it is due, to a job that it has resumed.
	doomed chan eventKind
	// disturbed is set before the fault, which then explains any error.
	disturbed atomic.Bool
}

// supervise replaces each process after its fault, until ctx ends.
func (w *worker) supervise(ctx context.Context) {
	// Most are kills, and so is the first, because even a short run must have one.
	faults := []eventKind{afterKill, afterPause, afterKill, afterClose}
	for n := 0; ctx.Err() == nil; n++ {
		if err := w.run(ctx, faults[n%len(faults)]); err != nil {
			w.queue.fail(fmt.Errorf("%s: %w", w.Name, err))
		}
	}
}

// run runs a process until it has suffered a fault, or ctx ends.
func (w *worker) run(ctx context.Context, fault eventKind) error {
	driver, err := clientdriver.Start(w.Driver)
	if err != nil {
		return err
	}
	defer driver.Kill()
	features, err := driver.Connect(ctx, w.queue.Endpoints, ttl)
	if err != nil {
		return err
	}
	if !slices.Contains(features, "detach") {
		return errors.New("its driver lacks the feature detach")
	}
	p := &process{Process: driver, library: w.Name, doomed: make(chan eventKind)}
	due := time.After(calm/2 + w.queue.upTo(calm))
	var doomed chan eventKind
	for {
		select {
		case w.serving <- p:
		case <-due:
			doomed = p.doomed
		case doomed <- fault:
			return p.suffer(ctx, fault)
		case <-p.Done():
			return p.Err()
		case <-ctx.Done():
			return nil
		}
	}
}

// suffer injects a fault, apart from the kill that follows each.
func (p *process) suffer(ctx context.Context, fault eventKind) error {
	p.disturbed.Store(true)
	if fault == afterKill {
		return nil
	}
	if fault == afterPause {
		if err := p.Pause(); err != nil {
			return err
		}
		wait.For(ctx, nil, 3*ttl/2)
		if err := p.Resume(); err != nil {
			return err
		}
		wait.For(ctx, nil, ttl/4) // its jobs now try to finish, with grants that have expired
		return nil
	}
	closing, done := context.WithTimeout(ctx, 2*ttl)
	defer done()
	_ = p.Close(closing) // an outage can prevent it, and the kill then ends the session
	return nil
}

// anyProcess returns the process of a random library that has one, or nil once ctx has ended.
func (q *Queue) anyProcess(ctx context.Context) *process {
	for ctx.Err() == nil {
		select {
		case p := <-q.workers[q.draw(len(q.workers))].serving:
			return p
		case <-time.After(checkEvery):
		}
	}
	return nil
}

// expect ends the run with err, unless it is nil or a correct client can report it under faults.
func (q *Queue) expect(p *process, err error) {
	switch code := clientdriver.Code(err); {
	case err == nil, code == "unavailable", code == "lost", code == "canceled":
	case p.disturbed.Load() && (code == "closed" || errors.Is(err, clientdriver.ErrEnded)):
	default:
		q.fail(fmt.Errorf("%s: %w", p.library, err))
	}
}

// awaitService waits out an outage with reads. Acquires would each have an unknown outcome, and the
// search takes exponential time in their number.
func (q *Queue) awaitService(ctx context.Context, name string) {
	for p := q.anyProcess(ctx); p != nil; p = q.anyProcess(ctx) {
		_, err := p.Inspect(ctx, name)
		q.expect(p, err)
		if err == nil {
			return
		}
		wait.For(ctx, nil, retryMax)
	}
}
