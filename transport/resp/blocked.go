package resp

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A name is blocked if it has no holder, but the state machine says that a waiter has taken it. To
// a Redis client it is then another holder's key, whose end the hub announces (hub.review).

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

// A blockedTable holds the names that clients have found blocked, until they no longer are. See
// hub.review.
type blockedTable struct {
	follower *follower // retained once per name

	mu      tableMutex // guards the contents of blocked
	blocked map[string]bool
}

func newBlockedTable(f *follower) *blockedTable {
	return &blockedTable{follower: f, blocked: make(map[string]bool)}
}

// add adds a name. It returns false if the name is present already, the table is full, or no change
// could ever remove the name.
func (s *blockedTable) add(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.follower.follow == nil || s.blocked[name] || len(s.blocked) == blockedNamesMax {
		return false
	}
	s.blocked[strings.Clone(name)] = true
	s.follower.retain()
	return true
}

// refresh reads a key, and removes its name unless it is blocked. It does both atomically:
// otherwise the name could be found blocked again in between, and that would be lost.
func (s *blockedTable) refresh(name string, read func(name string) seenKey) (k seenKey, wasBlocked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, wasBlocked = read(name), s.blocked[name]
	if wasBlocked && !k.blocked {
		delete(s.blocked, name)
		s.follower.release()
	}
	return k, wasBlocked
}

func (s *blockedTable) has(name string) bool { return lookUp(&s.mu, s.blocked, name) }

func (s *blockedTable) names() iter.Seq[string] { return walk(&s.mu, s.blocked) }

// No hold begins or ends when a name becomes blocked or available, but clients that do not poll
// must learn of it all the same. The state machine marks the changes that can flip a name. The hub
// then asks it about that name, and announces the answer as if a key had been set or deleted.
//
// A subscription such as __keyevent@0__:del names no key. So a node also follows the names that it
// has reported as blocked, and passes them on when they become available: the same client's
// subscription can be at another node.

// unblockedChannel, followed by the sender's ID, carries those names between nodes. Clients can
// neither publish nor receive its messages.
const unblockedChannel = "__redis__:unblocked:"

// noteBlocked records that a client has found a name blocked. If the name is available again, that
// change might have been delivered already. The command then announces it before its own reply,
// without waiting for a batch in progress: an announcement out of order only makes clients retry.
func (h *hub) noteBlocked(name string) {
	if h.blockedNames.add(name) && !h.server.localKey(name).blocked {
		h.review([]string{name}, lastIndex)
	}
}

// flippedBy returns the name whose availability a change might have flipped, if any.
func (h *hub) flippedBy(change *api.Change) (name string, found bool) {
	switch {
	case change.Unheld:
		return change.Name, true
	case change.Kind == api.ChangeGranted: // perhaps to the waiter that blocked it
		return change.Name, h.blockedNames.has(change.Name)
	case change.Kind == api.ChangeMessage && strings.HasPrefix(change.Name, unblockedChannel):
		return change.Message, change.Name != h.ownChannel
	}
	return "", false
}

// review announces the current availability of names, which might have flipped at the given index.
func (h *hub) review(names []string, at api.Index) {
	var unblocked []string
	for _, name := range names {
		k, wasBlocked := h.blockedNames.refresh(name, h.server.localKey)
		switch {
		case k.blocked:
			h.notifyReaders(name, at)
			if !wasBlocked {
				h.subscriptions.publishKeyEvents(name, "set")
			}
		case !k.Held:
			h.notifyReaders(name, at)
			h.subscriptions.publishKeyEvents(name, "del")
			h.subscriptions.publishRelease(name, "")
			if wasBlocked {
				unblocked = append(unblocked, name)
			}
		}
	}
	if len(unblocked) > 0 {
		h.follower.spawn(func() { h.server.passOn(h.ownChannel, unblocked) })
	}
}

// localKey reads a key from the local state. If that fails, the key appears to be available, which
// only makes clients retry.
func (s *server) localKey(name string) seenKey {
	v, err := s.service.Inspect(s.ctx, backend.Query{Name: name, Stale: true, Optimistic: true, Brief: true})
	if err != nil {
		return seenKey{name: name}
	}
	return keyIn(&v)
}

// passOn makes the other nodes review names. It waits while there is no leader.
func (s *server) passOn(channel string, names []string) {
	for part := range slices.Chunk(names, unblockedBatchSize) {
		var writes []api.Write
		for _, name := range part {
			writes = append(writes, api.Write{Name: channel, Kind: api.WriteMessage, Value: name})
		}
		_, _ = s.write(s.ctx, "", writes, 0, false)
	}
}
