package script

import (
	"context"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A lane runs solo scripts one at a time in a dedicated worker. Identities take turns, however many
// connections they have. An identity's slow clients count as a separate identity, and all slow
// clients together are throttled to a fraction of the time.
//
// A node has two lanes. The brief lane runs scripts for at most briefMax, so a script waits there
// for at most briefMax per competing identity. Longer scripts rerun in the long lane, where scripts
// of identities with exhausted accounts also start.
type lane struct {
	slot  string // the worker's slot
	turns wait.Slot
}

// slowPrefix marks the name under which an identity's slow clients are scheduled.
const slowPrefix = "\x00"

// laneOf returns the lane for a solo script.
func (r *Runner) laneOf(c *Call, slow bool) *lane {
	if c.long || slow || c.Client.account.Load().demoted.isActive() {
		return &r.long
	}
	return &r.brief
}

// enter waits for a script's turn. On success, the caller must call leave.
func (l *lane) enter(ctx context.Context, identity string, slow bool) error {
	if slow {
		identity = slowPrefix + identity
	}
	return l.turns.Enter(ctx, identity)
}

// leave ends a script's turn. After a slow client's script, all slow clients are paused in
// proportion to took.
func (l *lane) leave(slow bool, took time.Duration) {
	if slow {
		l.turns.Restrict(func(identity string) bool { return !strings.HasPrefix(identity, slowPrefix) })
		time.AfterFunc(min(took, timeMax)*(slowDivisor-1), func() { l.turns.Restrict(nil) })
	}
	l.turns.Leave()
}
