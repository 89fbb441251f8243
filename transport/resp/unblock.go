package resp

import (
	"iter"
	"maps"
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

// noteRefusal records that a client has found a name blocked.
func (h *hub) noteRefusal(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.follow == nil || h.refused[name] || len(h.refused) == refusedMax {
		return
	}
	h.refused[strings.Clone(name)] = true
	h.update()
	if k := h.server.localKey(name); k.blocked == nil { // the change might have been delivered already
		h.review([]string{name}, lastIndex)
	}
}

// reviewFlips reviews the names that f concerns. mu must be held.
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
	for _, names := range []iter.Seq[string]{maps.Keys(h.tracked), maps.Keys(h.awaited), maps.Keys(h.refused)} {
		for name := range names {
			visit(name)
			h.yield()
		}
	}
	visitChannel := func(channel string) {
		for _, key := range keysOfChannel(channel) {
			for _, database := range databases {
				visit(database + key)
			}
		}
		h.yield()
	}
	for channel := range h.channels {
		visitChannel(channel)
	}
	for pattern := range h.keyspace.all {
		kind, _, _ := strings.Cut(pattern, ":")
		visitChannel(kind + literalOf(pattern))
	}
}

// review announces the current availability of names, which might have flipped at the given index.
// mu must be held.
func (h *hub) review(names []string, at api.Index) {
	var unblocked []string
	for _, name := range names {
		k, refused := h.server.localKey(name), h.refused[name]
		if k.blocked == nil {
			delete(h.refused, name)
		}
		switch {
		case k.blocked != nil:
			h.notifyReaders(name, at)
			if !refused {
				h.publishKeyEvents(name, "set")
			}
		case !k.Held:
			h.notifyReaders(name, at)
			h.publishKeyEvents(name, "del")
			h.publishRelease(name, "")
			if refused {
				unblocked = append(unblocked, name)
			}
		case data.IsList(k.Value): // a prefix might have hidden it
			h.notifyReaders(name, at)
			h.publishKeyEvents(name, "rpush")
		}
		h.yield()
	}
	if len(unblocked) > 0 && !h.closed {
		h.reading.Go(func() {
			defer h.panics.Contain(protocolName, nil)
			h.server.passOn(h.ownChannel, unblocked)
		})
	}
	h.update()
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
