package raftpatch

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// A testRaft is a real Raft node on a Transport, with an in-memory log, for use in synctest
// bubbles.
type testRaft struct {
	*raft.Raft
	started atomic.Pointer[raft.Raft] // same as Raft; for callbacks that raft makes while it starts
	id      string
	trans   *Transport
	log     *pausingLog
}

// A pausingLog can pause a goroutine that reads an entry, as on a busy machine.
type pausingLog struct {
	*raft.InmemStore
	pauseAt atomic.Uint64 // the entry whose first read pauses; 0 afterwards
	paused  chan struct{} // closed when the pause begins
	resume  chan struct{}
}

func (l *pausingLog) GetLog(index uint64, entry *raft.Log) error {
	if index > 0 && l.pauseAt.CompareAndSwap(index, 0) {
		close(l.paused)
		<-l.resume
	}
	return l.InmemStore.GetLog(index, entry)
}

func (r *testRaft) termAt(index uint64) uint64 {
	var e raft.Log
	if r.log.InmemStore.GetLog(index, &e) != nil {
		return 0
	}
	return e.Term
}

// read returns a function that reads an index, and is 0 while raft starts.
func (r *testRaft) read(index func(*raft.Raft) uint64) func() uint64 {
	return func() uint64 {
		if started := r.started.Load(); started != nil {
			return index(started)
		}
		return 0
	}
}

// testRafts are the voters of a cluster.
type testRafts struct {
	t   *testing.T
	all []*testRaft
	mu  sync.Mutex
	cut func(from, to *testRaft) bool // whether one node cannot connect to another
}

const testHeartbeat = 500 * time.Millisecond

func startRafts(t *testing.T, ids ...string) *testRafts {
	return startRaftsWith(t, func(*Options) {}, ids...)
}

func startRaftsWith(t *testing.T, adjust func(*Options), ids ...string) *testRafts {
	return startMembers(t, voters(ids...), adjust, func(n *testRaft, _ *raft.Config) raft.Transport { return n.trans })
}

// startMembers starts the servers. connect can change a node's Raft configuration, and returns the
// transport that its Raft uses.
func startMembers(
	t *testing.T, servers []raft.Server, adjust func(*Options), connect func(*testRaft, *raft.Config) raft.Transport,
) *testRafts {
	w := &testRafts{t: t, cut: func(*testRaft, *testRaft) bool { return false }}
	members := raft.Configuration{Servers: servers}
	var ids []string
	for _, s := range servers {
		ids = append(ids, member.ParseServerAddress(s.Address).ID)
	}
	for i, trans := range newTransports(t, ids...) {
		n := &testRaft{
			id: ids[i], trans: trans, log: &pausingLog{
				InmemStore: raft.NewInmemStore(), paused: make(chan struct{}), resume: make(chan struct{}),
			},
		}
		w.all = append(w.all, n)
		o := &trans.layer.Options
		adjust(o)
		dial := o.Dial
		o.Dial = func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error) {
			if w.isCut(n, w.find(to.ID)) {
				return nil, errors.New("unreachable")
			}
			return dial(ctx, to)
		}
		diskOf(trans).hasEntry = func(index, term uint64) bool { return n.termAt(index) == term }
		o.CommitIndex, o.LastIndex = n.read((*raft.Raft).CommitIndex), n.read((*raft.Raft).LastIndex)
		diskOf(trans).entry = n.log.GetLog
		o.Leads = func(term uint64) bool { // as in cluster/raft_state.go
			r := n.started.Load()
			return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
		}
	}
	for _, n := range w.all {
		c := raft.DefaultConfig()
		c.LocalID, c.LogOutput, c.MaxAppendEntries = testAddress(n.id).Server(), io.Discard, 16
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = testHeartbeat, testHeartbeat, testHeartbeat
		stable, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		network := connect(n, c)
		require.NoError(t, raft.BootstrapCluster(c, n.log, stable, snapshots, network, members))
		r, err := raft.NewRaft(c, noState{}, n.log, stable, snapshots, network)
		require.NoError(t, err)
		n.Raft = r
		n.started.Store(r)
		n.trans.layer.Members.SetRaft(r)
		t.Cleanup(func() { _ = r.Shutdown().Error() })
	}
	return w
}

func (w *testRafts) find(id string) *testRaft {
	return w.all[slices.IndexFunc(w.all, func(n *testRaft) bool { return n.id == id })]
}

func (w *testRafts) isCut(from, to *testRaft) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut(from, to)
}

// connect connects all pairs of nodes except those for which cut returns true. It closes the
// connections between nodes that were not cut before.
func (w *testRafts) connect(cut func(from, to *testRaft) bool) {
	w.mu.Lock()
	before := w.cut
	w.cut = cut
	w.mu.Unlock()
	for _, n := range w.all {
		n.trans.layer.Streams.closeIf(func(s *raftStream) bool {
			peer := w.find(member.ParseRef(string(s.peer)).ID)
			return cut(n, peer) && !before(n, peer) || cut(peer, n) && !before(peer, n)
		})
	}
}

// isolate cuts all connections of a node.
func (w *testRafts) isolate(n *testRaft) {
	w.connect(func(from, to *testRaft) bool { return from == n || to == n })
}

// leader waits until one of some nodes leads.
func (w *testRafts) leader(among ...*testRaft) *testRaft {
	w.t.Helper()
	for range 1000 {
		for _, n := range among {
			if n.State() == raft.Leader && n.Barrier(0).Error() == nil {
				return n
			}
		}
		time.Sleep(testHeartbeat / 10)
	}
	w.t.Fatal("no leader")
	return nil
}

// but returns all nodes other than some.
func (w *testRafts) but(some ...*testRaft) []*testRaft {
	return slices.DeleteFunc(slices.Clone(w.all), func(n *testRaft) bool { return slices.Contains(some, n) })
}

// A leader reads one of its own entries in order to send it. The next leader then replaces the
// entries after it, and the old leader reads those.
//
//fault:deposed-leader-replicates
func TestDeposedLeaderSendsNoEntriesOfTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startRafts(t, "a", "b", "c", "d", "e")
		old := w.leader(w.all...)
		late := w.but(old)[0]
		others := w.but(old, late)
		last, term := old.LastIndex(), old.CurrentTerm()

		// The late node does not learn of the next leader: only the old one reaches it.
		isolated := func(from, to *testRaft) bool { return to == late && from != old || from == late }
		// That breaks their streams. Reconnecting takes a few heartbeats, so it must not count
		// against the lease that the old leader is about to lose.
		w.connect(isolated)
		time.Sleep(2 * testHeartbeat)
		w.connect(func(from, to *testRaft) bool {
			return isolated(from, to) || from == old && to != late || to == old
		})
		old.Apply([]byte("never committed"), 0)
		time.Sleep(testHeartbeat / 2)
		if late.termAt(last+1) != term {
			t.Fatal("the late node does not have the entry")
		}
		old.log.pauseAt.Store(last + 2)
		old.Apply([]byte("nor this one"), 0)
		<-old.log.paused

		next := w.leader(others...)
		require.NoError(t, next.Apply([]byte("acknowledged"), 0).Error())
		w.connect(isolated)
		for old.termAt(last+2) <= term {
			time.Sleep(testHeartbeat / 10)
		}
		close(old.log.resume)
		time.Sleep(testHeartbeat)
		if before, after := late.termAt(last+1), late.termAt(last+2); before == term && after > term {
			t.Errorf("entry %d of term %d follows one of term %d, which no leader's log has", last+2, after, before)
		}
	})
}

// A follower is down while thousands of entries are appended. When it returns another one fails, so
// nothing is committed, and little is appended, until the first has caught up.
func TestQuorumNeedsAFollowerThatWasAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startRafts(t, "a", "b", "c")
		leader := w.leader(w.all...)
		away, other := w.but(leader)[0], w.but(leader)[1]
		w.isolate(away)
		for range 10 {
			var last raft.ApplyFuture
			for range 1000 {
				last = leader.Apply(make([]byte, 100), 0)
			}
			require.NoError(t, last.Error())
			time.Sleep(time.Second)
		}
		w.isolate(other)
		began := time.Now()
		require.NoError(t, leader.Apply(nil, 0).Error())
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("nothing was committed for %v", took)
		}
	})
}
