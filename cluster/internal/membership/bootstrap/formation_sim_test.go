package bootstrap

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/test/kit"
)

// simWorld simulates the formation of many nodes with lost, delayed and duplicated messages,
// partitions, crashes at every point between a decision and its message, and nodes that know
// different peers. It uses no network and no real time.
type simWorld struct {
	rng    *rand.Rand
	now    time.Duration
	expect int
	nodes  []*simNode
	cut    map[[2]int]bool
	mail   []simMail
	minted map[member.ClusterID]string
	boots  uint64
	fault  simFault

	// awaitBackup lifts F7, which hides most mistakes in the promises.
	awaitBackup bool
}

type simNode struct {
	number int
	disk   datadir.Record
	up     *formation // nil while down
	join   []string
}

type simMail struct {
	from, to int
	kind     peers.RequestKind
	report   peers.NodeReport
	reply    bool
}

// A simFault is a bug that is deliberately built into the simulation.
type simFault string

const (
	noFault              simFault = ""
	forgetsPromise       simFault = "a promise is lost in a crash"
	repromisesOnSilence  simFault = "a silent proposer is taken for one that abdicated"
	silenceIsAbdication  simFault = "a report without a promise is taken for an abdication"
	proposesAgain        simFault = "a node proposes after it has promised to join another"
	tellsBeforeItIsSaved simFault = "a promise is revealed before it is on disk"
	mintsAfterAbdicating simFault = "an abdication is forgotten in a crash"
)

func simAddress(n int) string { return "10.0.0." + strconv.Itoa(n) + ":7600" }

func newSimWorld(seed uint64, nodes, expect int, fault simFault) *simWorld {
	w := &simWorld{
		rng: rand.New(rand.NewPCG(seed, 7)), expect: expect, fault: fault, awaitBackup: seed%3 != 1,
		cut: map[[2]int]bool{}, minted: map[member.ClusterID]string{},
	}
	ids := w.rng.Perm(nodes)
	for n := range nodes {
		node := &simNode{
			number: n, disk: datadir.Record{Ref: member.Ref{
				ID: fmt.Sprintf("n%d", ids[n]), Instance: member.Instance{Hi: 1, Lo: uint64(n + 1)},
			}},
		}
		// The chain connects all nodes through the addresses that they know. The rest is random,
		// including which nodes they discover first.
		if n > 0 {
			node.join = append(node.join, simAddress(w.rng.IntN(n)))
		}
		for range w.rng.IntN(3) {
			node.join = append(node.join, simAddress(w.rng.IntN(nodes)))
		}
		for next := 1; next < expect && !w.awaitBackup; next++ { // F8
			node.join = append(node.join, simAddress((n+next)%nodes))
		}
		w.nodes = append(w.nodes, node)
	}
	for _, node := range w.nodes {
		if w.rng.IntN(3) > 0 {
			w.start(node)
		}
	}
	return w
}

func (w *simWorld) start(n *simNode) {
	w.boots++
	n.up = newFormation(n.disk, formationOptions{
		boot: member.Instance{Hi: 2, Lo: w.boots}, address: simAddress(n.number), expect: w.expect,
		newClusterID: member.ClusterID(fmt.Appendf(nil, "%08d%08d", n.number, w.boots)), join: n.join, started: w.now,
		awaitBackup: w.awaitBackup,
	})
	for _, address := range n.join { // as after a timeout; a node that awaits its first call does nothing
		n.up.recordSeed(address, seedState{size: 1, silent: 1})
	}
}

// save simulates a write to disk. The node may crash before or after it.
func (w *simWorld) save(n *simNode, next datadir.Record) bool {
	if next.Equal(n.up.self) {
		return true
	}
	if w.rng.IntN(12) == 0 {
		n.up = nil
		return false
	}
	if !n.disk.Cluster.Known() && len(next.InitialMembers) > 0 {
		w.minted[next.Cluster] = next.ID
	}
	n.disk = next
	if w.rng.IntN(12) == 0 {
		n.up = nil
		return false
	}
	n.up.saved(next)
	return true
}

func (w *simWorld) crash(n *simNode) {
	if n.up == nil {
		return
	}
	n.up = nil
	switch p := n.disk.Promised; {
	case w.fault == forgetsPromise && !n.disk.Cluster.Known():
		n.disk.Promised = member.Ref{}
	case w.fault == mintsAfterAbdicating && !n.disk.Cluster.Known() && p != (member.Ref{}) && p != n.disk.Ref &&
		n.disk.ID > p.ID:
		n.disk.Promised = n.disk.Ref
	}
}

func (w *simWorld) send(from *simNode, kind peers.RequestKind, address string) {
	for _, to := range w.nodes {
		if simAddress(to.number) == address {
			w.mail = append(w.mail, simMail{from.number, to.number, kind, from.up.report(w.now), false})
		}
	}
}

// step lets a node act by itself.
func (w *simWorld) step(n *simNode) {
	if n.up == nil {
		return
	}
	next, ask := n.up.step(w.now)
	if w.fault == proposesAgain && n.up.self.Promised != (member.Ref{}) && !n.up.self.Cluster.Known() &&
		w.rng.IntN(4) == 0 {
		next.Promised = n.up.self.Ref
	}
	if !w.save(n, next) {
		return
	}
	for _, address := range n.up.addresses() {
		w.send(n, peers.RequestProbe, address)
	}
	for _, address := range ask {
		w.send(n, peers.RequestPromise, address)
	}
	for _, p := range n.up.self.InitialMembers {
		if p.Ref != n.up.self.Ref {
			w.send(n, peers.RequestAdmit, p.Address)
		}
	}
}

func (w *simWorld) deliver(m simMail) {
	n := w.nodes[m.to]
	if n.up == nil || w.cut[[2]int{m.from, m.to}] {
		return
	}
	n.up.observe(w.now, m.report)
	if w.fault == silenceIsAbdication && m.report.Promised == (member.Ref{}) && m.report.Ref == n.up.self.Promised {
		n.up.abdicated = m.report.Ref
	}
	if m.reply {
		n.up.recordSeed(simAddress(m.from), seedState{nodes: []member.Ref{m.report.Ref}})
		return
	}
	next := n.up.self
	switch m.kind {
	case peers.RequestPromise:
		if w.fault == repromisesOnSilence && w.rng.IntN(4) == 0 {
			n.up.abdicated = n.up.self.Promised
		}
		next, _ = n.up.promise(w.now, m.report)
	case peers.RequestAdmit:
		next, _ = n.up.admit(m.report, n.up.self.Ref)
	default: // other requests change nothing
	}
	if w.fault == tellsBeforeItIsSaved {
		early := *n.up
		early.saved(next)
		w.mail = append(w.mail, simMail{m.to, m.from, m.kind, early.report(w.now), true})
	}
	if w.save(n, next) {
		w.mail = append(w.mail, simMail{m.to, m.from, m.kind, n.up.report(w.now), true})
	}
}

// chaos causes one random event.
func (w *simWorld) chaos() {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	switch w.rng.IntN(20) {
	case 0:
		w.crash(n)
	case 1, 2:
		if n.up == nil {
			w.start(n)
		}
	case 3:
		w.cut = map[[2]int]bool{}
		if w.rng.IntN(2) == 0 {
			for a := range w.nodes {
				for b := range w.nodes {
					w.cut[[2]int{a, b}] = w.rng.IntN(2) == 0
				}
			}
		}
	case 4:
		w.now += time.Duration(w.rng.Int64N(int64(7 * time.Second)))
	case 5, 6, 7, 8:
		w.step(n)
	default:
		if len(w.mail) == 0 {
			return
		}
		at := w.rng.IntN(len(w.mail))
		m := w.mail[at]
		if w.rng.IntN(8) > 0 { // otherwise the message is duplicated later
			w.mail = slices.Delete(w.mail, at, at+1)
		}
		if w.rng.IntN(8) > 0 { // otherwise the message is lost
			w.deliver(m)
		}
	}
}

// heal starts all nodes and removes all partitions.
func (w *simWorld) heal() {
	w.cut = map[[2]int]bool{}
	w.now += 250 * time.Millisecond
	for _, n := range w.nodes {
		if n.up == nil {
			w.start(n)
		}
		w.step(n)
	}
	for len(w.mail) > 0 {
		at := w.rng.IntN(len(w.mail))
		m := w.mail[at]
		w.mail = slices.Delete(w.mail, at, at+1)
		w.deliver(m)
	}
}

func (w *simWorld) members() map[member.ClusterID]int {
	count := map[member.ClusterID]int{}
	for _, n := range w.nodes {
		if n.disk.Cluster.Known() {
			count[n.disk.Cluster]++
		}
	}
	return count
}

// formed reports whether there is one cluster with the expected number of nodes.
func (w *simWorld) formed() bool {
	members := w.members()
	for id := range w.minted {
		return len(w.minted) == 1 && len(members) == 1 && members[id] == w.expect
	}
	return false
}

func (w *simWorld) run(steps int) {
	for range steps {
		w.chaos()
	}
}

func (w *simWorld) String() string {
	s := fmt.Sprintf("expect %d at %v, minted %v\n", w.expect, w.now, w.minted)
	for _, n := range w.nodes {
		s += fmt.Sprintf("  %s cluster %.8s promised to %q owes %d up %t",
			n.disk.ID, n.disk.Cluster, n.disk.Promised.ID, len(n.disk.InitialMembers), n.up != nil)
		if n.up != nil {
			s += ": " + n.up.waitingFor(w.now)
		}
		s += "\n"
	}
	return s
}

// simSizes returns all pairs of a number of nodes and an expected number that is a majority of it.
func simSizes() (sizes [][2]int) {
	for nodes := 1; nodes <= 7; nodes++ {
		for expect := nodes/2 + 1; expect <= nodes; expect++ {
			sizes = append(sizes, [2]int{nodes, expect})
		}
	}
	return sizes
}

func TestFormationNeverSplitsAndTerminates(t *testing.T) {
	seeds := kit.Size[uint64](15, 3)
	for _, size := range simSizes() {
		for seed := range seeds {
			w := newSimWorld(seed, size[0], size[1], noFault)
			w.run(int(100 + seed%5*200))
			if len(w.minted) > 1 {
				t.Fatalf("%d nodes, seed %d: more than one cluster\n%v", size[0], seed, w)
			}
			for rounds := 0; rounds < 200 && !w.formed(); rounds++ {
				w.heal()
			}
			if len(w.minted) != 1 {
				t.Fatalf("%d nodes, seed %d: %d clusters after the network was whole\n%v", size[0], seed, len(w.minted), w)
			}
			for range 3 { // and no node joins later by itself
				w.heal()
			}
			if !w.formed() {
				t.Fatalf("%d nodes, seed %d: members %v\n%v", size[0], seed, w.members(), w)
			}
		}
	}
}

// The simulation must find each of these built-in mistakes. Some are found by only one seed in
// thousands, so the search begins shortly before such a seed. If a change alters what the seeds do,
// the search continues from there.
func TestFormationSimulationFindsFaults(t *testing.T) {
	kit.Large(t)
	for _, c := range []struct {
		fault simFault
		from  uint64
	}{
		{forgetsPromise, 490}, {repromisesOnSilence, 140}, {silenceIsAbdication, 4500}, {proposesAgain, 220},
		{tellsBeforeItIsSaved, 2630}, {mintsAfterAbdicating, 30},
	} {
		fault := c.fault
		t.Run(string(fault), func(t *testing.T) {
			for seed := c.from; seed < c.from+20000; seed++ {
				size := [][2]int{{3, 2}, {3, 2}, {3, 2}, {5, 3}}[seed%4]
				w := newSimWorld(seed, size[0], size[1], fault)
				for range 600 {
					w.chaos()
					if len(w.minted) > 1 {
						t.Logf("seed %d\n%v", seed, w)
						return
					}
				}
			}
			t.Fatal("not found")
		})
	}
}

// With 2E nodes or more, two sets of promises need not have a node in common. This is documented,
// and proves that the simulation can produce two clusters at all.
func TestFormationSplitsWithoutMajority(t *testing.T) {
	w := newSimWorld(1, 6, 3, noFault)
	for _, n := range w.nodes {
		n.up = nil
		first := n.number / 3 * 3 // 0, 1, 2 and 3, 4, 5
		n.join = []string{simAddress(first), simAddress(first + 1), simAddress(first + 2)}
	}
	for range 10 {
		w.heal()
	}
	if len(w.minted) != 2 {
		t.Fatalf("%d clusters, want 2: each half knows nothing of the other\n%v", len(w.minted), w)
	}
}
