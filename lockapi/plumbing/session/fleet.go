package session

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// An Embedded backend runs in the process of a node that can end its cluster.
type Embedded interface {
	// OnClusterEnd has f called before the node does so. When f returns, no grant is valid, even if
	// the client has missed the events of the wind-down.
	OnClusterEnd(f func())
}

// A joiner is a backend that can join its fleet's next cluster, which knows of no job.
type joiner interface {
	// Membership returns a context that ends when it next does so.
	Membership() context.Context
}

// membership returns a context that ends when the client joins another cluster.
func (c *Client) membership() context.Context {
	if j, ok := c.backend.(joiner); ok {
		return j.Membership()
	}
	return context.Background()
}

var errClusterEnded = fmt.Errorf("%w: this replica has ended its cluster", backend.ErrSessionGone)

// endSession ends the current session, if there is one, because its cluster ends.
func (c *Client) endSession() {
	c.mu.Lock()
	s := c.current
	c.mu.Unlock()
	if s != nil {
		s.end(errClusterEnded)
	}
}

// ErrEnding is the loss that precedes a cluster's end. The lock is retained until its release.
var ErrEnding = fmt.Errorf("%w: the fleet's last replica is stopping", backend.ErrLost)

// handleEnding handles a loss that precedes the cluster's end. The service keeps the grant, and
// waits for its release, so it is retained as after an expiry (R1).
//
// Every grant gets such an event. But one whose upgrade is in flight gets it under an ID that the
// client might never learn, so the first event ends them all. mu must be held.
func (s *Session) handleEnding() {
	for _, g := range s.interrupted {
		//fault:ending-grant-revived skip
		s.makeLossFinal(g, ErrEnding)
	}
	if s.held == 0 {
		return
	}
	s.warnLost(ErrEnding)
	for _, g := range s.grants {
		if g.state.isHeld() {
			//fault:ending-grant-is-forgotten s.expireGrant -> s.endGrant
			s.expireGrant(g, ErrEnding)
		}
	}
}

// lostUndelivered returns why an acquire's grant has ended before its caller got it. It gives the
// lock back if the service still has it. mu must be held.
func (s *Session) lostUndelivered(a *pendingAcquire) error {
	if errors.Is(a.grant.cause, ErrEnding) {
		s.undo(a)
	}
	return a.grant.cause
}

var errLeaseValid = errors.New("its lease in the previous cluster has not ended")

// reliance implements backend.Attachment.Reliance. A retained grant counts for only one grace
// period, because its program might be waiting for another lock, and so for the next cluster.
func (s *Session) reliance() error {
	s.mu.Lock()
	defer s.unlockShared()
	if s.over != nil {
		return nil
	}
	now := s.now()
	s.expire(now)
	for _, r := range s.retained {
		//fault:retained-grant-blocks-forever true
		if now < r.since+s.gracePeriod() {
			return fmt.Errorf("the program has a grace period to release its lost lock %q", r.grant.spec.Name)
		}
	}
	if now < s.lease.Deadline() {
		return errLeaseValid
	}
	return nil
}
