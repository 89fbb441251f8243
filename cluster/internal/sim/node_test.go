package sim

import (
	"bytes"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A node has a replica of the state machine, and forwards the commands of processes to the leader.
type node struct {
	sim     *simulation
	id      int
	up      bool
	state   *fsm.State
	applied int    // number of log entries
	saved   []byte // the last snapshot
	savedAt int    // number of log entries in it
	pending []request
	entry   fsm.Entry

	clock  *hostClock
	leader *leader // of its last takeover, until that has stopped
	heard  clock.Reading
}

// A request is an outstanding command that a process sent through this node.
type request struct {
	key api.Key
	op  api.Op
	by  *process
}

func (sim *simulation) addNode() {
	n := &node{sim: sim, id: len(sim.nodes), up: true, state: fsm.New(), clock: sim.nodeClock()}
	sim.nodes = append(sim.nodes, n)
	n.scheduleApply()
	n.scheduleFault()
}

// scheduleApply applies entries from time to time, sometimes only some of those in the log.
func (n *node) scheduleApply() {
	lag := n.sim.between(time.Millisecond, 100*time.Millisecond)
	if !n.sim.quiescing && n.sim.chance(20) {
		lag = n.sim.between(100*time.Millisecond, 2*time.Second)
	}
	n.sim.after(lag, func() {
		if n.up {
			for n.applied < len(n.sim.log) && (n.sim.quiescing || !n.sim.chance(10)) {
				n.apply()
			}
		}
		n.scheduleApply()
	})
}

// scheduleFault takes a snapshot, restarts the node, or installs another node's snapshot, from time
// to time.
func (n *node) scheduleFault() {
	n.sim.after(n.sim.between(200*time.Millisecond, 3*time.Second), func() {
		if n.sim.quiescing {
			n.start()
			return
		}
		switch n.sim.rng.IntN(6) {
		case 0, 1:
			n.snapshot()
		case 2:
			if n.sim.fault(1) {
				n.stop()
				n.sim.after(n.sim.between(time.Millisecond, 2*time.Second), n.start)
			}
		case 3:
			n.install(n.sim.nodes[n.sim.rng.IntN(len(n.sim.nodes))])
		}
		n.scheduleFault()
	})
}

func (n *node) stop() {
	n.up, n.pending, n.leader, n.heard = false, nil, nil, clock.Reading{}
	if n.sim.leader != nil && n.sim.leader.node == n {
		n.sim.leader = nil
	}
}

// start restores the node's last snapshot. The node applies the later entries again.
func (n *node) start() {
	if n.up {
		return
	}
	n.up = true
	n.state = fsm.New()
	n.applied = n.savedAt
	if n.savedAt > 0 {
		n.state = n.sim.restoreState(n.saved)
	}
}

func (sim *simulation) restoreState(snapshot []byte) *fsm.State {
	s, err := fsm.Restore(bytes.NewReader(snapshot))
	if err != nil {
		sim.fail("restore: %v", err)
	}
	return s
}

// snapshot takes a snapshot. All nodes must write the same one after the same entry.
func (n *node) snapshot() {
	if !n.up || n.applied == 0 {
		return
	}
	var b bytes.Buffer
	if _, err := n.state.View().WriteTo(&b); err != nil {
		n.sim.fail("snapshot: %v", err)
	}
	r := &n.sim.log[n.applied-1]
	if r.snapshot == nil {
		r.snapshot = b.Bytes()
	} else if !bytes.Equal(r.snapshot, b.Bytes()) {
		n.sim.fail("node %d writes a different snapshot of entry %d than another node", n.id, r.index)
	}
	n.saved, n.savedAt = r.snapshot, n.applied
}

// install replaces the state by another node's newer snapshot. The node does not apply the entries
// in between, so it looks up the responses to its requests in the new state. It does not do so for
// acquires: see fsm.State.Lookup.
func (n *node) install(from *node) {
	if !n.up || from.savedAt <= n.applied {
		return
	}
	n.state, n.applied = n.sim.restoreState(from.saved), from.savedAt
	n.saved, n.savedAt = from.saved, from.savedAt
	n.checkChain()
	var left []request
	for _, a := range n.pending {
		o, found := n.state.Lookup(a.key)
		if found != fsm.Completed || a.op == api.OpAcquire {
			left = append(left, a)
			continue
		}
		n.sim.send(func() { a.by.receive(o) })
	}
	n.pending = left
}

// checkChain compares the hash chain with the first replica's at this entry.
func (n *node) checkChain() {
	if r := &n.sim.log[n.applied-1]; n.state.Chain() != r.chain {
		n.sim.fail("node %d has the hash chain %v, another node %v", n.id, n.state.Chain(), r.chain)
	}
}

// apply decodes and applies the next entry.
func (n *node) apply() {
	r := &n.sim.log[n.applied]
	n.applied++
	if err := fsm.DecodeEntry(r.bytes, &n.entry); err != nil {
		n.sim.fail("entry %d: %v", r.index, err)
	}
	c := n.entry.Check
	if own, known := n.state.ChainAt(c.Index); known && own != c.Hash {
		n.sim.fail("node %d had a different hash chain than the leader at entry %d", n.id, c.Index)
	}
	out := n.state.Apply(r.index, r.term, &n.entry)
	if r.chain.Index == 0 {
		r.chain = n.state.Chain()
		n.sim.checker.checkEntry(n.state, r, &n.entry, out)
	}
	n.checkChain()
	for i := range out {
		n.deliver(out[i])
	}
}

// deliver sends an outcome on. Responses go to the processes that wait for them, from this node or,
// if it leads, through the others. Events go to the processes of the session. A lost event is
// repeated after a renewal.
func (n *node) deliver(o api.Outcome) {
	sim := n.sim
	if o.Kind != api.OutcomeResponse {
		for _, p := range sim.processes {
			if p.session == o.Key.Session && (sim.quiescing || sim.chance(3)) {
				sim.send(func() { p.receive(o) })
			}
		}
		return
	}
	n.deliverAnswer(o)
	if sim.leader != nil && sim.leader.node == n {
		for _, other := range sim.nodes {
			if other != n && len(other.pending) > 0 {
				sim.send(func() { other.deliverAnswer(o) })
			}
		}
	}
}

func (n *node) deliverAnswer(o api.Outcome) {
	left := n.pending[:0]
	for _, a := range n.pending {
		if a.key == o.Key {
			n.sim.send(func() { a.by.receive(o) })
		} else {
			left = append(left, a)
		}
	}
	n.pending = left
}

// submit accepts a command of a process, and forwards it to the leader.
func (n *node) submit(c api.Command, by *process) {
	if !n.up || n.sim.idle {
		return
	}
	a := request{c.Key(), c.Op, by}
	known := false
	for _, other := range n.pending {
		known = known || other == a
	}
	if !known {
		n.pending = append(n.pending, a)
	}
	if l := n.leader; l != nil {
		l.commands = append(l.commands, c)
	} else if l := n.sim.leader; l != nil {
		n.sim.send(func() { l.commands = append(l.commands, c) })
	}
}
