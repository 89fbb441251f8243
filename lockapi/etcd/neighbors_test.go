package etcd

import (
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// neighbors are two clients in one process. The first holds a lock that the second waits for.
type neighbors struct {
	*Backend
	options lockapi.Options // the first client's, so that another process can resume its session
	first   *lockapi.Client
	session api.SessionID
	held    *lockapi.Grant
	waiting *lockapi.Pending
}

// join adds a client to a process.
func join(t *testing.T, b *Backend, o lockapi.Options) *lockapi.Client {
	t.Helper()
	c, err := lockapi.New(b, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(t.Context()) })
	return c
}

func startNeighbors(t *testing.T, s *store) *neighbors {
	t.Helper()
	n := &neighbors{Backend: s.open(t), options: lockapi.Options{SessionFile: filepath.Join(t.TempDir(), "session")}}
	n.first = join(t, n.Backend, n.options)
	var err error
	n.held, err = n.first.Mutex("x").WithOwner("first").Acquire(t.Context())
	require.NoError(t, err)
	n.mu.Lock()
	for of := range n.holds {
		n.session = of.session
	}
	n.mu.Unlock()
	n.waiting = n.wait(t, 1)
	return n
}

// wait makes another client of this process wait for the lock, at a given queue position.
func (n *neighbors) wait(t *testing.T, at int) *lockapi.Pending {
	t.Helper()
	p := join(t, n.Backend, lockapi.Options{}).Mutex("x").AcquireAsync(t.Context())
	if place, err := p.Position(t.Context()); place != at || err != nil {
		t.Fatalf("place %d, %v", place, err)
	}
	return p
}

// resume makes another process resume the first client's session, and returns when this one has
// noticed.
func (n *neighbors) resume(t *testing.T, s *store, held *lockapi.Grant) *lockapi.Resumed {
	t.Helper()
	resumed, err := join(t, s.open(t), n.options).Resume(t.Context())
	if err != nil || len(resumed.Grants) != 1 {
		t.Fatalf("%+v, %v", resumed, err)
	}
	<-held.Context().Done()
	return resumed
}

// holding returns how many locks this process holds.
func (n *neighbors) holding() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.holds)
}

// Another process resumes the first client's session. That process holds the lock now, not the
// second client.
func TestNeighborOfAFencedSession(t *testing.T) {
	s := newStore()
	n := startNeighbors(t, s)
	resumed := n.resume(t, s, n.held)
	if n.holding() > 0 {
		t.Error("two hold the lock")
	}
	assert.NoError(t, resumed.Grants[0].Release(t.Context()))
	if next, err := n.waiting.Result(); err != nil || next.Token <= resumed.Grants[0].Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, resumed.Grants[0].Token)
	}
}

// The first client has entered twice and released its original grant. It still holds the lock, with
// the same key.
func TestNeighborOfAFencedSessionThatEnteredTwice(t *testing.T) {
	s := newStore()
	n := startNeighbors(t, s)
	again, err := n.first.Mutex("x").WithOwner("first").Acquire(t.Context())
	require.NoError(t, err)
	require.NoError(t, n.held.Release(t.Context()))
	n.resume(t, s, again)
	if n.holding() > 0 {
		t.Error("two hold the lock")
	}
}

// Two clients share a semaphore, and a third waits for the first one's permits. The first client's
// session is resumed elsewhere. The second keeps its permits, and the third gets none.
func TestHolderBesideAFencedSession(t *testing.T) {
	s := newStore()
	n := &neighbors{Backend: s.open(t), options: lockapi.Options{SessionFile: filepath.Join(t.TempDir(), "session")}}
	var held []*lockapi.Grant
	for _, o := range []lockapi.Options{n.options, {}} {
		g, err := join(t, n.Backend, o).Semaphore("x", 3).Acquire(t.Context(), 1)
		require.NoError(t, err)
		held = append(held, g)
	}
	third := join(t, n.Backend, lockapi.Options{}).Semaphore("x", 3).AcquireAsync(t.Context(), 2)
	if place, err := third.Position(t.Context()); place != 1 || err != nil {
		t.Fatalf("place %d, %v", place, err)
	}
	n.resume(t, s, held[0])
	if holding := n.holding(); holding != 1 {
		t.Errorf("%d hold permits here, not 1", holding)
	}
	assert.NoError(t, held[1].Release(t.Context()), "the second has lost its permit")
}

// The first client releases the lock, and the second gets it before the release reaches etcd. Just
// then, another process resumes the first client's session, which still holds the lock in etcd. The
// second client must lose it, and no waiting or new client in this process may get it.
func TestReleaseOfAFencedSession(t *testing.T) {
	s := newStore()
	n := startNeighbors(t, s)
	for at := range 3 {
		n.wait(t, at+2)
	}
	newcomer := join(t, n.Backend, lockapi.Options{})
	var begun atomic.Bool
	done := make(chan struct{})
	s.mu.Lock()
	s.lost = func(r *transaction) bool {
		if !r.then[0].IsDelete() || begun.Swap(true) {
			return false
		}
		defer close(done)
		n.mu.Lock()
		var waiting []*queueKey
		for _, a := range n.waits {
			waiting = append(waiting, a.keys...)
		}
		n.mu.Unlock()
		theirs := record{Process: "another", TTL: 60 * api.Second}
		if _, err := s.Put(t.Context(), n.recordOf(n.session), encodeValue(theirs)); err != nil {
			t.Error(err)
		}
		for late := time.Now().Add(45 * time.Second); n.holding() > 0; time.Sleep(time.Millisecond) {
			if time.Now().After(late) {
				t.Error("two hold the lock")
				return false
			}
		}
		if _, err := newcomer.Mutex("x").TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("a newcomer: %v", err)
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, p := range waiting {
			if p.granted != 0 {
				t.Error("a waiter briefly held the lock")
			}
		}
		return false
	}
	s.mu.Unlock()
	_ = n.held.Release(t.Context()) // may report that it is fenced
	<-done
}

// A session is lost, but its lease is not. Its client is notified first, and then its locks are
// freed without waiting for the lease to expire.
func TestLeaseOfALostSession(t *testing.T) {
	s := newStore()
	b := s.open(t)
	own := openSession(t, b)
	events, err := b.Attach(t.Context(),
		backend.Attachment{Session: own.id, Incarnation: 1, Renewal: 1, Secret: api.Secret{1}})
	require.NoError(t, err)
	told := make(chan struct{})
	s.mu.Lock()
	s.lost = func(r *transaction) bool {
		if r.then[0].IsDelete() {
			<-told
		}
		return false
	}
	s.mu.Unlock()
	b.mu.Lock()
	b.lose(own)
	b.mu.Unlock()
	late := time.After(45 * time.Second)
	select {
	case <-events:
	case <-late:
		t.Error("the lease ends before the client knows")
	}
	close(told)
	for there := true; there; time.Sleep(time.Millisecond) {
		s.mu.Lock()
		_, there = s.leases[int64(own.id)]
		s.mu.Unlock()
		select {
		case <-late:
			t.Fatal("the lease is still there")
		default:
		}
	}
}

// A client tries a lock that another client in its process holds, and the holder releases it just
// after etcd has refused. The client must not get the lock without a key in etcd, or another
// process could get it too.
func TestReleaseDuringATry(t *testing.T) {
	s := newStore()
	b := s.open(t)
	var grants [2]*lockapi.Grant
	for i := range grants {
		c, err := lockapi.New(b, lockapi.Options{})
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close(t.Context()) })
		if _, err := c.Mutex("other " + strconv.Itoa(i)).Acquire(t.Context()); err != nil { // opens a session
			t.Fatal(err)
		}
		if i == 0 {
			grants[0], err = c.Mutex("x").Acquire(t.Context())
			require.NoError(t, err)
			continue
		}
		holds := func() int {
			b.mu.Lock()
			defer b.mu.Unlock()
			return len(b.holds)
		}
		all := holds()
		released := make(chan error, 1)
		var once sync.Once
		s.mu.Lock()
		s.renewed = func() { // between etcd's response and the decision
			once.Do(func() {
				go func() { released <- grants[0].Release(context.Background()) }()
				for holds() == all {
					time.Sleep(time.Millisecond)
				}
			})
		}
		s.lost = func(r *transaction) bool {
			if !r.then[0].IsPut() { // the release
				return false
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			for of := range b.holds {
				if s := b.sessions[of.session]; of.name == "other 1" {
					s.renewed -= s.life - s.ttl // so it has to be renewed
				}
			}
			return false
		}
		s.mu.Unlock()
		if grants[1], err = c.Mutex("x").TryAcquire(t.Context()); err == nil {
			assert.NoError(t, <-released)
		}
	}
	if grants[1] == nil {
		return // it was not free at first
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for of, h := range b.holds {
		if len(h.keys) == 0 || h.keys[0].created == 0 {
			t.Errorf("%+v has no key", of)
		}
	}
}
