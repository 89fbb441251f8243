package bootstrap

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// F0, case by case: a node expects one node, or two of four, and has some knowledge of its Join
// addresses. It awaits a backup, so that F7 does not hide F0.
//
//fault:split-bootstrap
func TestFormationWithTooManyCandidates(t *testing.T) {
	founded := testReport("n2", "n2")
	founded.Cluster = member.ClusterID{9}
	waits := testReport("n2", "")
	waits.Expect = 0
	seat2, seat4 := testAddress("n2"), testAddress("n4")
	answered := func(ids ...string) (s seedState) {
		for _, id := range ids {
			s.nodes = append(s.nodes, testRef(id))
		}
		return s
	}
	behind := func(size, silent int, ids ...string) seedState {
		s := answered(ids...)
		s.size, s.silent = size, silent
		return s
	}
	for _, tc := range []struct {
		name   string
		expect int
		alone  bool
		join   []string
		seats  map[string]seedState
		heard  []peers.NodeReport
		found  bool
		says   string
	}{
		{"no join addresses", 1, false, nil, nil, nil, true, ""},
		{"only its own address", 1, false, []string{testAddress("n3")}, nil, nil, true, ""},
		{"itself under another name", 1, false, []string{seat2}, map[string]seedState{seat2: answered("n3")}, nil, true, ""},
		{"not asked yet", 1, false, []string{seat2}, nil, nil, false, "no response from " + seat2},
		{"not asked yet, and told to found alone", 1, true, []string{seat2}, nil, nil, false, "no response from"},
		{"silent", 1, false, []string{seat2}, map[string]seedState{seat2: {silent: 1}}, nil, false, "bootstrap-alone"},
		{"silent, and told to found alone", 1, true, []string{seat2}, map[string]seedState{seat2: {silent: 1}},
			nil, true, ""},
		{"one address of a name is silent", 1, false, []string{seat2},
			map[string]seedState{seat2: behind(2, 1, "n3")}, nil, false, "no response from"},
		{"only its own IPv6 address is silent", 1, false, []string{seat2},
			map[string]seedState{seat2: behind(1, 1, "n3")}, nil, true, ""},
		{"another founder", 1, false, []string{seat2}, map[string]seedState{seat2: answered("n2")},
			[]peers.NodeReport{testReport("n2", "")}, false, "n2 at " + seat2 + " expects 3"},
		{"another founder, and told to found alone", 1, true, []string{seat2}, map[string]seedState{seat2: answered("n2")},
			[]peers.NodeReport{testReport("n2", "")}, false, "expects 3"},
		{"another candidate, reported by a third node", 1, false, nil, nil, []peers.NodeReport{testReport("n2", "")}, false,
			"expects 3"},
		{"who waits to be added", 1, false, []string{seat2}, map[string]seedState{seat2: answered("n2")},
			[]peers.NodeReport{waits}, true, ""},
		{"a cluster", 1, true, []string{seat2}, map[string]seedState{seat2: answered("n2")},
			[]peers.NodeReport{founded}, false,
			"is in cluster"},
		{"a node that responded once and is now silent", 1, false, []string{seat2},
			map[string]seedState{seat2: answered("n2")}, nil, false, "no response from"},
		{"two of three", 2, false, []string{seat2, seat4},
			map[string]seedState{seat2: answered("n2"), seat4: behind(1, 1)},
			[]peers.NodeReport{testReport("n2", "n3")}, true, ""},
		{"two of four", 2, false, []string{seat2, seat4, "x:1"}, map[string]seedState{seat2: answered("n2")},
			[]peers.NodeReport{testReport("n2", "n3")}, false, "4 nodes could bootstrap"},
		{"two of four behind one name", 2, false, []string{"lockd:1"},
			map[string]seedState{"lockd:1": behind(4, 2, "n2", "n3")}, []peers.NodeReport{testReport("n2", "n3")}, false,
			"4 nodes could bootstrap"},
		{"two of four behind one name, one of them is heard at another address", 2, false, []string{"lockd:1"},
			map[string]seedState{"lockd:1": behind(4, 3, "n3")}, []peers.NodeReport{testReport("n2", "n3")}, false,
			"4 nodes could bootstrap"},
		{"two behind one name, with unused second addresses", 2, false, []string{"lockd:1"},
			map[string]seedState{"lockd:1": behind(2, 2, "n2", "n3")}, []peers.NodeReport{testReport("n2", "n3")}, true, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			promised := ""
			if tc.expect > 1 {
				promised = "n3"
			}
			f := testFormation("n3", promised)
			f.expect, f.alone, f.join = tc.expect, tc.alone, tc.join
			f.awaitBackup = true
			for address, s := range tc.seats {
				f.recordSeed(address, s)
			}
			for _, r := range tc.heard {
				if tc.expect > 1 {
					r.Expect = tc.expect
				}
				f.observe(0, r)
			}
			next, _ := f.step(0)
			got := next.Promised == f.self.Ref // whether it proposes
			if tc.expect > 1 {
				got = next.Cluster.Known() // it has already proposed, and has its promises
			}
			if got != tc.found {
				t.Errorf("%+v, want found %t", next, tc.found)
			}
			if says := f.waitingFor(0); tc.says != "" && !strings.Contains(says, tc.says) {
				t.Errorf("says %q, want %q", says, tc.says)
			}
		})
	}
}

// Four nodes that expect two know of each other, and F0 keeps them from bootstrapping. A silent
// node might bootstrap on the other side of a partition.
func TestFormationRemembersSilentCandidates(t *testing.T) {
	f := testFormation("n1", "")
	f.expect = 2
	for _, id := range []string{"n2", "n3", "n4"} {
		r := testReport(id, "")
		r.Expect = 2
		f.observe(0, r)
	}
	near := testReport("n2", "")
	near.Expect = 2
	later := 2 * recentFor
	f.observe(later, near)
	if next, _ := f.step(later); next.Promised != (member.Ref{}) {
		t.Errorf("proposes, and n3 and n4 may too: %+v", next)
	}
	if says := f.waitingFor(later); !strings.Contains(says, "no response from "+testAddress("n3")) {
		t.Errorf("says %q", says)
	}
	waits := testReport("n3", "")
	waits.Expect = 0
	f.observe(later, waits)
	if next, _ := f.step(later); next.Promised != f.self.Ref {
		t.Errorf("n3 founds nothing, and three cannot be two twice: %+v", next)
	}
}

// Three nodes are each configured to form a cluster of one, and to join the others.
func TestClustersOfOneAreRefused(t *testing.T) {
	configs := testConfigs(t, 3)
	var all []string
	for _, c := range configs {
		all = append(all, c.Listen)
	}
	var nodes []*testNode
	for i := range configs {
		configs[i].Join, configs[i].BootstrapExpect, configs[i].BootstrapAlone = all, 1, i == 1
		nodes = append(nodes, startNode(t, configs[i], nodeTweaks{}))
	}
	for _, n := range nodes {
		untilStatus(t, n, "3 nodes could bootstrap")
		untilStatus(t, n, "the same bootstrap-expect")
	}
	if slices.ContainsFunc(nodes, func(n *testNode) bool { return n.me.Record().InUse() }) {
		t.Fatal("one of them has begun to found a cluster")
	}
}

// A node with BootstrapAlone does not wait for nodes that never respond. Nodes that start later are
// not added.
func TestBootstrapAlone(t *testing.T) {
	configs := testConfigs(t, 2)
	for i := range configs {
		configs[i].Join, configs[i].BootstrapExpect = []string{configs[0].Listen, configs[1].Listen}, 1
	}
	configs[0].BootstrapAlone = true
	wantFormed(t, startNode(t, configs[0], nodeTweaks{}))
	late := startNode(t, configs[1], nodeTweaks{})
	untilStatus(t, late, "waits to be added to it")
}

// A node can have both an IPv4 and an IPv6 address.
func TestNodesOfAName(t *testing.T) {
	for _, c := range []struct {
		places []string
		want   int
	}{
		{[]string{"lockd:1"}, 1}, // its addresses are not known
		{[]string{"10.0.0.1:1", "10.0.0.2:1"}, 2},
		{[]string{"10.0.0.1:1", "[fd00::1]:1"}, 1},
		{[]string{"10.0.0.1:1", "[fd00::1]:1", "[fd00::2]:1", "[fd00::3]:1"}, 3},
	} {
		if got := countNodes(c.places); got != c.want {
			t.Errorf("%v: %d nodes, want %d", c.places, got, c.want)
		}
	}
}
