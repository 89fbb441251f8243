package wholecluster

import (
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A lock checks the grants of one name. Its clients always want it.
type lock struct {
	name    string
	holdFor time.Duration
	ttl     time.Duration // of its clients

	mu        sync.Mutex // guards the fields below
	holder    *client
	grant     *lockapi.Grant
	grantedAt time.Time
	gap       time.Duration // see takeGap
}

// granted records a grant, and returns an error if it is unsafe.
func (l *lock) granted(to *client, g *lockapi.Grant) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.grant == nil:
	case l.grant.Valid():
		err = fmt.Errorf("%s and %s both hold %q", l.holder.id, to.id, l.name)
	case g.Token <= l.grant.Token:
		err = fmt.Errorf("%q has token %d after %d", l.name, g.Token, l.grant.Token)
	default:
		l.gap = max(l.gap, time.Since(l.grantedAt)-l.holdFor)
	}
	l.holder, l.grant = to, g
	l.grantedAt = time.Now()
	return err
}

// takeGap returns the longest time from the end of a hold to the next grant, since the last call.
func (l *lock) takeGap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	gap := l.gap
	l.gap = 0
	return gap
}

// longestGap returns what takeGap would.
func (l *lock) longestGap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gap
}

// notGrantedSince returns nil if the lock has been granted after a time.
func (l *lock) notGrantedSince(since time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.grantedAt.After(since) {
		return fmt.Errorf("the last grant of %q was %v ago", l.name, time.Since(l.grantedAt))
	}
	return nil
}

// overdue returns how long ago the next grant was due.
func (l *lock) overdue() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.grantedAt) - l.holdFor
}

func (l *lock) lastHolder() *client {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holder
}

// unsettled returns nil if the lock has a holder whose renewal is not overdue.
func (l *lock) unsettled() error {
	// A local lease is nine tenths of the TTL, and is renewed after a third.
	leaseMin := l.ttl*9/10 - l.ttl/3
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.grant == nil || !l.grant.Valid() || time.Until(l.grant.ValidUntil()) < leaseMin {
		return fmt.Errorf("%q has no holder with a fresh lease; the last grant was %v ago", l.name, time.Since(l.grantedAt))
	}
	return nil
}
