package resp

import (
	"iter"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// No hold begins or ends when a name becomes blocked or available (blocked.go), but clients that do
// not poll must learn of it all the same. The state machine marks the changes that can flip a name.
// The hub then asks it about that name or, for a prefix, about the names below it that clients
// follow, and announces the answer as if a key had been set or deleted.
//
// A subscription such as __keyevent@0__:del names no key. So a node also follows the names that it
// has reported as blocked, and passes them on when they become available: the same client's
// subscription can be at another node.

// unblockedChannel, followed by the sender's ID, carries those names between nodes. Clients can
// neither publish nor receive its messages.
const unblockedChannel = "__redis__:unblocked:"

// flips collects the names whose availability a batch of changes might have flipped.
type flips struct {
	names map[string]bool // true for a prefix lock
	index api.Index       // of the last such change
}

func (f *flips) add(name string, prefix bool, at api.Index) {
	if f.names == nil {
		f.names = make(map[string]bool)
	}
	f.names[name], f.index = f.names[name] || prefix, at
}

// covers reports whether a name is below one of the prefixes.
func (f *flips) covers(name string) bool {
	for prefix := range api.Prefixes(name) {
		if f.names[prefix] {
			return true
		}
	}
	return false
}

// databases returns the name prefixes of the databases that have keys below one of the prefixes.
func (f *flips) databases() (all []string) {
	for n := range data.DatabasesMax {
		database := data.PrefixOf(n)
		for name, prefix := range f.names {
			if prefix && (strings.HasPrefix(name, database) || strings.HasPrefix(database, name)) {
				all = append(all, database)
				break
			}
		}
	}
	return all
}

// noteBlocked records that a client has found a name blocked. If the name is available again, that
// change might have been delivered already. The command then announces it before its own reply,
// without waiting for a batch in progress: an announcement out of order only makes clients retry.
func (h *hub) noteBlocked(name string) {
	if h.blockedNames.add(name) && h.server.localKey(name).blocked == nil {
		h.review([]string{name}, lastIndex)
	}
}

// collectFlips adds the name that a change might have flipped, if any.
func (h *hub) collectFlips(f *flips, change *api.Change) {
	switch {
	case change.Prefix || change.Unheld:
		f.add(change.Name, change.Prefix, change.Index)
	case change.Kind == api.ChangeGranted && h.blockedNames.has(change.Name): // to the waiter that blocked it
		f.add(change.Name, false, change.Index)
	case change.Kind == api.ChangeMessage && strings.HasPrefix(change.Name, unblockedChannel):
		if change.Name != h.ownChannel {
			f.add(change.Message, false, change.Index)
		}
	}
}

// reviewFlips reviews the names that f concerns.
func (h *hub) reviewFlips(f *flips) {
	var names []string
	for name, prefix := range f.names {
		if !prefix {
			names = append(names, name)
		}
	}
	if databases := f.databases(); len(databases) > 0 {
		h.visitFollowed(databases, func(name string) {
			if (f.names[name] || f.covers(name)) && api.ValidName(name) {
				names = append(names, name)
			}
		})
	}
	slices.Sort(names)
	h.review(slices.Compact(names), f.index)
}

// visitFollowed visits the names that clients might be waiting for, with duplicates. A subscription
// counts for each of the databases, since most channels name none.
func (h *hub) visitFollowed(databases []string, visit func(name string)) {
	for _, names := range []iter.Seq[string]{h.tracking.names(), h.waiters.names(), h.blockedNames.names()} {
		for name := range names {
			visit(name)
		}
	}
	visitChannel := func(channel string) {
		for _, key := range keysOfChannel(channel) {
			for _, database := range databases {
				visit(database + key)
			}
		}
	}
	for channel := range h.subscriptions.channelNames() {
		visitChannel(channel)
	}
	for pattern := range h.subscriptions.keyspacePatterns() {
		kind, _, _ := strings.Cut(pattern, ":")
		visitChannel(kind + literalOf(pattern))
	}
}

// review announces the current availability of names, which might have flipped at the given index.
func (h *hub) review(names []string, at api.Index) {
	var unblocked []string
	for _, name := range names {
		k, wasBlocked := h.blockedNames.refresh(name, h.server.localKey)
		switch {
		case k.blocked != nil:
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
		case data.IsList(k.Value): // a prefix might have hidden it
			h.notifyReaders(name, at)
			h.subscriptions.publishKeyEvents(name, "rpush")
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
