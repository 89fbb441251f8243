package doctor

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/lockapi/admin"
)

// A fleet's report shows its roles, and never advises a manual change of its membership.
func TestFleet(t *testing.T) {
	for _, c := range []struct {
		happens func(*fakeCluster)
		json    bool
		want    []string
	}{
		{func(*fakeCluster) {}, false, []string{
			"n4 n4:7600 standby, leaving yes east", "3 voters, 1 standby and 2 replicas with no log",
			"tolerates the failure of 1 voter", "All is well",
		}},
		{func(*fakeCluster) {}, true, []string{`"tolerates": 1`, `"role": "standby"`, `"zone": "east"`, `"findings": []`}},
		{func(w *fakeCluster) {
			w.Nodes = []admin.NodeStatus{w.Nodes[0], w.Nodes[3]}
			w.Fleet.Tolerates = 0
		}, false, []string{"tolerates no failure", "1. only one voter", "at least three replicas"}},
		{func(w *fakeCluster) { w.Fleet.Problems = []string{"discovery omits running replicas: n4"} }, false,
			[]string{"1. discovery omits running replicas", "n4"}},
		{func(w *fakeCluster) { w.empty("n3") }, false, []string{"1. no response from n3", "by itself"}},
		{func(w *fakeCluster) {
			w.die("n2")
			w.die("n3")
			w.Leader = ""
			w.Nodes[3].Alive = false // only a leader would know
		}, false, []string{"standby, leaving yes", "It has no leader", "1. no quorum", "lockd fleet recover"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newFakeCluster()
			w.Fleet = &admin.FleetStatus{Spares: 2, Tolerates: 1}
			w.Nodes = append(w.Nodes, admin.NodeStatus{ID: "n4", Address: "n4:7600", Alive: true, Zone: "east", Leaving: true})
			c.happens(w)
			var out strings.Builder
			_ = w.examine(t).print(&out, c.json) // TestChecks covers the exit code
			got := strings.Join(strings.Fields(out.String()), " ")
			for _, want := range c.want {
				if !strings.Contains(got, want) || strings.Contains(got, "lockd members") {
					t.Errorf("want %q, and no manual change:\n%s", want, &out)
				}
			}
		})
	}
}
