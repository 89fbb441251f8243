package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

// inBubble returns the wiring of a node in virtual time, on a new network.
func inBubble() (memnet.Host, wiring.Extras) {
	host := memnet.New(250 * time.Microsecond).Host("127.0.0.1")
	return host, wiring.Extras{Network: host, Clock: bubble.Clock}
}

// startMembers serves a cluster of n nodes in virtual time. Its clients' locks do not expire during
// the test.
func startMembers(t *testing.T, n int) (servers []*Server) {
	t.Helper()
	host, extras := inBubble()
	var addresses []string
	for range n {
		addresses = append(addresses, host.Address())
	}
	for i, address := range addresses {
		node := cluster.Config{
			ID: fmt.Sprint("n", i), DataDir: t.TempDir(), Listen: address, Join: addresses, BootstrapExpect: n,
			BootstrapWait: time.Millisecond,
			Wiring:        extras,
		}
		s, err := Open(Config{Node: node, Key: fleetOf("a").Key, Client: lockapi.Options{TTL: time.Hour}})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, s.Abort()) })
		servers = append(servers, s)
	}
	kit.WaitFor(t, "every node votes", func() bool {
		status, _ := servers[0].Admin().Status(t.Context())
		return len(status.Nodes) == n && !slices.ContainsFunc(status.Nodes, func(m admin.NodeStatus) bool { return !m.Voter })
	})
	return servers
}

func TestCloseKeepsLocksUntilTheirWorkEnds(t *testing.T) {
	bubble.Test(t, testCloseKeepsLocksUntilTheirWorkEnds)
}

func testCloseKeepsLocksUntilTheirWorkEnds(t *testing.T) {
	servers := startMembers(t, 3)
	s, rival := servers[0], servers[1].Client()
	_, err := s.Client().Mutex("plain").Acquire(t.Context())
	require.NoError(t, err)
	err = s.Client().Mutex("work").Do(t.Context(), func(ctx context.Context, _ lockapi.Token) error {
		require.ErrorIs(t, s.Close(ctx), lockapi.ErrStillRunning)
		require.ErrorIs(t, context.Cause(ctx), lockapi.ErrClosed)
		_, err := rival.Mutex("work").TryAcquire(t.Context())
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		return nil
	})
	require.NoError(t, err, "the node stopped before the release")
	<-s.Done()
	require.NoError(t, s.Err())
	require.NoError(t, s.Close(t.Context()))
	_, err = rival.All(lockapi.Exclusive("plain"), lockapi.Exclusive("work")).TryAcquire(t.Context())
	require.NoError(t, err)
}

func TestAbortCancelsWorkAndReleasesNothing(t *testing.T) {
	bubble.Test(t, testAbortCancelsWorkAndReleasesNothing)
}

func testAbortCancelsWorkAndReleasesNothing(t *testing.T) {
	servers := startMembers(t, 3)
	s := servers[0]
	err := s.Client().Mutex("a").Do(t.Context(), func(ctx context.Context, _ lockapi.Token) error {
		require.NoError(t, s.Abort())
		<-ctx.Done()
		return context.Cause(ctx)
	})
	require.Error(t, err)
	require.NoError(t, s.Close(t.Context()))
	_, err = servers[1].Client().Mutex("a").TryAcquire(t.Context())
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
}

func TestLastMemberClosesWithoutQuorum(t *testing.T) {
	bubble.Test(t, testLastMemberClosesWithoutQuorum)
}

func testLastMemberClosesWithoutQuorum(t *testing.T) {
	servers := startMembers(t, 2)
	require.NoError(t, servers[1].Client().Connect(t.Context()))
	for _, s := range servers {
		require.NoError(t, s.Close(t.Context()))
	}
}

// The function has returned, and only its release waits for a quorum.
func TestUnconfirmedReleaseIsNoRunningWork(t *testing.T) {
	bubble.Test(t, testUnconfirmedReleaseIsNoRunningWork)
}

func testUnconfirmedReleaseIsNoRunningWork(t *testing.T) {
	servers := startMembers(t, 2)
	s := servers[0]
	closed := make(chan error)
	_ = s.Client().Mutex("a").Do(t.Context(), func(ctx context.Context, _ lockapi.Token) error {
		require.NoError(t, servers[1].Abort())
		kit.WaitFor(t, "quorum loss", func() bool { return s.Health() != nil })
		go func() {
			err := s.Close(t.Context())
			closed <- errors.Join(err, s.Abort())
		}()
		<-ctx.Done()
		return nil
	})
	require.NoError(t, <-closed)
}

func TestClientNeedsNoRights(t *testing.T) {
	t.Parallel()
	s := start(t, Config{Key: fleetOf("a").Key, PolicyFile: readerPolicy(t)})
	first := s.Client()
	require.Same(t, first, s.Client())
	require.NoError(t, s.Node().WaitHealthy(t.Context()))
	require.NoError(t, s.Ready())
	require.Zero(t, s.Client().Session(), "an unused client has a session")
	_, err := s.Client().Mutex("a").Acquire(t.Context())
	require.NoError(t, err)
}

func TestClientAfterCloseIsClosed(t *testing.T) {
	t.Parallel()
	s := start(t, Config{})
	require.NoError(t, s.Close(t.Context()))
	require.ErrorIs(t, s.Client().Connect(t.Context()), lockapi.ErrClosed)
	require.Error(t, s.Ready())
}

func TestOpenRejectsInvalidClientOptions(t *testing.T) {
	_, err := Open(alone(t, Config{Client: lockapi.Options{TTL: time.Nanosecond}}))
	var bad *cluster.FieldError
	require.ErrorAs(t, err, &bad)
	require.Equal(t, "Client", bad.Field)
}
