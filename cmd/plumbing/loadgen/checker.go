package loadgen

import (
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/internal/overlap"
)

// A grantChecker checks the grants of one name.
type grantChecker struct {
	name string

	mu    sync.Mutex // guards holds
	holds overlap.Checker[Grant]
}

// enter checks a new grant against the earlier ones and returns any violation.
//
// It checks the new grant's validity last. A client that was paused can arrive with an expired
// grant, in which case a higher token or another valid grant is legitimate. While the grant is
// valid, no later one can exist.
func (g *grantChecker) enter(grant *Grant) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	hold := overlap.Hold[Grant]{Record: grant, To: overlap.Open, Token: grant.Token}
	before, highest := g.holds.Check(hold)
	g.holds.Add(hold)
	if highest.Token > 0 && grant.Valid() {
		return fmt.Errorf("%q was granted with token %d, after token %d", g.name, grant.Token, highest.Token)
	}
	if before.Record != nil && before.Record.Valid() && grant.Valid() {
		return fmt.Errorf("%q is held twice: with tokens %d and %d", g.name, before.Token, grant.Token)
	}
	return nil
}

// leave records that the grant's release is starting, so other clients may now acquire the name.
// The caller may then reuse *grant.
func (g *grantChecker) leave(grant *Grant) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holds.End(grant)
}
