package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/transport"
)

const testHeartbeat = 150 * time.Millisecond

// A testNode has the parts of a node that a Driver needs: identity, storage, port, peers and raft,
// on loopback and in a temporary directory.
type testNode struct {
	cfg       nodeConfig
	me        *datadir.Identity
	storage   *storage.Storage
	port      *transport.Port
	peers     *peers.Peers
	transport *raftpatch.Transport
	table     member.Table
	driver    *Driver
	level     atomic.Uint32 // the level to which it has raised the cluster
	failed    chan error    // errors of peers, storage and driver
	formed    chan error    // result of driver.Run

	cancel context.CancelFunc
	parts  sync.WaitGroup
	once   sync.Once
}

// nodeTweaks change a test's node before it starts.
type nodeTweaks struct {
	step      func(n *testNode, name string) error // called before each step of Identity.Save
	addMember func(n *testNode, at member.ServerAddress) error
	member    func(id string) bool // true for nodes that look like members because of an uncommitted entry
	bootstrap func(n *testNode) error
	hints     func() []string
	knows     api.Level // the highest feature level of its build; 0 is the latest
}

// A nodeConfig is the configuration of a testNode.
type nodeConfig struct {
	ID, DataDir, Listen, Advertise string
	Join                           []string
	BootstrapExpect                int
	BootstrapAlone                 bool
	ClusterKey                     []byte
}

// testConfigs returns the configurations of n nodes that expect and list each other.
func testConfigs(t *testing.T, n int) []nodeConfig {
	t.Helper()
	clustertest.Parallel(t)
	root := t.TempDir()
	var all []nodeConfig
	for i := range n {
		id := fmt.Sprintf("n%d", i+1)
		c := nodeConfig{
			ID: id, DataDir: filepath.Join(root, id), Listen: porttest.Address(t), BootstrapExpect: n,
			ClusterKey: keyOf(t),
		}
		all = append(all, c)
	}
	for i := range all {
		for k, other := range all {
			if k != i {
				all[i].Join = append(all[i].Join, other.Listen)
			}
		}
	}
	return all
}

func startNode(t *testing.T, cfg nodeConfig, tweaks nodeTweaks) *testNode {
	t.Helper()
	n := &testNode{cfg: cfg, failed: make(chan error, 16), formed: make(chan error, 1)}
	logger := slog.New(slog.DiscardHandler)
	if os.Getenv("TEST_LOG") != "" {
		logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", cfg.ID)
	}
	must := func(err error) {
		t.Helper()
		require.NoError(t, err)
	}
	fail := func(err error) { n.failed <- err }
	var err error
	n.me, err = datadir.Open(cfg.DataDir, cfg.ID)
	must(err)
	if tweaks.step != nil {
		n.me.Step = func(name string) error { return tweaks.step(n, name) }
	}
	n.storage, err = storage.Open(cfg.DataDir,
		storage.Options{WriteTimeout: clustertest.Timeout, Fail: fail, Logger: logger})
	must(err)
	clustertest.Until(t, func() bool { // an outgoing connection may use the port
		n.port, err = transport.Listen(cfg.Listen, transport.Options{})
		return err == nil
	}, func() string { return err.Error() })
	address := cmp.Or(cfg.Advertise, n.port.Addr().String())
	n.peers = peers.New(peers.Options{
		Identity: n.me, Address: address, Key: cfg.ClusterKey, Members: &n.table, MaxLevel: tweaks.knows, Fail: fail,
		Logger: logger,
	})
	n.transport = raftpatch.New(raftpatch.Options{
		Self: member.ServerAddress{Ref: n.me.Record().Ref, Address: address}, Logger: logger,
		Locate: func(id raft.ServerID) (member.ServerAddress, bool) {
			return n.peers.Locate(member.ParseRef(string(id)).ID)
		},
		Members: &n.table, Storage: n.storage,
		Dial: func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error) {
			return n.peers.DialAt(ctx, transport.KindRaft, to)
		},
		LastIndex:        func() uint64 { return 0 },
		CommitIndex:      func() uint64 { return 0 },
		Leads:            func(uint64) bool { return true },
		Leader:           func() (uint64, raft.ServerID, raft.ServerAddress) { return 0, "", "" },
		Misplaced:        never,
		Lost:             func(raft.ServerID) {},
		Timeout:          clustertest.Timeout,
		HeartbeatTimeout: testHeartbeat,
	})
	r, err := n.storage.StartRaft(storage.RaftOptions{
		Self: n.me.Record().Server(), HeartbeatTimeout: testHeartbeat, TrailingLogs: 1024, Logger: logger,
	}, noState{}, n.transport)
	must(err)
	n.table.SetRaft(r)
	n.driver = New(Options{ID: cfg.ID, Seeds: cfg.Join, Expect: cfg.BootstrapExpect, Alone: cfg.BootstrapAlone,
		Identity: n.me, Peers: n.peers, Sightings: NewSightings(), Hints: tweaks.hints, Logger: logger, Hooks: Hooks{
			Bootstrap: func() error {
				if tweaks.bootstrap != nil {
					if err := tweaks.bootstrap(n); err != nil {
						return err
					}
				}
				return n.bootstrap()
			},
			Begin: func(_ context.Context, founding datadir.Record) error {
				n.level.Store(uint32(founding.InitialLevel()))
				return nil
			},
			AskLeader: func(ctx context.Context, q peers.Request) peers.Refusal {
				at, leader := n.table.Raft().LeaderWithID()
				if leader == n.me.Record().Server() {
					return n.found(tweaks, q)
				}
				q.From = n.peers.SelfReport()
				r, err := n.peers.Ask(ctx, member.ParseServerAddress(at).Address, q)
				if err != nil {
					return peers.Refusal{Code: peers.RefusedUnknown, Reason: err.Error()}
				}
				return r.Refusal
			},
			Member: func(who member.Ref) bool {
				at, known := n.member(who.ID)
				return known && at.Ref == who || tweaks.member != nil && tweaks.member(who.ID)
			},
		}})
	respond := func(_ context.Context, _ member.Ref, q peers.Request) peers.Reply {
		if q.Kind == peers.RequestChange {
			return peers.Reply{Refusal: n.found(tweaks, q)}
		}
		return peers.Reply{}
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	listener := n.port.NodeListener()
	n.parts.Go(func() {
		for {
			nc, err := listener.Accept()
			if err != nil {
				return
			}
			n.parts.Go(func() {
				c, err := n.peers.Accept(ctx, nc)
				switch {
				case err != nil:
				case c.Kind == transport.KindRaft:
					n.transport.Offer(c)
				default:
					n.driver.Serve(ctx, c, respond)
				}
			})
		}
	})
	n.parts.Go(func() {
		err := n.driver.Run(ctx)
		if err != nil && ctx.Err() == nil {
			n.failed <- err
		}
		n.formed <- err
	})
	t.Cleanup(n.stop)
	return n
}

// stop stops the node without notifying the other nodes.
func (n *testNode) stop() {
	n.once.Do(func() {
		n.cancel()
		n.transport.Close()
		n.port.Close()
		n.parts.Wait()
		_ = n.table.Raft().Shutdown().Error()
		n.storage.Close()
		n.me.Close()
	})
}

func (n *testNode) members() []member.Member {
	r := n.table.Raft()
	if r == nil {
		return nil
	}
	return member.Members(r.GetConfiguration().Configuration())
}

func (n *testNode) member(id string) (member.ServerAddress, bool) {
	for _, m := range n.members() {
		if m.ID == id {
			return m.ServerAddress, true
		}
	}
	return member.ServerAddress{}, false
}

func (n *testNode) bootstrap() error {
	at := member.ServerAddress{Ref: n.me.Record().Ref, Address: n.peers.Address}
	err := n.table.Raft().BootstrapCluster(
		raft.Configuration{Servers: []raft.Server{{ID: at.Server(), Address: at.Raft()}}}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil
	}
	return err
}

func (n *testNode) addMember(at member.ServerAddress) error {
	return n.table.Raft().AddVoter(at.Server(), at.Raft(), 0, time.Second).Error()
}

// found applies a step that makes an initial member a voter.
func (n *testNode) found(tweaks nodeTweaks, q peers.Request) peers.Refusal {
	at := member.ServerAddress{Ref: member.Ref{ID: q.Step.ID, Instance: q.Step.Instance}, Address: q.Step.Address}
	var err error
	if tweaks.addMember != nil {
		err = tweaks.addMember(n, at)
	}
	if err == nil {
		err = n.addMember(at)
	}
	if err != nil {
		return peers.Refusal{Code: peers.RefusedUnavailable, Reason: err.Error()}
	}
	return peers.Refusal{}
}

// noState is an empty state machine.
type noState struct{}

func (noState) Apply(*raft.Log) any                  { return nil }
func (noState) Snapshot() (raft.FSMSnapshot, error)  { return nil, errors.New("no snapshots here") }
func (noState) Restore(snapshot io.ReadCloser) error { return snapshot.Close() }

// wantFormed waits until all nodes are voters of one cluster.
func wantFormed(t *testing.T, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		select {
		case err := <-n.formed:
			if err != nil {
				t.Fatalf("%s: got %v; want no error", n.cfg.ID, err)
			}
		case err := <-n.failed:
			t.Fatalf("%s failed: %v", n.cfg.ID, err)
		case <-time.After(clustertest.Timeout):
			t.Fatalf("%s: got %s; want the cluster to form in time", n.cfg.ID, n.driver.Status())
		}
		if status := n.driver.Status(); status != "" {
			t.Errorf("%s: still %q", n.cfg.ID, status)
		}
		if n.me.ClusterID() != nodes[0].me.ClusterID() {
			t.Fatalf("%s is in cluster %s, %s in %s", n.cfg.ID, n.me.ClusterID(), nodes[0].cfg.ID, nodes[0].me.ClusterID())
		}
		if len(n.me.Record().InitialMembers) != 0 {
			t.Errorf("%s still owes %v", n.cfg.ID, n.me.Record().InitialMembers)
		}
	}
	clustertest.Until(t, func() bool {
		for _, n := range nodes {
			for _, m := range nodes {
				got, known := n.member(m.cfg.ID)
				if !known || got.Ref != m.me.Record().Ref || got.Address != m.peers.Address {
					return false
				}
			}
		}
		return true
	}, func() string { return "the members' addresses and instances did not reach all" })
}

func untilStatus(t *testing.T, n *testNode, text string) {
	t.Helper()
	clustertest.Until(t, func() bool { return strings.Contains(n.driver.Status(), text) },
		func() string { return fmt.Sprintf("%s: status %q, want %q", n.cfg.ID, n.driver.Status(), text) })
}

// A cluster starts at the highest feature level that all initial members support.
func TestInitialLevel(t *testing.T) {
	for _, older := range []api.Level{api.LevelReleased, api.LevelLatest} {
		configs := testConfigs(t, 2)
		nodes := []*testNode{startNode(t, configs[0], nodeTweaks{}), startNode(t, configs[1], nodeTweaks{knows: older})}
		wantFormed(t, nodes...)
		if level := api.Level(nodes[0].level.Load() + nodes[1].level.Load()); level != older { // one of them bootstrapped it
			t.Errorf("with a node that knows %d: level %d", older, level)
		}
	}
}

// The outdated node could never be added, and a cluster without it might not be the only one.
func TestNoClusterFormsBesideAnOutdatedBuild(t *testing.T) {
	configs := testConfigs(t, 2)
	current := startNode(t, configs[0], nodeTweaks{})
	startNode(t, configs[1], nodeTweaks{knows: api.LevelReleased - 1})
	untilStatus(t, current, member.AdviceUpgrade)
	require.False(t, current.me.ClusterID().Known())
}

// A node without Join finds a cluster by gossip.
func TestDriverUsesGossip(t *testing.T) {
	configs := testConfigs(t, 2)
	configs[0].BootstrapExpect, configs[0].Join, configs[1].Join = 1, nil, nil
	wantFormed(t, startNode(t, configs[0], nodeTweaks{}))
	late := startNode(t, configs[1], nodeTweaks{hints: func() []string { return []string{configs[0].Listen} }})
	untilStatus(t, late, "waits to be added to it")
}

func TestDriverFormsOneNode(t *testing.T) {
	cfg := testConfigs(t, 1)[0]
	n := startNode(t, cfg, nodeTweaks{})
	wantFormed(t, n)
	id := n.me.ClusterID()
	n.stop()
	n = startNode(t, cfg, nodeTweaks{})
	wantFormed(t, n)
	if n.me.ClusterID() != id {
		t.Fatal("another cluster after a restart")
	}
}

func TestDriverFormsThreeNodes(t *testing.T) {
	configs := testConfigs(t, 3)
	var nodes []*testNode
	for _, cfg := range configs {
		nodes = append(nodes, startNode(t, cfg, nodeTweaks{}))
	}
	wantFormed(t, nodes...)

	for i, n := range nodes { // all restart, one by one
		n.stop()
		nodes[i] = startNode(t, configs[i], nodeTweaks{})
	}
	wantFormed(t, nodes...)
}

// A fourth node is not added, and reports why.
func TestDriverLeavesExtraNodesOut(t *testing.T) {
	configs := testConfigs(t, 3)
	var nodes []*testNode
	for _, cfg := range configs {
		nodes = append(nodes, startNode(t, cfg, nodeTweaks{}))
	}
	wantFormed(t, nodes...)
	extra := configs[2]
	extra.ID, extra.DataDir, extra.Listen = "n0", filepath.Join(t.TempDir(), "n0"), porttest.Address(t)
	n := startNode(t, extra, nodeTweaks{})
	untilStatus(t, n, "waits to be added to it")
	extra.ID, extra.DataDir, extra.Listen, extra.BootstrapExpect = "n9", filepath.Join(t.TempDir(), "n9"),
		porttest.Address(t), 0
	n = startNode(t, extra, nodeTweaks{})
	untilStatus(t, n, "waits to be added to it")
	if n.me.Record().InUse() {
		t.Fatal("it promised although it cannot save")
	}
}

// A node crashes at any step of writing its identity, and starts again. In each case one cluster is
// formed.
func TestDriverCrashesAtEveryStep(t *testing.T) {
	kit.Large(t)
	type point struct {
		node, save int
		step       string
	}
	steps := []string{"create", "write", "sync", "rename", "sync directory", "done"}
	var points []point
	// The bootstrap node saves after it promises, bootstraps, and adds itself, the last node and
	// all nodes. The other nodes save after they promise and are admitted.
	for node, saves := range [][]int{{0, 1, 2, 4, 5}, {0, 1}} {
		for _, save := range saves {
			for _, step := range steps {
				points = append(points, point{node, save, step})
			}
		}
	}
	for _, p := range points {
		t.Run(fmt.Sprintf("n%d save %d %s", p.node+1, p.save+1, p.step), func(t *testing.T) {
			configs := testConfigs(t, 3)
			var nodes []*testNode
			crashed := make(chan struct{})
			for i, cfg := range configs {
				var tweaks nodeTweaks
				if i == p.node {
					tweaks.step = crashAt(p.save, p.step, crashed)
				}
				nodes = append(nodes, startNode(t, cfg, tweaks))
			}
			<-crashed
			n := nodes[p.node]
			n.stop()
			nodes[p.node] = startNode(t, configs[p.node], nodeTweaks{})
			wantFormed(t, nodes...)
		})
	}
}

// crashAt makes the given save fail at a step. "done" means the first step of the next save, if
// there is one.
func crashAt(save int, step string, crashed chan struct{}) func(*testNode, string) error {
	count := -1
	var once sync.Once
	return func(_ *testNode, name string) error {
		if name == "create" {
			count++
		}
		if count == save && name == step || count > save && step == "done" {
			once.Do(func() { close(crashed) })
			return errors.New("crash")
		}
		if step == "done" && count == save && name == "sync directory" {
			once.Do(func() { close(crashed) })
		}
		return nil
	}
}

// The bootstrap node crashes before it bootstraps, and before each node that it adds.
func TestBootstrapNodeCrashes(t *testing.T) {
	for _, at := range []string{"bootstrap", "n1", "n2", "n3"} {
		t.Run(at, func(t *testing.T) {
			configs := testConfigs(t, 3)
			crashed := make(chan struct{})
			var once sync.Once
			crash := func(where string) error {
				if where != at {
					return nil
				}
				once.Do(func() { close(crashed) })
				return errors.New("crash")
			}
			nodes := []*testNode{startNode(t, configs[0], nodeTweaks{
				bootstrap: func(*testNode) error { return crash("bootstrap") },
				addMember: func(_ *testNode, at member.ServerAddress) error { return crash(at.ID) },
			})}
			for _, cfg := range configs[1:] {
				nodes = append(nodes, startNode(t, cfg, nodeTweaks{}))
			}
			select {
			case <-crashed:
			case <-nodes[0].formed: // on a busy host, another leader has added the third
			}
			nodes[0].stop()
			nodes[0] = startNode(t, configs[0], nodeTweaks{})
			wantFormed(t, nodes...)
		})
	}
}

// The bootstrap node's log has an uncommitted entry that makes the third node a voter. The next
// leader's log lacks it, so the bootstrap node must add that node again.
func TestBootstrapNodeWaitsForCommittedMembers(t *testing.T) {
	configs := testConfigs(t, 3)
	var lost atomic.Bool
	addMember := func(_ *testNode, at member.ServerAddress) error {
		if at.ID != "n3" || lost.Swap(true) {
			return nil
		}
		return errors.New("leadership lost while committing log")
	}
	nodes := []*testNode{
		startNode(t, configs[0], nodeTweaks{
			addMember: addMember, member: func(id string) bool { return id == "n3" && lost.Load() },
		}),
		startNode(t, configs[1], nodeTweaks{addMember: addMember}), // which might lead by then
		startNode(t, configs[2], nodeTweaks{}),
	}
	wantFormed(t, nodes...)
	if all := nodes[0].members(); len(all) != 3 || !all[2].Voter || !lost.Load() {
		t.Errorf("the members are %+v", all)
	}
}

// A node's disk is wiped after it promises and before the bootstrap node adds it. The empty disk is
// not admitted, and the status says what to do. Once it is added as a new node, the bootstrap
// completes.
func TestWipedInitialMemberIsNotAdmitted(t *testing.T) {
	configs := testConfigs(t, 3)
	crashed := make(chan struct{})
	var once sync.Once
	bootstrapper := startNode(t, configs[0], nodeTweaks{addMember: func(_ *testNode, at member.ServerAddress) error {
		once.Do(func() { close(crashed) })
		return errors.New("crash")
	}})
	second, third := startNode(t, configs[1], nodeTweaks{}), startNode(t, configs[2], nodeTweaks{})
	<-crashed
	bootstrapper.stop()
	third.stop()
	require.NoError(t, os.RemoveAll(configs[2].DataDir))
	configs[2].Join = nil // it learns of the cluster only from the bootstrap node
	bootstrapper, third = startNode(t, configs[0], nodeTweaks{}), startNode(t, configs[2], nodeTweaks{})
	untilStatus(t, bootstrapper, "does not have the data directory that promised")
	if third.me.ClusterID().Known() {
		t.Error("admitted in the place of another disk")
	}
	if !second.me.ClusterID().Known() {
		t.Error("the second was kept out by the third")
	}
	who := member.ServerAddress{Ref: third.me.Record().Ref, Address: third.peers.Address}
	if r, err := bootstrapper.peers.Ask(t.Context(), who.Address, peers.Request{
		Kind: peers.RequestAdmit, From: bootstrapper.peers.SelfReport(), Member: who.Ref,
	}); err != nil || r.Refusal != (peers.Refusal{}) {
		t.Fatalf("got %v, %v; want no refusal", r.Refusal, err)
	}
	clustertest.Until(t, func() bool { return bootstrapper.addMember(who) == nil || second.addMember(who) == nil },
		func() string { return "the new disk was not added" })
	wantFormed(t, bootstrapper, second, third)
}

// While the bootstrap node is the only voter, an initial member's replacement does not count toward
// a quorum until it is promoted.
func TestReplacedInitialMemberMustBeVoter(t *testing.T) {
	configs := testConfigs(t, 3)
	begun := make(chan struct{}, 99)
	bootstrapper := startNode(t, configs[0], nodeTweaks{addMember: func(_ *testNode, at member.ServerAddress) error {
		if at.ID == "n1" {
			return nil
		}
		begun <- struct{}{}
		return errors.New("not yet")
	}})
	startNode(t, configs[1], nodeTweaks{})
	startNode(t, configs[2], nodeTweaks{})
	<-begun
	lost := bootstrapper.me.Record().InitialMembers[2]
	disk := member.ServerAddress{
		Ref: member.Ref{ID: lost.ID, Instance: member.Instance{Hi: 1, Lo: 1}}, Address: lost.Address,
	}
	require.NoError(t, bootstrapper.table.Raft().AddNonvoter(disk.Server(), disk.Raft(), 0, time.Second).Error())
	if err := bootstrapper.driver.AddInitialMember(t.Context(), lost); err == nil ||
		!strings.Contains(err.Error(), "not a voter yet") {
		t.Errorf("got %v; want an error with %q", err, "not a voter yet")
	}
}

// A bootstrap node that has lost leadership to the second node asks that node to add the third.
func TestBootstrapNodeThatDoesNotLead(t *testing.T) {
	configs := testConfigs(t, 3)
	var nodes []*testNode
	var asked atomic.Int32
	nodes = append(nodes, startNode(t, configs[0], nodeTweaks{addMember: func(n *testNode, at member.ServerAddress) error {
		if at.ID != "n3" {
			return nil
		}
		defer n.transport.Hurry(n.me.Record().InitialMembers[1].Server())()
		if err := n.table.Raft().LeadershipTransfer().Error(); err != nil {
			t.Log(err)
		}
		return raft.ErrNotLeader
	}}))
	nodes = append(nodes, startNode(t, configs[1], nodeTweaks{addMember: func(*testNode, member.ServerAddress) error {
		asked.Add(1)
		return nil
	}}))
	nodes = append(nodes, startNode(t, configs[2], nodeTweaks{}))
	wantFormed(t, nodes...)
	if asked.Load() == 0 {
		t.Fatal("the leader was not asked")
	}
}

func wantFailure(t *testing.T, n *testNode, text string) {
	t.Helper()
	select {
	case err := <-n.failed:
		clustertest.WantError(t, err, text)
	case <-time.After(clustertest.Timeout):
		t.Fatalf("%s did not fail: %s", n.cfg.ID, n.driver.Status())
	}
}

func formThree(t *testing.T) ([]nodeConfig, []*testNode) {
	t.Helper()
	configs := testConfigs(t, 3)
	var nodes []*testNode
	for _, cfg := range configs {
		nodes = append(nodes, startNode(t, cfg, nodeTweaks{}))
	}
	wantFormed(t, nodes...)
	return configs, nodes
}

func TestWipedDiskIsRefused(t *testing.T) {
	configs, nodes := formThree(t)
	nodes[2].stop()
	require.NoError(t, os.RemoveAll(configs[2].DataDir))
	n := startNode(t, configs[2], nodeTweaks{})
	untilStatus(t, n, "with another data directory: if its disk was lost or emptied, this node can replace it: lockd "+
		"members replace n3 n3 ")
	if n.me.ClusterID().Known() {
		t.Fatal("was admitted")
	}
}

func TestRestoredDiskIsRefused(t *testing.T) {
	configs := testConfigs(t, 3)
	backup := filepath.Join(t.TempDir(), "backup")
	nodes := []*testNode{startNode(t, configs[2], nodeTweaks{})}
	nodes[0].stop()
	clustertest.CopyDir(t, configs[2].DataDir, backup)
	nodes = nil
	for _, cfg := range configs {
		nodes = append(nodes, startNode(t, cfg, nodeTweaks{}))
	}
	wantFormed(t, nodes...)
	nodes[2].stop()
	configs[2].DataDir = backup
	n := startNode(t, configs[2], nodeTweaks{})
	wantFailure(t, n, "was restored from an older copy")
}

func TestCopiedDirectoryIsRefused(t *testing.T) {
	configs, nodes := formThree(t)
	nodes[2].stop()
	clone := configs[2]
	clone.DataDir = filepath.Join(t.TempDir(), "clone")
	clustertest.CopyDir(t, configs[2].DataDir, clone.DataDir)
	nodes[2] = startNode(t, configs[2], nodeTweaks{})

	t.Run("at another address", func(t *testing.T) {
		clone := clone
		clone.Listen = porttest.Address(t)
		wantFailure(t, startNode(t, clone, nodeTweaks{}), "knows the member n3 at "+configs[2].Listen)
	})
	t.Run("with its configuration", func(t *testing.T) {
		clone := clone
		clone.Listen, clone.Advertise = porttest.Address(t), configs[2].Listen
		wantFailure(t, startNode(t, clone, nodeTweaks{}), "finds another process at "+configs[2].Listen)
	})
	t.Run("the original stays", func(t *testing.T) {
		wantFormed(t, nodes[2])
		if err := nodes[0].table.Raft().VerifyLeader().Error(); err != nil && !errors.Is(err, raft.ErrNotLeader) {
			t.Fatalf("got %v; want success or ErrNotLeader", err)
		}
		if len(nodes[2].failed) != 0 {
			t.Fatalf("got %v; want no failure", <-nodes[2].failed)
		}
	})
}

func TestStatusSaysWhatIsWrong(t *testing.T) {
	t.Run("another key", func(t *testing.T) {
		configs := testConfigs(t, 2)
		configs[1].ClusterKey = []byte("fedcba9876543210")
		startNode(t, configs[0], nodeTweaks{})
		untilStatus(t, startNode(t, configs[1], nodeTweaks{}), "different cluster key")
	})
	t.Run("no listener", func(t *testing.T) {
		configs := testConfigs(t, 2)
		untilStatus(t, startNode(t, configs[1], nodeTweaks{}),
			"remove them from join (no response from "+configs[0].Listen+": connect: connection refused)")
	})
	t.Run("another expectation", func(t *testing.T) {
		configs := testConfigs(t, 2)
		configs[1].BootstrapExpect = 3
		startNode(t, configs[0], nodeTweaks{})
		untilStatus(t, startNode(t, configs[1], nodeTweaks{}), "expects 3 nodes, but")
	})
	t.Run("the same id", func(t *testing.T) {
		configs := testConfigs(t, 2)
		configs[1].ID = configs[0].ID
		n := startNode(t, configs[0], nodeTweaks{})
		untilStatus(t, startNode(t, configs[1], nodeTweaks{}), "also has the id n1")
		untilStatus(t, n, "also has the id n1")
	})
	t.Run("two others with the same id", func(t *testing.T) {
		configs := testConfigs(t, 3)
		configs[2].ID = configs[1].ID
		n := startNode(t, configs[0], nodeTweaks{})
		startNode(t, configs[1], nodeTweaks{})
		startNode(t, configs[2], nodeTweaks{})
		untilStatus(t, n, "two nodes have the id n2")
	})
	t.Run("does not form", func(t *testing.T) {
		configs := testConfigs(t, 2)
		configs[1].BootstrapExpect = 0
		startNode(t, configs[0], nodeTweaks{})
		untilStatus(t, startNode(t, configs[1], nodeTweaks{}), "to form one, set bootstrap-expect")
	})
	t.Run("waits to be added", func(t *testing.T) {
		configs := testConfigs(t, 2)
		bootstrapper := startNode(t, configs[0],
			nodeTweaks{addMember: func(*testNode, member.ServerAddress) error { return errors.New("not today") }})
		other := startNode(t, configs[1], nodeTweaks{})
		untilStatus(t, bootstrapper, "is adding node n1: not today")
		untilStatus(t, other, "was admitted to cluster "+bootstrapper.me.ClusterID().String()+
			" and is waiting for that to be committed")
	})
}

// A driver refuses requests from nodes that are not entitled to them.
func TestDriverRefusesStrangers(t *testing.T) {
	configs := testConfigs(t, 2)
	configs[0].BootstrapExpect, configs[1].BootstrapExpect, configs[0].Join, configs[1].Join = 1, 1, nil, nil
	a := startNode(t, configs[0], nodeTweaks{})
	wantFormed(t, a)
	stranger, err := datadir.Open(filepath.Join(t.TempDir(), "x"), "x")
	require.NoError(t, err)
	defer stranger.Close()
	p := peers.New(peers.Options{
		Identity: stranger, Address: "127.0.0.1:1", Key: configs[0].ClusterKey,
		Members: new(member.Table),
	})
	for _, tc := range []struct {
		q    peers.Request
		want string
	}{
		{peers.Request{Kind: "dance"}, "does not support the request"},
		{peers.Request{Kind: peers.RequestPromise}, "is already a member of a cluster"},
		{peers.Request{Kind: peers.RequestAdmit}, "was not asked by a member"},
		{peers.Request{
			Kind: peers.RequestChange, Step: &planner.Step{
				Action: planner.Bootstrap, ID: "x", Instance: member.Instance{Hi: 1, Lo: 1}, Address: "127.0.0.1:1",
			},
		}, "only from nodes of its cluster"},
		{peers.Request{
			Kind: peers.RequestChange, Step: &planner.Step{Action: planner.Remove, ID: "n1"},
		}, "only from nodes of its cluster"},
		{peers.Request{Kind: peers.RequestCheckMembership}, "only from nodes of its cluster"},
		{peers.Request{Kind: peers.RequestRemoved}, "only from nodes of its cluster"},
		{peers.Request{Kind: peers.RequestCompare}, "only with members"},
		{peers.Request{Kind: peers.RequestDigest}, "only with members"},
	} {
		tc.q.From = p.SelfReport()
		r, err := p.Ask(t.Context(), a.peers.Address, tc.q)
		if err != nil || !strings.Contains(r.Refusal.Reason, tc.want) {
			t.Errorf("%s: %+v %v, want %q", tc.q.Kind, r.Refusal, err, tc.want)
		}
	}

	// A member of the same cluster sends a change without a step.
	admitted := stranger.Record()
	admitted.Cluster = a.me.ClusterID()
	require.NoError(t, stranger.Save(admitted))
	r, err := p.Ask(t.Context(), a.peers.Address, peers.Request{Kind: peers.RequestChange, From: p.SelfReport()})
	if err != nil || !strings.Contains(r.Refusal.Reason, "without a step") {
		t.Errorf("got %v, %v; want a refusal for the missing step", r.Refusal, err)
	}

	// Nor can it compare states while it is in the cluster but not a member.
	r, err = p.Ask(t.Context(), a.peers.Address, peers.Request{Kind: peers.RequestCompare, From: p.SelfReport()})
	if err != nil || !strings.Contains(r.Refusal.Reason, "only with members") {
		t.Errorf("got %v, %v; want a refusal of non-members", r.Refusal, err)
	}

	// A copy of a member's disk is not at the address that it announces, so it cannot change the
	// membership.
	for _, q := range []peers.Request{
		{
			Kind: peers.RequestChange, Step: &planner.Step{
				Action: planner.Bootstrap, ID: "y", Instance: stranger.Record().Instance, Address: "127.0.0.1:2",
			},
		},
		{Kind: peers.RequestChange, Step: &planner.Step{Action: planner.Remove, ID: "n0"}},
	} {
		q.From = p.SelfReport()
		r, err := p.Ask(t.Context(), a.peers.Address, q)
		if err != nil || !strings.Contains(r.Refusal.Reason, "the advertised address of node") || r.Refusal.Final() {
			t.Errorf("%s: got %+v %v; want a temporary refusal because of the address", q.Kind, r.Refusal, err)
		}
	}

	// A report is invalid, or does not match the handshake.
	for name, change := range map[string]func(*peers.NodeReport){
		"id":      func(r *peers.NodeReport) { r.ID = "y" },
		"disk":    func(r *peers.NodeReport) { r.Instance.Lo++ },
		"address": func(r *peers.NodeReport) { r.Address = "nowhere" },
		"known":   func(r *peers.NodeReport) { r.KnownPeers = []string{"nowhere"} },
		"long":    func(r *peers.NodeReport) { r.KnownPeers = slices.Repeat([]string{"127.0.0.1:1"}, peers.KnownMax+1) },
	} {
		from := p.SelfReport()
		change(&from)
		if _, err := p.Ask(t.Context(), a.peers.Address, peers.Request{Kind: peers.RequestProbe, From: from}); err == nil {
			t.Errorf("%s: answered", name)
		}
	}

	// The peer is in another cluster with the same key.
	b := startNode(t, configs[1], nodeTweaks{})
	wantFormed(t, b)
	if _, err := a.peers.Dial(t.Context(), transport.KindControl, b.peers.Address); !strings.Contains(fmt.Sprint(err),
		"another cluster") {
		t.Errorf("got %v; want a text with %q", err, "another cluster")
	}
}

// A node without a cluster is asked to change the membership, first by another such node and then
// by a member of a cluster. It shares a cluster with neither.
func TestEmptyNodeChangesNoMembers(t *testing.T) {
	empty := startNode(t, testConfigs(t, 2)[0], nodeTweaks{})
	stranger, err := datadir.Open(filepath.Join(t.TempDir(), "x"), "x")
	require.NoError(t, err)
	defer stranger.Close()
	p := peers.New(peers.Options{
		Identity: stranger, Address: "127.0.0.1:1", Key: empty.cfg.ClusterKey,
		Members: new(member.Table),
	})
	for _, of := range []member.ClusterID{{}, {1}} {
		next := stranger.Record()
		next.Cluster = of
		require.NoError(t, stranger.Save(next))
		for _, q := range []peers.Request{
			{
				Kind: peers.RequestChange, Step: &planner.Step{
					Action: planner.Bootstrap, ID: "x", Instance: next.Instance, Address: "127.0.0.1:1",
				},
			},
			{Kind: peers.RequestChange, Step: &planner.Step{Action: planner.Remove, ID: "n1"}},
			{Kind: peers.RequestCheckMembership},
			{Kind: peers.RequestRemoved},
			{
				Kind: peers.RequestChange, Step: &planner.Step{
					Action: planner.Move, ID: "x", Instance: next.Instance, Address: "127.0.0.1:1",
				},
			},
			{Kind: peers.RequestCompare},
			{Kind: peers.RequestDigest},
		} {
			q.From = p.SelfReport()
			if r, err := p.Ask(t.Context(), empty.peers.Address, q); err != nil || r.Refusal == (peers.Refusal{}) {
				t.Errorf("%s, of cluster %q: %+v, %v", q.Kind, of, r.Refusal, err)
			}
		}
	}
}

// A node that cannot save a promise does not give it, and stops.
func TestDriverStopsWhenItCannotSave(t *testing.T) {
	configs := testConfigs(t, 2)
	full := errors.New("no space left on device")
	broken := func(*testNode, string) error { return full }
	bootstrapper := startNode(t, configs[0], nodeTweaks{step: broken})
	startNode(t, configs[1], nodeTweaks{})
	wantFailure(t, bootstrapper, full.Error())

	configs = testConfigs(t, 2)
	startNode(t, configs[0], nodeTweaks{})
	promiser := startNode(t, configs[1], nodeTweaks{step: broken})
	wantFailure(t, promiser, full.Error())
	if promiser.me.Record().InUse() {
		t.Fatal("told what it could not save")
	}
}

func never() bool { return false }

// keyOf returns the key of all of a test's nodes. Another test's nodes can still dial their ports.
func keyOf(t *testing.T) []byte { return fmt.Appendf(nil, "%016d %s", os.Getpid(), t.Name()) }
