// Package bootstrap turns a node with an empty data directory into a member of a cluster. The node
// either forms a new cluster with other empty nodes, or finds an existing one and waits to be
// added.
//
// [Driver] runs the rules of formation.go over control streams (package peers). It saves each decision
// in the identity (package datadir) before it tells anybody, and changes the membership through
// [Hooks].
//
// Invariant: nodes that know of each other never found two clusters. The rules are below.
package bootstrap

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
)

// Formation: how nodes with empty disks form one cluster, and never two.
//
// It would not be safe to let every node found a cluster as soon as it sees the expected number of
// nodes. Of four nodes that expect three, two may first see {1,2,3} and two {2,3,4}. Both groups
// have a majority of three, both elect a leader, and the two clusters can never be merged. So
// instead, a node promises to join one proposer, once and on disk, and the proposer needs as many
// promises as the cluster is to have nodes.
//
// The rules, for nodes that all expect the same number E of nodes:
//
//   - F0. A node neither proposes nor founds a cluster while it knows of 2E nodes or more that
//     could found one. It counts itself, the empty nodes that it has heard of, whatever number they
//     expect, and one for each address of Join at which nobody answers. (So a node with E = 1 and
//     others in Join asks those first; see founders.go.)
//   - F1. A node without a promise proposes (it promises to join itself) when it has heard of E
//     empty nodes, itself included, and has the lowest id of those that propose or are still free
//     to do so.
//   - F2. A node without a promise gives it to any proposer that asks.
//   - F3. A proposer that hears of a proposer with a lower id abdicates: it promises to join that
//     one. It never proposes again.
//   - F4. A node whose proposer has abdicated may promise to join another one that asks.
//   - F5. A proposer with E promises, its own included, creates the cluster's id, founds the
//     cluster alone and then adds the other E-1 nodes one by one.
//   - F6. A node that hears of an existing cluster only waits to be added.
//
// Why there are never two clusters with fewer than 2E nodes (F0 ensures that, if the nodes know of
// each other): two sets of E promises have a node in common. It can have moved its promise from one
// proposer to the other only by F3 or F4, after the first one had abdicated. An abdication is on
// disk before anybody is told, is never revoked, and a proposer that has abdicated never founds a
// cluster. A proposer that has founded one never abdicates.
//
// Why it terminates if all nodes can reach each other: promises go to nodes that propose or have
// abdicated, and abdications go to lower ids. So the lowest proposer remains, and gets every
// promise that it asks for.
//
// A promise stays valid when the proposer dies. If the proposer is lost for good before it has
// founded the cluster, the nodes that promised wait for ever, and say so, because only an operator
// can know that it is lost. The remedy is to empty the data directories of all nodes, which is safe
// as long as no cluster id exists.
//
// A formation is this protocol as a value, without clock, files or network. Driver runs it. The
// driver must write each state that a method returns to disk, and report that with saved, before it
// says or does anything else.
type formation struct {
	self datadir.Record
	formationOptions
	seen          map[observationKey]observation
	hints         map[string]time.Duration // addresses that others have reported, and when
	seeds         map[string]seedState     // by address of Join
	knownFounders map[string]string        // addresses, by id, of nodes that could found a cluster when last heard from
	takenBy       string                   // the node that has said that its cluster has a member with this node's id and another data directory; or ""
	abdicated     member.Ref               // the proposer that this node promised to join, if it has abdicated
}

// formationOptions are the parameters of a formation that never change.
type formationOptions struct {
	boot         member.Instance
	address      string
	level        fsm.Level // the highest that this build knows
	expect       int
	newClusterID member.ClusterID // 16 random bytes, used if this node founds a cluster
	join         []string
	alone        bool // do not wait for addresses of join that do not answer
	awaitBackup  bool // the cluster is to take the place of a lost one
	started      time.Duration
}

func newFormation(me datadir.Record, o formationOptions) *formation {
	o.join = slices.Compact(slices.Sorted(slices.Values(o.join)))
	return &formation{
		self: me, formationOptions: o,
		seen: make(map[observationKey]observation), hints: make(map[string]time.Duration), seeds: make(map[string]seedState),
		knownFounders: make(map[string]string),
	}
}

// Durations and limits of a formation.
const (
	// recentFor is how long a node counts after it was last heard from: several rounds of probes.
	recentFor = 5 * time.Second
	// stuckAfter is how long a proposer may be silent before the nodes that wait for it report
	// that.
	stuckAfter = 30 * time.Second
	// seenMax bounds how many nodes are remembered. It is far above the size of any cluster.
	seenMax = 256
	// hintsMax bounds how many addresses are learnt from others, so that nobody can make a node
	// dial without end.
	hintsMax = 64
)

// saved reports that s is on disk.
func (f *formation) saved(s datadir.Record) { f.self = s }

// step decides what to do next without a request from outside. It returns the next state to save,
// equal to the present one if nothing changes, and the addresses to ask for a promise. After a
// change, call it again.
func (f *formation) step(now time.Duration) (next datadir.Record, ask []string) {
	next = f.self
	if f.self.Cluster.Known() || f.expect == 0 || f.takenBy != "" || len(f.sameID(now, f.self.ID)) > 0 {
		return next, nil
	}
	if _, found := f.cluster(now); found { // F6
		return next, nil
	}
	switch f.self.Promised {
	case (member.Ref{}):
		if f.mayPropose(now) {
			next.Promised = f.self.Ref
		}
	case f.self.Ref:
		if promised := f.promisedPeers(now); len(promised) >= f.expect-1 && !f.tooManyFounders(now) {
			next.Cluster = f.newClusterID // F5
			next.InitialMembers = append([]datadir.InitialMember{{Ref: f.self.Ref, Address: f.address, Level: f.level}}, promised[:f.expect-1]...)
			next.AwaitBackup = f.awaitBackup || slices.ContainsFunc(f.peers(now), func(s observation) bool { return s.AwaitBackup && s.Promised == f.self.Ref })
			return next, nil
		}
		for _, s := range f.peers(now) {
			if s.Proposing() && s.ID < f.self.ID {
				next.Promised = s.Ref // F3
				return next, nil
			}
		}
		for _, s := range f.peers(now) {
			if s.Promised != f.self.Ref {
				ask = append(ask, s.Address)
			}
		}
	}
	return next, ask
}

// mayPropose is F1. Nodes with a lower id that have promised to join another one do not count: if
// that other one is lost, they can only follow.
func (f *formation) mayPropose(now time.Duration) bool {
	peers := f.peers(now)
	for _, s := range peers {
		if s.ID < f.self.ID && (s.Promised == member.Ref{} || s.Proposing()) {
			return false
		}
	}
	return len(peers)+1 >= f.expect && !f.tooManyFounders(now)
}

// promisedPeers returns the nodes that have promised to join this one, by id.
func (f *formation) promisedPeers(now time.Duration) []datadir.InitialMember {
	var list []datadir.InitialMember
	for _, s := range f.peers(now) {
		if s.Promised == f.self.Ref {
			list = append(list, datadir.InitialMember{Ref: s.Ref, Address: s.Address, Level: s.Level})
		}
	}
	return list
}

// promise answers a proposer that asks for a promise. It returns the next state to save, and the
// reason for a refusal, or "".
func (f *formation) promise(now time.Duration, r peers.Report) (next datadir.Record, refusal string) {
	next = f.self
	switch {
	case f.self.Cluster.Known():
		return next, "is a member of a cluster already"
	case f.expect == 0:
		return next, "does not form a cluster (its bootstrap-expect is 0)"
	case r.Expect != f.expect:
		return next, fmt.Sprintf("expects %d nodes, not %d", f.expect, r.Expect)
	case !r.Proposing():
		return next, "was not asked by a proposer"
	case f.takenBy != "" || len(f.sameID(now, f.self.ID)) > 0 || r.ID == f.self.ID:
		return next, "is not the only node with its id"
	}
	if s, found := f.cluster(now); found { // F6
		return next, fmt.Sprintf("knows that %s is in cluster %s", s.ID, s.Cluster)
	}
	switch {
	case f.self.Promised == r.Ref:
		return next, ""
	case f.self.Promised == member.Ref{}, // F2
		f.self.Promised == f.self.Ref && r.ID < f.self.ID,               // F3
		f.self.Promised != f.self.Ref && f.abdicated == f.self.Promised: // F4
		next.Promised = r.Ref
		return next, ""
	default:
		return next, fmt.Sprintf("has promised to join %s", f.self.Promised.ID)
	}
}

// admit handles a member's message that this node belongs to its cluster. It returns the next state
// to save, and the reason for a refusal, or "". A promise to another node does not matter any more:
// since this cluster exists, the other node will never found one.
//
// as is the node that the member wants to add. If this node's disk was wiped since it promised, it
// is not that node: it would join a cluster that never makes it a voter.
func (f *formation) admit(r peers.Report, as member.Ref) (next datadir.Record, refusal string) {
	next = f.self
	switch {
	case r.Empty():
		return next, "was not asked by a member"
	case f.self.Cluster.Known() && f.self.Cluster != r.Cluster:
		return next, fmt.Sprintf("is a member of cluster %s", f.self.Cluster)
	case as != f.self.Ref:
		return next, "has another data directory than the node that promised: its disk was wiped or exchanged. " +
			"Bring the old directory back, or let it join the cluster as a new node"
	}
	next.Cluster = r.Cluster
	return next, ""
}
