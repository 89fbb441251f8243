package planner

import (
	"hash/maphash"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A world is a minimal cluster whose disks get swapped: each node has several disks, with short
// logs. A message to a member can be handled by any running process, since members move and take
// over each other's addresses. Snapshots do not matter here, because Raft's configuration is the
// last one in the log, however that was restored.

const (
	disksMax   = 10 // of all nodes together; two of each
	entriesMax = 6
)

// A set is a set of disks.
type set uint16

func one(disk int) set            { return 1 << disk }
func (s set) has(disk int) bool   { return s&one(disk) != 0 }
func (s set) majority(v set) bool { return 2*(s&v).count() > v.count() }
func (s set) count() (n int) {
	for ; s != 0; s &= s - 1 {
		n++
	}
	return n
}

// An entry is a log entry, with the configuration in effect from there on.
type entry struct {
	term, leader uint8
	voters, rest set // rest are the non-voters
}

// A disk holds Raft's durable state.
type disk struct {
	term, vote uint8 // vote is the candidate of this term, plus 1
	length     uint8
	log        [entriesMax]entry
	leads      bool  // the process that runs on it leads term
	committed  uint8 // how many entries that process knows to be committed
}

func (d *disk) last() entry { return d.log[d.length-1] }

// complete reports whether d's log is at least as up to date as another (Raft, 5.4.1).
func (d *disk) complete(other *disk) bool {
	if other.length == 0 || d.length == 0 {
		return other.length == 0
	}
	a, b := d.last().term, other.last().term
	return a > b || a == b && d.length >= other.length
}

// A world is comparable, so that no state is visited twice.
type world struct {
	disks     [disksMax]disk
	runs      set // the disk that each node runs on
	committed [entriesMax]entry
	length    uint8
}

// newWorld is a cluster of some nodes, each on its first disk.
func newWorld(nodes int) *world {
	w := &world{runs: 1<<nodes - 1, length: 1}
	w.committed[0] = entry{term: 1, voters: w.runs}
	for i := range nodes {
		w.disks[i] = disk{term: 1, length: 1, log: w.committed}
	}
	return w
}

// replacedWorld is a cluster in which the last node has another disk since the second entry. The
// old disk has only the first one, and the second node lacks the last one.
func replacedWorld(nodes int) *world {
	w := newWorld(nodes)
	gone, came := nodes-1, 2*nodes-1
	rest := w.runs &^ one(gone)
	w.runs = rest | one(came)
	w.committed[1], w.committed[2] = entry{term: 1, voters: rest}, entry{term: 1, voters: w.runs}
	w.length = 3
	for d := range 2 * nodes {
		if w.runs.has(d) {
			w.disks[d] = disk{term: 1, length: w.length, log: w.committed}
		}
	}
	late := &w.disks[1]
	late.length, late.log[2] = 2, entry{}
	return w
}

var seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func (w *world) key() [2]uint64 {
	return [2]uint64{maphash.Comparable(seeds[0], *w), maphash.Comparable(seeds[1], *w)}
}

// Rules are what the check varies. The correct ones are lockd's.
type rules struct {
	nodes int
	// counts reports whether a node with this log counts a disk's response as a member's.
	counts func(r *rules, asks *disk, of, from int) bool
	// hears reports whether a node considers a candidate.
	hears func(voter *disk, candidate int) bool
	// withholds means that a member gets the entry that demotes it only after it is committed.
	withholds bool
}

// ref names a disk. Disks i and i+nodes belong to the same node.
func (r *rules) ref(disk int) member.Ref {
	return member.Ref{ID: string(rune('a' + disk%r.nodes)), Instance: member.Instance{Lo: uint64(disk) + 1}}
}

func thisProgram(nodes int) *rules {
	return &rules{
		nodes: nodes,
		counts: func(r *rules, _ *disk, of, from int) bool {
			return member.ServerAddress{Ref: r.ref(of)}.Matches(r.ref(from))
		},
		hears:     func(*disk, int) bool { return true },
		withholds: true,
	}
}

// responders returns the members whose responses a node counts if the given disks respond.
func (r *rules) responders(asks *disk, from set) (of set) {
	members := asks.last().voters | asks.last().rest
	for m := range disksMax {
		for d := range disksMax {
			if members.has(m) && from.has(d) && r.counts(r, asks, m, d) {
				of |= one(m)
			}
		}
	}
	return of
}
