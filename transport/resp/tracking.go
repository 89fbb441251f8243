package resp

import (
	"iter"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// track implements CLIENT TRACKING on|off. OPTIN tracks nothing, because it applies only to reads
// after CLIENT CACHING, which is not supported.
func (x *call) track(args []string) {
	on := strings.EqualFold(args[0], "on")
	if !on && !strings.EqualFold(args[0], "off") {
		x.fail("ERR syntax error")
		return
	}
	has := func(option string) bool {
		return slices.ContainsFunc(args[1:], func(arg string) bool { return isOneOf(arg, option) })
	}
	if on && has("optin") && has("optout") {
		x.fail("ERR You can't use both OPTIN and OPTOUT")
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
		x.fail("LOCKD CLIENT TRACKING needs RESP3: send HELLO 3 first")
		return
	}
	c := x.conn
	c.tracking = on
	if on {
		c.server.hub.tracking.enable(c, noloop)
	} else {
		c.server.hub.tracking.disable(c)
	}
	x.status("OK")
}

// validUntil records that the reply reflects a key only up to a log index, whatever else the call
// reads or writes. Later changes then cause an invalidation.
func (x *call) validUntil(index api.Index) {
	if x.validAt == 0 || index < x.validAt {
		x.validAt = index
	}
}

// A trackingTable holds the keys that connections track (CLIENT TRACKING).
type trackingTable struct {
	follower *follower // retained once per tracker

	mu       tableMutex                  // guards the contents of the fields below
	tracked  map[string]map[*conn]*track // by lock name
	trackers map[*conn]*tracker
}

// A track records that a connection tracks a lock. As in Redis, it ends with the first
// invalidation.
type track struct {
	running int       // the connection's running commands on this name
	done    api.Index // log index up to which their replies reflect all changes
	changed api.Index // log index of the last change meanwhile
	didRead bool      // the connection has read the lock since the last invalidation
}

// A tracker is a connection that tracks keys.
type tracker struct {
	noloop bool
	names  map[string]struct{} // its keys in trackingTable.tracked
}

// lastIndex is higher than any log index, and so forces an invalidation.
const lastIndex = api.Index(1<<64 - 1)

func newTrackingTable(f *follower) *trackingTable {
	return &trackingTable{follower: f, tracked: make(map[string]map[*conn]*track), trackers: make(map[*conn]*tracker)}
}

// enable turns a connection's tracking on. With noloop, it is not notified of its own changes. Only
// the connection's reader goroutine may call enable and disable.
func (s *trackingTable) enable(c *conn, noloop bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trackers[c] == nil {
		s.trackers[c] = &tracker{names: make(map[string]struct{})}
		s.follower.retain()
	}
	s.trackers[c].noloop = noloop
}

// disable turns a connection's tracking off. It gets no invalidation afterwards.
func (s *trackingTable) disable(c *conn) {
	s.mu.Lock()
	t := s.trackers[c]
	delete(s.trackers, c) // first, so that its running commands add no more names
	s.mu.Unlock()
	if t == nil {
		return
	}
	for name := range walk(&s.mu, t.names) {
		s.mu.Lock()
		s.untrackLocked(c, name)
		s.mu.Unlock()
	}
	s.follower.release()
}

// begin records that a command is about to use names. Invalidations wait until end, so that none
// overtakes the reply that it invalidates.
func (s *trackingTable) begin(c *conn, names ...string) {
	s.makeRoom(len(names)) // first, so that the command does not evict the names that it adds
	for _, name := range names {
		s.beginOne(c, name)
	}
}

func (s *trackingTable) beginOne(c *conn, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	tracker := s.trackers[c]
	if tracker == nil {
		return // tracking was turned off while the command waited
	}
	by := s.tracked[name]
	if by == nil {
		by = make(map[*conn]*track)
		s.tracked[name] = by
	}
	if by[c] == nil {
		by[c] = new(track)
		tracker.names[name] = struct{}{}
	}
	by[c].running++
}

// makeRoom invalidates up to n arbitrary names, until n more fit.
func (s *trackingTable) makeRoom(n int) {
	if s.fits(n) {
		return
	}
	tries := n
	for name := range s.names() {
		if tries == 0 || s.fits(n) {
			return
		}
		tries--
		s.invalidate(name, lastIndex)
	}
}

func (s *trackingTable) fits(n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.tracked)+n <= tracksMax
}

// record notes the log index of the command's reply, whether it read the name, and whether it
// changed it in the next entry. A connection's commands must be recorded in order.
//
// A connection is notified of its own change only if it had read the name and did not set NOLOOP.
// rueidislock waits for that notification; with NOLOOP, it would respond to each extension with
// another one, forever.
func (s *trackingTable) record(c *conn, name string, at api.Index, didRead, changed bool) {
	s.update(c, name, func(t *track) {
		noloop := s.trackers[c] != nil && s.trackers[c].noloop
		//fault:later-read-hides-change false
		if t.didRead && !changed { // the client might still cache the earlier reply
			t.done = min(t.done, at)
			return
		}
		t.didRead = t.didRead || didRead
		if changed && (noloop || !t.didRead) {
			at++ // its own change
		}
		t.done = max(t.done, at)
	})
}

// end undoes begin, once no push can overtake the command's reply.
func (s *trackingTable) end(c *conn, name string) {
	s.update(c, name, func(t *track) { t.running-- })
}

// invalidate notifies the connections that track a name, unless their replies already reflect the
// change at that index.
func (s *trackingTable) invalidate(name string, changed api.Index) {
	for c := range walk(&s.mu, lookUp(&s.mu, s.tracked, name)) {
		s.update(c, name, func(t *track) { t.changed = max(t.changed, changed) })
	}
}

// update modifies a track under mu, if it still exists. It then sends the invalidation if the lock
// has changed and the connection has no running command on it.
func (s *trackingTable) update(c *conn, name string, modify func(*track)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tracked[name][c]
	if t == nil {
		return
	}
	modify(t)
	if t.running > 0 || t.changed <= t.done {
		return
	}
	s.untrackLocked(c, name)
	c.push("invalidate", []any{keyOf(name)})
}

func (s *trackingTable) untrackLocked(c *conn, name string) {
	by := s.tracked[name]
	delete(by, c)
	if len(by) == 0 {
		delete(s.tracked, name)
	}
	if t := s.trackers[c]; t != nil {
		delete(t.names, name)
	}
}

func (s *trackingTable) names() iter.Seq[string] { return walk(&s.mu, s.tracked) }
