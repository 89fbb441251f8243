package bootstrap

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

func testRef(id string) member.Ref {
	return member.Ref{ID: id, Instance: member.Instance{Hi: 1, Lo: uint64(id[1])}}
}

// testReport returns the report of an empty node that expects three nodes.
func testReport(id, promised string) peers.NodeReport {
	r := peers.NodeReport{
		Ref: testRef(id), Boot: member.Instance{Hi: 2, Lo: uint64(id[1])}, Address: testAddress(id), Expect: 3,
	}
	if promised != "" {
		r.Promised = testRef(promised)
	}
	return r
}

func testAddress(id string) string { return "10.0.0." + id[1:] + ":7600" }

func testFormation(id, promised string) *formation {
	me := datadir.Record{Ref: testRef(id)}
	if promised != "" {
		me.Promised = testRef(promised)
	}
	f := newFormation(me, formationOptions{
		boot: member.Instance{Hi: 2, Lo: uint64(id[1])}, address: testAddress(id), expect: 3,
		newClusterID: member.ClusterID{1}, join: []string{"all:1"},
	})
	f.recordSeed("all:1", seedState{size: 3, nodes: []member.Ref{me.Ref, testRef("nx"), testRef("ny")}})
	return f
}

// Each rule of step: the nodes that were contacted, and the resulting decision.
func TestFormationStep(t *testing.T) {
	founded := testReport("n8", "n8")
	founded.Cluster = member.ClusterID{9}
	other := testReport("n4", "")
	other.Expect = 5
	twin := testReport("n4", "")
	twin.Instance.Hi = 7
	twin.Address = "10.0.0.44:7600"
	copied := testReport("n3", "")
	copied.Boot.Hi = 7
	for _, tc := range []struct {
		name     string
		promised string // n3's own promise
		heard    []peers.NodeReport
		want     string // the node that n3 promises to join
		ask      []string
		owed     []string
	}{
		{"F1: the lowest of three proposes", "", []peers.NodeReport{testReport("n4", ""), testReport("n5", "")},
			"n3", nil, nil},
		{"two are not enough", "", []peers.NodeReport{testReport("n4", "")}, "", nil, nil},
		{"one that expects others does not count", "", []peers.NodeReport{testReport("n5", ""), other}, "", nil, nil},
		{"two of one id do not count", "", []peers.NodeReport{testReport("n5", ""), testReport("n4", ""), twin},
			"", nil, nil},
		{"a free lower one goes first", "", []peers.NodeReport{testReport("n2", ""), testReport("n5", "")}, "", nil, nil},
		{"a lower one that proposes goes first", "", []peers.NodeReport{testReport("n2", "n2"), testReport("n5", "")},
			"", nil, nil},
		{"a lower one that is bound does not", "", []peers.NodeReport{testReport("n2", "n1"), testReport("n5", "")},
			"n3", nil, nil},
		{"F6: no proposal if a cluster exists", "", []peers.NodeReport{testReport("n4", ""), testReport("n5", ""), founded},
			"", nil, nil},
		{"no proposal if the node has a copy", "", []peers.NodeReport{testReport("n4", ""), testReport("n5", ""), copied},
			"", nil, nil},
		{"a proposer asks all nodes that have not promised to join it", "n3", []peers.NodeReport{testReport("n2", ""),
			testReport("n4", "n3"), testReport("n5", "n4"), other}, "n3", []string{"n2", "n5"}, nil},
		{"F3: a proposer abdicates to a lower one", "n3", []peers.NodeReport{testReport("n2", "n2"), testReport("n4", "n3")},
			"n2", nil, nil},
		{"and to no higher one", "n3", []peers.NodeReport{testReport("n4", "n4")}, "n3", []string{"n4"}, nil},
		{"F5: with three promises it mints, and takes the lowest", "n3", []peers.NodeReport{testReport("n6", "n3"),
			testReport("n5", "n3"), testReport("n4", "n3"), testReport("n2", "n2")}, "n3", nil, []string{"n3", "n4", "n5"}},
		{"F6: and not beside a cluster", "n3", []peers.NodeReport{testReport("n4", "n3"), testReport("n5", "n3"), founded},
			"n3", nil, nil},
		{"a node that has promised does nothing", "n2",
			[]peers.NodeReport{testReport("n2", "n1"), testReport("n4", ""), testReport("n5", "")}, "n2", nil, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := testFormation("n3", tc.promised)
			for _, r := range tc.heard {
				f.observe(0, r)
			}
			next, ask := f.step(recentFor)
			if next.Promised.ID != tc.want {
				t.Errorf("promised to %q, want %q", next.Promised.ID, tc.want)
			}
			var asked, owed []string
			for _, id := range tc.ask {
				asked = append(asked, testAddress(id))
			}
			for _, p := range next.InitialMembers {
				owed = append(owed, p.ID)
			}
			if !slices.Equal(ask, asked) || !slices.Equal(owed, tc.owed) || next.Cluster.Known() != (tc.owed != nil) {
				t.Errorf("asks %v, owes %v, cluster %q; want %v, %v", ask, owed, next.Cluster, asked, tc.owed)
			}
			// A report that is too old does not count, apart from the cluster that it names.
			f.self.Seen = next.Seen
			if next, ask := f.step(recentFor + 1); !next.Equal(f.self) || ask != nil {
				t.Errorf("acts on old news: %+v, asks %v", next, ask)
			}
		})
	}
}

// A node with an empty disk and a member's ID does not bootstrap another cluster, even if the
// member that reported the conflict goes silent: other nodes that have lost their disks could join
// it.
func TestIDInUsePreventsBootstrap(t *testing.T) {
	f := testFormation("n3", "")
	f.observe(0, testReport("n4", ""))
	f.observe(0, testReport("n5", ""))
	member4 := testReport("n4", "n4")
	member4.Cluster = member.ClusterID{9}
	f.recordIDConflict(member4, true)
	f.recordIDConflict(testReport("n5", ""), false)
	if next, _ := f.step(1); !next.Equal(f.self) {
		t.Errorf("proposes: %+v", next)
	}
	if next, refusal := f.promise(1, testReport("n4", "n4")); refusal == "" || !next.Equal(f.self) {
		t.Errorf("promises: %+v", next)
	}
	f.recordIDConflict(testReport("n4", ""), false) // its disk was emptied, too
	if next, _ := f.step(1); next.Equal(f.self) {
		t.Error("waits for a cluster that no longer exists")
	}
}

func TestFormationPromise(t *testing.T) {
	founded := testReport("n8", "n8")
	founded.Cluster = member.ClusterID{9}
	many := testReport("n2", "n2")
	many.Expect = 5
	for _, tc := range []struct {
		name     string
		promised string // n3's own promise
		heard    []peers.NodeReport
		asks     peers.NodeReport
		want     string // the node that n3 promises to join
		refusal  string
	}{
		{"F2", "", nil, testReport("n9", "n9"), "n9", ""},
		{"again", "n9", nil, testReport("n9", "n9"), "n9", ""},
		{"to one only", "n9", nil, testReport("n2", "n2"), "n9", "has promised to join n9"},
		{"F3", "n3", nil, testReport("n2", "n2"), "n2", ""},
		{"not upwards", "n3", nil, testReport("n4", "n4"), "n3", "has promised to join n3"},
		{"F4", "n9", []peers.NodeReport{testReport("n9", "n4")}, testReport("n4", "n4"), "n4", ""},
		{"who is silent has not abdicated", "n9", []peers.NodeReport{testReport("n9", "")}, testReport("n4", "n4"), "n9",
			"has promised to join n9"},
		{"to a proposer only", "", nil, testReport("n2", "n1"), "", "was not asked by a proposer"},
		{"to who expects the same only", "", nil, many, "", "expects 3 nodes, not 5"},
		{"not to a copy", "", nil, testReport("n3", "n3"), "", "is not the only node with its id"},
		{"F6", "", []peers.NodeReport{founded}, testReport("n2", "n2"), "", "knows that n8 is in cluster"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := testFormation("n3", tc.promised)
			for _, r := range tc.heard {
				f.observe(0, r)
			}
			next, refusal := f.promise(0, tc.asks)
			if next.Promised.ID != tc.want || refusal == "" != (tc.refusal == "") || !strings.Contains(refusal, tc.refusal) {
				t.Errorf("promised to %q, %q; want %q, %q", next.Promised.ID, refusal, tc.want, tc.refusal)
			}
		})
	}
	f := testFormation("n3", "")
	f.expect = 0
	if _, refusal := f.promise(0, testReport("n2", "n2")); !strings.Contains(refusal, "does not form a cluster") {
		t.Errorf("got %v; want a text with %q", refusal, "does not form a cluster")
	}
}

func TestFormationAdmit(t *testing.T) {
	for _, promised := range []string{"", "n2", "n3", "n9"} {
		f := testFormation("n3", promised)
		r := testReport("n2", "n2")
		if _, refusal := f.admit(r, f.self.Ref); refusal == "" {
			t.Error("admitted by a node of no cluster")
		}
		r.Cluster = member.ClusterID{9}
		if next, refusal := f.admit(r, member.Ref{ID: "n3", Instance: member.Instance{Hi: 99, Lo: 99}}); refusal == "" ||
			next.Cluster.Known() {
			t.Error("admitted in the place of a node whose disk is gone")
		}
		next, refusal := f.admit(r, f.self.Ref)
		if refusal != "" || next.Cluster != r.Cluster {
			t.Errorf("got %v, %v; want admission to the cluster", next, refusal)
		}
		f.saved(next)
		if again, refusal := f.admit(r, f.self.Ref); refusal != "" || !again.Equal(next) {
			t.Errorf("got %v, %v; want the same admission again", again, refusal)
		}
		r.Cluster = member.ClusterID{8}
		if again, refusal := f.admit(r, f.self.Ref); refusal == "" || !again.Equal(next) {
			t.Error("left its cluster for another")
		}
		if again, ask := f.step(0); !again.Equal(next) || ask != nil {
			t.Error("a member still forms a cluster")
		}
	}
}

func TestFormationWaitingFor(t *testing.T) {
	founded := testReport("n2", "n2")
	founded.Cluster = member.ClusterID{0xab}
	choosing := founded
	choosing.PendingMembers = []string{"n2", "n3"}
	rival := testReport("n3", "")
	rival.Boot.Hi, rival.Instance.Hi = 7, 7
	copied := testReport("n3", "")
	copied.Boot.Hi = 7
	for _, tc := range []struct {
		name     string
		promised string
		heard    []peers.NodeReport
		want     string
	}{
		{"alone", "", nil, "found 1 of 3 empty nodes"},
		{"free", "", []peers.NodeReport{testReport("n2", ""), testReport("n4", "")}, "waits for a node with a lower id"},
		{"proposing", "n3", []peers.NodeReport{testReport("n4", "n3"), testReport("n5", "")}, "has 2 of 3 promises"},
		{"promised", "n2", []peers.NodeReport{testReport("n2", "n2"), testReport("n4", "n2")},
			"has promised to join n2, which forms the cluster"},
		{"left out", "n3", []peers.NodeReport{founded},
			"n2 is in cluster ab000000000000000000000000000000, and this node waits to be added to it"},
		{"chosen", "n2", []peers.NodeReport{choosing},
			"bootstrapped cluster ab000000000000000000000000000000 and is about to add this node"},
		{"rival", "", []peers.NodeReport{rival}, "also has the id n3"},
		{"copied", "", []peers.NodeReport{copied}, "another process runs on a copy of this data directory, at 10.0.0.3:7600"},
	} {
		f := testFormation("n3", tc.promised)
		for _, r := range tc.heard {
			f.observe(0, r)
		}
		if got := f.waitingFor(0); !strings.Contains(got, tc.want) {
			t.Errorf("%s: %s\nwant %s", tc.name, got, tc.want)
		}
	}

	// The proposer is permanently lost. The message names it and the remedy.
	f := testFormation("n3", "n1")
	f.started = time.Second
	for _, id := range []string{"n2", "n4"} {
		f.observe(time.Second+stuckAfter, testReport(id, "n1"))
	}
	if got := f.waitingFor(time.Second + stuckAfter); strings.Contains(got, "empty the data directories") {
		t.Error("too early:", got)
	}
	got := f.waitingFor(time.Second + stuckAfter + 1)
	if !strings.Contains(got, "n1, which does not respond") ||
		!strings.Contains(got, "empty the data directories of all nodes") {
		t.Errorf("got %v; want the silent node, and the way out", got)
	}
}

// Addresses reported by other nodes are probed, but only up to a limit and not forever.
func TestFormationAddresses(t *testing.T) {
	f := testFormation("n3", "")
	f.join = []string{"seed:1", testAddress("n3")}
	r := testReport("n4", "")
	for i := range 2 * hintsMax {
		r.KnownPeers = append(r.KnownPeers, fmt.Sprintf("hint:%d", i+1))
	}
	f.observe(0, r)
	if got := f.addresses(); len(got) != 2+hintsMax || !slices.Contains(got, "seed:1") ||
		!slices.Contains(got, testAddress("n4")) || slices.Contains(got, testAddress("n3")) {
		t.Errorf("got %d: %v; want the seed, n4 and a limited number of hints, without n3", len(got), got)
	}
	if got := f.report(0).KnownPeers; !slices.Equal(got, []string{testAddress("n4")}) {
		t.Errorf("got %v; want only n4", got)
	}
	f.observe(stuckAfter+1, testReport("n5", ""))
	if got := f.addresses(); !slices.Equal(got, []string{testAddress("n5"), "seed:1"}) {
		t.Errorf("got %v; want only n5 and the seed", got)
	}
}
