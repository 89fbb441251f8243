// Package trouble remembers why requests to an external store fail, so that an error that ends a
// wait or a lease can say what the store said.
//
// A backend has a Log, runs LogOutages until it is closed, and calls Note with the outcome of
// each attempt. The client engine does the rest.
package trouble

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/logging/outage"
)

const (
	// staleAfter is how long a failure counts unless it recurs. Work that has been given up never
	// succeeds, and other work is retried sooner.
	staleAfter = 5 * time.Second
	// outageMin is how long work must keep failing to count as an outage.
	outageMin = time.Second
)

// Work identifies requests that succeed or fail together. A full store still renews and releases,
// and that must not hide why it grants nothing.
type Work struct {
	// Kind is chosen by the backend, such as "renew".
	Kind string
	// Awaited is set if this lock's waiters cannot get it while the work fails, even if it is free.
	Awaited string
	// Vital says that this is true of every lock.
	Vital bool
	// Blocked is set instead if the store works, but has something unexpected in this lock's way.
	// That is no outage, and Diagnose returns it only if nothing fails.
	Blocked string
}

// A Log holds the last failure of each Work. It implements backend.Diagnoser. The zero value is
// ready to use. It is safe for concurrent use, and under any mutex.
type Log struct {
	outages outage.Reporter
	failing atomic.Bool // failures is not empty; spares successes the mutex

	mu       sync.Mutex // guards failures
	failures map[Work]failure
}

type failure struct {
	text        string
	timeout     bool // the store said nothing
	first, last time.Time
}

// Note records the outcome of an attempt: nil for a success. The message of err should name the
// store and the remedy. A canceled attempt is ignored.
func (l *Log) Note(w Work, err error) {
	if err == nil && !l.failing.Load() || errors.Is(err, context.Canceled) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		delete(l.failures, w)
		return
	}
	now := time.Now()
	timeout := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
	f := failure{text: err.Error(), timeout: timeout, first: now, last: now}
	if earlier, found := l.failures[w]; found && !earlier.isStale() {
		f.first = earlier.first
		// A caller's deadline cuts its last attempt short, which must not hide the response before.
		if timeout && !earlier.timeout && now.Sub(earlier.last) < staleAfter/2 {
			return
		}
	}
	if l.failures == nil {
		l.failures = make(map[Work]failure)
	}
	l.failures[w] = f
	l.failing.Store(true)
}

func (f failure) isStale() bool { return time.Since(f.last) >= staleAfter }

// outranks reports whether f says more than other: a response says more than a timeout.
func (f failure) outranks(other failure) bool {
	if f.timeout != other.timeout {
		return other.timeout
	}
	return f.last.After(other.last)
}

// Diagnose returns the last failure of work that has not succeeded since, or nil. The error wraps
// nothing, so it cannot change the kind of the error that it explains.
func (l *Log) Diagnose() error {
	return cmp.Or(l.find(func(w Work, _ failure) bool { return w.Blocked == "" }),
		l.find(func(Work, failure) bool { return true }))
}

// Stalled is Diagnose for the work that a lock's waiters depend on.
func (l *Log) Stalled(name string) error {
	return l.find(func(w Work, _ failure) bool { return w.Vital || w.Awaited != "" && w.Awaited == name })
}

func (l *Log) find(matches func(Work, failure) bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.failures, func(_ Work, f failure) bool { return f.isStale() })
	l.failing.Store(len(l.failures) > 0)
	best := failure{timeout: true}
	for w, f := range l.failures {
		if matches(w, f) && f.outranks(best) {
			best = f
		}
	}
	if best.last.IsZero() {
		return nil
	}
	return errors.New(best.text)
}

// ReportOutages implements backend.Diagnoser.
func (l *Log) ReportOutages(to *slog.Logger) (stop func()) { return l.outages.Subscribe(to) }

// Warn logs text once to each logger of ReportOutages, even a later one. It ignores "".
func (l *Log) Warn(text string) { l.outages.SetWarning(text) }

// LogOutages serves ReportOutages, and discards stale failures, until ctx ends.
func (l *Log) LogOutages(ctx context.Context, store string) {
	l.outages.Service = store
	l.outages.Run(ctx, func() error {
		return l.find(func(w Work, f failure) bool { return w.Blocked == "" && f.last.Sub(f.first) >= outageMin })
	})
}
