package cluster

import (
	"bytes"
	"errors"
	"io"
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
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// awaits waits until a node reports that its cluster awaits a backup.
func (w *testCluster) awaits(c *testNode) {
	w.t.Helper()
	w.until("node "+c.id+" to wait for a backup", func() bool { return errors.Is(c.Health(), errAwaitsBackup) })
}

// newAwaitingCluster bootstraps a cluster with AwaitBackup set on only one node.
func newAwaitingCluster(t *testing.T, n int) *testCluster {
	return newTestClusterWith(t, n, func(c *Config) { c.AwaitBackup = c.ID == "b" || n == 1 },
		func(w *testCluster) { w.awaiting = true })
}

func (w *testCluster) save(from *testNode) []byte {
	w.t.Helper()
	var file bytes.Buffer
	require.NoError(w.t, from.SaveSnapshot(w.t.Context(), &file))
	return file.Bytes()
}

// A cluster bootstrapped to replace a lost one grants nothing until it is restored, even after all
// nodes restart without AwaitBackup.
func TestAwaitBackup(t *testing.T) { bubble.Test(t, testAwaitBackup) }

func testAwaitBackup(t *testing.T) {
	old := newTestCluster(t, 1, nil)
	storeValue(t, old.leader(), "checkpoint")
	file := old.save(old.leader())
	w := newAwaitingCluster(t, 3)
	early := w.submit(w.all()[0], api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Duration(lockapi.DefaultTTL),
	})
	w.tune = nil
	nodes := w.all()
	for _, c := range nodes[1:] {
		w.kill(c)
	}
	for _, c := range nodes[1:] {
		w.restart(c)
	}
	for _, c := range nodes {
		w.awaits(c)
	}
	restored := nodes[1].machine.AppliedIndex()
	if _, err := nodes[1].RestoreSnapshot(t.Context(), bytes.NewReader(file),
		admin.Restore{ClientsStopped: true}); err != nil {
		t.Fatal(err)
	}
	if r := early.response().result; r.Status != api.StatusOK || r.Index <= restored {
		t.Errorf("%v at %d, the backup came after %d", r.Status, r.Index, restored)
	}
	lost := old.leader().identity.ClusterID().String()
	for _, c := range nodes {
		w.ready(c)
		if s, err := c.Status(t.Context()); err != nil || s.AwaitsBackup || !slices.Equal(s.Predecessors, []string{lost}) {
			t.Errorf("got %+v, %v; want a restored cluster that names its predecessor", s, err)
		}
		if v, err := c.Inspect(t.Context(), backend.Query{Name: "job"}); err != nil ||
			v.Locks[0].Stored.Value != "checkpoint" {
			t.Errorf("got %+v, %v; want the value from the backup", v, err)
		}
	}
}

// storeValue stores a value with the lock "job" and releases the lock.
func storeValue(t *testing.T, b backend.Backend, value string) {
	t.Helper()
	c, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(t.Context())
	g, err := c.Mutex("job").Acquire(t.Context())
	if err == nil {
		err = g.Store(t.Context(), value)
	}
	require.NoError(t, err)
}

// An operator has no backup, but knows that the lost cluster's tokens were ahead of the clock.
func TestRestoreWithoutABackup(t *testing.T) { bubble.Test(t, testRestoreWithoutABackup) }

func testRestoreWithoutABackup(t *testing.T) {
	w := newAwaitingCluster(t, 1)
	a := w.all()[0]
	const last = api.TokenExact
	done, err := a.RestoreSnapshot(t.Context(), nil, admin.Restore{NoBackup: true, MinToken: last, ClientsStopped: true})
	if err != nil || done.Floor != last {
		t.Fatalf("got %+v, %v; want the floor %v", done, err, last)
	}
	p := w.open(a, lockapi.DefaultTTL)
	r := w.do(a, p.acquire("x", api.Forever))
	if r.Token != last+1 {
		t.Errorf("token %v, session %v", r.Token, p.id)
	}
	if s, err := a.Status(t.Context()); err != nil || len(s.Predecessors) > 0 {
		t.Errorf("got %+v, %v; want no predecessor", s, err)
	}
}

// A Redis client cannot be notified that its cluster was lost, so its lock stays held, and blocks
// no other.
func TestRestoreCarriesHolds(t *testing.T) { bubble.Test(t, testRestoreCarriesHolds) }

func testRestoreCarriesHolds(t *testing.T) {
	old := newTestCluster(t, 1, nil)
	p := old.open(old.leader(), lockapi.DefaultTTL)
	token := old.do(old.leader(), p.next(api.Command{Op: api.OpWrite, Writes: []api.Write{
		{Name: "job", Kind: api.WritePut, Value: "v"}, {Name: "deploy", Kind: api.WritePut, Value: "v", TTL: 2 * api.Hour},
	}})).Token
	file := old.save(old.leader())
	w := newAwaitingCluster(t, 1)
	a := w.all()[0]
	done, err := a.RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{})
	if err != nil || done.Quiet != lockapi.DefaultTTL || done.Holds != 2 ||
		!slices.Equal(done.WithoutExpiry, []string{"job"}) {
		t.Fatalf("got %+v, %v; want the default TTL, and two holds, of which job has no expiry", done, err)
	}
	w.ready(a)
	q := w.open(a, lockapi.DefaultTTL)
	w.want(a, q.acquire("other", 0), api.StatusOK)
	w.want(a, q.acquire("deploy", 0), api.StatusBusy)
	w.want(a, q.acquire("job", 0), api.StatusBusy)
	deletion := api.Command{Op: api.OpWrite, Writes: []api.Write{{Name: "job", Kind: api.WriteDelete, Token: token}}}
	w.want(a, q.next(deletion), api.StatusOK)
	w.want(a, q.acquire("job", 0), api.StatusOK)
}

// A restore that is sent to a live cluster, while that happens to be idle, is refused and does not
// stop it. A forced one succeeds, unless the backup is that cluster's own.
//
//fault:use-not-recorded
//fault:own-backup-restored
func TestRestoreIntoIdleCluster(t *testing.T) { bubble.Test(t, testRestoreIntoIdleCluster) }

func testRestoreIntoIdleCluster(t *testing.T) {
	old, w := newTestCluster(t, 1, nil), newTestCluster(t, 1, nil)
	file, a := old.save(old.leader()), w.leader()
	p := w.open(a, lockapi.DefaultTTL)
	before := w.do(a, p.acquire("x", 0))
	restore := func(file []byte, force bool) error {
		o := admin.Restore{Force: force, ClientsStopped: true}
		_, err := a.RestoreSnapshot(t.Context(), bytes.NewReader(file), o)
		return err
	}
	require.ErrorIs(t, restore(file, true), backend.ErrRefused, "while a lock is held")
	w.want(a, p.release(before.Grant), api.StatusOK)
	require.ErrorIs(t, restore(file, false), backend.ErrRefused, "without force")
	require.ErrorIs(t, restore(w.save(a), true), backend.ErrRefused, "its own backup")
	require.False(t, a.machine.View().Unrestored(), "the cluster has stopped granting")
	require.NoError(t, restore(file, true))
	require.NoError(t, restore(file, false), "a retry")
	wantHigher(t, before, w.grant("x"))
}

// A client may have opened a session after the backup was saved, even if there was none before.
func TestGracePeriodWithoutSessions(t *testing.T) {
	if _, done := backup.Recovery("old", fsm.New(), admin.Restore{}); done.Quiet != lockapi.DefaultTTL {
		t.Errorf("nothing is granted for %v", done.Quiet)
	}
}

// An operator has stopped the clients with long TTLs, and others are still running.
func TestGracePeriodWithSomeClientsStopped(t *testing.T) {
	o := admin.Restore{ClientsStopped: true, LongestTTL: 3 * lockapi.DefaultTTL}
	if _, done := backup.Recovery("old", fsm.New(), o); done.Quiet != o.LongestTTL {
		t.Errorf("nothing is granted for %v", done.Quiet)
	}
}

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

// A brokenUpload is a backup that calls a function instead of delivering its first byte.
type brokenUpload func()

func (f brokenUpload) Read([]byte) (int, error) {
	f()
	return 0, io.ErrUnexpectedEOF
}

//fault:grants-while-reading-backup
func TestUnreadableBackupStopsAnUnusedCluster(t *testing.T) {
	bubble.Test(t, testUnreadableBackupStopsAnUnusedCluster)
}

func testUnreadableBackupStopsAnUnusedCluster(t *testing.T) {
	old, w := newTestCluster(t, 1, nil), newTestCluster(t, 1, nil)
	file, a := old.save(old.leader()), w.leader()
	broken := brokenUpload(func() { assert.True(t, a.machine.View().Unrestored(), "it grants while it reads") })
	for _, from := range []io.Reader{broken, bytes.NewReader(file[:len(file)-1])} {
		_, err := a.RestoreSnapshot(t.Context(), from, admin.Restore{})
		require.ErrorIs(t, err, backend.ErrInvalid)
		require.ErrorIs(t, err, errAwaitsBackup, "it does not say how to continue")
		require.ErrorIs(t, a.Health(), errAwaitsBackup)
	}
	_, err := a.RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	w.want(a, w.open(a, lockapi.DefaultTTL).acquire("x", 0), api.StatusOK)
}

func TestUnreadableBackupLeavesAUsedClusterAlone(t *testing.T) {
	bubble.Test(t, testUnreadableBackupLeavesAUsedClusterAlone)
}

func testUnreadableBackupLeavesAUsedClusterAlone(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	p := w.open(a, lockapi.DefaultTTL)
	for _, force := range []bool{false, true} {
		w.want(a, p.release(w.do(a, p.acquire("x", 0)).Grant), api.StatusOK)
		_, err := a.RestoreSnapshot(t.Context(), strings.NewReader("text"), admin.Restore{Force: force})
		require.ErrorIs(t, err, backend.ErrInvalid)
		require.NotErrorIs(t, err, errAwaitsBackup)
		require.NoError(t, a.Health())
	}
}

// A fleet whose restore was interrupted still moves its votes, so a rollout does not end it.
//
//fault:interrupted-restore-stops-the-planner
func TestPartlyRestoredFleetHandsOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		all := startFleetIn(t, 2031, 2031, 2031)
		kit.WaitFor(t, "three voters", func() bool { return len(all[0].voterIDs()) == 3 })
		first := api.Command{Op: api.OpRecover, Nonce: api.Nonce{Hi: 1}, Past: new(api.Past), Floor: 1, MaxHold: api.Forever}
		require.NoError(t, all[0].recoverPart(t.Context(), first))
		for _, n := range all[:2] {
			require.NoError(t, n.lifecycle.(fleetLifecycle).leave(t.Context()))
		}
		require.ErrorIs(t, all[2].Health(), errPartlyRestored)
	})
}
