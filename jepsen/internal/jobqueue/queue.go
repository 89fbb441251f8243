// Package jobqueue makes client libraries hand locks to each other, as the producers and workers of
// a queue do. Each library runs in its own process, through its driver (see clientdriver).
//
// A producer acquires a job's lock, detaches it, and enqueues the ticket. The queue delivers that
// message to several workers at once, and again until they are told that its hold has ended. A
// worker that resumes it succeeds, fails, or detaches it for a second stage. Or its process is
// killed, paused or closed. Contenders without a ticket ask for the same locks.
//
// The result is a history of what the libraries reported, in which stage numbers stand for tickets.
package jobqueue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	ttl = 2 * time.Second
	// lanes is how many jobs run at a time.
	lanes = 6
	// jobsPerLock lets old tickets meet a later job's hold, and keeps each lock's history short.
	jobsPerLock = 2
	// drainTimeout is how long the last jobs may take. It exceeds longHold.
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

	workers []*worker
	numbers atomic.Uint64           // of clients, sessions and grants
	stages  atomic.Uint64           // of detaches
	fail    context.CancelCauseFunc // ends the run

	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand
	counts map[Event]int
}

var errFinished = errors.New("finished")

// Run starts jobs until ctx ends, finishes them, and ends its processes. It returns how often each
// event occurred. An error means that a library has failed in a way that no fault explains, or that
// jobs were stuck. The history is valid even then.
func (q *Queue) Run(ctx context.Context) (map[Event]int, error) {
	life, fail := context.WithCancelCause(context.WithoutCancel(ctx))
	q.fail, q.rng, q.counts = fail, rand.New(rand.NewPCG(q.Seed, 0)), make(map[Event]int)
	defer context.AfterFunc(ctx, func() {
		if wait.For(life, nil, drainTimeout) {
			fail(fmt.Errorf("the last jobs did not end within %v", drainTimeout))
		}
	})()
	var processes, jobs sync.WaitGroup
	for _, l := range q.Libraries {
		w := &worker{Library: l, queue: q, serving: make(chan *process)}
		q.workers = append(q.workers, w)
		processes.Go(func() { w.supervise(life) })
	}
	for lane := range lanes {
		jobs.Go(func() {
			for n := 1; ctx.Err() == nil && life.Err() == nil; n++ {
				q.useLock(life, fmt.Sprintf("export/%d/%d", lane+1, n))
			}
		})
	}
	jobs.Wait()
	fail(errFinished)
	processes.Wait()
	if err := context.Cause(life); !errors.Is(err, errFinished) {
		return maps.Clone(q.counts), errors.New(withoutTickets(err.Error()))
	}
	return maps.Clone(q.counts), nil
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
