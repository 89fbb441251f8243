package resp

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A client that gives up on a release retries it elsewhere, and can lock again with the same value.
// The first attempt must not end that hold (S28). A write names the token that it replaces, so it
// cannot end a later hold, but a command that runs or reruns late finds that hold.
//
//   - If its client has disconnected, a command is withdrawn as soon as it has to wait. Otherwise
//     it executes: a client can send a release and exit without reading the reply.
//   - A client that waited for the reply before it disconnected has given up. Its command is also
//     withdrawn if a rerun finds other holds.
//   - Some clients retry without disconnecting, and a network failure hides a disconnect. So a
//     command that is older than caller.RetryAfter changes no key that was written after that age.

const (
	// promptTime is the age up to which a command does not count as having waited. A node cannot
	// detect shorter delays of its own either.
	promptTime = time.Second
	// exitTime is how soon after a command a client must disconnect to count as not wanting the
	// reply. It is shorter than any timeout that works with a cluster.
	exitTime = 10 * time.Millisecond
	// lateWritesMax bounds lateWrites. If it is exceeded, some overdue commands fail needlessly.
	lateWritesMax = 1 << 14
)

const (
	errOverdue = data.Error("TRYAGAIN the key has changed while this command was delayed")
	// errWithdrawn is only logged.
	errWithdrawn = data.Error("LOCKD the client disconnected before its command could take effect: " +
		"read the reply first, or send QUIT")
)

// disconnected is called when a read or a write shows that the client has left.
func (c *conn) disconnected() {
	c.leftAt.CompareAndSwap(nil, new(time.Now()))
	if c.server.service.Health() != nil {
		c.withdrawn.Store(true)
	}
	c.cancel()
}

// isWithdrawn reports whether the command must have no effect because its client has left. Neither
// must the connection's other commands from then on, since they might depend on it.
func (x *call) isWithdrawn(waited bool) bool {
	c := x.conn
	if !c.isBroken() || x.undoes {
		return false
	}
	if waited || time.Since(x.arrived) > promptTime {
		c.withdrawn.Store(true)
	}
	return c.withdrawn.Load()
}

// mightUndoRetry reports whether a rerun writes, and has found a key that its client might have
// written after it gave up on the earlier attempt. A command that had nothing to do on a stale copy
// is no such rerun: it might be the release of a hold that has only just begun.
func (a *attempt) mightUndoRetry(earlier *attempt, conflicted bool) bool {
	//fault:read-hides-next-hold !conflicted && !earlier.hasEffect() -> !conflicted
	if earlier == nil || !conflicted && !earlier.hasEffect() || !a.hasEffect() {
		return false
	}
	left := a.conn.leftAt.Load()
	//fault:exit-counts-as-timeout exitTime -> 0
	exited := left != nil && left.Sub(a.arrived) < exitTime
	for i, k := range a.keys {
		at := slices.IndexFunc(earlier.keys, func(was seenKey) bool { return was.name == k.name })
		//fault:rerun-ends-next-hold true
		if at >= 0 && earlier.keys[at].stored == k.stored {
			continue
		}
		// A reset by a proxy looks like an exit, so a new hold with the same value is never ended.
		relocked := at >= 0 && earlier.keys[at].Value == k.Value && k.stored != 0 && a.changes[i].Effect == data.Deletes
		if !exited || relocked {
			return true
		}
	}
	return false
}

// A commit is the context in which a round's writes are sent, and their caller.Caller.
type commit struct {
	context.Context
	members []*entry
}

// Value implements context.Context.
func (c *commit) Value(key any) any {
	if _, is := key.(caller.Key); is {
		return c
	}
	return c.Context.Value(key)
}

// Wants implements caller.Caller. Writes that were never sent are withdrawn if any client has left,
// and the other members rerun. After that, the remaining clients need to learn the outcome.
func (c *commit) Wants(_ api.Op, stage caller.Stage) bool {
	if stage == caller.Sent {
		return slices.ContainsFunc(c.members, func(m *entry) bool { return !m.isWithdrawn(true) })
	}
	if stage == caller.New && c.members[0].round.wasSent { // on its own, it would have executed by now
		return true
	}
	wanted := true
	for _, m := range c.members { // all of them, since isWithdrawn records that they have waited
		if m.ok && !m.readOnly && m.isWithdrawn(stage == caller.Unsent) {
			wanted = false
		}
	}
	return wanted
}

// changesNewerKey reports whether the attempt changes a key that its client might have written
// after giving up on it. A blocking command is expected to wait for newer keys.
func (a *attempt) changesNewerKey() bool {
	for i := range a.changes {
		if a.changes[i].Effect == data.Keeps || !a.keys[i].Held {
			continue
		}
		if a.waits || a.undoes || time.Since(a.arrived) <= caller.RetryAfter {
			return false
		}
		if a.isNewer(a.round.find(a.changes[i].Name)) {
			return true
		}
	}
	return false
}

// isNewer reports whether a key might have been written after a retry of the command. A command
// that arrived earlier, such as the SETNX before an EXPIRE, cannot have followed that retry.
func (a *attempt) isNewer(k *roundKey) bool {
	if k.changed != nil {
		return k.changed.arrived.After(a.arrived)
	}
	s := a.conn.server
	return k.token > s.service.LastTokenBeforeRetry(a.arrived) && !s.lateWrites.precedes(k.token, a.arrived)
}

// lateWrites remembers the tokens that delayed commands got, and when those commands had arrived.
type lateWrites struct {
	mu      sync.Mutex
	arrived map[api.Token]time.Time
}

func (l *lateWrites) add(token api.Token, arrived time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.arrived == nil || len(l.arrived) == lateWritesMax {
		l.arrived = make(map[api.Token]time.Time)
	}
	l.arrived[token] = arrived
}

// precedes reports whether the command that got a token is known to have arrived by t.
func (l *lateWrites) precedes(token api.Token, t time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	arrived, known := l.arrived[token]
	return known && !arrived.After(t)
}
