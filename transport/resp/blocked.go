package resp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A name is blocked if the state machine says that a prefix lock or a waiter has taken it. To a
// Redis client it is then another holder's key, whose end the hub announces (unblock.go).
//
// That must stop acquires, and not releases, which also read and create keys: a signal list, or a
// marker against retries. Only its effects show what a command is, so one that meets a closed gate
// runs up to three times, with the gates in each gateMode.

// A gateMode says how an attempt sees the keys below closed gates.
type gateMode uint8

const (
	// asHolder ignores prefixes that are only awaited. The result counts if the command turns out
	// to be from a holder that they wait for.
	asHolder gateMode = iota
	// asNewcomer sees the keys as taken. The result counts unless the command writes one anyway.
	asNewcomer
	// asReturner is like asHolder, but can also push to lists below a held prefix: a semaphore
	// whose last token is out has no key that would delay the prefix. The result counts if the
	// command is from any holder, or writes only lists.
	asReturner
)

// A blockage says why a name is blocked.
type blockage struct {
	shown  data.Key  // what clients see
	index  api.Index // of the state that was read
	prefix string    // the gate, if a release can pass it
	pass   api.Pass  // and what that takes
}

// blockedTTLMax caps the TTL of a blocked name. Its end can come early, and clients that wait on a
// channel that the node does not know retry only when the TTL has passed.
const blockedTTLMax = time.Second

// anyKey is the request that a Redis key amounts to.
func anyKey() api.LockSpec { return api.LockSpec{Kind: api.KindLock, Mode: api.Exclusive} }

// keyIn returns a lock as a key. A lock held through another protocol is read-only.
func keyIn(v *backend.View) (k seenKey) {
	l := &v.Locks[0]
	k.name = l.Name
	a := l.AvailabilityFor(anyKey())
	if a.Reason != api.ReasonHeld {
		if a.Taken() {
			k.blocked = newBlockage(v, a)
		}
		return k
	}
	h := a.Holder
	k.Held = true
	if h.Ends() {
		k.Left, k.until = time.Duration(max(h.Expires, 1)), v.At.Add(h.Expires)
	}
	k.Value = h.Value
	k.token = h.Token
	k.identity = h.Identity
	k.Foreign = !h.ByValue || l.Holds > 1
	if k.Foreign { // a process runs under a manual hold
		k.Value = fmt.Sprintf("lockd session=%d token=%d", h.Session, h.Token)
	}
	above := l.Obstacle(api.KindLock)
	//fault:token-popped-below-held-prefix false
	if above.Reason == api.ReasonPrefixHeld && data.IsList(k.Value) {
		k.blocked = newBlockage(v, above)
	}
	return k
}

func newBlockage(v *backend.View, a api.Availability) *blockage {
	b := &blockage{index: v.Index, shown: data.Key{Held: true, Foreign: true, Value: "lockd waits", Left: blockedTTLMax}}
	if left, ends := a.Expires(); ends {
		b.shown.Left = min(time.Duration(max(left, 1)), blockedTTLMax)
	}
	if a.Reason == api.ReasonAwaited {
		return b
	}
	b.shown.Value = "lockd prefix=" + a.Name
	switch l := &v.Locks[0]; {
	case l.Holds == 0 && l.Waits > 0: // no Pass overtakes them
	case a.Reason == api.ReasonPrefixHeld:
		b.prefix, b.pass = a.Name, api.PassHeld
	default:
		b.prefix, b.pass = a.Name, api.PassAwaited
	}
	return b
}

// isTaken reports whether the key exists or is blocked.
func (k *seenKey) isTaken() bool { return k.Held || k.blocked != nil }

// isHidden reports whether an attempt has seen the blockage instead of the key.
func (k *seenKey) isHidden() bool { return k.blocked != nil && k.Foreign }

// throughGates returns a blocked key as the attempt sees it.
func (a *attempt) throughGates(k seenKey) *seenKey {
	b := k.blocked
	a.metGate = a.metGate || b.pass != 0
	switch {
	case b.pass == api.PassAwaited && a.mode != asNewcomer:
		a.passedGate = true
	case b.pass == api.PassHeld && a.mode == asReturner:
		k.Frozen = true
	default:
		k.Key = b.shown
		a.validUntil(b.index)
		a.conn.server.hub.noteBlocked(k.name)
	}
	return &k
}

// reconsider follows a first attempt that has met a gate, and returns the one that counts.
func (a *attempt) reconsider(m *entry, reply any, err error) (*attempt, any, error) {
	if a.passedGate && (err == nil && !a.isNested() || errors.As(err, new(data.Error))) {
		a = a.again(asNewcomer)
		reply, err = a.execute(m)
	}
	if !data.IsForeign(err) {
		return a, reply, err
	}
	refusal := err
	a = a.again(asReturner)
	if reply, err = a.execute(m); err == nil && !a.onlyReturns() {
		return a, nil, refusal
	}
	return a, reply, err
}

// again returns a new attempt that shares a's limits.
func (a *attempt) again(mode gateMode) *attempt {
	next := &attempt{call: a.call, round: a.round, queued: a.queued, alone: a.alone, scripts: a.scripts, mode: mode}
	next.tx.Work, next.tx.WorkMax = a.tx.Work, a.tx.WorkMax
	return next
}

// heldNames returns the keys that the attempt has treated as their holder would: it has deleted
// them, or has changed them and knows their value.
func (a *attempt) heldNames(changes []data.Change) (names []string) {
	for i := range changes {
		c := &changes[i]
		if c.Effect == data.Keeps || !c.Was.Held {
			continue
		}
		if holders, _ := data.HoldersOf(c.Was.Value); c.Effect == data.Deletes || a.sentAny(holders) {
			names = append(names, c.Name)
		}
	}
	return names
}

// isNested reports whether the attempt holds a key below each gate that it has passed.
func (a *attempt) isNested() bool {
	held := a.heldNames(a.tx.Changes())
	slices.Sort(held)
	return !slices.ContainsFunc(a.keys, func(k seenKey) bool {
		if k.blocked == nil || k.isHidden() {
			return false
		}
		at, _ := slices.BinarySearch(held, k.blocked.prefix)
		return at == len(held) || !api.IsBelow(held[at], k.blocked.prefix)
	})
}

// onlyReturns reports whether an attempt asReturner may write the blocked keys that it has written.
func (a *attempt) onlyReturns() bool {
	changes := a.tx.Changes()
	holds := len(a.heldNames(changes)) > 0
	for i := range changes {
		c, k := &changes[i], &a.keys[i]
		if k.blocked != nil && c.Effect == data.Puts && !data.IsList(c.Value) && (k.Frozen || !holds) {
			return false
		}
	}
	return true
}
