package cluster

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// While c was down, b moved with a valid confirmation. Then a copy of b's data directory is started
// at b's old address without one. c still has b at that address, and must not elect it: the copy
// would repeat the grants made since it was taken, with the same tokens.
func TestCopyAtTheOldAddress(t *testing.T) { bubble.Test(t, testCopyAtTheOldAddress) }

func testCopyAtTheOldAddress(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	w.kill(c)
	w.leader()
	old := b.address
	w.kill(b)
	w.move(b, "", true)
	w.ready(b)
	w.waitForAddressesAmong(a, b)
	w.kill(b)
	dir := w.copyOf(b)
	w.kill(a)

	var heard kit.LogBuffer
	w.tune = func(cfg *Config) { cfg.Join, cfg.Logger = nil, slog.New(slog.NewTextHandler(&heard, nil)) }
	w.restart(c)
	twin := &testNode{id: "b", address: old}
	w.nodes["b"] = twin
	t.Cleanup(func() { w.kill(twin); w.nodes["b"] = b })
	w.tune = func(cfg *Config) { cfg.Join, cfg.DataDir = nil, dir }
	w.listen("b")
	w.start("b")
	w.until("c refuses the copy", func() bool {
		if twin.Health() == nil {
			t.Fatal("c accepted the unconfirmed copy")
		}
		return strings.Contains(heard.String(), "the member's own log shows that it has since moved away")
	})
}

// The bootstrap node has yet to add its last voter when another member moves. When the bootstrap
// node returns, it must not restore that member's old address.
func TestBootstrapNodeKeepsNewAddresses(t *testing.T) {
	bubble.Test(t, testBootstrapNodeKeepsNewAddresses)
}

func testBootstrapNodeKeepsNewAddresses(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	founder, b := w.nodes["a"], w.nodes["b"]
	var owed []datadir.InitialMember // as stored on disk until all of them are voters
	for _, c := range w.all() {
		owed = append(owed, datadir.InitialMember{Ref: c.identity.Record().Ref, Address: c.address})
	}
	w.kill(b)
	w.move(b, "", true)
	w.ready(b)
	w.waitForAddresses()
	w.kill(b)
	w.restart(b)
	w.ready(b)
	w.waitForAddresses()
	s := founder.identity.Record()
	s.InitialMembers = owed
	require.NoError(t, founder.identity.Save(s))
	for l := w.leader(); l != w.nodes["c"]; l = w.leader() { // the bootstrap node must ask another leader
		_ = l.Transfer(w.ctx())
	}
	w.kill(founder)
	w.restart(founder)
	w.until("the bootstrap node to add all initial members", func() bool {
		return len(founder.identity.Record().InitialMembers) == 0
	})
	if at, _ := w.nodes["c"].members.Member("b"); at.Address != b.address || b.Err() != nil {
		t.Errorf("b is at %s, the membership has it at %s; %v", b.address, at.Address, b.Err())
	}
}
