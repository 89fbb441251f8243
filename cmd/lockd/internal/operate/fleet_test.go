package operate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/views/jsondoc"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// The command recovers only if no member that it reaches contradicts the quorum loss.
func TestMissingVoters(t *testing.T) {
	running := func(id, leader string) admin.Status {
		return admin.Status{ClusterID: "c", Node: id, Leader: leader, Fleet: new(admin.FleetStatus)}
	}
	asked := running("a", "")
	asked.Nodes = []admin.NodeStatus{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: true}, {ID: "d"}}
	emptied := running("b", "")
	emptied.Fleet.Spare = true
	for _, c := range []struct {
		what string
		b, d admin.Status
		want string
	}{
		{"two voters are dead", admin.Status{}, running("d", ""), "b c <nil>"},
		{"a voter has lost its disk", emptied, admin.Status{}, "b c <nil>"},
		{"a newcomer has a voter's address", running("e", ""), admin.Status{}, "b c <nil>"},
		{"the asked replica is partitioned", admin.Status{}, running("d", "c"), "the fleet has a quorum"},
		{"an election is due", running("b", ""), admin.Status{}, "2 of 3 voters are running"},
	} {
		missing, err := missingVoters(asked, []admin.Status{asked, c.b, {}, c.d})
		got := ""
		for _, n := range missing {
			got += n.ID + " "
		}
		got += fmt.Sprint(err)
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
	if _, err := missingVoters(admin.Status{}, nil); !strings.Contains(fmt.Sprint(err), "manual") {
		t.Errorf("manual membership: %v", err)
	}
}

func TestFleetRecoverDryRun(t *testing.T) {
	var declared atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			declared.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = cli.PrintJSON(w, admin.Status{
			ClusterID: "c", Node: "successor", Fleet: &admin.FleetStatus{Spare: true},
			Nodes: []admin.NodeStatus{{ID: "dead", Address: r.Host, Voter: true}},
		})
	}))
	defer node.Close()
	for want, flag := range []string{"--dry-run", "--dry-run=false"} {
		command := newFleetRecover()
		command.SetArgs([]string{"--endpoints", node.Listener.Addr().String(), flag})
		command.SetOut(io.Discard)
		require.NoError(t, command.Execute())
		require.True(t, int(declared.Load()) == want, flag+" has the wrong effect")
	}
}

// A replica that has never joined has no cluster ID in its status, but knows which cluster it met.
func TestFleetRecoverNamesTheCluster(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPost {
			_ = cli.PrintJSON(w, jsondoc.Lost{Cluster: "c"})
			return
		}
		_ = cli.PrintJSON(w, admin.Status{Node: "new", Fleet: &admin.FleetStatus{Spare: true}, Nodes: []admin.NodeStatus{}})
	}))
	defer node.Close()
	newTerminal(t, node.Listener.Addr().String()).run("fleet recover", 0, "^declared cluster c lost")
}
