package fleet

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

const (
	workerTTL = time.Minute // no lease ends while a replica leaves
	impatient = "before all holders had stopped"
)

// restartAsNewCluster replaces the only replica with a new one at its address.
func (f *testFleet) restartAsNewCluster(old *testReplica) *testReplica {
	f.t.Helper()
	f.leave(old)
	config := f.list()
	config.Listen = old.config.Listen
	f.listed = []string{config.Listen}
	return f.open(config)[0]
}

// worker returns a client outside the fleet, whose only endpoint is r.
func (f *testFleet) worker(r *testReplica) *lockapi.Client { return f.pinnedWorker(r, "") }

// pinnedWorker is worker with a configured cluster ID.
func (f *testFleet) pinnedWorker(r *testReplica, cluster string) *lockapi.Client {
	f.t.Helper()
	credentials, err := r.config.keys().Node("worker")
	require.NoError(f.t, err)
	options := remote.Options{Credentials: credentials, Dial: f.host.Dial, Cluster: cluster}
	b, err := remote.Open([]string{r.config.Listen}, options)
	require.NoError(f.t, err)
	c, err := lockapi.New(session.WithClock(b, bubble.Clock), lockapi.Options{TTL: workerTTL, Logger: r.config.Logger})
	require.NoError(f.t, err)
	f.t.Cleanup(func() {
		_ = b.Close()
		_ = c.Close(context.Background())
	})
	return c
}

func (f *testFleet) acquire(w *lockapi.Client, name string) *lockapi.Grant {
	f.t.Helper()
	grant, err := w.Mutex(name).Acquire(f.context())
	require.NoError(f.t, err)
	return grant
}

// acquireLater starts an acquire. The channel receives its error.
func (f *testFleet) acquireLater(w *lockapi.Client, name string) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := w.Mutex(name).Acquire(f.t.Context())
		result <- err
	}()
	return result
}

// closeLater closes replicas together. The channel receives each result.
func (f *testFleet) closeLater(all ...*testReplica) <-chan error {
	results := make(chan error, len(all))
	for _, r := range all {
		go func() { results <- r.Close(f.t.Context()) }()
	}
	return results
}

// All replicas get SIGTERM together. Each has a worker, so some must first find the last one.
//
//fault:ends-under-holders
//fault:ending-grant-is-forgotten
func TestLastReplicaWaitsForHolders(t *testing.T) { bubble.Test(t, testLastReplicaWaitsForHolders) }

func testLastReplicaWaitsForHolders(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	var grants []*lockapi.Grant
	for _, r := range all {
		grants = append(grants, f.acquire(f.worker(r), r.ID()))
	}
	granted := f.acquireLater(f.worker(all[0]), all[0].ID())
	time.Sleep(time.Second)

	results := f.closeLater(all...)
	for _, grant := range grants {
		kit.WaitFor(t, "the holder to be told", func() bool { return !grant.Valid() })
	}
	time.Sleep(3 * time.Second) // the work stops slowly
	require.NotContains(t, f.log.String(), "the cluster has ended")
	for _, grant := range grants {
		require.ErrorIs(t, grant.Release(f.context()), lockapi.ErrLost)
	}
	for range all {
		require.NoError(t, <-results)
	}
	require.Contains(t, f.log.String(), "the cluster has ended")
	require.NotContains(t, f.log.String(), impatient)
	require.Empty(t, granted, "the wait has ended")
}

//fault:end-under-holders-is-clean
func TestLastReplicaWaitsWithABound(t *testing.T) { bubble.Test(t, testLastReplicaWaitsWithABound) }

func testLastReplicaWaitsWithABound(t *testing.T) {
	f := newTestFleet(t, nil)
	last := f.start(1)[0]
	grant := f.acquire(f.worker(last), "stuck")
	f.leave(last)
	require.False(t, grant.Valid())
	require.Contains(t, f.log.String(), impatient)
	record, err := datadir.ReadIdentity(last.config.DataDir)
	require.NoError(t, err)
	require.False(t, record.Retired.Clean, "the next cluster would not wait")
}

// A replica has crashed just before the fleet stops. The last one waits for it, but the platform
// might not, so the holders are told in time.
//
//fault:silent-successor-hides-the-end
func TestHoldersStopWhileASuccessorIsSilent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTestFleet(t, nil)
		last := f.start(1)[0]
		grant := f.acquire(f.worker(last), "x")
		f.crash(f.start(1)...)
		time.Sleep(3 * time.Second)
		closed := f.closeLater(last)
		time.Sleep(5 * time.Second)
		require.True(t, grant.Valid(), "a short stall has cost the lock")
		time.Sleep(5 * time.Second)
		require.False(t, grant.Valid())
		require.ErrorContains(t, <-closed, "keeps its directory")
	})
}

func TestIdleFleetDoesNotWait(t *testing.T) { bubble.Test(t, testIdleFleetDoesNotWait) }

func testIdleFleetDoesNotWait(t *testing.T) {
	f := newTestFleet(t, nil)
	last := f.start(1)[0]
	require.NoError(t, f.acquire(f.worker(last), "done").Release(f.context()))
	f.hold(last, "own")
	f.leave(last)
	require.NotContains(t, f.log.String(), "waiting for the holders")
}

// A replica that arrives during the wait continues the cluster.
func TestSuccessorEndsWindDown(t *testing.T) { bubble.Test(t, testSuccessorEndsWindDown) }

func testSuccessorEndsWindDown(t *testing.T) {
	f := newTestFleet(t, nil)
	last := f.start(1)[0]
	f.store(last)
	worker := f.worker(last)
	grant := f.acquire(worker, "slow")
	results := f.closeLater(last)
	kit.WaitFor(t, "the holder to be told", func() bool { return !grant.Valid() })
	withheld := f.acquireLater(worker, "free")
	time.Sleep(time.Second)
	require.Empty(t, withheld, "the acquire has ended")
	next := f.start(1)[0]
	require.NoError(t, <-results)
	require.NoError(t, <-withheld)
	f.requireStored(next)
	f.requireTaken(next, "slow")
	require.ErrorIs(t, grant.Release(f.context()), lockapi.ErrLost)
	f.hold(next, "slow")
}

func TestDataDirKeepsHolders(t *testing.T) { bubble.Test(t, testDataDirKeepsHolders) }

func testDataDirKeepsHolders(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	only := f.start(1)[0]
	grant := f.acquire(f.worker(only), "kept")
	require.NoError(t, only.Close(t.Context()))
	f.requireTaken(f.open(only.config)[0], "kept")
	require.NoError(t, grant.Release(f.context()))
}

// The client has no connection, so no event reaches it.
//
//fault:own-grants-outlast-cluster
func TestOwnGrantsEndWithTheCluster(t *testing.T) { bubble.Test(t, testOwnGrantsEndWithTheCluster) }

func testOwnGrantsEndWithTheCluster(t *testing.T) {
	var deaf atomic.Bool
	f := newTestFleet(t, func(c *Config) {
		c.Client.TTL = workerTTL
		c.wiring.Network = deafNetwork{c.wiring.Network, &deaf}
	})
	last := f.start(1)[0]
	grant := f.hold(last, "ledger")
	_ = grant.Do(f.context(), func(context.Context, lockapi.Token) error {
		deaf.Store(true)
		require.ErrorIs(t, last.Close(t.Context()), lockapi.ErrStillRunning)
		require.False(t, grant.Valid(), "the next cluster can grant this lock")
		return nil
	})
}

// A deafNetwork dials connections that discard their input once deaf is set.
type deafNetwork struct {
	transport.Network
	deaf *atomic.Bool
}

func (n deafNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return deafConn{conn, n.deaf}, nil
}

type deafConn struct {
	net.Conn
	deaf *atomic.Bool
}

func (c deafConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.deaf.Load() {
			return n, err
		}
	}
}

// The worker's work never looks at its grant, so the worker stays out until that has returned.
//
//fault:joins-under-own-grants
//fault:joins-despite-cluster-option
func TestWorkerJoinsTheNextCluster(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testWorkerJoinsTheNextCluster)
}

func testWorkerJoinsTheNextCluster(t *testing.T) {
	f := newTestFleet(t, nil)
	old := f.start(1)[0]
	worker := f.worker(old)
	grant := f.acquire(worker, "unwatched")
	pinned := f.pinnedWorker(old, old.status().ClusterID)
	require.NoError(t, pinned.Connect(f.context()))
	next := f.restartAsNewCluster(old)

	_, err := worker.Mutex("other").Acquire(f.context()) // which outlasts the lease, but not the grace period
	require.ErrorContains(t, err, `to release its lost lock "unwatched"`)
	require.ErrorIs(t, grant.Release(f.context()), lockapi.ErrLost)
	require.Greater(t, f.acquire(worker, "other").Token, grant.Token)
	f.requireTaken(next, "other")
	_, err = pinned.Mutex("free").Acquire(f.context())
	require.Error(t, err, "a client has left the cluster that it was configured for")
	kit.WaitFor(t, "the log", func() bool { return strings.Contains(f.log.String(), "joined the fleet's new cluster") })
}

// The worker waits for one lock while it holds another, so it cannot release the lost one.
//
//fault:retained-grant-blocks-forever
func TestNestedWorkerJoins(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testNestedWorkerJoins)
}

func testNestedWorkerJoins(t *testing.T) {
	f := newTestFleet(t, nil)
	old := f.start(1)[0]
	worker := f.worker(old)
	outer := f.acquire(worker, "outer")
	f.restartAsNewCluster(old)

	patient, cancel := context.WithTimeout(t.Context(), 5*workerTTL) // the lease, and the grace period
	defer cancel()
	_, err := worker.Mutex("inner").Acquire(patient)
	require.NoError(t, err)
	require.ErrorIs(t, outer.Release(f.context()), lockapi.ErrLost)
}
