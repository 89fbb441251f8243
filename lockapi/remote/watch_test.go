package remote

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// A watch delivers every event once and in order, however often its node stops.
func TestWatchSurvivesNodes(t *testing.T) {
	w := newWorld(t, 3)
	watches, err := lockapi.New(w.open(Options{}, 0, 1, 2), lockapi.Options{})
	require.NoError(t, err)
	defer watches.Close(t.Context())
	worker, err := lockapi.New(w.machine, lockapi.Options{})
	require.NoError(t, err)
	defer worker.Close(t.Context())
	const rounds, each = 6, 50
	work := func(round int) {
		for i := range each {
			g, err := worker.Mutex(fmt.Sprintf("w/%d", round*each+i)).Acquire(t.Context())
			if err != nil {
				t.Error(err)
				return
			}
			assert.NoError(t, g.Release(t.Context()))
		}
	}
	var got []string
	last, round := api.Index(0), 0
	for events, err := range watches.Watch(t.Context(), "w/", 0) {
		require.NoError(t, err)
		if api.Index(events.Index) < last {
			t.Errorf("index %d after %d", events.Index, last)
		}
		last = api.Index(events.Index)
		for _, e := range events.All {
			got = append(got, e.Name+" "+string(e.Kind))
		}
		if len(got) == 2*rounds*each {
			break
		}
		if len(got) >= 2*round*each { // all of the last round
			go work(round)
			n := w.nodes[round%3]
			n.stop() // some of it happens meanwhile
			w.setLeader((round + 1) % 3)
			n.start()
			round++
		}
	}
	var want []string
	for i := range rounds * each {
		want = append(want, fmt.Sprintf("w/%d granted", i), fmt.Sprintf("w/%d ended", i))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%d events, not %d: %q", len(got), len(want), got)
	}
}

// A client can only watch names that it may read, and learns when the events it wants are no longer
// retained.
func TestWatchIsRefused(t *testing.T) {
	w := newWorld(t, 1)
	w.nodes[0].stop()
	w.nodes[0].authorizer = accesstest.Open(t, "identities: [{name: me, auth-tokens: ["+access.HashAuthToken("me")+
		"]}]\nanyone: [{prefix: mine/, rights: [read]}]\n")
	w.nodes[0].start()
	b := w.open(Options{}, 0)
	first := func(prefix string, after api.Index) error {
		for _, err := range b.Watch(t.Context(), backend.WatchQuery{Prefix: prefix, After: after}) {
			return err
		}
		return nil
	}
	assert.NoError(t, first("mine/", 0))
	for _, prefix := range []string{"", "min", "yours/"} {
		if err := first(prefix, 0); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("%q: got %v; want ErrForbidden", prefix, err)
		}
	}
	u := w.user(w.machine, 1)
	for seq := api.Seq(1); seq <= 2*feed.Size; seq += 2 {
		c := api.Command{
			Op: api.OpAcquire, Session: u.id, Seq: seq, Mark: seq,
			Specs: []api.LockSpec{backend.Exclusive("mine/x")},
		}
		r := u.do(c)
		c.Op, c.Seq, c.Specs, c.Grant = api.OpRelease, seq+1, nil, r.Grant
		if r := u.do(c); r.Status != api.StatusOK {
			t.Fatalf("got %+v; want StatusOK", r)
		}
	}
	assert.ErrorIs(t, first("mine/", 1), lockapi.ErrCompacted, "too late")
}

// A watch ends when a restored cluster replaces its own, even if the new log is long enough to
// continue at the same index.
func TestWatchEndsWithItsCluster(t *testing.T) {
	w := newWorld(t, 1)
	client, err := lockapi.New(w.open(Options{}, 0), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	replaced := false
	for _, err := range client.Watch(t.Context(), "", 0) {
		if replaced {
			require.ErrorIs(t, err, lockapi.ErrCompacted)
			return
		}
		require.NoError(t, err)
		w.become("c2", false, "c1")
		replaced = true
	}
}

// gRPC can redial a link's connection before the client has noticed that its stream is broken. A
// successor at that address accepts the call, and its indexes belong to another log.
func TestWatchNamesTheClusterThatServesIt(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	clusterOfWatch := func() string {
		for events, err := range b.Watch(t.Context(), backend.WatchQuery{}) {
			require.NoError(t, err)
			return events.Cluster
		}
		return ""
	}
	require.Equal(t, "c1", clusterOfWatch())
	w.mu.Lock()
	w.nodes[0].cluster, w.nodes[0].after = "c2", []string{"c1"}
	w.mu.Unlock()
	assert.Equal(t, "c2", clusterOfWatch())
}

// Silence ends a watch and its link, before or after a message. The reader's own time is excluded.
func TestSilentWatchFails(t *testing.T) {
	for messages := range 3 {
		scripted(t, func(t *testing.T, s *script, b *Backend) {
			s.steps <- func(stream grpc.ServerStream) error {
				for range messages {
					assert.NoError(t, stream.SendMsg(&lockdv1.Events{}))
				}
				return hang(stream)
			}
			began := time.Now()
			var last error
			for _, last = range b.Watch(t.Context(), backend.WatchQuery{}) {
				if last == nil {
					pass(time.Minute)
				}
			}
			assert.ErrorIs(t, last, errNoEvents)
			assert.Equal(t, time.Duration(messages)*time.Minute+watchSilence, time.Since(began))
			pass(time.Second)
			assert.EqualValues(t, 2, s.links.Load())
		})
	}
}

func TestWatchJoinsMessagesIntoBatches(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.expect(&lockdv1.WatchRequest{Prefix: "p", After: 3},
			&lockdv1.Events{Index: 4, Events: []*lockdv1.Event{{Name: "a"}}, More: true},
			&lockdv1.Events{Index: 4, Events: []*lockdv1.Event{{Name: "b"}}},
			&lockdv1.Events{Index: 5, Events: []*lockdv1.Event{{Name: "c"}}})
		var got []backend.Events
		for events, err := range b.Watch(t.Context(), backend.WatchQuery{Prefix: "p", After: 3}) {
			if err == nil {
				got = append(got, events)
			}
		}
		assert.Equal(t, []backend.Events{
			{Index: 4, Cluster: "c1", All: []api.Change{{Name: "a"}, {Name: "b"}}},
			{Index: 5, Cluster: "c1", All: []api.Change{{Name: "c"}}},
		}, got)
		pass(2 * watchSilence)
		require.EqualValues(t, 1, s.links.Load(), "the timer of a finished watch replaced the link")
	})
}

func TestCloseEndsWatch(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.steps <- hang
		time.AfterFunc(time.Second, func() { _ = b.Close() })
		var last error
		for _, last = range b.Watch(t.Context(), backend.WatchQuery{}) {
		}
		assert.ErrorIs(t, last, backend.ErrClosed)
	})
}

// The caller retries after ErrUnavailable, on a link with the new auth token.
func TestWatchWithOutdatedAuthToken(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		l, err := b.currentLink(t.Context())
		require.NoError(t, err)
		synctest.Wait()
		l.outdated.Store(true)
		s.fail(backend.ErrForbidden)
		for _, err = range b.Watch(t.Context(), backend.WatchQuery{}) {
		}
		assert.ErrorIs(t, err, backend.ErrUnavailable)
	})
}
