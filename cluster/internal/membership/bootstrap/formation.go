// Package bootstrap turns a node with an empty data directory into a cluster member. The node
// either forms a new cluster with other empty nodes, or finds an existing one and waits to be
// added.
//
// [Driver] runs the protocol in formation.go over control streams (package peers). It persists each
// decision in the identity (package datadir) before revealing it, and changes the membership
// through [Hooks].
//
// # Safety
//
// Invariant: nodes that know of each other never bootstrap two clusters.
//
// Assumptions:
//
//   - Two proposers' promises share a node, because there are fewer than twice the expected number.
//     Enforced by [formation.tooManyCandidates] (F0).
//   - That node has moved its promise only after the first proposer abdicated, which is final, and
//     excludes bootstrapping. Enforced by [formation.step] (F3, F4).
//   - A promise or an abdication is durable before it is revealed. Enforced by [Driver.save].
//   - A member that loses its disk, with its promise, forms no second cluster with new nodes.
//     Enforced by [formation.silentSeeds] (F7) and [formation.shortJoin] (F8). If Join is long
//     enough but lists no surviving member, by [Sightings] (F6) once one has dialed it.
//   - The nodes know of each other. Left to the user: "Neither knows of the other" in
//     docs/reference/limits.md.
package bootstrap

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// A formation is the protocol by which nodes with empty disks form one cluster, and never two.
//
// It would be unsafe for a node to bootstrap as soon as it sees the expected number of nodes. Of
// four nodes that expect three, two might first see {1,2,3} and the other two {2,3,4}. Both pairs
// are a majority of three, both elect a leader, and the two clusters can never be merged. Instead,
// a node durably promises to join one proposer, and a proposer needs one promise per initial
// member.
//
// The rules, for nodes that all expect E nodes:
//
//   - F0. A node neither proposes nor bootstraps while it knows of 2E or more nodes that could
//     bootstrap. It counts itself, all empty nodes that it knows of, whatever number they expect,
//     and one for each Join address that does not respond. (Those matter if AwaitBackup lifts F7;
//     see candidates.go.)
//   - F1. A node without a promise proposes (promises to join itself) once it knows of E empty
//     nodes, including itself, and has the lowest ID among those that propose or are still free to.
//   - F2. A node without a promise gives it to any proposer that asks.
//   - F3. A proposer that learns of a proposer with a lower ID abdicates: it promises to join that
//     one, and never proposes again.
//   - F4. A node whose proposer has abdicated can promise to join another that asks.
//   - F5. A proposer with E promises, including its own, creates the cluster ID, bootstraps a
//     single-node cluster, and then adds the other E-1 nodes one at a time.
//   - F6. A node that learns of an existing cluster only waits to be added, even if that cluster
//     goes silent or the node restarts (see memory.go). Every authenticated handshake that names
//     a cluster counts.
//   - F7. A node neither bootstraps nor promises until all its Join addresses respond, except with
//     BootstrapAlone or AwaitBackup (see seeds.go).
//   - F8. Nor does it unless those addresses lead to E-1 other nodes, except with AwaitBackup.
//   - F9. Nor does it until it has run for BootstrapWait, except with AwaitBackup. The empty nodes
//     might replace a cluster whose clients still hold locks. That cluster has renewed no lease
//     since the last of them started. Nothing is stored for this, and a member never waits.
//
// Liveness, if all nodes can reach each other: promises go to nodes that propose or have abdicated,
// and abdications go to lower IDs. So the lowest proposer remains, and gets every promise that it
// asks for.
//
// A promise stays valid if the proposer dies. If the proposer is lost permanently before it has
// bootstrapped, the nodes that promised wait forever and report it, because only an operator can
// know that it is lost. The remedy is to empty the data directories of all nodes, which is safe as
// long as no cluster ID exists.
//
// A formation has no clock, disk or network; Driver runs it. The driver must persist each state
// that a method returns, and report that with saved, before it sends or does anything else.
type formation struct {
	self datadir.Record
	formationOptions
	seen            map[observationKey]observation
	hints           map[string]time.Duration    // addresses reported by other nodes, and when
	seeds           map[string]seedState        // by Join address
	knownCandidates map[string]string           // addresses, by ID, of nodes that could bootstrap at last contact
	conflictSource  string                      // the node that reported this node's ID to be in use, or ""
	abdicated       member.Ref                  // the proposer that has this node's promise, if it has abdicated
	sighting        datadir.Sighting            // step saves it as self.Seen
	sightedUntil    time.Duration               // until when the last handshake shows that a cluster runs
	witnesses       map[string]member.ClusterID // the clusters that other empty nodes have seen, by ID
}

// formationOptions are a formation's immutable parameters.
type formationOptions struct {
	boot         member.Instance
	address      string
	level        api.Level // the highest level that this build supports
	expect       int
	newClusterID member.ClusterID // random; used if this node bootstraps a cluster
	join         []string
	alone        bool // do not wait for unresponsive join addresses
	awaitBackup  bool // the cluster replaces a lost one
	firstWait    time.Duration
	started      time.Duration
}

func newFormation(me datadir.Record, o formationOptions) *formation {
	o.join = slices.Compact(slices.Sorted(slices.Values(o.join)))
	return &formation{
		self: me, formationOptions: o,
		seen: make(map[observationKey]observation), hints: make(map[string]time.Duration), seeds: make(map[string]seedState),
		knownCandidates: make(map[string]string), sighting: me.Seen, witnesses: make(map[string]member.ClusterID),
	}
}

// Formation timeouts and limits.
const (
	// recentFor is how long a node counts after the last contact with it: several probe rounds.
	recentFor = 5 * time.Second
	// stuckAfter is how long a proposer can be silent before the nodes that wait for it report a
	// problem.
	stuckAfter = 30 * time.Second
	// seenMax limits the number of tracked nodes. It far exceeds the size of any cluster.
	seenMax = 256
	// hintsMax limits the addresses learned from other nodes, so that a peer cannot make this node
	// dial without bound.
	hintsMax = 64
)

// saved records that s is durable.
func (f *formation) saved(s datadir.Record) { f.self = s }

// step decides the next spontaneous action. It returns the state to save, which equals the current
// one if nothing changes, and the addresses to ask for a promise. Call it again after a change.
func (f *formation) step(now time.Duration) (next datadir.Record, ask []string) {
	next = f.self
	if f.self.Cluster.Known() {
		return next, nil
	}
	next.Seen = f.sighting
	if f.expect == 0 || f.conflictSource != "" || len(f.sameID(now, f.self.ID)) > 0 {
		return next, nil
	}
	if _, found := f.cluster(now); found || f.remembered() != "" || f.silentSeeds(now) != nil { // F6, F7
		return next, nil
	}
	if f.shortJoin(now) != "" || f.tooEarly(now) != "" { // F8, F9
		return next, nil
	}
	switch f.self.Promised {
	case (member.Ref{}):
		if f.mayPropose(now) {
			next.Promised = f.self.Ref
		}
	case f.self.Ref:
		if promised := f.promisedPeers(now); len(promised) >= f.expect-1 && !f.tooManyCandidates(now) {
			next.Cluster, next.Seen = f.newClusterID, datadir.Sighting{} // F5
			next.InitialMembers = append([]datadir.InitialMember{{Ref: f.self.Ref, Address: f.address, Level: f.level}},
				promised[:f.expect-1]...)
			next.AwaitBackup = f.replacesLostCluster(now)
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

// replacesLostCluster reports whether any node has AwaitBackup, even if it is no initial member.
func (f *formation) replacesLostCluster(now time.Duration) bool {
	return f.awaitBackup || slices.ContainsFunc(f.contacted(now), func(s observation) bool { return s.AwaitBackup })
}

// tooEarly implements F9. It describes the wait, or returns "".
func (f *formation) tooEarly(now time.Duration) string {
	//fault:empty-nodes-grant-at-once true
	if now >= f.started+f.firstWait || f.replacesLostCluster(now) {
		return ""
	}
	return fmt.Sprintf("forms a new cluster %v after its start (BootstrapWait, --bootstrap-wait), "+
		"because the clients of an earlier one might still hold locks", f.firstWait)
}

// mayPropose implements F1. Nodes with a lower ID that have promised to join another node do not
// count: if that node is lost, they can only follow.
func (f *formation) mayPropose(now time.Duration) bool {
	peers := f.peers(now)
	for _, s := range peers {
		if s.ID < f.self.ID && (s.Promised == member.Ref{} || s.Proposing()) {
			return false
		}
	}
	return len(peers)+1 >= f.expect && !f.tooManyCandidates(now)
}

// promisedPeers returns the nodes that have promised to join this one, sorted by ID.
func (f *formation) promisedPeers(now time.Duration) []datadir.InitialMember {
	var list []datadir.InitialMember
	for _, s := range f.peers(now) {
		if s.Promised == f.self.Ref {
			list = append(list, datadir.InitialMember{Ref: s.Ref, Address: s.Address, Level: s.Level})
		}
	}
	return list
}

// promise handles a proposer's request for a promise. It returns the state to save, and the reason
// for a refusal or "".
func (f *formation) promise(now time.Duration, r peers.NodeReport) (next datadir.Record, refusal string) {
	next = f.self
	switch {
	case f.self.Cluster.Known():
		return next, "is already a member of a cluster"
	case f.expect == 0:
		return next, "does not form a cluster (its bootstrap-expect is 0)"
	case r.Expect != f.expect:
		return next, fmt.Sprintf("expects %d nodes, not %d", f.expect, r.Expect)
	case !r.Proposing():
		return next, "was not asked by a proposer"
	case f.conflictSource != "" || len(f.sameID(now, f.self.ID)) > 0 || r.ID == f.self.ID:
		return next, "is not the only node with its id"
	}
	if s, found := f.cluster(now); found { // F6
		return next, fmt.Sprintf("knows that %s is in cluster %s", s.ID, s.Cluster)
	}
	if why := f.remembered(); why != "" {
		return next, why
	}
	if f.silentSeeds(now) != nil { // F7
		return next, "has join addresses that do not respond"
	}
	if why := cmp.Or(f.shortJoin(now), f.tooEarly(now)); why != "" { // F8, F9
		return next, why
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

// admit handles a member's notice that this node belongs to its cluster. It returns the state to
// save, and the reason for a refusal or "". A promise to another node no longer matters: since this
// cluster exists, that node will never bootstrap one.
//
// as is the node that the member wants to add. If this node's disk was wiped after it promised, it
// is not that node, and would join a cluster that never makes it a voter.
func (f *formation) admit(r peers.NodeReport, as member.Ref) (next datadir.Record, refusal string) {
	next = f.self
	switch {
	case r.Empty():
		return next, "was not asked by a member"
	case f.self.Cluster.Known() && f.self.Cluster != r.Cluster:
		return next, fmt.Sprintf("is a member of cluster %s", f.self.Cluster)
	case as != f.self.Ref:
		return next, "does not have the data directory that promised: its disk was wiped or exchanged. " +
			"Restore the old directory, or add it to the cluster as a new node"
	case slices.Contains(r.PendingMembers, f.self.ID) && f.seenCluster().Known() && f.seenCluster() != r.Cluster:
		return next, f.remembered() // since it promised; an operator can still add it to any cluster
	}
	next.Cluster, next.Seen = r.Cluster, datadir.Sighting{}
	return next, ""
}
