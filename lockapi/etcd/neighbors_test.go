package etcd

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// Another client deletes one key of a session. The session's other locks go to no other client, of
// this or another process, before the time that their holders were promised. Then they are freed.
//
//fault:etcd-frees-lost-hold
func TestLocksOutlastALoss(t *testing.T) {
	for name, take := range map[string]func(*testing.T, *store, *lockapi.Client) *lockapi.Grant{
		"another name of the grant": func(t *testing.T, _ *store, c *lockapi.Client) *lockapi.Grant {
			return storetest.Hold(t, c.All(lockapi.Exclusive("x"), lockapi.Exclusive("deleted")))
		},
		"a waiter": func(t *testing.T, s *store, c *lockapi.Client) *lockapi.Grant {
			storetest.Hold(t, s.client(t).Mutex("deleted"))
			storetest.Queue(t, c.Mutex("deleted"))
			return storetest.Hold(t, c.Mutex("x"))
		},
	} {
		for _, process := range []string{"this process", "another process"} {
			t.Run(name+"/"+process, func(t *testing.T) {
				t.Parallel()
				s := newStore()
				b := s.open(t)
				held := take(t, s, join(t, b, lockapi.Options{TTL: 2 * time.Second}))
				if process == "another process" {
					b = s.open(t)
				}
				waiting := storetest.Queue(t, join(t, b, lockapi.Options{}).Mutex("x"))
				s.deleteRange(b.queueRange("deleted"))
				promised := storetest.LastPromise(t, held)
				storetest.Granted(t, waiting)
				require.Greater(t, time.Now(), promised, "the next holder started before ValidUntil")
			})
		}
	}
}

// A lost session's keys might be gone, so no command may renew it or be granted a lock.
//
//fault:etcd-renews-lost-session
func TestLostSessionIsNotRenewed(t *testing.T) {
	b := newStore().open(t)
	own := openSession(t, b)
	b.check(own, errGone)
	r, err := b.Do(t.Context(), api.Command{Op: api.OpRenew, Session: own.id, Seq: 1})
	if err != nil || r.Status != api.StatusSessionGone {
		t.Errorf("got %+v, %v; want StatusSessionGone", r, err)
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
