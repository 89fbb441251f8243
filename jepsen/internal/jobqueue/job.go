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
	// longHold outlasts the run, so that its end can hide no lock that was left behind. A
	// shortHold, or up to twice that, often ends under a worker.
	longHold  = 24 * time.Hour
	shortHold = 250 * time.Millisecond
	workMax   = 200 * time.Millisecond
	// resumeHold is a worker's own max hold. Less the safety margin, it ends under half of all
	// work.
	resumeHold = 300 * time.Millisecond
	// retryMax bounds the delay of a redelivery, and of a contender's next attempt.
	retryMax = 300 * time.Millisecond
	// produceTries bounds the wait for a lock whose ticket was lost with its process.
	produceTries = 8
	// stagesMax bounds the stages of a job, each of whose duplicates can enqueue the next.
	stagesMax = 3
)

// A message carries a ticket to the workers.
type message struct {
	locks         []history.LockSpec
	ticket        string
	stage         uint64
	from          string // the library that detached it
	earlier       int    // the number of its job's earlier stages
	isHandoff     bool   // it has the key of the previous stage
	expiry        int64  // the end of its max hold
	hasDuplicates bool

	// last is what the latest resumer did, as the event that the next delivery then proves.
	last     atomic.Pointer[Event]
	replaced atomic.Bool // by a later stage
}

// A lock is the prefix of the locks of a few jobs in turn.
type lock struct {
	*Queue
	name string
	kind grantKind
	// waitMillis is that of its acquires. Only without waiters must a holder explain each refusal.
	waitMillis int64
	late       sync.WaitGroup // deliveries that outlast their job
}

// useLock runs the jobs of one lock, against a contender.
func (q *Queue) useLock(ctx context.Context, name string, kind grantKind) {
	l := &lock{Queue: q, name: name, kind: kind}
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

// take asks for locks without a ticket. It returns the attempt, or the code of its refusal.
func (l *lock) take(ctx context.Context, locks []history.LockSpec) (granted *attempt, code string) {
	a := l.newAttempt(ctx, locks)
	if a == nil {
		return nil, history.Unavailable
	}
	r := clientdriver.Request{Locks: driverLocks(locks), WaitMillis: l.waitMillis}
	if code := a.acquire(ctx, r); code != "" {
		return nil, code
	}
	return a, ""
}

func (l *lock) contend(ctx context.Context) {
	switch a, code := l.take(ctx, l.contenderLocks()); {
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
		if a, _ := l.take(ctx, l.jobLocks(l.kind)); a != nil {
			a.work(ctx, 0)
			m, enqueueFailed := a.detach(ctx, l.maxHold())
			if enqueueFailed {
				l.count(Event{kind: failedEnqueue, from: a.process.library})
			}
			return m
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

// enqueue delivers a message, and returns when its job has ended. Half of all messages have no
// duplicate, which could free a lock that the first worker has left behind. The others have one
// that starts late, and so can meet the next stage or the next job, and often one that starts at
// once.
func (l *lock) enqueue(ctx context.Context, m *message) {
	var consumers sync.WaitGroup
	if m.hasDuplicates {
		l.late.Go(func() {
			wait.For(ctx, nil, l.upTo(2*retryMax))
			l.consume(ctx, m)
		})
		if !l.oneIn(4) {
			consumers.Go(func() { l.consume(ctx, m) })
		}
	}
	l.consume(ctx, m)
	consumers.Wait()
}

// consume delivers a message until it is acknowledged, or a worker is told that its ticket has
// ended.
func (l *lock) consume(ctx context.Context, m *message) {
	for a := l.newAttempt(ctx, m.locks); a != nil; a = l.newAttempt(ctx, m.locks) {
		a.stage = m.stage
		r := clientdriver.Request{Ticket: m.ticket}
		if !l.Basic && l.oneIn(16) {
			r.MaxHoldMillis = resumeHold.Milliseconds()
		}
		givesUpIn := 100 // a duplicate is refused many times while a killed worker's session lasts
		switch a.acquire(ctx, r) {
		case "":
			if l.perform(ctx, a, m) {
				return
			}
			givesUpIn = 4
		case history.Busy:
			l.count(Event{kind: duplicateBusy})
			wait.For(ctx, nil, l.upTo(retryMax))
		case history.NotHeld:
			l.countEnd(m)
			return
		}
		if !l.Basic && l.oneIn(givesUpIn) {
			l.giveUp(ctx, m)
			return
		}
	}
}

// giveUp discards a message's ticket, even if a duplicate's worker has resumed it.
func (l *lock) giveUp(ctx context.Context, m *message) {
	m.last.Store(nil)
	for a := l.newAttempt(ctx, m.locks); a != nil; a = l.newAttempt(ctx, m.locks) {
		if a.stage = m.stage; a.discard(ctx, m.ticket) {
			l.count(Event{kind: discard, from: a.process.library})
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

// perform does the work of a delivery that has resumed its locks. It reports whether the message is
// acknowledged.
func (l *lock) perform(ctx context.Context, a *attempt, m *message) bool {
	library := a.process.library
	l.countResume(m, library)
	lasts := l.upTo(workMax)
	if left := time.Duration(m.expiry - l.Record.Now()); left < 2*shortHold && l.oneIn(2) {
		lasts += max(left, 0) // the max hold ends under this worker
	}
	a.work(ctx, lasts)
	// A lost success stays lost only if the library has accepted it, and no duplicate repeats the
	// job.
	var cutOff chan eventKind
	if a.isBlock && !m.hasDuplicates || l.oneIn(8) {
		cutOff = a.process.cutOff
	}
	select {
	case <-cutOff:
		return l.succeedCutOff(ctx, a)
	case fault := <-a.process.doomed:
		return l.suffer(ctx, a, m, fault)
	default:
	}
	switch {
	case a.isBlock && l.oneIn(3):
		m.last.Store(&Event{kind: afterFailure, from: library})
		a.fail(ctx)
		return false
	case a.isBlock && l.oneIn(6):
		isRevoked := a.revoke(ctx)
		if isRevoked {
			l.count(Event{kind: revocation})
		}
		return isRevoked
	case m.earlier+1 < stagesMax && l.oneIn(3):
		return l.passOn(ctx, a, m)
	case a.isBlock:
		m.last.Store(&Event{kind: freedByBlock, from: library})
	}
	return a.succeed(ctx)
}

func (l *lock) countResume(m *message, library string) {
	l.count(Event{handoff, m.from, library})
	l.count(Event{resumedKind, string(l.kind), library})
	if m.earlier > 0 {
		l.count(Event{kind: secondStage})
	}
	if m.isHandoff {
		l.count(Event{kind: handedOffStage, from: m.from})
	}
	if last := m.last.Swap(nil); last != nil && last.kind != freedByBlock {
		l.count(*last)
	}
}

// passOn is the end of perform for a job that has another stage.
func (l *lock) passOn(ctx context.Context, a *attempt, m *message) bool {
	next, enqueueFailed := a.detach(ctx, l.maxHold())
	if enqueueFailed {
		m.last.Store(&Event{kind: afterEnqueue})
	}
	if next == nil {
		return false
	}
	next.earlier = m.earlier + 1
	m.replaced.Store(true)
	if l.oneIn(2) { // the acknowledgment is lost
		l.late.Go(func() { l.consume(ctx, m) })
	}
	l.enqueue(ctx, next)
	return true
}

// succeedCutOff is the end of perform for a job that has accepted its process's partition.
func (l *lock) succeedCutOff(ctx context.Context, a *attempt) bool {
	a.process.link.cutFor(partitionTime)
	ok := a.succeed(ctx)
	if ok {
		l.count(Event{kind: partitioned, from: a.process.library})
	}
	return ok
}

// suffer is the end of perform for a job that has accepted its process's fault.
func (l *lock) suffer(ctx context.Context, a *attempt, m *message, fault eventKind) bool {
	m.last.Store(&Event{kind: fault})
	a.work(ctx, ttl/4)
	if fault == afterClose && a.isBlock { // its success would free the locks
		a.fail(ctx)
		return false
	}
	return a.succeed(ctx)
}
