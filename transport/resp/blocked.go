package resp

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A name is blocked if it has no holder, but the state machine says that a waiter has taken it. To
// a Redis client it is then another holder's key, whose end the hub announces (unblock.go).

// blockedTTL is the TTL of a blocked name. Its end can come early, and clients that wait on a
// channel that the node does not know retry only when the TTL has passed.
const blockedTTL = time.Second

// anyKey is the request that a Redis key amounts to.
func anyKey() api.LockSpec { return api.LockSpec{Kind: api.KindLock, Mode: api.Exclusive} }

// keyIn returns a lock as a key. A lock held through another protocol is read-only.
func keyIn(v *backend.View) (k seenKey) {
	l := &v.Locks[0]
	k.name = l.Name
	a := l.AvailabilityFor(anyKey())
	h := a.Holder
	if h == nil {
		k.blocked, k.readAt = a.Taken(), v.Index
		return k
	}
	k.Held = true
	if h.Ends() {
		k.Left, k.until = time.Duration(max(h.Expires, 1)), v.At.Add(h.Expires)
	}
	k.Value = h.Value
	k.token, k.stored = h.Token, h.Token
	k.identity = h.Identity
	hasGuest := l.Holds > 1
	//fault:redis-ends-manual-hold h.Manual -> false
	k.Foreign = !h.ByValue || h.Manual || hasGuest
	if !h.ByValue || hasGuest {
		k.Value = fmt.Sprintf("lockd session=%d token=%d", h.Session, h.Token)
	}
	return k
}

// isTaken reports whether the key exists or is blocked.
func (k *seenKey) isTaken() bool { return k.Held || k.blocked }

// showBlocked returns a blocked name as another holder's key.
func (a *attempt) showBlocked(k seenKey) *seenKey {
	k.Key = data.Key{Held: true, Foreign: true, Value: "lockd waits", Left: blockedTTL}
	a.validUntil(k.readAt)
	a.conn.server.hub.noteBlocked(k.name)
	return &k
}
