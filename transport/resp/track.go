package resp

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A track records that a connection tracks a lock. As in Redis, it ends with the first
// invalidation.
type track struct {
	running int       // the connection's running commands on this name
	done    api.Index // log index of the last of them
	changed api.Index // log index of the last change meanwhile
	didRead bool      // the connection has read the lock since the last invalidation
}

// A tracker is a connection that tracks keys.
type tracker struct {
	noloop bool
	names  map[string]struct{} // its keys in hub.tracked
}

// lastIndex is higher than any log index, and so forces an invalidation.
const lastIndex = api.Index(1<<64 - 1)

// track implements CLIENT TRACKING on|off. OPTIN tracks nothing, because it applies only to reads
// after CLIENT CACHING, which is not supported.
func (x *call) track(args []string) {
	on := strings.EqualFold(args[0], "on")
	if !on && !strings.EqualFold(args[0], "off") {
		x.fail("ERR syntax error")
		return
	}
	noloop := false
	for _, option := range args[1:] {
		switch strings.ToLower(option) {
		case "optin":
			on = false
		case "optout":
		case "noloop":
			noloop = true
		default:
			x.fail("LOCKD CLIENT TRACKING supports only OPTIN, OPTOUT and NOLOOP")
			return
		}
	}
	if on && x.version == 2 {
		x.fail("ERR Client tracking can be switched on only with the protocol version 3: send HELLO 3 first")
		return
	}
	if c := x.conn; on || c.tracking {
		c.tracking = on
		c.server.hub.track(c, on, noloop)
	}
	x.status("OK")
}

// track turns a connection's key tracking on or off. With noloop, the connection is not notified of
// its own changes.
func (h *hub) track(c *conn, on, noloop bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.trackers[c]
	switch {
	case on && t == nil:
		h.trackers[c] = &tracker{noloop, make(map[string]struct{})}
	case on:
		t.noloop = noloop
	case t != nil:
		delete(h.trackers, c)
		for name := range t.names {
			h.untrack(name, c)
			h.yield()
		}
	}
	h.update()
}

// untrack stops a connection's tracking of a lock.
func (h *hub) untrack(name string, c *conn) {
	by := h.tracked[name]
	delete(by, c)
	if len(by) == 0 {
		delete(h.tracked, name)
	}
	if t := h.trackers[c]; t != nil {
		delete(t.names, name)
	}
}

// begin records that a tracking connection is using names. end records the log index of the reply,
// and whether the command read them. A connection is notified of its own change only if it had read
// the name and did not set NOLOOP. rueidislock waits for that notification; with NOLOOP, it would
// respond to each extension with another one, forever.
func (h *hub) begin(c *conn, names []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.makeRoom(len(names))
	tracker := h.trackers[c]
	if tracker == nil {
		return // tracking was turned off while the command waited
	}
	for _, name := range names {
		by := h.tracked[name]
		if by == nil {
			by = make(map[*conn]*track)
			h.tracked[name] = by
		}
		if by[c] == nil {
			by[c] = new(track)
			tracker.names[name] = struct{}{}
		}
		by[c].running++
	}
}

func (h *hub) end(c *conn, names []string, at api.Index, didRead, changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	noloop := h.trackers[c] != nil && h.trackers[c].noloop
	for _, name := range names {
		t := h.tracked[name][c]
		if t == nil {
			continue
		}
		t.running--
		known := at
		t.didRead = t.didRead || didRead
		if t.didRead && changed && !noloop {
			known--
		}
		t.done = max(t.done, known)
		h.notify(name, c, t)
	}
}

// validUntil records that the reply reflects a key only up to a log index, whatever else the call
// reads or writes. Later changes then cause an invalidation.
func (x *call) validUntil(index api.Index) {
	if x.validAt == 0 || index < x.validAt {
		x.validAt = index
	}
}

// makeRoom invalidates some tracked locks if there are too many.
func (h *hub) makeRoom(more int) {
	tries := more
	for name := range h.tracked {
		if len(h.tracked)+more <= tracksMax || tries == 0 {
			return
		}
		tries--
		h.invalidate(name)
	}
}

// invalidate notifies every connection that tracks a lock that it might have changed.
func (h *hub) invalidate(name string) {
	for c, t := range h.tracked[name] {
		t.changed = lastIndex
		h.notify(name, c, t)
		h.yield()
	}
}

// notify sends an invalidation if the lock has changed and the connection has no running command on
// it.
func (h *hub) notify(name string, c *conn, t *track) {
	if t.running > 0 || t.changed <= t.done {
		return
	}
	h.untrack(name, c)
	c.push("invalidate", []any{keyOf(name)})
}
