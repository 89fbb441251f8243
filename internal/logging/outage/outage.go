// Package outage logs why a lock service does not respond, so that a program that waits for it does
// not hang without a word.
package outage

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// pollInterval is how often a Reporter asks for a diagnosis.
	pollInterval = 500 * time.Millisecond
	// reportAfter is how long an outage must last to be logged. It hides reconnects and most
	// elections, and with pollInterval adds up to two seconds.
	reportAfter = 1500 * time.Millisecond
	// repeatAfter is how often a lasting outage is logged again.
	repeatAfter = time.Minute
)

// A Reporter logs one backend's outages. The zero value is ready to use, and it is safe for
// concurrent use.
type Reporter struct {
	// Service is what the log calls unavailable. Empty means lockd. Only Run reads it.
	Service string

	mu      sync.Mutex // guards the fields below, and the subscriptions
	logs    map[*slog.Logger]*subscription
	warning string // see SetWarning
}

// A subscription is one logger. Thousands of clients can share a backend and a logger, which must
// still get each line only once.
type subscription struct {
	queued   *slog.Logger
	users    int
	reported time.Time  // when the current outage was last logged; zero if it has not been
	level    slog.Level // of that line
}

// Starting is the diagnosis of a service that has yet to become available, and is not overdue. It
// is logged at level Info.
type Starting struct{ Cause error }

func (s Starting) Error() string { return s.Cause.Error() }

// Subscribe logs outages to l, which may block, until stop is called. stop must be called once, and
// waits at most a second for the last line.
func (r *Reporter) Subscribe(l *slog.Logger) (stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.logs == nil {
		r.logs = make(map[*slog.Logger]*subscription)
	}
	s := r.logs[l]
	if s == nil {
		s = &subscription{queued: logqueue.New(l)}
		r.logs[l] = s
		if r.warning != "" {
			s.queued.Warn(r.warning)
		}
	}
	s.users++
	return func() {
		r.mu.Lock()
		s.users--
		last := s.users == 0
		if last {
			delete(r.logs, l)
		}
		r.mu.Unlock()
		if last {
			logqueue.Flush(s.queued)
		}
	}
}

// SetWarning announces a coming outage to all loggers, including those that subscribe later. An
// empty text withdraws it.
func (r *Reporter) SetWarning(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.warning = text
	if text == "" {
		return
	}
	for _, s := range r.logs {
		s.queued.Warn(text)
	}
}

// Warn logs an event to the current loggers.
func (r *Reporter) Warn(message string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.logs {
		s.queued.Warn(message, args...)
	}
}

// Run polls diagnose, which returns nil while the service is available, until ctx ends.
func (r *Reporter) Run(ctx context.Context, diagnose func() error) {
	var since time.Time // when the current outage was first observed
	for {
		why, now := diagnose(), time.Now()
		switch {
		case ctx.Err() != nil: // a closing backend has not recovered
			return
		case why == nil && !since.IsZero():
			r.reportEnd(now.Sub(since))
			since = time.Time{}
		case why == nil:
		case since.IsZero():
			since = now
		case now.Sub(since) >= reportAfter:
			r.report(why, now)
		}
		wait.For(ctx, nil, wait.Tick(pollInterval))
	}
}

func (r *Reporter) name() string { return cmp.Or(r.Service, "lockd") }

func (r *Reporter) report(why error, now time.Time) {
	level, message := slog.LevelWarn, " is unavailable; retrying"
	if _, is := errors.AsType[Starting](why); is {
		level, message = slog.LevelInfo, " is starting"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.logs {
		if s.reported.IsZero() || now.Sub(s.reported) >= repeatAfter || level > s.level {
			s.reported, s.level = now, level
			s.queued.Log(context.Background(), level, r.name()+message, "cause", why.Error())
		}
	}
}

func (r *Reporter) reportEnd(lasted time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.logs {
		if !s.reported.IsZero() {
			s.reported = time.Time{}
			s.queued.Info(r.name()+" is available", "outage", lasted.Round(pollInterval))
		}
	}
}
