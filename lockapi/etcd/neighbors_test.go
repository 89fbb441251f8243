package etcd

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A session is lost, but its lease is not. Its client is notified first, and then its locks are
// freed without waiting for the lease to expire.
func TestLeaseOfALostSession(t *testing.T) {
	s := newStore()
	b := s.open(t)
	own := openSession(t, b)
	events, err := b.Attach(t.Context(),
		backend.Attachment{Session: own.id, Renewal: 1, Secret: api.Secret{1}})
	require.NoError(t, err)
	b.mu.Lock()
	b.lose(own)
	b.mu.Unlock()
	time.Sleep(50 * time.Millisecond) // a premature revocation would take microseconds
	s.mu.Lock()
	_, kept := s.leases[int64(own.id)]
	s.mu.Unlock()
	require.True(t, kept, "the lease must outlast the delivery of the event")
	<-events
	late := time.After(45 * time.Second)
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
