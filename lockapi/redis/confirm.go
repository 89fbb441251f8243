package redis

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The state machine ends a grant or a session before Redis has deleted its keys. A client that
// learns of the end might exit, and leave them to expire. So whatever it would take for the success
// of a release or a close waits for Redis: the response, the response to a retry, the session's
// last event, and the "session gone" of any other command.

// An ending is a session that has ended, while Redis has not confirmed all its releases.
type ending struct {
	event     api.Outcome // held back
	confirmed chan struct{}
	// closed means that the client has asked for the end. If the session has only expired, a
	// response says so immediately, so that one failing release cannot block the next session.
	closed bool
}

// A confirmation is what a response waits for. The zero value waits for nothing.
type confirmation struct {
	done    <-chan struct{}
	ended   []*localHold  // by the release that is confirmed
	expires time.Duration // if not 0, when the keys have expired anyway
}

// holdBackEnd reports whether a session's last event must wait for countReleased. b.mu is held.
func (b *Backend) holdBackEnd(o *api.Outcome) bool {
	s := b.sessions[o.Key.Session]
	if s == nil || s.returning == 0 {
		return false
	}
	b.endings[s.id] = &ending{event: *o, confirmed: make(chan struct{})}
	return true
}

// countReleased records that Redis has released one of a session's holds. b.mu is held.
func (b *Backend) countReleased(s *session) {
	s.returning--
	if e := b.endings[s.id]; e != nil && s.returning == 0 {
		delete(b.endings, s.id)
		b.readers.Deliver(&e.event)
		close(e.confirmed)
	}
}

// confirmationOf returns what the response to c waits for. c has just been applied, and flushed is
// the result of the flush after it. b.mu is held.
func (b *Backend) confirmationOf(c *api.Command, flushed <-chan struct{}) confirmation {
	if e := b.endings[c.Session]; e != nil && (e.closed || c.Op == api.OpClose) {
		e.closed = true
		return confirmation{done: e.confirmed}
	}
	if withdrawn := b.withdrawn.Awaited(c); withdrawn != nil {
		return confirmation{done: withdrawn}
	}
	a := b.grants[c.Grant]
	switch {
	case c.Op != api.OpRelease || a == nil || a.release.done == nil:
		return confirmation{done: flushed}
	case a.release.done == flushed:
		return confirmation{done: flushed, ended: a.release.ended}
	}
	return a.release // a retry
}

// confirm returns the response once Redis has confirmed it.
func (b *Backend) confirm(ctx context.Context, response api.Result, c confirmation) (api.Result, error) {
	if c.done == nil || isClosed(c.done) {
		return c.judge(response), nil
	}
	var expired <-chan time.Time
	if c.expires != 0 {
		expired = time.After(c.expires - b.now())
	}
	select {
	case <-c.done:
		return c.judge(response), nil
	case <-expired: // a command that never gets a response would fill the session's window
		if response.Status == api.StatusOK {
			response.Status = statusUnknown
		}
		return response, nil
	case <-ctx.Done():
		return api.Result{}, fmt.Errorf("redis: %w: %w", backend.ErrUnknown, ctx.Err())
	case <-b.ctx.Done():
		return api.Result{}, fmt.Errorf("redis: %w", backend.ErrUnknown)
	}
}

// judge replaces the state machine's success with what Redis has found.
func (c confirmation) judge(response api.Result) api.Result {
	if response.Status == api.StatusOK {
		response.Status = verdictOf(c.ended)
	}
	return response
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
