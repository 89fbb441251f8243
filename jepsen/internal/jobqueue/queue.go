// Package jobqueue makes client libraries hand locks to each other, as the producers and workers of
// a queue do. Each library runs in its own process, through its driver (see clientdriver).
//
// A producer acquires a job's locks, and hands them off. The queue delivers that message, often to
// several workers at once, and again until one succeeds or the queue discards it. A worker that
// resumes it succeeds, fails, or hands off to the next stage, and any enqueue can fail. Or its lock
// is revoked, or its process is killed, paused, closed, or partitioned just as it succeeds.
// Contenders without a ticket ask for the same locks.
//
// The result is a history of what the libraries reported, in which stage numbers stand for tickets,
// and the locks that were left behind.
package jobqueue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	ttl = 2 * time.Second
	// lanes is how many jobs run at a time.
	lanes = 6
	// jobsPerLock lets old tickets meet a later job's hold, and keeps each lock's history short.
	jobsPerLock = 2
	// drainTimeout is how long the last jobs may take.
	drainTimeout = time.Minute
)

// A Library is a client library under test.
type Library struct {
	Name   string
	Driver clientdriver.Options
}

// A Queue configures a run. It can run once.
type Queue struct {
	Libraries []Library
	Endpoints []string
	Seed      uint64
	Record    *history.Recorder
	Host      Host
	Backend   backend.Backend // lists the locks at the end
	Operator  admin.Operator  // revokes locks
	// Basic restricts the jobs to what the clients of 0.2.0 can do: detach and resume one mutex.
	Basic bool

	workers []*worker
	numbers atomic.Uint64           // of clients, sessions and grants
	stages  atomic.Uint64           // of detaches
	fail    context.CancelCauseFunc // ends the run

	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand
	counts map[Event]int
	keys   map[string]uint64 // the first stage of each ticket key, by its hash
}

// An Outcome is what a run has found, apart from its history.
type Outcome struct {
	Counts     map[Event]int
	LeftBehind []checker.Finding
}

var errFinished = errors.New("finished")

// Run starts jobs until ctx ends, finishes them, checks which locks remain, and ends its processes.
// It revokes those locks. The faults of the service must have healed when ctx ends.
//
// An error means that a library has failed in a way that no fault explains, that jobs were stuck,
// or that the locks could not be read. The history and the counts are valid even then.
func (q *Queue) Run(ctx context.Context) (o Outcome, err error) {
	life, fail := context.WithCancelCause(context.WithoutCancel(ctx))
	q.fail, q.rng = fail, rand.New(rand.NewPCG(q.Seed, 0))
	q.counts, q.keys = make(map[Event]int), make(map[string]uint64)
	var processes sync.WaitGroup
	for _, l := range q.Libraries {
		w := &worker{Library: l, queue: q, serving: make(chan *process)}
		q.workers = append(q.workers, w)
		processes.Go(func() { w.supervise(life) })
	}
	q.runJobs(ctx, life)
	if life.Err() == nil {
		o.LeftBehind, err = q.checkLeftovers(life)
	}
	fail(cmp.Or(err, errFinished))
	processes.Wait()
	if q.Record.Len() > 0 {
		q.revokeLeftovers(context.WithoutCancel(ctx))
	}
	o.Counts = maps.Clone(q.counts)
	if err := context.Cause(life); !errors.Is(err, errFinished) {
		return o, errors.New(withoutTickets(err.Error()))
	}
	return o, nil
}

// runJobs starts jobs until ctx ends, and waits for them. The end of life interrupts them.
func (q *Queue) runJobs(ctx, life context.Context) {
	drained := make(chan struct{})
	defer close(drained)
	defer context.AfterFunc(ctx, func() {
		select {
		case <-drained:
		case <-time.After(drainTimeout):
			q.fail(fmt.Errorf("the last jobs did not end within %v", drainTimeout))
		}
	})()
	var jobs sync.WaitGroup
	kinds := q.kinds()
	for lane := range lanes {
		jobs.Go(func() {
			for n := 1; ctx.Err() == nil && life.Err() == nil; n++ {
				q.useLock(life, fmt.Sprintf("export/%d/%d", lane+1, n), kinds[(lane+n)%len(kinds)])
			}
		})
	}
	jobs.Wait()
}

// ticketKey matches the secret part of a ticket.
var ticketKey = regexp.MustCompile(`[0-9a-f]{32}`)

// withoutTickets makes a driver's output fit for a report.
func withoutTickets(text string) string { return ticketKey.ReplaceAllString(text, "KEY") }

func (q *Queue) count(e Event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.counts[e]++
}

// draw returns a random number below n.
func (q *Queue) draw(n int) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.rng.IntN(n)
}

func (q *Queue) oneIn(n int) bool { return q.draw(n) == 0 }

func (q *Queue) upTo(d time.Duration) time.Duration {
	return time.Duration(q.draw(int(d/time.Microsecond))) * time.Microsecond
}
