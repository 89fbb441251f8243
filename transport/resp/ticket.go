package resp

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A node announces that a pop has blocked or ended on these channels, followed by its ticket's ID.
// The message is the list's name. A node's ID stands for all its tickets. Clients can neither
// publish nor receive there.
const (
	joinChannel  = "__redis__:join:"
	leaveChannel = "__redis__:leave:"
)

const (
	// announceInterval is how often a ticket is announced again, for the nodes that have missed it.
	announceInterval = time.Minute
	// announceIntervalMin applies instead if there is reason to suspect that.
	announceIntervalMin = time.Second
	// announceBatchSize is how many announcements fit into one command, whatever their length.
	announceBatchSize = 128
)

// A ticket identifies a blocked pop to all nodes.
type ticket struct {
	id        string    // the announcer's ID, a slash, and a number
	lists     []string  // the lines that it joins
	announced time.Time // zero at first; used only by the pop's goroutine

	// Guarded by announcer.mu:
	pending bool // it is in announcer.pending
	sent    bool // other nodes might know it
	ended   bool
}

// nodeOf returns the ID of the announcer that has issued a ticket.
func nodeOf(ticket string) string {
	node, _, _ := strings.Cut(ticket, "/")
	return node
}

// An announcer sends a node's announcements in order, and in the background: a pop must be able to
// time out or reply while there is no leader.
type announcer struct {
	server *server
	id     string // random, so that a restarted node is a new one

	mu      sync.Mutex // guards the fields below
	issued  uint64
	pending []*ticket
	sending bool // a goroutine runs send
}

// issue returns a ticket, which the caller must end.
func (a *announcer) issue(lists []string) *ticket {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.issued++
	return &ticket{id: a.id + "/" + strconv.FormatUint(a.issued, 10), lists: lists}
}

// keep announces a ticket if that is due, and returns the time until it must be called again. The
// pop calls it whenever it has found no item. If a list has changed while the pop was first in its
// line, a node that has missed the ticket might have taken the item.
func (a *announcer) keep(t *ticket, changed bool) time.Duration {
	interval := announceInterval
	for _, name := range t.lists {
		if placed, first := a.server.lines.find(name, t.id); !placed || first && changed {
			interval = announceIntervalMin
		}
	}
	if age := time.Since(t.announced); age < interval {
		return interval - age
	}
	t.announced = time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.enqueue(t)
	return interval
}

// skip removes all of a node's tickets from a line. If the node is alive, it announces them again.
func (a *announcer) skip(node, list string) {
	a.end(&ticket{id: node, lists: []string{list}, sent: true})
}

// end removes a ticket from its lines.
func (a *announcer) end(t *ticket) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.ended = true
	if t.sent {
		a.enqueue(t)
	} else if t.pending {
		a.pending = slices.DeleteFunc(a.pending, func(other *ticket) bool { return other == t })
	}
}

func (a *announcer) enqueue(t *ticket) {
	if !t.pending {
		t.pending = true
		a.pending = append(a.pending, t)
	}
	if !a.sending {
		a.sending = true
		a.server.hub.follower.spawn(a.send)
	}
}

// send commits announcements until none is pending. A duplicate is harmless.
func (a *announcer) send() {
	s := a.server
	for writes := a.next(); len(writes) > 0; writes = a.next() {
		for part := range slices.Chunk(writes, announceBatchSize) {
			for n := 0; ; n++ {
				_, err := s.write(s.ctx, "", part, 0, false)
				over := err == nil || errors.Is(err, backend.ErrClosed)
				if over || !wait.For(s.ctx, nil, backend.PauseAfter(err, n)) {
					break
				}
			}
		}
	}
}

// next takes the pending announcements. If there are none, send must return.
func (a *announcer) next() (writes []api.Write) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range a.pending {
		t.pending, t.sent = false, true
		channel := joinChannel + t.id
		if t.ended {
			channel = leaveChannel + t.id
		}
		for _, name := range t.lists {
			writes = append(writes, api.Write{Name: channel, Kind: api.WriteMessage, Value: name})
		}
	}
	a.pending = nil
	a.sending = len(writes) > 0
	return writes
}
