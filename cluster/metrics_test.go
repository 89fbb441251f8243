package cluster

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

func TestHistogram(t *testing.T) {
	var h histogram
	for d, bucket := range map[time.Duration]int{
		0: 0, 250 * time.Microsecond: 0, 250*time.Microsecond + 1: 1, 500 * time.Microsecond: 1, 501 * time.Microsecond: 2,
		4096 * time.Millisecond: 14, 4096*time.Millisecond + 1: 15, time.Hour: 15,
	} {
		before := h.read()
		h.observe(d)
		after := h.read()
		if after.Buckets[bucket] != before.Buckets[bucket]+1 || after.Count() != before.Count()+1 ||
			after.Sum != before.Sum+d {
			t.Errorf("%v went from %v to %v, want bucket %d", d, before, after, bucket)
		}
		if bound := after.Bound(bucket); bound != 0 && d > bound || bucket > 0 && d <= after.Bound(bucket-1) {
			t.Errorf("%v is not in the bucket up to %v", d, bound)
		}
	}
	if h.read().Bound(len(h.read().Buckets)-1) != 0 || h.read().Bound(-1) != 0 {
		t.Error("a bound of what has none")
	}
	(*histogram)(nil).observe(time.Second)
}

// resent returns how many commands a node has resent, for any reason.
func resent(m admin.Metrics) uint64 {
	return m.ResentRoute + m.ResentRefused + m.ResentSilence + m.ResentSnapshot
}

func TestMetrics(t *testing.T) { bubble.Test(t, testMetrics) }

func testMetrics(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	holder, waiter := w.open(leader, time.Minute), w.open(follower, time.Minute)
	before, beside := leader.Metrics(), follower.Metrics()
	w.open(leader, time.Second/2) // ends soon
	if w.do(follower, holder.acquire("n", 0)).Status != api.StatusOK ||
		w.do(leader, waiter.acquire("n", api.Forever)).Status != api.StatusQueued {
		t.Fatal("not held")
	}
	w.do(leader, waiter.acquire("n", api.Millisecond))
	short := waiter.acquire("m", 0)
	short.MaxHold = api.Millisecond
	w.do(follower, short)
	w.until("three ends", func() bool {
		m := leader.Metrics()
		return m.ExpiredSessions == before.ExpiredSessions+1 && m.ExpiredGrants == before.ExpiredGrants+1 &&
			m.ExpiredWaits == before.ExpiredWaits+1
	})
	m := leader.Metrics()
	if !m.Leader || !m.Ready || m.Term == 0 || m.LeaderChanges == 0 || m.Voters != 3 || m.Streams != 2 ||
		m.GossipMembers == 0 {
		t.Errorf("the leader's: %+v", m)
	}
	// A command that times out is resent, and the duplicate is counted too.
	again := resent(leader.Metrics()) - resent(before) + resent(follower.Metrics()) - resent(beside)
	if got := m.Commands[api.OpAcquire] - before.Commands[api.OpAcquire]; got < 4 || got > 4+again {
		t.Errorf("%d acquires, want 4, and %d commands were sent again", got, again)
	}
	if got := m.Responses[api.StatusQueued] - before.Responses[api.StatusQueued]; got < 2 || got > 2+again {
		t.Errorf("%d queued, want 2, and %d commands were sent again", got, again)
	}
	if m.Sessions != 2 || m.Grants != 1 || m.Waiters != 1 {
		t.Errorf("%d sessions, %d grants, %d waiters", m.Sessions, m.Grants, m.Waiters)
	}
	if m.Entries <= before.Entries || m.EntryBytes <= before.EntryBytes ||
		m.Proposals.Count() <= before.Proposals.Count() ||
		m.LogWrites.Count() <= before.LogWrites.Count() || m.MachineTime <= before.MachineTime {
		t.Errorf("nothing moved: %+v", m)
	}
	w.until("the follower to apply it", func() bool { return follower.Metrics().AppliedIndex >= m.AppliedIndex })
	f := follower.Metrics()
	if f.Leader || f.Streams != 1 || f.Proposals.Count() != 0 || f.LogWrites.Count() <= beside.LogWrites.Count() ||
		f.Commands[api.OpAcquire] < m.Commands[api.OpAcquire] || f.Sessions != 2 || f.CommitIndex < f.AppliedIndex {
		t.Errorf("the follower's: %+v", f)
	}
}

// In virtual time, a snapshot would pause nothing.
func TestSnapshotMetrics(t *testing.T) {
	t.Parallel()
	leader := newRealCluster(t, 1).leader()
	require.NoError(t, leader.raft.Snapshot().Error())
	if m := leader.Metrics(); m.SnapshotsTaken != 1 || m.ApplyPauseMax == 0 {
		t.Errorf("%d snapshots, a pause of %v", m.SnapshotsTaken, m.ApplyPauseMax)
	}
}

// A recall counts once, however often a renewal resends it.
func TestRecallMetrics(t *testing.T) { bubble.Test(t, testRecallMetrics) }

func testRecallMetrics(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	holder, waiter := w.open(n, time.Minute), w.open(n, time.Minute)
	c := holder.acquire("wanted", 0)
	c.Notify = true
	w.do(n, c)
	w.do(n, waiter.acquire("wanted", api.Forever))
	w.do(n, api.Command{Op: api.OpRenew, Session: holder.id, Seq: 1})
	m := n.Metrics()
	if m.Recalls != 1 || m.TokenLead > leadTolerated {
		t.Errorf("%d recalls, %v ahead", m.Recalls, m.TokenLead)
	}
}

// Each count of the state machine appears in the metric of the same name.
func TestMetricsHaveTheMachinesCounts(t *testing.T) {
	bubble.Test(t, testMetricsHaveTheMachinesCounts)
}

func testMetricsHaveTheMachinesCounts(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	a := w.agentAt(n)
	put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "k"}}
	for _, r := range []*keyspace.Request{
		{Kind: keyspace.Grant, TTL: 3600}, {Kind: keyspace.Grant, TTL: 3600},
		{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{put}}},
	} {
		_, err := a.Keyspace(w.ctx(), "", r, 0)
		require.NoError(t, err)
	}
	require.NoError(t, a.Close(w.ctx()))
	require.NoError(t, n.Abort()) // so that the counts do not change
	metrics, counts := n.Metrics(), n.machine.Counts()
	for field, want := range reflect.ValueOf(counts).Fields() {
		if got := reflect.ValueOf(metrics).FieldByName(field.Name); got.IsValid() {
			assert.Equal(t, want.Interface(), got.Interface(), field.Name)
		}
	}
	assert.Equal(t, [2]int{1, 2}, [2]int{metrics.Keys, metrics.Leases}, "keys and leases")
	require.Positive(t, metrics.EntryStepsMax, "no entry has a cost")
}

func TestAttachedSessionsAreCounted(t *testing.T) { bubble.Test(t, testAttachedSessionsAreCounted) }

func testAttachedSessionsAreCounted(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	w.open(n, time.Hour).attach(n, w.ctx(), 1)
	assert.Equal(t, 1, n.Metrics().Attached, "attached")
}

func TestPendingCommandsAreCounted(t *testing.T) { bubble.Test(t, testPendingCommandsAreCounted) }

func testPendingCommandsAreCounted(t *testing.T) {
	n := openEmpty(t, Config{})
	n.internal().Submit(*clustertest.Release(1, 1), func(api.Key, api.Result, error) {})
	if m := n.internal().Metrics(); m.Pending != 1 || m.Ready || m.Leader {
		t.Errorf("got %+v; want one pending command at a node that is not ready", m)
	}
}
