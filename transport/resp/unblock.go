package resp

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// No hold begins or ends when a name becomes blocked or available (blocked.go), but clients that do
// not poll must learn of it all the same. The state machine marks the changes that can flip a name.
// The hub then asks it about that name, and announces the answer as if a key had been set or
// deleted.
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
