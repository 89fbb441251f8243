package etcd

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/golden"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// laterKey is a later release's key in the queue of x.
const laterKey = "x/7.1.appended"

func TestLayoutGolden(t *testing.T) {
	s := newStore()
	user := func(label string) *lockapi.Client {
		b := s.open(t)
		b.prefix = "app/"
		return join(t, b, lockapi.Options{Label: label})
	}
	holder := user("holder")
	held := storetest.Hold(t, holder.Mutex("x").WithReentrantOwner("owner"))
	storetest.Hold(t, holder.All(lockapi.Permits("semaphore", 2, 3)).WithReentrantOwner("owner"))
	readers := user("readers")
	first := storetest.Queue(t, readers.All(lockapi.Shared("x")).WithReentrantOwner("first"))
	second := storetest.Queue(t, readers.All(lockapi.Shared("x")).WithReentrantOwner("second"))
	golden.Layout(t, "etcd", func(w io.Writer) {
		golden.Fields(w, "value", content{})
		golden.Fields(w, "drawn", drawnContent{})
		s.print(w, "queue")
		require.NoError(t, held.Release(t.Context()))
		storetest.Granted(t, first)
		storetest.Granted(t, second) // one handoff yields one revision, so this draws another
		s.print(w, "handoff")
	})
}

// print prints the keys in creation order, without what differs between runs.
func (s *store) print(w io.Writer, step string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kv := range s.find([]byte{0}, []byte{0xff}) {
		line := fmt.Sprintf("%s: %s lease=%x rewritten=%t %s",
			step, kv.Key, kv.Lease, kv.ModRevision > kv.CreateRevision && kv.Lease != 0, kv.Value)
		line = strings.ReplaceAll(line, fmt.Sprintf("%016x", kv.Lease), "LEASE")
		line = regexp.MustCompile(`LEASE\.[0-9a-f]+`).ReplaceAllString(line, "LEASE.NUMBER")
		line = regexp.MustCompile(`\b[A-Z2-7]{26}\b`).ReplaceAllString(line, "PROCESS")
		fmt.Fprintln(w, strings.TrimSpace(line))
	}
}

// A value that does not parse holds its name, and no other, until its lease ends.
func TestLayoutUnparsable(t *testing.T) {
	for name, value := range map[string]string{
		"not JSON":         `unknown`,
		"mode":             `{"mode":99}`,
		"type of a field":  `{"mode":2,"label":7}`,
		"reader's permits": `{"mode":2,"permits":1}`,
		"no limit":         `{"mode":3,"permits":1}`,
		"long label":       `{"mode":2,"label":"` + strings.Repeat("a", api.LabelSizeMax+1) + `"}`,
		"long owner":       `{"mode":2,"owner":"` + strings.Repeat("a", api.OwnerSizeMax+1) + `"}`,
	} {
		t.Run(name, func(t *testing.T) {
			s, ctx := newStore(), storetest.Context(t)
			_, err := s.Put(ctx, laterKey, value, clientv3.WithLease(7))
			require.NoError(t, err)
			c := s.client(t)
			info, err := c.Inspect(ctx, "x")
			require.NoError(t, err)
			require.Len(t, info.Holders, 1)
			_, err = c.All(lockapi.Shared("x")).TryAcquire(ctx)
			require.ErrorIs(t, err, lockapi.ErrNotAcquired)
			storetest.Hold(t, c.Mutex("y"))
			waiting := storetest.Queue(t, c.Mutex("x"))
			s.requireUnchanged(t, value)
			s.deleteRange(laterKey, "")
			storetest.Granted(t, waiting)
		})
	}
}

func TestLayoutAppended(t *testing.T) {
	const value = `{"process":"LATER","mode":3,"permits":2,"limit":3,"token":"a","more":{"fields":[1]}}`
	s, ctx := newStore(), storetest.Context(t)
	_, err := s.Put(ctx, laterKey, value, clientv3.WithLease(7))
	require.NoError(t, err)
	c := s.client(t)
	_, err = c.All(lockapi.Permits("x", 2, 3)).TryAcquire(ctx)
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
	g, err := c.All(lockapi.Permits("x", 1, 3)).TryAcquire(ctx)
	require.NoError(t, err)
	require.NoError(t, g.Release(ctx))
	s.requireUnchanged(t, value)
}

func (s *store) requireUnchanged(t *testing.T, value string) {
	t.Helper()
	r, err := s.Get(t.Context(), laterKey)
	require.NoError(t, err)
	require.Len(t, r.Kvs, 1)
	require.Equal(t, value, string(r.Kvs[0].Value))
	require.Equal(t, r.Kvs[0].CreateRevision, r.Kvs[0].ModRevision)
}
