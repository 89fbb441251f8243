package benchcmd

import (
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/lockapi"
)

// A grantChecker checks the grants of one name.
type grantChecker struct {
	mu       sync.Mutex // guards the fields below
	last     lockapi.Token
	previous *lockapi.Grant // whose release has not begun; nil if there is none
}

// enter compares a new grant with those before it. The error is a violation.
//
// It calls Valid of the new grant last: a client that was paused may bring an expired
// grant, and then a greater token or another valid grant is correct. While the grant is
// valid, there can be no later one.
func (g *grantChecker) enter(grant *lockapi.Grant) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	last, before := g.last, g.previous
	g.last, g.previous = max(last, grant.Token), grant
	if grant.Token <= last && grant.Valid() {
		return fmt.Errorf("%q was granted with token %d, after token %d", grant.Name, grant.Token, last)
	}
	if before != nil && before.Valid() && grant.Valid() {
		return fmt.Errorf("%q is held twice: with tokens %d and %d", grant.Name, before.Token, grant.Token)
	}
	return nil
}

// leave says that the release of a grant begins: from now on, others may get the name. Without it,
// enter would be correct, but would read the clock to see whether the previous grant has ended.
func (g *grantChecker) leave(grant *lockapi.Grant) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.previous == grant {
		g.previous = nil
	}
}
