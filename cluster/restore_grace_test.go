package cluster

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// After a restore, a newly started leader accepts commands before it has applied its log and
// learned of the grace period. They must not execute before the grace period ends.
func TestGracePeriodAfterRestart(t *testing.T) { bubble.Test(t, testGracePeriodAfterRestart) }

func testGracePeriodAfterRestart(t *testing.T) {
	old := newTestCluster(t, 1, nil)
	old.open(old.leader(), lockapi.DefaultTTL)
	var file bytes.Buffer
	require.NoError(t, old.leader().SaveSnapshot(t.Context(), &file))
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	done, err := a.RestoreSnapshot(t.Context(), &file, admin.Restore{})
	require.NoError(t, err)
	start := a.machine.Facts().Now
	w.kill(a)
	w.restart(a)
	opened := w.submit(w.nodes["a"], api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Duration(lockapi.DefaultTTL),
	}).response()
	if since := opened.result.At.Sub(start); opened.result.Status != api.StatusOK ||
		since < api.Duration(done.Quiet)*9/10 {
		t.Errorf("%v after %v, want after %v", opened.result.Status, since, done.Quiet)
	}
}

// A running cluster is restored. Its nodes become unready, and then ready again without any client
// request.
func TestReadyAfterGracePeriod(t *testing.T) { bubble.Test(t, testReadyAfterGracePeriod) }

func testReadyAfterGracePeriod(t *testing.T) {
	old := newTestCluster(t, 1, nil)
	old.open(old.leader(), time.Second)
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	w.ready(a)
	if _, err := a.RestoreSnapshot(t.Context(), bytes.NewReader(old.save(old.leader())),
		admin.Restore{}); err != nil {
		t.Fatal(err)
	}
	assert.ErrorIs(t, a.Health(), errRecovering, "after the restore")
	status := func() admin.Status {
		s, _ := a.Status(t.Context())
		return s
	}
	first := status()
	if first.GraceMS <= 0 || first.GraceMS > lockapi.DefaultTTL.Milliseconds() ||
		!strings.HasSuffix(first.Waiting, "s left)") {
		t.Errorf("got %v and %q; want the rest of the grace period", first.GraceMS, first.Waiting)
	}
	w.until("the countdown", func() bool { return status().GraceMS < first.GraceMS })
	assert.NoError(t, a.WaitHealthy(w.ctx()))
	assert.Zero(t, status().GraceMS, "the rest of the grace period")
}

// keyspaceRequest sends a request to the keyspace.
func (w *testCluster) keyspaceRequest(p *testSession, r keyspace.Request) {
	w.t.Helper()
	if r := w.do(w.leader(),
		p.next(api.Command{Op: api.OpKeyspace, Body: string(fsm.AppendKeyspaceRequest(nil, &r))})); r.Status != api.StatusOK {
		w.t.Fatalf("got %+v; want StatusOK", r)
	}
}

// The node that restores a backup fails partway through. Nothing is granted until the rest is
// restored.
func TestInterruptedRestore(t *testing.T) { bubble.Test(t, testInterruptedRestore) }

func testInterruptedRestore(t *testing.T) {
	old := newTestCluster(t, 1, nil)
	p := old.open(old.leader(), lockapi.DefaultTTL)
	old.keyspaceRequest(p, keyspace.Request{
		Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{{
			Kind: keyspace.Put, Interval: keyspace.Interval{Key: "config"}, Value: "1",
		}}},
	})
	var file bytes.Buffer
	require.NoError(t, old.leader().SaveSnapshot(t.Context(), &file))
	w := newTestCluster(t, 1, nil)
	a, o := w.leader(), admin.Restore{ClientsStopped: true}
	origin, state, err := backup.Read(bytes.NewReader(file.Bytes()))
	require.NoError(t, err)
	commands, _ := backup.Recovery(origin.ClusterID, state, o)
	commands[0].Floor = a.machine.View().Floor()
	if err := a.recoverPart(t.Context(), commands[0]); err != nil || len(commands) != 2 || !a.machine.InGracePeriod() {
		t.Fatalf("%d parts, quiet %v, %v", len(commands), a.machine.InGracePeriod(), err)
	}
	assert.ErrorIs(t, a.Health(), errPartlyRestored)
	for range 2 { // even when complete, since the response may be lost
		if done, err := a.RestoreSnapshot(t.Context(), bytes.NewReader(file.Bytes()), o); err != nil || done.Keys != 1 {
			t.Fatalf("got %+v, %v; want one restored key", done, err)
		}
	}
	w.open(a, lockapi.DefaultTTL)
}

// A lease can last for centuries, which no restore waits for.
func TestRestoreWithALongLease(t *testing.T) { bubble.Test(t, testRestoreWithALongLease) }

func testRestoreWithALongLease(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	p := w.open(w.leader(), lockapi.DefaultTTL)
	w.keyspaceRequest(p, keyspace.Request{Kind: keyspace.Grant, Lease: 1, TTL: keyspace.TTLMax})
	_, state, err := backup.Read(bytes.NewReader(w.save(w.leader())))
	require.NoError(t, err)
	_, done := backup.Recovery("old", state, admin.Restore{})
	assert.Equal(t, lockapi.DefaultTTL, done.Quiet, "the grace period")
}

// A client with a long TTL may have connected after the backup was saved. The operator passes that
// TTL to the restore, and nothing is granted for that long.
func TestLongestTTL(t *testing.T) { bubble.Test(t, testLongestTTL) }

func testLongestTTL(t *testing.T) {
	for _, longest := range []time.Duration{0, time.Second, 5 * time.Minute} {
		want := max(longest, lockapi.DefaultTTL)
		commands, done := backup.Recovery("", fsm.New(), admin.Restore{LongestTTL: longest})
		if last := commands[len(commands)-1]; done.Quiet != want || last.MaxHold != api.Duration(want) {
			t.Errorf("%v: quiet for %v, and %v in the log; want %v", longest, done.Quiet, last.MaxHold, want)
		}
	}
	node := newTestCluster(t, 1, nil).leader()
	if _, err := node.RestoreSnapshot(t.Context(), nil,
		admin.Restore{NoBackup: true, LongestTTL: 25 * time.Hour}); !errors.Is(err, lockapi.ErrInvalid) {
		t.Errorf("25h: got %v; want ErrInvalid", err)
	}
}

// A leader that accepts no client's command still commits a verdict, which every node then has.
func TestSupersedeWhileNothingIsGranted(t *testing.T) {
	bubble.Test(t, testSupersedeWhileNothingIsGranted)
}

func testSupersedeWhileNothingIsGranted(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, other := w.leader(), member.NewClusterID(time.Now())
	require.NoError(t, leader.awaitBackup(w.ctx()))
	require.NoError(t, pilotedNode{leader.Node}.Supersede(w.ctx(), other))
	require.True(t, leader.forming(), "the cluster should still await its backup")
	for _, c := range w.all() {
		w.until("the verdict", func() bool { return slices.Equal(c.machine.Predecessors(), []string{other.String()}) })
	}
}
