package bootstrap

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

func memberReport(id string, cluster byte) peers.NodeReport {
	r := testReport(id, id)
	r.Cluster = member.ClusterID{cluster}
	return r
}

// witness returns n3 after it has met a member of a cluster and was restarted.
func witness(memberID, promised string) *formation {
	f := testFormation("n3", promised)
	options := f.formationOptions
	f.expect = 0 // it did not mean to bootstrap then
	f.observe(0, memberReport(memberID, 9))
	saved, _ := f.step(0)
	return newFormation(saved, options)
}

// takesPart reports whether a node would propose a cluster or promise to join one, an hour later.
func takesPart(f *formation) bool {
	f.observe(time.Hour, testReport("n6", ""))
	f.observe(time.Hour, testReport("n7", ""))
	next, _ := f.step(time.Hour)
	_, refusal := f.promise(time.Hour, testReport("n1", "n1"))
	return next.Promised != member.Ref{} || refusal == ""
}

//fault:cluster-forgotten
func TestSilentClusterIsRemembered(t *testing.T) {
	for _, id := range []string{"n8", "n3"} { // even a member with this node's ID
		f := witness(id, "")
		f.boot.Hi++
		f.observe(0, memberReport(id, 9))
		if takesPart(f) || !strings.Contains(f.waitingFor(time.Hour), "await-backup") {
			t.Errorf("after meeting %s: %s", id, f.waitingFor(time.Hour))
		}
	}
	if takesPart(witness("n8", "")) {
		t.Error("a restart makes it forget")
	}
	alone := witness("n8", "")
	alone.expect, alone.alone = 1, true
	if next, _ := alone.step(time.Hour); !next.Equal(alone.self) {
		t.Error("it bootstraps alone")
	}
}

// A node that never reached the cluster defers to one that did, until that one is emptied.
func TestWitnessPreventsBootstrap(t *testing.T) {
	f := testFormation("n2", "")
	f.observe(0, witness("n8", "").report(0))
	if takesPart(f) || f.report(time.Hour).SeenCluster.Known() {
		t.Errorf("it takes part, or passes the report on: %s", f.waitingFor(time.Hour))
	}
	f.observe(time.Hour, testReport("n3", ""))
	if !takesPart(f) {
		t.Errorf("got %v; want the node to take part", f.waitingFor(time.Hour))
	}
}

// A promise from before the sighting does not complete a second cluster.
func TestWitnessIsNoInitialMember(t *testing.T) {
	f, second := witness("n8", "n1"), memberReport("n1", 2)
	if next, refusal := f.admit(second, f.self.Ref); refusal != "" || next.Seen.Cluster.Known() {
		t.Errorf("added by an operator: %+v, %q", next, refusal)
	}
	second.PendingMembers = []string{"n3"}
	if _, refusal := f.admit(second, f.self.Ref); refusal == "" {
		t.Error("it joins a cluster that is being bootstrapped")
	}
}

// AwaitBackup declares the cluster lost. Its replacement awaits the backup, even if that node is
// not one of the initial members.
func TestAwaitBackupEndsTheMemory(t *testing.T) {
	f := witness("n8", "")
	f.awaitBackup = true
	if !takesPart(f) {
		t.Errorf("got %v; want the node to take part", f.waitingFor(time.Hour))
	}
	proposer := testFormation("n1", "n1")
	for _, r := range []peers.NodeReport{f.report(0), testReport("n4", "n1"), testReport("n5", "n1")} {
		proposer.observe(0, r)
	}
	if next, _ := proposer.step(0); !next.Cluster.Known() || !next.AwaitBackup {
		t.Errorf("got %+v; want a cluster that awaits the backup", next)
	}
}

// A handshake has no address, which a later report supplies.
func TestSightingWithoutAddress(t *testing.T) {
	f := testFormation("n3", "")
	r := memberReport("n8", 9)
	f.sight(datadir.Sighting{Cluster: r.Cluster})
	require.False(t, takesPart(f))
	require.NotContains(t, f.addresses(), "")
	f.observe(time.Hour, r)
	f.sight(datadir.Sighting{Cluster: r.Cluster})
	saved, _ := f.step(time.Hour)
	require.Equal(t, datadir.Sighting{Cluster: r.Cluster, Address: r.Address}, saved.Seen)
}
