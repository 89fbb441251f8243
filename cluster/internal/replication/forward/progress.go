package forward

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A progress decides whether another node keeps up with the leader, so that commits will not wait
// for it once it votes. Under load a node always lacks the latest entries, so the measure is time:
// the node is caught up if it has applied what the leader had applied a short while ago (compare
// the rounds in Ongaro's thesis, 4.2.1). Only the node's pings change the result.
type progress struct {
	marks    []mark // one per recent ping, oldest first
	caughtUp bool   // as of the last ping
}

// A mark is the leader's applied index at one time.
type mark struct {
	index api.Index
	at    time.Duration
}

// note records that the node has applied the log up to applied, and the leader up to leader.index.
// The node may be lagMax behind.
func (p *progress) note(applied api.Index, leader mark, lagMax time.Duration) {
	p.marks = slices.DeleteFunc(p.marks, func(m mark) bool { return leader.at-m.at > lagMax })
	p.marks = append(p.marks, leader)
	p.caughtUp = applied >= p.marks[0].index
}

// CaughtUp reports whether a member is alive and, at its last ping, was at most about one heartbeat
// timeout behind this node. It has no side effects. Under load, it is false for every member until
// its second ping to a new leader.
func (f *Server) CaughtUp(id string) (caughtUp bool) {
	f.eachAlive(func(other string, c contact) { caughtUp = caughtUp || other == id && c.progress.caughtUp })
	return caughtUp
}
