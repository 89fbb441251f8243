package cluster

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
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
