package operate

import (
	"fmt"
	"strings"
	"testing"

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
		if got += fmt.Sprint(err); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, want %s", c.what, got, c.want)
		}
	}
	if _, err := missingVoters(admin.Status{}, nil); !strings.Contains(fmt.Sprint(err), "manual") {
		t.Errorf("manual membership: %v", err)
	}
}
