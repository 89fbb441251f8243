package membership

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/links/probe"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
)

// heartbeat is so long that no timeout that derives from it expires in a test.
const heartbeat = 8 * time.Hour

// A testManager is the Manager of node c. Its Raft only provides the configuration, and the other
// nodes respond as the test says. The tests in package cluster run real clusters.
type testManager struct {
	*Manager
	clock    func() time.Duration
	leaderID string
	network  *raft.InmemTransport
	respond  atomic.Pointer[func(id string, q peers.Request) peers.Reply]
}

// newTestManager returns a manager that knows no leader. In members, capital letters are voters,
// and a dash marks a node that refuses connections.
func newTestManager(t *testing.T, members string) *testManager {
	t.Helper()
	m := &testManager{clock: func() time.Duration { return 0 }}
	m.script(func(string, peers.Request) peers.Reply { return peers.Reply{} })
	var own *peers.Peers
	var configuration raft.Configuration
	for word := range strings.FieldsSeq(members) {
		id := strings.ToLower(strings.TrimPrefix(word, "-"))
		p := m.startPeer(t, id, word[0] != '-')
		at := member.ServerAddress{Ref: p.Identity.Record().Ref, Address: p.Address}
		server := raft.Server{ID: at.Server(), Address: at.Raft()}
		if strings.Contains(word, id) {
			server.Suffrage = raft.Nonvoter
		}
		configuration.Servers = append(configuration.Servers, server)
		if id == "c" {
			own = p
		}
	}
	_, m.network = raft.NewInmemTransportWithTimeout("c", heartbeat)
	own.Members.SetRaft(m.idleRaft(t, own.Identity.Record().Server(), configuration))
	now := func() time.Duration { return m.clock() }
	m.Manager = New(t.Context(), Options{
		ID: "c", Address: own.Address, HeartbeatTimeout: heartbeat, Identity: own.Identity, Peers: own, Now: now,
		HoldsBack: func() bool { return false },
		Table:     own.Members, Logger: slog.New(slog.DiscardHandler),
		Link: forward.NewLink(forward.Options{}), Server: forward.NewServer(forward.ServerOptions{Now: now}),
		Hints: func() []string { return nil }, Machine: machine.New(machine.Options{}),
		Prober:  probe.New(probe.Options{Now: now, Complete: func(*placement.LatencyReport) {}}),
		Barrier: func(context.Context) error { return nil },
		Leadership: leader.NewLeadership(t.Context(), "c", own.Address, func() (id, address string) {
			at, _ := m.Member(m.leaderID)
			return m.leaderID, at.Address
		}),
	})
	m.StreamWatch = NewStreamWatch(m.Leadership)
	return m
}

func (m *testManager) idleRaft(t *testing.T, id raft.ServerID, members raft.Configuration) *raft.Raft {
	t.Helper()
	config, store, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewDiscardSnapshotStore()
	config.LocalID, config.LogOutput = id, io.Discard
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = heartbeat, heartbeat, heartbeat
	require.NoError(t, raft.BootstrapCluster(config, store, store, snapshots, m.network, members))
	r, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, snapshots, m.network)
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	return r
}

func (m *testManager) startPeer(t *testing.T, id string, alive bool) *peers.Peers {
	t.Helper()
	identity, err := datadir.Open(t.TempDir(), id)
	require.NoError(t, err)
	t.Cleanup(func() { identity.Close() })
	p := peers.New(peers.Options{
		Identity: identity, Address: "127.0.0.1:1", Key: []byte("0123456789abcdef"),
		Members: new(member.Table), OldAddressTimeout: heartbeat,
	})
	if !alive {
		return p
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p.Address = l.Addr().String()
	var serving sync.WaitGroup
	t.Cleanup(func() { l.Close(); serving.Wait() })
	serving.Go(func() {
		for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
			if c, err := p.Accept(t.Context(), nc); err == nil {
				_ = p.Respond(t.Context(), c, func(q peers.Request) peers.Reply {
					r := (*m.respond.Load())(id, q)
					r.From = p.SelfReport()
					return r
				})
			}
		}
	})
	return p
}

// script sets how the other nodes respond.
func (m *testManager) script(respond func(id string, q peers.Request) peers.Reply) {
	m.respond.Store(&respond)
}

// follow makes another node the leader, or none if id is empty.
func (m *testManager) follow(id string) *leader.Leader {
	m.leaderID = id
	m.Leadership.Publish()
	return m.Leadership.Current()
}

// lead makes the manager consider itself the leader, although its Raft does not.
func (m *testManager) lead() {
	proposers := leader.Proposers{New: func() *leader.Proposer { return new(leader.Proposer) }}
	gains := make(chan bool, 1)
	gains <- true
	m.Leadership.Watch(proposers, gains, nil, m.Leadership.Current().Changed)
}

// elect is lead for the only voter, whose Raft then leads too.
func (m *testManager) elect(t *testing.T) {
	t.Helper()
	m.network.Connect("c", m.network)
	campaign := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	require.NoError(t, m.network.TimeoutNow("", "c", campaign, &raft.TimeoutNowResponse{}))
	<-m.Raft().LeaderCh()
	m.lead()
}

// inBubble runs f in virtual time, with a manager whose node stops after d. f must not use sockets.
func (m *testManager) inBubble(t *testing.T, d time.Duration, f func(ctx context.Context, m *Manager)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), d-1)
		defer cancel()
		start, o := time.Now().Add(-time.Hour), m.Options
		o.Now = func() time.Duration { return time.Since(start) }
		o.StreamWatch = NewStreamWatch(o.Leadership) // its channel must belong to the bubble
		f(ctx, New(ctx, o))
	})
}

// elapse makes the clock read an hour the next time, and d more from then on. It calls then at
// each of the later readings.
func (m *testManager) elapse(d time.Duration, then func()) {
	m.clock = func() time.Duration {
		m.clock = func() time.Duration { then(); return time.Hour + d }
		return time.Hour
	}
}
