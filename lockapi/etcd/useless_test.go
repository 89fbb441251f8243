//go:build external

package etcd_test

import (
	"context"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// Each follower in turn is paused, and its connections stay open. Holders keep their locks, and
// waiters get theirs.
func TestPausedFollower(t *testing.T) {
	const ttl = 5 * time.Second
	s, ctx := startServers(t, 3), storetest.Context(t)
	leader := s.leader(ctx)
	followers := slices.DeleteFunc(slices.Clone(s.members), func(m *member) bool { return m == leader })
	url := "etcd://" + followers[0].address + "," + followers[1].address
	u := storetest.User(t, url, lockapi.Options{TTL: ttl})
	kept, other := storetest.Hold(t, u.Mutex("kept")), storetest.User(t, "etcd://"+leader.address, patient)
	for _, m := range followers {
		held := storetest.Hold(t, other.Mutex(m.name))
		waiting := storetest.Queue(t, u.Mutex(m.name))
		require.NoError(t, pause.Processes(m.process.Process))
		paused := time.Now()
		require.NoError(t, held.Release(ctx))
		storetest.Granted(t, waiting)
		kit.WaitFor(t, "renewals or a loss", func() bool {
			return kept.Err() != nil || kept.ValidUntil().After(paused.Add(2*ttl))
		})
		require.NoError(t, kept.Err())
		require.NoError(t, m.process.Process.Signal(syscall.SIGCONT))
	}
}

// A member that is partitioned from its peers accepts requests, but cannot serve them. A new client
// does not wait for it.
func TestMemberWithoutLeader(t *testing.T) {
	s, lonely, ctx := startServers(t, 1), startServers(t, 2), storetest.Context(t)
	lonely.members[1].kill()
	alone := storetest.Open(t, "etcd://"+lonely.members[0].address)
	kit.WaitFor(t, "the member to report that it has no leader", func() bool {
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := alone.Inspect(short, backend.Query{Name: "x"})
		return err != nil && strings.Contains(err.Error(), "no leader")
	})
	for range 8 { // each chooses its first server at random
		u := storetest.User(t, s.url()+","+lonely.members[0].address, patient)
		_, err := u.Inspect(ctx, "x")
		require.NoError(t, err)
		require.NoError(t, storetest.Hold(t, u.Mutex("x")).Release(ctx))
	}
}
