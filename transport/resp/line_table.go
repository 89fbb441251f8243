package resp

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// placeTime is how long a place lasts unless its ticket is announced again. It only frees the
	// memory of a dead node's pops on lists that no client uses.
	placeTime = 3 * api.Duration(announceInterval)
	// readInterval is how often an unused table reads the changes, before the node discards them.
	readInterval = 100 * time.Millisecond
)

// A place is a blocked pop in one list's line.
type place struct {
	ticket    string
	number    uint64      // higher for later places, in any line
	announced api.Instant // most recently
}

// A line holds the pops that are blocked on a list at any node, oldest first. It is never empty.
type line struct {
	places   []*place
	byTicket map[string]*place
	dueSince time.Time // when the first pop was seen to have an item waiting, or zero
	endedAt  api.Index // the last entry that replaced or deleted the list
}

// A lineTable derives the lines from the nodes' announcements (ticket.go). It reads the changes
// itself, because the hub can lag behind the state that a command has read. It starts with those
// that the node has retained when a client first uses a list, so other workloads pay nothing.
type lineTable struct {
	server *server

	mu      sync.Mutex       // guards the fields below; taken before announcer.mu
	lines   map[string]*line // by lock name; nil until first used
	changes changeStream     // nil until first used, and after a gap
	buffer  []api.Change
	number  uint64      // of the latest place
	now     api.Instant // of the latest change
}

// isWithin reports whether fewer than n pops are ahead of a ticket in the line of a list that has
// items. A ticket without a place is behind all that have one.
func (t *lineTable) isWithin(name, ticket string, n int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.due(name)
	if l == nil || len(l.places) < n {
		return true
	}
	own := l.byTicket[ticket]
	return own != nil && own.number <= l.places[n-1].number
}

// first returns the number of the first place in the line of a list that has items.
func (t *lineTable) first(name string) (number uint64, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.due(name); l != nil {
		return l.places[0].number, true
	}
	return 0, false
}

// find reports whether a ticket has a place in a line, and whether that is the first.
func (t *lineTable) find(name, ticket string) (placed, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.catchUp()
	l := t.lines[name]
	if l == nil {
		return false, false
	}
	return l.byTicket[ticket] != nil, l.places[0].ticket == ticket
}

// length returns the number of pops that are blocked on a list.
func (t *lineTable) length(name string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.catchUp()
	if l := t.lines[name]; l != nil {
		return len(l.places)
	}
	return 0
}

func (t *lineTable) lastNumber() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.number
}

// due returns the line of a list that has items, or nil. If the first pop has let its turn pass,
// due drops all pops of that node, or each of them would delay the list again.
func (t *lineTable) due(name string) *line {
	t.catchUp()
	if l := t.lines[name]; l != nil && !l.dueSince.IsZero() && time.Since(l.dueSince) >= turnTime {
		node := nodeOf(l.places[0].ticket)
		t.leave(name, node)
		t.server.announcer.skip(node, name)
	}
	l := t.lines[name]
	if l != nil && l.dueSince.IsZero() {
		l.dueSince = time.Now()
	}
	return l
}

// drop removes places from an existing line.
func (t *lineTable) drop(name string, matches func(*place) bool) {
	l := t.lines[name]
	if matches(l.places[0]) {
		l.dueSince = time.Time{}
	}
	l.places = slices.DeleteFunc(l.places, func(p *place) bool {
		if !matches(p) {
			return false
		}
		delete(l.byTicket, p.ticket)
		return true
	})
	if len(l.places) == 0 {
		delete(t.lines, name)
	}
}

// catchUp applies all changes that a read can have seen.
func (t *lineTable) catchUp() {
	if t.lines == nil {
		t.lines = make(map[string]*line)
		t.buffer = make([]api.Change, 0, changeBatchSize)
		t.server.hub.follower.spawn(t.keepUp)
	}
	done, cancel := context.WithCancel(context.Background())
	cancel()
	for t.changes != nil || t.open() {
		batch, err := t.changes.Next(done, t.buffer)
		if errors.Is(err, backend.ErrCompacted) {
			t.changes.Close()
			t.changes = nil
			clear(t.lines) // any of the pops might have ended
		} else if err != nil {
			return
		}
		for i := range batch {
			t.apply(&batch[i])
		}
	}
}

// open starts at the oldest retained change, and reports whether it could.
func (t *lineTable) open() bool {
	changes, err := t.server.replay(1) // the first entry has none
	if compacted := new(backend.CompactedError); errors.As(err, &compacted) {
		changes, err = t.server.replay(compacted.Oldest)
	}
	if err == nil {
		t.changes = changes
	}
	return err == nil
}

func (t *lineTable) apply(c *api.Change) {
	t.now = c.At
	if c.Kind == api.ChangeMessage {
		if ticket, is := strings.CutPrefix(c.Name, joinChannel); is {
			t.join(c.Message, ticket)
		} else if ticket, is := strings.CutPrefix(c.Name, leaveChannel); is {
			t.leave(c.Message, ticket)
		}
		return
	}
	switch l := t.lines[c.Name]; {
	case l == nil:
	case c.Kind == api.ChangeEnded:
		l.endedAt = c.Index
	case c.Kind == api.ChangeGranted && c.Index != l.endedAt: // the list was empty until now
		l.dueSince = time.Time{}
	}
}

// join gives a ticket the last place in a line, unless it has one.
func (t *lineTable) join(name, ticket string) {
	l := t.lines[name]
	if l == nil {
		l = &line{byTicket: make(map[string]*place)}
		t.lines[name] = l
	}
	if l.byTicket[ticket] == nil {
		t.number++
		l.byTicket[ticket] = &place{ticket: ticket, number: t.number}
		l.places = append(l.places, l.byTicket[ticket])
	}
	l.byTicket[ticket].announced = t.now
}

// leave removes a ticket, or all tickets of a node, from a line.
func (t *lineTable) leave(name, id string) {
	if t.lines[name] != nil {
		t.drop(name, func(p *place) bool { return p.ticket == id || nodeOf(p.ticket) == id })
	}
}

// keepUp reads the changes and drops expired places, until Shutdown.
func (t *lineTable) keepUp() {
	for n := 1; wait.For(t.server.ctx, nil, readInterval); n++ {
		t.tidy(n%int(announceInterval/readInterval) == 0)
	}
}

func (t *lineTable) tidy(expire bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.catchUp()
	if !expire {
		return
	}
	for name := range t.lines {
		t.drop(name, func(p *place) bool { return t.now.Sub(p.announced) > placeTime })
	}
}
