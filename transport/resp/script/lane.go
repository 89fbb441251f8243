package script

import (
	"context"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A lane runs the scripts that must run alone, one at a time, in a worker of its own. Identities take turns,
// however many connections they have. So do the slow clients of an identity and its others, and all slow
// clients of a lane leave most of the time to the rest of the machine.
//
// A node has two. The first is for scripts that take briefMax at most. So a script waits there for one such
// time per identity that has any, and never for a long one. Scripts that need longer run again in the second
// lane, where those of identities whose accounts are used up begin.
type lane struct {
	slot  string // of the worker
	turns wait.Slot
}

// slowPrefix begins the names by which the slow clients of an identity take turns.
const slowPrefix = "\x00"

// laneOf returns the lane for a script that must run alone.
func (r *Runner) laneOf(c *Call, slow bool) *lane {
	if c.long || slow || isBefore(&c.Client.account.Load().longUntil) {
		return &r.long
	}
	return &r.brief
}

// enter waits for the turn of a script. After it, leave must be called.
func (l *lane) enter(ctx context.Context, identity string, slow bool) error {
	if slow {
		identity = slowPrefix + identity
	}
	return l.turns.Enter(ctx, identity)
}

// leave ends the turn of a script that took some time. After that of a slow client, no other one of these begins
// for a while.
func (l *lane) leave(slow bool, took time.Duration) {
	if slow {
		l.turns.Restrict(func(identity string) bool { return !strings.HasPrefix(identity, slowPrefix) })
		time.AfterFunc(min(took, timeMax)*(slowShare-1), func() { l.turns.Restrict(nil) })
	}
	l.turns.Leave()
}
