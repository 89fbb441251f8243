package cluster

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// A forced release that names a session or a token spares any other holder.
func TestForceReleaseIsConditional(t *testing.T) { bubble.Test(t, testForceReleaseIsConditional) }

func testForceReleaseIsConditional(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	other, held := w.grant("other"), w.grant("x")
	force := func(of api.SessionID, token api.Token) (forced admin.Forced) {
		w.until("a response", func() bool { // requests expire after the process was paused
			var err error
			forced, err = w.leader().ForceRelease(w.ctx(), "x", of, token)
			return err == nil
		})
		return forced
	}
	assert.Equal(t, admin.Forced{}, force(other.Session, 0), "another session")
	assert.Equal(t, admin.Forced{}, force(0, other.Token), "another token")
	assert.Equal(t, admin.Forced{Grants: 1, Token: held.Token}, force(held.Session, held.Token), "the holder")
}

func TestBackupsNameTheirOrigin(t *testing.T) { bubble.Test(t, testBackupsNameTheirOrigin) }

func testBackupsNameTheirOrigin(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	online, offline := bytes.NewBuffer(w.save(n)), new(bytes.Buffer)
	require.NoError(t, n.Abort())
	salvaged, err := backup.SaveDataDir(n.cfg.DataDir, offline)
	require.NoError(t, errors.Join(err, salvaged.Damage))
	for _, file := range []*bytes.Buffer{online, offline} {
		origin, _, err := backup.Read(file)
		require.NoError(t, err)
		if origin.ClusterID != n.identity.ClusterID().String() || origin.Node != "a" || origin.SavedAt.IsZero() {
			t.Errorf("got %+v; want this cluster, node a and a time", origin)
		}
	}
}

func TestInvalidRestoresAreNotSent(t *testing.T) { bubble.Test(t, testInvalidRestoresAreNotSent) }

func testInvalidRestoresAreNotSent(t *testing.T) {
	n := openEmpty(t, Config{})
	require.NoError(t, n.Abort())
	for what, o := range map[string]admin.Restore{
		"high token":   {NoBackup: true, MinToken: api.FloorLimit + 1},
		"negative TTL": {NoBackup: true, LongestTTL: -1},
		"long TTL":     {NoBackup: true, LongestTTL: time.Duration(api.TTLMax) + 1},
	} {
		_, err := n.internal().RestoreSnapshot(t.Context(), strings.NewReader("text"), o)
		assert.ErrorIs(t, err, backend.ErrInvalid, what)
	}
}

// A restore with other arguments must not be deduplicated as a retry of an earlier one.
func TestOnlyTheSameRestoreIsARetry(t *testing.T) {
	nonce := func(cluster string, o admin.Restore) api.Nonce {
		commands, _ := backup.Recovery(cluster, fsm.New(), o)
		return commands[0].Nonce
	}
	first := nonce("old", admin.Restore{})
	assert.Equal(t, first, nonce("old", admin.Restore{}), "a retry")
	require.NotEqual(t, first, nonce("other", admin.Restore{}), "the cluster is ignored")
	require.NotEqual(t, first, nonce("old", admin.Restore{MinToken: 9}), "the token is ignored")
	require.NotEqual(t, first, nonce("old", admin.Restore{LongestTTL: time.Hour}), "the TTL is ignored")
}

// An operator can see each client's usage, and end everything that one client holds, however it was
// created.
func TestClients(t *testing.T) { bubble.Test(t, testClients) }

func testClients(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	ctx := w.ctx()
	open := func() api.SessionID {
		return w.do(n, api.Command{
			Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour, Label: "batch on web-1",
			Identity: "mallory",
		}).Session
	}
	opened := open()
	delegate, err := agent.New(n, agent.Options{Label: "node"})
	require.NoError(t, err)
	defer delegate.Close(ctx)
	for _, identity := range []string{"mallory", "alice"} {
		r, err := delegate.Acquire(ctx, agent.Request{
			For: agent.Beneficiary{Identity: identity}, Specs: []api.LockSpec{backend.Exclusive("http " + identity)},
			MaxHold: time.Hour,
		})
		if err != nil || r.Status != api.StatusOK {
			t.Fatalf("got %v, %v; want %v", r.Status, err, api.StatusOK)
		}
		if r, err := delegate.Write(ctx, identity, []api.Write{{Name: "redis " + identity, Kind: api.WritePut, Value: "v"}},
			0); err != nil || r.Status != api.StatusOK {
			t.Fatalf("got %v, %v; want %v", r.Status, err, api.StatusOK)
		}
		lease, err := delegate.Keyspace(ctx, identity, &keyspace.Request{Kind: keyspace.Grant, TTL: 60}, 0)
		require.NoError(t, err)
		put := keyspace.Op{Kind: keyspace.Put, Interval: keyspace.Interval{Key: "plain " + identity}}
		locks := keyspace.Op{
			Kind: keyspace.Put, Interval: keyspace.Interval{Key: "etcd " + identity + "/1"}, Lease: lease.Leases[0].ID,
		}
		if a, err := delegate.Keyspace(ctx, identity, &keyspace.Request{
			Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{put, locks}},
		}, 0); err != nil || a.Code != keyspace.OK {
			t.Fatalf("got %v, %v; want success", a, err)
		}
	}
	find := func(f api.ClientFilter) admin.Clients {
		t.Helper()
		all, err := n.internal().Clients(ctx, admin.ClientQuery{ClientFilter: f})
		require.NoError(t, err)
		return all
	}
	for _, f := range []api.ClientFilter{{Identity: "mallory"}, {Label: "web-1"}, {Identity: "mallory", Label: "batch"}} {
		if all := find(f); len(all.Sessions) != 1 || all.Sessions[0].ID != opened || len(all.Identities) != 2 {
			t.Errorf("%+v finds %+v", f, all)
		}
	}
	if all := find(api.ClientFilter{Identity: "mallory", Label: "web-2"}); len(all.Sessions) > 0 {
		t.Errorf("another client: %+v", all.Sessions)
	}
	if ended, err := n.internal().EndSession(ctx, opened); !ended || err != nil {
		t.Errorf("a session: %v, %v", ended, err)
	}
	if ended, err := n.internal().EndSession(ctx, opened); ended || err != nil {
		t.Errorf("a session that has ended: %v, %v", ended, err)
	}
	waiting := func(name string) int {
		v, err := n.Inspect(ctx, backend.Query{Name: name})
		if err != nil || len(v.Locks) == 0 {
			t.Fatalf("got %v, %v; want some locks", v, err)
		}
		return len(v.Locks[0].Waiters)
	}
	waits := make(chan api.Result, 2)
	for _, identity := range []string{"mallory", "alice"} {
		go func() {
			r, _ := delegate.Acquire(ctx, agent.Request{
				For: agent.Beneficiary{Identity: identity}, Specs: []api.LockSpec{backend.Exclusive("redis alice")},
				MaxHold: time.Hour, Wait: time.Hour,
			})
			waits <- r
		}()
	}
	for waiting("redis alice") < 2 {
		time.Sleep(time.Millisecond)
	}
	if names := find(api.ClientFilter{Identity: "mallory"}).HoldNames; !slices.Contains(names, "http mallory") {
		t.Errorf("held without a session: %q", names)
	}
	open()
	if _, err := n.internal().EndIdentity(ctx, ""); !errors.Is(err, backend.ErrRefused) {
		t.Errorf("no identity: %v", err)
	}
	if ended, err := n.internal().EndIdentity(ctx, "mallory"); ended < 6 || err != nil {
		t.Errorf("got %d, %v; want at least 6 ended", ended, err)
	}
	if left := find(api.ClientFilter{Identity: "mallory"}); len(left.Sessions) > 0 {
		t.Errorf("sessions that are left: %+v", left.Sessions)
	}
	if r := <-waits; r.Status != api.StatusForced || waiting("redis alice") != 1 {
		t.Errorf("the wait of an HTTP client: %+v", r)
	}
	all := find(api.ClientFilter{})
	if len(all.Identities) != 1 || all.Identities[0].Name != "alice" || len(all.Identities[0].Quotas) != 6 {
		t.Errorf("what is left: %+v", all.Identities)
	}
}

// Clients are listed in pages, and ending one identity spares the others' sessions.
func TestSeveralIdentities(t *testing.T) { bubble.Test(t, testSeveralIdentities) }

func testSeveralIdentities(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	names := []string{"alice", "bob", "carol"}
	for _, name := range names {
		open := api.Command{
			Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour, Identity: name,
		}
		w.want(n, open, api.StatusOK)
	}
	q := admin.ClientQuery{Limit: 1}
	for _, name := range names {
		page, err := n.internal().Clients(w.ctx(), q)
		require.NoError(t, err)
		if len(page.Sessions) != 1 || page.Sessions[0].Identity != name ||
			len(page.Identities) != 1 || page.Identities[0].Name != name {
			t.Fatalf("the page of %s: %+v", name, page)
		}
		q.After, q.AfterIdentity = page.More, name
	}
	ended, err := n.internal().EndIdentity(w.ctx(), "bob")
	require.NoError(t, err)
	assert.Equal(t, 1, ended, "ended")
	left, err := n.internal().Clients(w.ctx(), admin.ClientQuery{Limit: -1})
	require.NoError(t, err)
	assert.Len(t, left.Sessions, 2, "sessions, after the operator's has closed")
}

// Only successes count, each call frees its slot, and a later success does not hide a failure.
func TestTerminator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := terminator{slots: make(chan struct{}, 1)}
		e.end(func() (api.Status, error) { return api.StatusNotHeld, nil })
		e.end(func() (api.Status, error) { return 0, backend.ErrUnknown })
		assert.False(t, e.end(func() (api.Status, error) { return api.StatusOK, nil }), "continues")
		e.running.Wait()
		assert.Equal(t, 1, e.ended, "ended")
		assert.ErrorIs(t, e.failed, backend.ErrUnknown)
	})
}
