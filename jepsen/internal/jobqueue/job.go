package jobqueue

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// longHold outlasts a job with a killed worker. A shortHold, or up to twice that, often ends
	// under a worker.
	longHold  = 20 * time.Second
	shortHold = 250 * time.Millisecond
	workMax   = 200 * time.Millisecond
	// retryMax bounds the delay of a redelivery, and of a contender's next attempt.
	retryMax = 300 * time.Millisecond
	// produceTries bounds the wait for a lock whose ticket was lost with its process.
	produceTries = 8
)

// A message carries a ticket to the workers.
type message struct {
	name, ticket string
	stage        uint64
	from         string // the library that detached it
	isSecond     bool   // a resumer did
	expiry       int64  // the end of its max hold

	// last is what the latest resumer did, as the event that the next delivery then proves.
	last     atomic.Pointer[Event]
	replaced atomic.Bool // by a second stage
}

// A lock is the name of a few jobs in turn.
type lock struct {
	*Queue
	name string
	// waitMillis is that of its acquires. Only without waiters must a holder explain each refusal.
	waitMillis int64
	late       sync.WaitGroup // deliveries that outlast their job
}

// useLock runs the jobs of one lock, against a contender.
func (q *Queue) useLock(ctx context.Context, name string) {
	l := &lock{Queue: q, name: name}
	if q.oneIn(2) {
		l.waitMillis = retryMax.Milliseconds()
	}
	running, done := context.WithCancel(ctx)
	l.late.Go(func() {
		for wait.For(running, nil, l.upTo(retryMax)) {
			l.contend(ctx)
		}
	})
	for range jobsPerLock {
		if m := l.produce(ctx); m != nil {
			l.enqueue(ctx, m)
		}
	}
	done()
	l.late.Wait()
}

// take asks for the lock without a ticket. It returns the attempt, or the code of its refusal.
func (l *lock) take(ctx context.Context) (granted *attempt, code string) {
	a := l.newAttempt(ctx)
	if a == nil {
		return nil, history.Unavailable
	}
	r := clientdriver.Request{Locks: []clientdriver.Lock{{Name: l.name}}, WaitMillis: l.waitMillis}
	if code := a.acquire(ctx, l.name, r); code != "" {
		return nil, code
	}
	return a, ""
}

func (l *lock) contend(ctx context.Context) {
	switch a, code := l.take(ctx); {
	case a != nil:
		l.count(Event{kind: contenderWon})
		a.work(ctx, 0)
		a.succeed(ctx)
	case code != history.Unavailable:
		l.count(Event{kind: contenderLost})
	}
}

func (l *lock) produce(ctx context.Context) *message {
	for range produceTries {
		if a, _ := l.take(ctx); a != nil {
			a.work(ctx, 0)
			return a.detach(ctx, l.name, l.maxHold())
		}
		wait.For(ctx, nil, l.upTo(retryMax))
	}
	return nil
}

func (l *lock) maxHold() time.Duration {
	if l.oneIn(8) {
		return shortHold + l.upTo(shortHold)
	}
	return longHold
}

// enqueue has one or two consumers deliver a message at the same time, and returns when its job has
// ended. One more starts late, and so can meet the next stage or the next job.
func (l *lock) enqueue(ctx context.Context, m *message) {
	l.late.Go(func() {
		wait.For(ctx, nil, l.upTo(2*retryMax))
		l.consume(ctx, m)
	})
	var consumers sync.WaitGroup
	for range 1 + l.draw(2) {
		consumers.Go(func() { l.consume(ctx, m) })
	}
	consumers.Wait()
}

// consume delivers a message, even after a success, until a worker is told that its hold has ended.
func (l *lock) consume(ctx context.Context, m *message) {
	for a := l.newAttempt(ctx); a != nil; a = l.newAttempt(ctx) {
		a.stage = m.stage
		switch a.acquire(ctx, l.name, clientdriver.Request{Ticket: m.ticket}) {
		case "":
			l.perform(ctx, a, m)
		case history.Busy:
			l.count(Event{kind: duplicateBusy})
			wait.For(ctx, nil, l.upTo(retryMax))
		case history.NotHeld:
			l.countEnd(m)
			return
		}
	}
}

func (l *lock) countEnd(m *message) {
	if l.Record.Now() >= m.expiry {
		return // its max hold explains that
	}
	l.count(Event{kind: duplicateEnded})
	if m.replaced.Load() {
		l.count(Event{kind: oldTicket})
	}
	if last := m.last.Swap(nil); last != nil && last.kind == freedByBlock {
		l.count(*last)
	}
}

// perform does the work of a delivery that has resumed its lock.
func (l *lock) perform(ctx context.Context, a *attempt, m *message) {
	library := a.process.library
	l.count(Event{handoff, m.from, library})
	if m.isSecond {
		l.count(Event{kind: secondStage})
	}
	if last := m.last.Swap(nil); last != nil && last.kind != freedByBlock {
		l.count(*last)
	}
	lasts := l.upTo(workMax)
	if left := time.Duration(m.expiry - l.Record.Now()); left < 2*shortHold && l.oneIn(2) {
		lasts += max(left, 0) // the max hold ends under this worker
	}
	a.work(ctx, lasts)
	select {
	case fault := <-a.process.doomed:
		m.last.Store(&Event{kind: fault})
		a.work(ctx, ttl/4)
		if fault == afterClose && a.isBlock { // its success would free the hold
			a.fail(ctx)
		} else {
			a.succeed(ctx)
		}
		return
	default:
	}
	switch {
	case a.isBlock && l.oneIn(3):
		m.last.Store(&Event{kind: afterFailure, from: library})
		a.fail(ctx)
	case !m.isSecond && l.oneIn(3):
		if next := a.detach(ctx, l.name, l.maxHold()); next != nil {
			m.replaced.Store(true)
			l.late.Go(func() { l.consume(ctx, m) })
			l.enqueue(ctx, next)
		}
	default:
		if a.isBlock {
			m.last.Store(&Event{kind: freedByBlock, from: library})
		}
		a.succeed(ctx)
	}
}
