package storage

import (
	"fmt"
	"slices"
	"testing"
)

// receive handles a message as hashicorp/raft does.
func (m *raftModel) receive(q modelMessage) {
	n := &m.nodes[q.to]
	if q.kind < 'a' { // a response goes to the process that sent the request
		if n.boot == q.boot && n.term == q.term {
			m.response(n, q)
		}
		return
	}
	if q.term < n.term {
		return
	}
	if q.term > n.term || q.kind != 'v' && n.role != 'f' {
		m.enter(n, q.term)
	}
	answer := modelMessage{kind: q.kind - 'a' + 'A', from: q.to, to: q.from, boot: q.boot, term: q.term}
	var ok bool
	switch q.kind {
	case 'v':
		ok = m.vote(n, q)
	case 'a':
		ok = m.appendTo(n, q)
		answer.last = q.last + len(q.entries)
	case 's':
		ok = m.install(n, q.entries)
		answer.last = len(q.entries)
	}
	if ok {
		m.send(answer)
	}
}

func (m *raftModel) response(n *modelNode, q modelMessage) {
	switch {
	case q.kind == 'V':
		m.count(q.to, q.from)
	case n.role == 'l':
		n.match[q.from] = max(n.match[q.from], q.last)
		m.advance(q.to)
	}
}

func (m *raftModel) vote(n *modelNode, q modelMessage) bool {
	if n.voteTerm == q.term && n.votedFor >= 0 {
		return n.votedFor == q.from
	}
	if last, t := n.last(); t > q.lastTerm || t == q.lastTerm && last > q.last {
		return false
	}
	n.voteTerm, n.votedFor = q.term, q.from
	return !m.voteOnDisk || m.saveHardState(n)
}

func (m *raftModel) appendTo(n *modelNode, q modelMessage) bool {
	before, entries := q.last, q.entries
	last, lastTerm := n.last()
	if s := len(n.snapshot); before <= s { // as skipSnapshot
		entries = entries[min(s-before, len(entries)):]
		before = s
	} else if before == last && lastTerm == q.lastTerm && n.removed > 0 {
		m.wrong = fmt.Sprintf("%d acknowledges entries after a gap", q.to)
		return false
	} else if before > len(n.log) || n.log[before-1].term != q.lastTerm {
		return false
	}
	for i, e := range entries {
		if at := before + i; at >= len(n.log) || n.log[at].term != e.term {
			if at < n.removed && !m.replaceRemoved {
				m.wrong = fmt.Sprintf("%d refuses all entries after its snapshot", q.to)
				return false
			}
			if !m.store(n, append(slices.Clip(n.log[:at]), entries[i:]...)) {
				return false
			}
			break
		}
	}
	n.commit = max(n.commit, min(q.commit, q.last+len(q.entries)))
	m.apply(n, n.commit)
	return true
}

func (m *raftModel) install(n *modelNode, snapshot []modelEntry) bool {
	s := len(snapshot)
	if s <= len(n.snapshot) || s <= len(n.log) && n.log[s-1].term == snapshot[s-1].term {
		return true
	}
	last, lastTerm := n.last()
	if !m.store(n, snapshot) {
		return false
	}
	if last > s {
		n.removed, n.lastTerm = last, lastTerm
	}
	n.snapshot, n.disk.snapshot = snapshot, snapshot
	n.commit, n.applied = max(n.commit, s), s
	return true
}

func (m *raftModel) step() {
	id := m.IntN(modelNodes)
	n := &m.nodes[id]
	switch p := m.IntN(100); {
	case p < 1:
		m.crash(n)
	case p < 3:
		m.campaign(id)
	case p < 4 && n.applied > 0:
		n.snapshot = n.log[:n.applied]
		n.disk.snapshot = n.snapshot
	case p < 8: // an fsync completes
		n.disk.log = n.log
		if n.role == 'l' {
			m.advance(id)
		}
	case p < 45 && n.role == 'l':
		m.lead(id)
	case len(m.flight) > 0:
		i := m.IntN(len(m.flight))
		if m.IntN(4) > 0 {
			i = len(m.flight) - 1
		}
		q := m.flight[i]
		if m.IntN(10) > 0 { // otherwise it is duplicated
			m.flight = slices.Delete(m.flight, i, i+1)
		}
		m.receive(q)
	}
}

func (m *raftModel) lead(id int) {
	n := &m.nodes[id]
	switch p := m.IntN(20); {
	case p < 3:
		m.propose(id, 0)
	case p < 4 && n.commit >= n.start: // raft allows a change when the last one is committed
		last := 0
		for i, e := range n.log {
			if e.voters != 0 {
				last = i + 1
			}
		}
		if v := n.voters() ^ 1<<m.IntN(modelNodes); last <= n.commit && v != 0 {
			m.propose(id, v)
		}
	default:
		m.replicate(id, (id+1+m.IntN(modelNodes-1))%modelNodes)
	}
}

// run returns what went wrong, or "".
func (r rules) run(runs uint64) (wrong string, elected, acknowledged int) {
	for seed := range runs {
		m := newRaftModel(r, seed)
		for range 600 {
			m.step()
			if m.wrong != "" {
				return m.wrong, 0, 0
			}
		}
		elected, acknowledged = elected+m.elected, acknowledged+m.acknowledged
	}
	return "", elected, acknowledged
}

// Under any power failures, each term has at most one leader, every leader has all applied entries,
// and all nodes apply the same entries.
func TestRaftModel(t *testing.T) {
	wrong, elected, acknowledged := allRules.run(3000)
	t.Log(elected, "leaders,", acknowledged, "entries")
	if wrong != "" || elected == 0 || acknowledged == 0 {
		t.Errorf("got %v; want no violation, a leader and an acknowledged entry", wrong)
	}
	for name, broken := range map[string]func(*rules){
		"a vote is not written":                   func(r *rules) { r.voteOnDisk = false },
		"a term begins before the log is flushed": func(r *rules) { r.flushBeforeTerm = false },
		"entries are applied before any flush":    func(r *rules) { r.boundCommit = false },
		"a change of members is flushed later":    func(r *rules) { r.flushNoop = false },
		"a snapshot replaces a longer log":        func(r *rules) { r.replaceRemoved = false },
	} {
		r := allRules
		broken(&r)
		if true {
			wrong, _, _ := r.run(50_000)
			t.Logf("%s: %s", name, wrong)
			if wrong == "" {
				t.Error("not found:", name)
			}
		}
	}
}

// deliver delivers the first message of a kind from one node to another, and its response.
func (m *raftModel) deliver(kind byte, from, to int) {
	for _, k := range []byte{kind, kind - 'a' + 'A'} {
		i := slices.IndexFunc(m.flight, func(q modelMessage) bool { return q.kind == k && q.from == from && q.to == to })
		if i < 0 {
			return
		}
		q := m.flight[i]
		m.flight = slices.Delete(m.flight, i, i+1)
		m.receive(q)
		from, to = to, from
	}
}

// elect makes a node campaign, and delivers its vote request to the given nodes.
func (m *raftModel) elect(id int, by ...int) {
	m.flight = nil
	m.campaign(id)
	for _, voter := range by {
		m.deliver('v', id, voter)
	}
}

func (m *raftModel) sendLog(id int, to ...int) {
	n := &m.nodes[id]
	for _, to := range to {
		m.send(modelMessage{
			kind: 'a', from: id, to: to, boot: n.boot, term: n.term, last: 1, lastTerm: 1, entries: n.log[1:],
		})
		m.deliver('a', id, to)
	}
}

// Node 0 has entries that no other node has, and installs a snapshot that conflicts with them.
// Until it gets the next entry, it requests and grants votes as if it still had them. Random steps
// rarely reach this state.
func TestVotesAfterASnapshotHasReplacedALongerLog(t *testing.T) {
	replaced := 0
	for seed := range uint64(5000) {
		m := newRaftModel(allRules, 2*seed+1) // with five voters
		for range 2 + seed%3 {
			m.elect(0, 1, 2)
		}
		m.enter(&m.nodes[3], m.nodes[0].term)
		m.elect(3, 1, 2)
		m.sendLog(3, 1, 2)
		leader := &m.nodes[3]
		m.send(modelMessage{kind: 's', from: 3, boot: leader.boot, term: leader.term, entries: leader.log[:leader.applied]})
		m.deliver('s', 3, 0)
		if m.nodes[0].removed > 0 {
			replaced++
		}
		for range 300 {
			m.step()
			if m.wrong != "" {
				t.Fatalf("got %v; want none", m.wrong)
			}
		}
	}
	if replaced < 1000 {
		t.Error("a snapshot has replaced a longer log only", replaced, "times")
	}
}

// Node 0 leads in term 2, and does not learn that node 3 leads in term 3. Node 1 has voted for node
// 0, and then stores an entry from node 3, which commits it. If node 1 forgets term 3 in a crash,
// it overwrites that entry with one from term 2. Random steps rarely find this.
func TestTermIsWrittenBeforeItsEntries(t *testing.T) {
	for _, written := range []bool{true, false} {
		r, lost := allRules, 0
		r.termWithEntries = written
		for seed := range uint64(100) {
			m := newRaftModel(r, 2*seed+1) // with five voters
			m.elect(0, 1, 2)
			m.enter(&m.nodes[3], 2)
			m.elect(3, 4, 2)
			m.sendLog(3, 1, 4)
			m.crash(&m.nodes[1])
			m.sendLog(0, 1)
			m.elect(1)
			m.elect(1, 0, 2)
			if m.wrong != "" {
				lost++
			}
		}
		if (lost > 0) == written {
			t.Errorf("term written: %v; %d of 100 lose an entry", written, lost)
		}
	}
}
