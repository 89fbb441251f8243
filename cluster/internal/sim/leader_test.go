package sim

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// A leader is a node in its term as leader. It packs commands into entries, with the machine time
// that its own clock has counted since its takeover was committed.
type leader struct {
	sim       *simulation
	node      *node
	term      api.Term
	commands  []api.Command
	clock     clock
	base      api.Instant   // machine time at the takeover
	started   time.Duration // local time at the takeover
	lastRead  time.Duration // local time of the last timestamp
	uncounted time.Duration // local time that did not count as machine time
}

// changeLeaders elects a leader if there is none, and removes it sometimes. Commands that it has
// not proposed are lost.
func (sim *simulation) changeLeaders() {
	switch {
	case sim.leader == nil:
		sim.elect()
	case !sim.quiescing && sim.chance(10):
		sim.leader = nil
	}
	sim.after(sim.between(50*time.Millisecond, 500*time.Millisecond), sim.changeLeaders)
}

// elect makes a random node the leader if it is up. The node applies all committed entries first.
func (sim *simulation) elect() {
	n := sim.nodes[sim.rng.IntN(len(sim.nodes))]
	sim.term++
	if !n.up {
		return
	}
	l := &leader{sim: sim, node: n, term: sim.term, clock: sim.clock()}
	sim.leader = l
	sim.append(l.term, l.seal(0, api.Command{Op: api.OpTakeover, Nonce: sim.nonce()}))
	for n.applied < len(sim.log) {
		n.apply()
	}
	l.base = n.state.Now()
	l.started = l.clock.read(sim.now)
	l.lastRead = l.started
	sim.logf("node %d leads in term %d", n.id, l.term)
	l.schedulePropose()
}

func (sim *simulation) nonce() api.Nonce {
	return api.Nonce{Hi: sim.rng.Uint64(), Lo: sim.rng.Uint64() | 1}
}

func (l *leader) submit(c api.Command) {
	if l.sim.leader == l {
		l.commands = append(l.commands, c)
	}
}

// schedulePropose proposes an entry from time to time, if there are commands or something is due.
func (l *leader) schedulePropose() {
	l.sim.after(l.sim.between(5*time.Millisecond, 60*time.Millisecond), func() {
		if l.sim.leader != l {
			return
		}
		stamp := l.stamp()
		due, found := l.node.state.NextDeadline()
		if len(l.commands) > 0 || found && due <= stamp {
			l.propose(stamp)
		}
		if l.sim.leader == l {
			l.schedulePropose()
		}
	})
}

// stamp returns the machine time. Sometimes it never counts the time since the last call, like a
// leader after a stall.
func (l *leader) stamp() api.Instant {
	now := l.clock.read(l.sim.now)
	if l.sim.chance(20) {
		l.uncounted += now - l.lastRead
	}
	l.lastRead = now
	return l.base + api.Instant(now-l.started-l.uncounted)
}

// propose commits an entry. Sometimes the node loses the leadership and gets it back before the
// entry is in the log. Then the entry has a later term than its timestamp, which must not count.
func (l *leader) propose(stamp api.Instant) {
	entry := l.seal(stamp, l.commands...)
	l.commands = nil
	if !l.sim.quiescing && l.sim.chance(40) {
		l.sim.term += 2
		l.sim.append(l.sim.term, l.sealAhead(entry, stamp))
		l.sim.leader = nil
		l.node.apply()
		return
	}
	l.sim.append(l.term, entry)
	l.node.apply()
}

// sealAhead encodes the entry again, with a timestamp that is an hour ahead.
func (l *leader) sealAhead(entry []byte, stamp api.Instant) []byte {
	var e fsm.Entry
	if err := fsm.DecodeEntry(entry, &e); err != nil {
		l.sim.fail("entry: %v", err)
	}
	return l.seal(stamp.Add(api.Hour), e.Commands...)
}

func (l *leader) seal(stamp api.Instant, commands ...api.Command) []byte {
	b := fsm.AppendEntryHeader(nil)
	for i := range commands {
		b = api.AppendCommand(b, &commands[i])
	}
	return fsm.SealEntry(b, l.term, stamp, 0, l.node.state.Chain(), len(commands))
}

// append commits an entry. It sometimes skips an index, since a Raft log also has entries that are
// not for the state machine.
func (sim *simulation) append(term api.Term, entry []byte) {
	index := api.Index(1)
	if len(sim.log) > 0 {
		index = sim.log[len(sim.log)-1].index + api.Index(pick(sim, 1, 1, 1, 2))
	}
	sim.log = append(sim.log, logEntry{index: index, term: term, bytes: entry})
}
