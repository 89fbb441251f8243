package diagnose

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// Finalizing first would keep the cluster from taking its backup's level.
func TestNoUpgradeIsAdvisedBeforeARestore(t *testing.T) {
	for _, awaits := range []bool{false, true} {
		status := admin.Status{ClusterID: "c", Level: 1, AwaitsBackup: awaits, Condition: admin.Condition{Latest: 2}}
		problem, _ := unfinishedUpgrade(&Survey{status: status})
		assert.Equal(t, awaits, problem == "", problem)
	}
}

func TestNoUpgradeIsAdvisedBesideOldSpares(t *testing.T) {
	status := admin.Status{ClusterID: "c", Level: 2, Condition: admin.Condition{Latest: 3}}
	leader := Member{Health: admin.NodeHealth{Responded: true, SparesBehind: "r7, r8"}}
	problem, remedy := unfinishedUpgrade(&Survey{status: status, members: []Member{leader}})
	assert.Contains(t, problem, "r7, r8")
	assert.NotContains(t, remedy, "finalize")

	status.Fleet = &admin.FleetStatus{Spare: true}
	problem, _ = unfinishedUpgrade(&Survey{status: status})
	assert.Empty(t, problem, "a spare has polled no member")
}

func TestOverloadCanExplainAnUnreachableNode(t *testing.T) {
	probe := Probe{NodeStatus: admin.NodeStatus{ID: "n1", Alive: true}, Err: assert.AnError}
	remedy := func(overloaded string) string {
		return AddProbes([]Finding{{Check: overloadCheck, Node: overloaded}}, []Probe{probe})[1].Remedy
	}
	assert.Contains(t, remedy("n1"), "overload")
	assert.NotContains(t, remedy("n2"), "overload")
}

func TestUnknownCAIsNotBlamedOnTheAddress(t *testing.T) {
	_, remedy := unreachable(&Probe{NodeStatus: admin.NodeStatus{Alive: true}, Err: &pki.Problem{Err: assert.AnError}})
	assert.Contains(t, remedy, "CA")
}
