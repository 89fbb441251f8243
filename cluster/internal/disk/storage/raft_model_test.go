package storage

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
)

// A model of Raft on this package's files: a power failure loses everything that was not fsynced.
// Steps, crashes, and delayed or duplicated messages occur in random order. The model differs from
// the paper where lockd does: terms are persisted only with votes and entries (voteStore), and a
// leader sends entries before its own fsync (asyncSync). It also includes hashicorp/raft's
// deviations: a repeated vote request is granted without checking the log.

// rules are the premises of the safety argument. A test breaks each of them.
type rules struct {
	voteOnDisk      bool // a vote is written before the response
	termWithEntries bool // the term is written before an entry of that term
	flushBeforeTerm bool // a leader fsyncs its log before it enters another term
	boundCommit     bool // a leader applies only entries that it has fsynced
	flushNoop       bool // a term's first entry and membership changes are fsynced synchronously
	replaceRemoved  bool // the leader's entries replace those that Raft assumes after a snapshot; see logView
}

var allRules = rules{true, true, true, true, true, true}

type modelEntry struct {
	term, id int
	voters   uint8 // nonzero for a membership change
}

type modelDisk struct {
	term, voteTerm, votedFor int
	log                      []modelEntry // never changed in place
	snapshot                 []modelEntry // the entries that it covers
}

type modelNode struct {
	modelDisk           // what the process knows
	disk      modelDisk // what survives a power failure
	boot      int
	role      byte // 'f', 'c' or 'l'
	votes     uint8
	removed   int // Raft's last index if a snapshot replaced a longer log; otherwise 0
	lastTerm  int // of the entry there
	start     int // first entry of its own term
	commit    int
	applied   int
	match     [modelNodes]int // acknowledged by each
}

type modelMessage struct {
	kind           byte // 'v': vote, 'a': entries, 's': snapshot; capital letters are responses
	from, to, boot int
	term           int
	last, lastTerm int // of the candidate's log; or what comes before the entries
	entries        []modelEntry
	commit         int
}

const modelNodes = 5

type raftModel struct {
	rules
	*rand.Rand
	nodes                 [modelNodes]modelNode
	flight                []modelMessage
	leaders               map[int]int // by term
	applied               []modelEntry
	in                    []int // the term in which each of these was first applied
	ids                   int
	wrong                 string
	elected, acknowledged int
}

func newRaftModel(r rules, seed uint64) *raftModel {
	m := &raftModel{rules: r, Rand: rand.New(rand.NewPCG(seed, 0)), leaders: make(map[int]int)}
	first := []modelEntry{{term: 1, voters: []uint8{0b111, 0b11111}[seed%2]}}
	for i := range m.nodes {
		n := &m.nodes[i]
		n.role, n.votedFor = 'f', -1
		if first[0].voters&(1<<i) != 0 {
			n.term, n.log = 1, first
		}
		n.disk = n.modelDisk
	}
	m.applied, m.in = first, []int{1}
	return m
}

func (n *modelNode) voters() uint8 {
	for i := len(n.log) - 1; i >= 0; i-- {
		if v := n.log[i].voters; v != 0 {
			return v
		}
	}
	return 0
}

// last is the last entry as raft sees it.
func (n *modelNode) last() (index, term int) {
	if n.removed > 0 {
		return n.removed, n.lastTerm
	}
	if len(n.log) == 0 {
		return 0, 0
	}
	return len(n.log), n.log[len(n.log)-1].term
}

func (m *raftModel) send(q modelMessage) { m.flight = append(m.flight, q) }

// crash simulates a power failure. A write in progress might reach the disk.
func (m *raftModel) crash(n *modelNode) {
	if m.IntN(2) == 0 {
		n.disk.log = n.log
	}
	*n = modelNode{modelDisk: n.disk, disk: n.disk, boot: n.boot + 1, role: 'f'}
	if s := len(n.snapshot); s > 0 && (len(n.log) < s || n.log[s-1] != n.snapshot[s-1]) { // as reconcileLog
		n.log = n.snapshot
	}
	n.disk.log = n.log
	n.commit, n.applied = len(n.snapshot), len(n.snapshot)
}

// saveHardState returns false if the power fails during the write.
func (m *raftModel) saveHardState(n *modelNode) bool {
	fails := m.IntN(20) == 0
	if !fails || m.IntN(2) == 0 {
		n.disk.term, n.disk.voteTerm, n.disk.votedFor = n.term, n.voteTerm, n.votedFor
	}
	if fails {
		m.crash(n)
	}
	return !fails
}

// enter is raft's setCurrentTerm, which writes nothing.
func (m *raftModel) enter(n *modelNode, term int) {
	if m.flushBeforeTerm {
		n.disk.log = n.log
	}
	n.term, n.role = term, 'f'
}

// store writes the log of a node.
func (m *raftModel) store(n *modelNode, log []modelEntry) bool {
	if m.termWithEntries && n.disk.term < log[len(log)-1].term && !m.saveHardState(n) {
		return false
	}
	if m.IntN(30) == 0 {
		m.crash(n)
		return false
	}
	n.log, n.disk.log, n.removed = log, log, 0
	return true
}

func (m *raftModel) campaign(id int) {
	n := &m.nodes[id]
	if n.voters()&(1<<id) == 0 {
		return
	}
	m.enter(n, n.term+1)
	n.role, n.votes = 'c', 0
	last, lastTerm := n.last()
	for to := range m.nodes {
		if to != id && n.voters()&(1<<to) != 0 {
			m.send(modelMessage{kind: 'v', from: id, to: to, boot: n.boot, term: n.term, last: last, lastTerm: lastTerm})
		}
	}
	n.voteTerm, n.votedFor = n.term, id
	if m.voteOnDisk && !m.saveHardState(n) { // the vote requests have already been sent
		return
	}
	m.count(id, id)
}

func (m *raftModel) count(id, by int) {
	n := &m.nodes[id]
	n.votes |= 1 << by
	if v := n.voters(); n.role != 'c' || 2*bits.OnesCount8(n.votes&v) <= bits.OnesCount8(v) {
		return
	}
	if before, led := m.leaders[n.term]; led {
		m.wrong = fmt.Sprintf("%d and %d lead in term %d", before, id, n.term)
	}
	if n.removed > 0 {
		m.wrong = fmt.Sprintf("%d leads in term %d with a log that ends before raft's last index", id, n.term)
	}
	m.leaders[n.term] = id
	m.elected++
	for i, e := range m.applied {
		if m.in[i] < n.term && (i >= len(n.log) || n.log[i] != e) {
			m.wrong = fmt.Sprintf("%d leads in term %d without entry %d", id, n.term, i+1)
		}
	}
	n.role, n.match, n.start = 'l', [modelNodes]int{}, len(n.log)+1
	m.propose(id, 0)
}

// propose appends an entry to a leader's log. Only commands are fsynced asynchronously.
func (m *raftModel) propose(id int, voters uint8) {
	n := &m.nodes[id]
	n.disk.log = n.log // one write at a time
	m.ids++
	log := append(slices.Clip(n.log), modelEntry{n.term, m.ids, voters})
	if lazy := len(log) > n.start && voters == 0; lazy || !m.flushNoop {
		n.log = log
	} else if !m.store(n, log) {
		return
	}
	m.advance(id)
}

// advance is called when the leader or a follower has stored entries.
func (m *raftModel) advance(id int) {
	n := &m.nodes[id]
	n.match[id] = len(n.log)
	if commit := n.storedByQuorum(); commit >= n.start {
		n.commit = max(n.commit, commit)
	}
	m.apply(n, n.known(m.rules))
}

// storedByQuorum returns the last entry that a quorum has stored.
func (n *modelNode) storedByQuorum() int {
	var last []int
	for i, at := range n.match {
		if n.voters()&(1<<i) != 0 {
			last = append(last, at)
		}
	}
	slices.Sort(last)
	return last[(len(last)-1)/2]
}

// known returns the commit index that a leader acts on and reports.
func (n *modelNode) known(r rules) int {
	if !r.boundCommit {
		return n.commit
	}
	return min(n.commit, len(n.disk.log))
}

func (m *raftModel) apply(n *modelNode, until int) {
	for ; n.applied < min(until, len(n.log)); n.applied++ {
		e := n.log[n.applied]
		if n.applied == len(m.applied) {
			m.applied, m.in = append(m.applied, e), append(m.in, n.term)
			m.acknowledged++
		} else if m.applied[n.applied] != e {
			m.wrong = fmt.Sprintf("entry %d is applied as %v and as %v", n.applied+1, m.applied[n.applied], e)
		}
	}
}

func (m *raftModel) replicate(id, to int) {
	n := &m.nodes[id]
	if m.IntN(8) == 0 && len(n.snapshot) > 0 {
		m.send(modelMessage{kind: 's', from: id, to: to, boot: n.boot, term: n.term, entries: n.snapshot})
		return
	}
	from := min(n.match[to], len(n.log))
	if m.IntN(3) == 0 {
		from = m.IntN(len(n.log) + 1)
	}
	until := from + m.IntN(len(n.log)-from+1)
	q := modelMessage{
		kind: 'a', from: id, to: to, boot: n.boot, term: n.term, last: from, entries: n.log[from:until],
		commit: n.known(m.rules),
	}
	if from > 0 {
		q.lastTerm = n.log[from-1].term
	}
	m.send(q)
}
