package sim

import (
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

const heartbeatTimeout = 500 * time.Millisecond

// A leader is a node from one takeover on. It packs commands into entries, stamps them and reports
// Readings. It keeps doing so for a while after it is deposed, but commits nothing.
type leader struct {
	sim       *simulation
	node      *node
	clock     clock.Clock
	followers []*node // those that its Readings can reach
	commands  []api.Command
	inFlight  *logEntry     // without an index and a term yet; nil if there is none
	stalledTo time.Duration // it is not committed before then
}

// changeLeaders elects a leader if there is none. Sometimes it deposes the leader, or has it take
// over again in the same term, as after a resolved mismatch.
func (sim *simulation) changeLeaders() {
	switch l := sim.leader; {
	case l == nil:
		sim.elect(pick(sim, sim.nodes...))
	case sim.fault(10):
		if sim.chance(2) {
			l.commit()
		}
		sim.leader = nil
		sim.after(sim.between(0, 4*time.Second), l.stop)
	case sim.fault(10):
		l.commit() // T8
		l.node.takeOver()
	}
	sim.after(sim.between(50*time.Millisecond, 500*time.Millisecond), sim.changeLeaders)
}

// elect begins a term. If the node has led before, it can first commit an entry that it stamped
// then (T3), and even lose this term too before it has taken over (T7).
func (sim *simulation) elect(n *node) {
	sim.term++
	if !n.up {
		return
	}
	if n.leader != nil && n.leader.inFlight != nil {
		n.leader.commit()
		if sim.fault(2) {
			return
		}
	}
	n.takeOver()
}

// takeOver commits a takeover, and starts its clock.
func (n *node) takeOver() {
	sim := n.sim
	r := n.commit(logEntry{bytes: seal(0, 0, fsm.Check{}, api.Command{Op: api.OpTakeover, Nonce: sim.nonce()})})
	t := clock.Takeover{Index: r.index, Term: r.term, Time: n.state.Now(), LastStamped: n.state.LastStamped()}
	l := &leader{sim: sim, node: n, clock: clock.Start(t, n.heard, n.clock.read(), heartbeatTimeout)}
	for _, other := range sim.nodes {
		if other != n && !sim.fault(3) {
			l.followers = append(l.followers, other)
		}
	}
	sim.leader, n.leader = l, l
	sim.logf("node %d has heard %+v, takes over with %+v, and starts at %d", n.id, n.heard, t, l.clock.Reading().Time)
	l.tick()
}

func (sim *simulation) nonce() api.Nonce {
	return api.Nonce{Hi: sim.rng.Uint64(), Lo: sim.rng.Uint64() | 1}
}

// stop ends the leader. Commands that it has not committed are lost.
func (l *leader) stop() {
	if l.node.leader == l {
		l.node.leader = nil
	}
}

// tick commits the entry in flight, and proposes the next if there are commands or something is
// due. Sometimes the commit stalls (T4), or the process is paused before the next tick (T5).
func (l *leader) tick() {
	sim := l.sim
	if l.node.leader != l {
		return
	}
	switch {
	case sim.leader == l && sim.now >= l.stalledTo:
		l.commit()
	case sim.leader != l && l.inFlight != nil && sim.chance(10): // Raft refuses it
		l.inFlight = nil
		l.clock.Done(0, 0, l.node.clock.read())
	}
	now := l.clock.Advance(l.node.clock.read())
	if due, found := l.node.state.NextDeadline(); l.inFlight == nil && (len(l.commands) > 0 || found && due <= now) {
		l.propose()
	}
	if sim.chance(8) {
		l.report()
	}
	pause := sim.between(5*time.Millisecond, clock.Interval)
	if sim.fault(200) {
		pause = sim.between(0, time.Second)
	}
	sim.after(pause, l.tick)
}

func (l *leader) propose() {
	stamp := l.clock.Stamp(l.node.clock.read())
	l.inFlight = &logEntry{bytes: seal(l.clock.Term(), stamp, l.node.state.Chain(), l.commands...), stamped: l.sim.now}
	l.commands = nil
	if l.sim.fault(200) {
		l.stalledTo = l.sim.now + l.sim.between(0, 2*heartbeatTimeout)
	}
}

// commit commits the entry in flight, if there is one.
func (l *leader) commit() {
	if l.inFlight != nil {
		r := l.node.commit(*l.inFlight)
		l.inFlight = nil
		l.clock.Done(r.index, r.term, l.node.clock.read())
	}
}

// report sends a Reading to the followers. Each keeps the one that arrives last, however stale.
func (l *leader) report() {
	reading := l.clock.Reading()
	for _, n := range l.followers {
		l.sim.send(func() {
			if n.up {
				n.heard = reading
			}
		})
	}
}

func seal(term api.Term, stamp api.Instant, chain fsm.Check, commands ...api.Command) []byte {
	b := fsm.AppendEntryHeader(nil)
	for i := range commands {
		b = api.AppendCommand(b, &commands[i])
	}
	return fsm.SealEntry(b, term, stamp, 0, chain, len(commands))
}

// commit appends an entry in the current term, and applies the whole log. It sometimes skips an
// index, since a Raft log also has entries that are not for the state machine.
func (n *node) commit(r logEntry) logEntry {
	sim := n.sim
	r.index, r.term = 1, sim.term
	if len(sim.log) > 0 {
		r.index = sim.log[len(sim.log)-1].index + api.Index(pick(sim, 1, 1, 1, 2))
	}
	sim.log = append(sim.log, r)
	for n.applied < len(sim.log) {
		n.apply()
	}
	return r
}
