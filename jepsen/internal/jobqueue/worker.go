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

const (
	// calm is the mean time for which a process works before a fault can hit it.
	calm = 5 * time.Second
	// partitionTime outlasts a session, unless the service has an outage meanwhile.
	partitionTime = 7 * ttl / 4
)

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
	link    *link
	debts   debts
	// doomed offers the kind of the process's fault, once it is due, to a job that it has resumed.
	doomed chan eventKind
	// cutOff likewise offers its partition.
	cutOff chan eventKind
	// disturbed is set before the fault that ends the process, which then explains any error.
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

// run runs a process until it has suffered a partition and then a fault, or ctx ends.
func (w *worker) run(ctx context.Context, fault eventKind) error {
	q := w.queue
	connected, disconnect := context.WithCancel(ctx)
	defer disconnect()
	link, err := newLink(connected, q.Host, q.Endpoints)
	if err != nil {
		return err
	}
	options := w.Driver
	options.Env = append(slices.Clip(options.Env), "LOCKD_ENDPOINTS_ONLY=true") // or it would bypass its link
	driver, err := clientdriver.Start(options)
	if err != nil {
		return err
	}
	defer driver.Kill()
	features, err := driver.Connect(ctx, link.addresses, ttl)
	if err != nil {
		return err
	}
	if !slices.Contains(features, "detach") {
		return errors.New("its driver lacks the feature detach")
	}
	p := &process{
		Process: driver, library: w.Name, link: link, debts: debts{record: q.Record},
		doomed: make(chan eventKind), cutOff: make(chan eventKind),
	}
	if !w.serve(ctx, p, p.cutOff, partitioned, 0) {
		return p.Err()
	}
	wait.For(ctx, nil, partitionTime) // the job has cut the link
	// The kill would excuse a success that the partition has swallowed, so it waits until that is
	// due.
	if !w.serve(ctx, p, p.doomed, fault, q.Record.Now()) {
		return p.Err()
	}
	err = p.suffer(ctx, fault)
	driver.Kill()
	p.debts.noteKill()
	return err
}

// serve offers the process to jobs, and reports whether one has accepted its fault. It offers that
// after a calm, and once the debts from before a time are due.
func (w *worker) serve(ctx context.Context, p *process, offers chan eventKind, fault eventKind, dueUpTo int64) bool {
	calmUntil := time.Now().Add(calm/2 + w.queue.upTo(calm))
	for {
		var due chan eventKind
		if time.Now().After(calmUntil) && p.debts.areDueUpTo(dueUpTo) {
			due = offers
		}
		select {
		case w.serving <- p:
		case due <- fault:
			return true
		case <-p.Done():
			return false
		case <-ctx.Done():
			return false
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
