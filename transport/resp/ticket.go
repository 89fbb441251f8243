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

// Nodes make announcements on these channels. Clients can neither publish nor receive there.
const (
	joinChannel      = "__redis__:join:"      // and a ticket's ID; the message is the list's name
	leaveChannel     = "__redis__:leave:"     // likewise
	heartbeatChannel = "__redis__:heartbeat:" // and the sender's ID
	evictChannel     = "__redis__:evict:"     // and a node's ID, or allNodes
	allNodes         = ""                     // a prefix of every ID
)

const (
	heartbeatInterval = time.Second
	// silenceMax is measured in machine time, which stops during an election.
	silenceMax = 2 * api.Duration(heartbeatInterval)
	// A commit with more than busyWrites is followed by busyPause, so that the next one is larger.
	// Handing over an item needs only a leave, a join and a heartbeat.
	busyWrites = 3
	busyPause  = 10 * time.Millisecond
	// announceBatchSize is how many announcements fit into one command, whatever their length.
	announceBatchSize = 128
)

// A ticket identifies a blocked pop to all nodes.
type ticket struct {
	id          string   // the announcer's ID, a slash, and a number
	lists       []string // the queues that it joins
	sent, ended bool     // guarded by announcer.mu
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
	id     string        // random, so that a restarted node is a new one
	work   chan struct{} // wakes run; has room for one

	mu      sync.Mutex // guards the fields below
	issued  uint64
	tickets []*ticket // oldest first, until their end is announced
	evicted []string  // nodes whose eviction is not announced yet
	rejoins bool      // all tickets must be announced again
}

// change calls f with the mutex held, and then wakes run.
func (a *announcer) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
	select {
	case a.work <- struct{}{}:
	default:
	}
}

// issue announces a ticket, which the caller must end.
func (a *announcer) issue(lists []string) *ticket {
	a.server.pops.update() // the table starts run, and reports this node's eviction
	t := &ticket{lists: lists}
	a.change(func() {
		a.issued++
		t.id = a.id + "/" + strconv.FormatUint(a.issued, 10)
		a.tickets = append(a.tickets, t)
	})
	return t
}

func (a *announcer) end(t *ticket) {
	a.change(func() {
		t.ended = true
		if !t.sent { // or tickets would accumulate while there is no leader
			a.tickets = slices.DeleteFunc(a.tickets, func(other *ticket) bool { return other == t })
		}
	})
}

func (a *announcer) evict(node string) { a.change(func() { a.evicted = append(a.evicted, node) }) }

func (a *announcer) rejoin() { a.change(func() { a.rejoins = true }) }

// run commits announcements until Shutdown. A duplicate is harmless.
func (a *announcer) run() {
	s := a.server
	for wait.For(s.ctx, a.work, heartbeatInterval) {
		writes := a.next()
		for part := range slices.Chunk(writes, announceBatchSize) {
			for n := 0; ; n++ {
				_, err := s.write(s.ctx, "", part, 0, false)
				over := err == nil || errors.Is(err, backend.ErrClosed)
				if over || !wait.For(s.ctx, nil, backend.PauseAfter(err, n)) {
					break
				}
			}
		}
		if len(writes) > busyWrites {
			wait.For(s.ctx, nil, busyPause)
		}
	}
}

// next takes the pending announcements.
func (a *announcer) next() (writes []api.Write) {
	a.mu.Lock()
	defer a.mu.Unlock()
	add := func(channel string, messages ...string) {
		for _, text := range messages {
			writes = append(writes, api.Write{Name: channel, Kind: api.WriteMessage, Value: text})
		}
	}
	for _, node := range a.evicted {
		add(evictChannel+node, "")
	}
	for _, t := range a.tickets {
		if t.ended {
			add(leaveChannel+t.id, t.lists...)
		} else if !t.sent || a.rejoins {
			add(joinChannel+t.id, t.lists...)
			t.sent = true
		}
	}
	a.tickets = slices.DeleteFunc(a.tickets, func(t *ticket) bool { return t.ended })
	a.evicted, a.rejoins = nil, false
	if len(a.tickets) > 0 {
		add(heartbeatChannel+a.id, "")
	}
	return writes
}
