//go:build external

package etcd_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/logbuffer"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestForeignKeyIsNamed(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	u := storetest.User(t, s.url(), patient)
	for key, shown := range map[string]string{
		"deploy/version":                     `"deploy/version"`,
		"deploy/\xff":                        `"deploy/\xff"`,
		"deploy/" + strings.Repeat("v", 999): `"deploy/vvv`,
	} {
		s.must(s.client.Put(ctx, key, "1.2"))
		_, err := u.Mutex("deploy").TryAcquire(ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		info, err := u.Inspect(ctx, "deploy")
		require.NoError(t, err)
		require.Len(t, info.Holders, 1)
		require.Contains(t, info.Holders[0].Label, shown)
		require.Contains(t, info.Holders[0].Label, "prefix")
		waiting := storetest.Queue(t, u.Mutex("deploy"))
		s.must(s.client.Delete(ctx, key))
		require.NoError(t, storetest.Granted(t, waiting).Release(ctx))
	}
}

// The key is named even if another waiter is in between.
func TestWaitNamesForeignKey(t *testing.T) {
	const named = `etcd key "app/deploy/version" (keep locks apart with ?prefix=`
	s, ctx := startServers(t, 1), storetest.Context(t)
	s.must(s.client.Put(ctx, "app/deploy/version", "1.2"))
	url := s.url() + "?prefix=app/"
	storetest.Queue(t, storetest.User(t, url, patient).Mutex("deploy"))
	var log logbuffer.Buffer
	u := storetest.User(t, url, lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	kit.WaitFor(t, "a wait that names the key", func() bool {
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_, err := u.Mutex("deploy").Acquire(brief)
		return errors.Is(err, lockapi.ErrNotAcquired) && strings.Contains(err.Error(), named)
	})
	kit.WaitFor(t, "the warning", func() bool { return strings.Contains(log.String(), "app/deploy/version") })
}

// A name is listed once a client requests it. Pages of other keys do not end the list.
func TestListOmitsForeignKeys(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	lease, err := s.client.Grant(ctx, 600)
	require.NoError(t, err)
	for _, key := range []string{"a/version", "b/42", "c/42", "d/version", "z/42"} {
		s.must(s.client.Put(ctx, key, "data"))
	}
	s.must(s.client.Put(ctx, "c2/42", "a service's address", clientv3.WithLease(lease.ID)))
	storetest.Queue(t, storetest.User(t, s.url(), patient).Mutex("d"))
	s.etcdctl("e").holds(t)
	b := storetest.Open(t, s.url())
	var names []string
	for q, more := (backend.Query{Limit: 1}), true; more; {
		v, err := b.Inspect(ctx, q)
		require.NoError(t, err)
		require.True(t, len(v.Locks) > 0 || !v.More, "an empty page ends a list")
		for _, l := range v.Locks {
			names, q.After = append(names, l.Name), l.Name
		}
		more = v.More
	}
	require.Equal(t, []string{"d", "e"}, names)
}
