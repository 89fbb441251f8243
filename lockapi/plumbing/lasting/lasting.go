// Package lasting says how long a request must last, for the places that can forget it: a fleet
// without data directories, a local:// directory, and a Redis server without an append-only file.
//
// Such a place starts over empty, and then grants nothing for a short time, or cannot be back
// sooner. So it accepts only what ends within that time, unless its user accepts the loss. [Of]
// returns a request's [Claim], and [Place.Refusal] judges it.
package lasting

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A Kind is something that a service must remember although no client renews it.
type Kind int

// The kinds. Each needs a row in test/forgetting.
const (
	_ Kind = iota
	TTL
	MinHold
	SessionlessHold
	ManualHold
	DetachedLock
	RedisKey
	EtcdLease
	EtcdKey
	Value
)

var kindNames = [...]string{
	TTL: "a TTL", MinHold: "a min hold", SessionlessHold: "a sessionless hold", ManualHold: "a manual hold",
	DetachedLock: "a detached lock", RedisKey: "a key", EtcdLease: "a lease", EtcdKey: "an etcd key",
	Value: "a stored value",
}

// String names the kind in a message, with its article.
func (k Kind) String() string { return kindNames[k] }

// Kinds returns all kinds.
func Kinds() (all []Kind) {
	for k := Kind(1); int(k) < len(kindNames); k++ {
		all = append(all, k)
	}
	return all
}

// Endless is the duration of what does not expire.
const Endless = api.KeyTTLMax

// A Claim is what in a request lasts the longest without a renewal. The zero Claim is that of a
// request that leaves nothing behind.
type Claim struct {
	Kind  Kind
	Lasts api.Duration
}

// Of returns the claim of a valid command. It skips the Redis keys for which exempt, which can be
// nil, is true.
//
// A store has no claim here, because only its caller knows whether the value may be lost. The
// client refuses it: see backend.Forgetter.
func Of(c *api.Command, exempt func(key string) bool) Claim {
	switch {
	case c.Op == api.OpOpen:
		return Claim{TTL, c.TTL}
	case c.Op == api.OpDetach: // however short: its worker would find it ended, and drop the job
		return Claim{DetachedLock, Endless}
	case c.Op == api.OpWrite:
		return Claim{RedisKey, longestKey(c.Writes, exempt)}
	case c.Op == api.OpKeyspace:
		return ofEtcd(c.Body)
	case c.Manual != nil && c.Manual.TTL == api.KeepTTL && c.Manual.Replaces != 0:
	case c.Manual != nil && c.Manual.TTL <= 0:
		return Claim{ManualHold, Endless}
	case c.Manual != nil:
		return Claim{ManualHold, c.Manual.TTL}
	case c.Behalf == api.BehalfNobody && c.MaxHold > 0: // it is no less than MinHold
		return Claim{SessionlessHold, c.MaxHold}
	case c.Op == api.OpAcquire:
		return Claim{MinHold, c.MinHold}
	}
	return Claim{}
}

// longestKey returns the longest TTL that writes leave behind. A script can create a key, and then
// give it a TTL.
func longestKey(writes []api.Write, exempt func(key string) bool) (longest api.Duration) {
	settled := make(map[string]bool)
	for _, w := range slices.Backward(writes) {
		if !w.Kind.HasKey() || w.Kind == api.WriteNothing || w.TTL == api.KeepTTL || settled[w.Name] {
			continue
		}
		settled[w.Name] = true
		switch {
		case w.Kind == api.WriteDelete, exempt != nil && exempt(w.Name):
		case w.TTL == 0:
			return Endless
		default:
			longest = max(longest, w.TTL)
		}
	}
	return longest
}

func ofEtcd(body string) Claim {
	r, _ := fsm.DecodeKeyspaceRequest(body) // the state machine rejects a malformed one
	if r.Kind == keyspace.Grant {
		return Claim{EtcdLease, api.Duration(min(r.TTL, int64(Endless/api.Second))) * api.Second}
	}
	lacksLease := func(op keyspace.Op) bool { return op.Kind == keyspace.Put && op.Lease == 0 && !op.KeepLease }
	if slices.ContainsFunc(r.Txn.Then, lacksLease) || slices.ContainsFunc(r.Txn.Else, lacksLease) {
		return Claim{EtcdKey, Endless}
	}
	return Claim{}
}

// A Place is a service that can lose its state in ordinary operation.
type Place struct {
	// Keeps is the longest claim that has ended before the place grants again after such a loss.
	Keeps api.Duration
	// Bound completes "longer than the 10s ...".
	Bound string
	// Advice says when the place loses its state, and which settings prevent or accept that.
	Advice string
}

// Refusal returns why the place must refuse a claim, with the remedy, or "" if it can accept it.
func (p Place) Refusal(c Claim) string {
	switch {
	//fault:place-accepts-what-it-forgets true
	case c.Lasts <= p.Keeps:
		return ""
	case c.Kind == DetachedLock, c.Kind == Value:
		return fmt.Sprintf("%v would not be kept: %s", c.Kind, p.Advice)
	case c.Lasts == Endless:
		return fmt.Sprintf("%v that does not expire would not be kept: %s", c.Kind, p.Advice)
	default:
		return fmt.Sprintf("%v of %v is longer than the %v %s, and %s",
			c.Kind, time.Duration(c.Lasts), time.Duration(p.Keeps), p.Bound, p.Advice)
	}
}
