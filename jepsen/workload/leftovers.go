package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// leftoverTTLs is how many TTLs an abandoned session may survive. One would be enough, but machine
// time stops while there is no leader.
const leftoverTTLs = 10

// silenceMin is the shortest silence that counts as an outage, rather than as a busy host.
const silenceMin = 5 * time.Second

// ErrNoResponse means that AwaitNoHolders could not tell whether the locks are free.
var ErrNoResponse = errors.New("the service did not respond to the final check")

// A HeldError is a lock that has outlived its clients.
type HeldError struct {
	Name   string
	Holder history.Holder
	After  time.Duration // since the clients exited, at least
}

func (e *HeldError) Error() string {
	return fmt.Sprintf("session %d holds %q, %v after all clients exited", e.Holder.Session, e.Name, e.After)
}

// AwaitNoHolders waits, after Run, until the sessions that clients left open have expired and all
// locks are free. The error is a *HeldError if a lock is still held after ten TTLs in which the
// service responded. It is ErrNoResponse if an outage lasts for ten TTLs or until ctx ends, and at
// least 5 s, or if no attempt got a response. Otherwise the end of ctx is not an error.
func (l *Load) AwaitNoHolders(ctx context.Context) error {
	limit := leftoverTTLs * l.TTL
	ticker := time.NewTicker(l.TTL / leftoverTTLs)
	defer ticker.Stop()
	var responsive, silent time.Duration
	route := 0
	last := time.Now()
	for ctx.Err() == nil && silent < max(limit, silenceMin) {
		timeout := max(l.TTL, time.Second) + silent // it grows, because listing a large Redis takes seconds
		held, known := l.findHeld(ctx, l.Backends[route%len(l.Backends)], timeout)
		elapsed := min(time.Since(last), timeout) // any more is a pause of this process
		last = time.Now()
		switch {
		case !known:
			silent += elapsed
			route++
		case held == nil:
			return nil
		case responsive >= limit:
			held.After = limit
			return held
		default:
			responsive += min(elapsed, l.TTL) // a slow response can hide an outage
			silent = 0
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	if silent >= silenceMin || silent > 0 && responsive == 0 {
		return ErrNoResponse
	}
	return nil
}

// findHeld returns a held lock, if any, and reports whether the service responded.
func (l *Load) findHeld(ctx context.Context, b backend.Backend, timeout time.Duration) (_ *HeldError, known bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, name := range l.Names {
		view, err := b.Inspect(ctx, backend.Query{Prefix: name.Name})
		if err != nil {
			return nil, false
		}
		for _, lock := range view.Locks {
			for _, h := range Holders(lock.Holders) {
				h.Stage = l.tickets.firstStage(h.Owner)
				return &HeldError{Name: lock.Name, Holder: h}, true
			}
		}
	}
	return nil, true
}
