package loadgen

import (
	"fmt"
	"sync"
)

// A grantChecker checks the grants of one name.
type grantChecker struct {
	name string

	mu       sync.Mutex // guards the fields below
	last     uint64     // highest token so far
	previous *Grant     // the latest grant; nil once its release has started
}

// enter checks a new grant against the earlier ones and returns any violation.
//
// It checks the new grant's validity last. A client that was paused can arrive with an expired
// grant, in which case a higher token or another valid grant is legitimate. While the grant is
// valid, no later one can exist.
func (g *grantChecker) enter(grant *Grant) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	last, before := g.last, g.previous
	g.last, g.previous = max(last, grant.Token), grant
	if last > 0 && grant.Token <= last && grant.Valid() {
		return fmt.Errorf("%q was granted with token %d, after token %d", g.name, grant.Token, last)
	}
	if before != nil && before.Valid() && grant.Valid() {
		return fmt.Errorf("%q is held twice: with tokens %d and %d", g.name, before.Token, grant.Token)
	}
	return nil
}

// leave records that the grant's release is starting, so other clients may now acquire the name.
// The caller may then reuse *grant.
func (g *grantChecker) leave(grant *Grant) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.previous == grant {
		g.previous = nil
	}
}
