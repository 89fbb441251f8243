package etcd

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// delayDraws delays the requests for revisions until arrive is called. The first one closes sent.
func delayDraws(t *testing.T, s *store) (sent chan struct{}, arrive func()) {
	sent, arrived := make(chan struct{}), make(chan struct{})
	send, arrive := sync.OnceFunc(func() { close(sent) }), sync.OnceFunc(func() { close(arrived) })
	t.Cleanup(arrive)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = func(r *transaction) bool {
		if len(r.then) == 1 && r.then[0].IsPut() && strings.HasPrefix(string(r.then[0].KeyBytes()), drawnKey) {
			send()
			<-arrived
		}
		return false
	}
	return sent, arrive
}

// holdUndrawn makes a lock of b hold x with a provisional token. The request for its revision
// reaches etcd when arrive is called.
func holdUndrawn(t *testing.T, s *store, b *Backend, l storetest.AsyncLock) (p *lockapi.Pending, arrive func()) {
	t.Helper()
	storetest.Hold(t, join(t, b, lockapi.Options{}).Mutex("x"))
	p = storetest.Queue(t, l)
	sent, arrive := delayDraws(t, s)
	b.mu.Lock()
	for grant, a := range b.grants {
		if a.command.Specs[0].Name == "x" {
			b.machine.State.Lose(a.session.id, grant)
		}
	}
	b.expire()
	b.mu.Unlock()
	<-sent
	return p, arrive
}

// A client learns that its session is lost while another client's event waits for a revision.
func TestSessionEndsDuringDraw(t *testing.T) {
	s := newStore()
	b := s.open(t)
	held := storetest.Hold(t, join(t, b, lockapi.Options{TTL: time.Hour}).Mutex("y"))
	var lost *session
	b.mu.Lock()
	for _, only := range b.sessions {
		lost = only
	}
	b.mu.Unlock()
	holdUndrawn(t, s, b, join(t, b, lockapi.Options{}).Mutex("x"))
	_, err := s.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: int64(lost.id)})
	require.NoError(t, err)
	storetest.Hold(t, s.client(t).Mutex("y"))
	storetest.AwaitLost(t, held)
}

// assertFenced has another process acquire x before a draw for the stale holder arrives.
func assertFenced(t *testing.T, s *store, stale *lockapi.Pending, arrive func()) {
	t.Helper()
	next := storetest.Hold(t, s.client(t).Mutex("x"))
	arrive()
	kit.WaitFor(t, "the acquire ends, or queues again in a new session", func() bool {
		select {
		case <-stale.Done():
			return true
		default:
			return slices.ContainsFunc([]string{"a/", "x/"}, func(name string) bool {
				queue, err := s.Get(t.Context(), name, clientv3.WithPrefix())
				return err == nil && queue.Count > 1
			})
		}
	})
	stale.Cancel()
	if g, err := stale.Result(); err == nil {
		t.Errorf("granted with token %v, while the holder has %v", g.TokenOf("x"), next.Token)
	}
}

func (s *store) deleteRange(from, to string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revision++
	for _, kv := range s.find([]byte(from), []byte(to)) {
		s.delete(string(kv.Key))
	}
}

// A hold loses its key before its revision is drawn. Its token must not fence its successor.
func TestDrawAfterKeyIsLost(t *testing.T) {
	s := newStore()
	b := s.open(t)
	stale, arrive := holdUndrawn(t, s, b, join(t, b, lockapi.Options{TTL: time.Hour}).Mutex("x"))
	s.deleteRange(b.queueRange("x"))
	assertFenced(t, s, stale, arrive)
}

// A handoff yields one revision. The key for the second name is lost before that name gets its own.
func TestSecondDrawAfterKeyIsLost(t *testing.T) {
	s := newStore()
	b := s.open(t)
	first := storetest.Hold(t, s.client(t).Mutex("x"))
	c := join(t, b, lockapi.Options{TTL: time.Hour})
	stale := storetest.Queue(t, c.All(lockapi.Exclusive("a"), lockapi.Exclusive("x")))
	sent, arrive := delayDraws(t, s)
	require.NoError(t, first.Release(t.Context()))
	<-sent
	s.deleteRange(b.queueRange("x"))
	assertFenced(t, s, stale, arrive)
}

// A client learns that a grant is lost while another client's event waits for a revision.
func TestGrantIsLostDuringDraw(t *testing.T) {
	s := newStore()
	b := s.open(t)
	held := storetest.Hold(t, join(t, b, lockapi.Options{TTL: time.Hour}).Mutex("y"))
	var key *queueKey
	b.mu.Lock()
	for _, only := range b.keys {
		key = only
	}
	b.mu.Unlock()
	holdUndrawn(t, s, b, join(t, b, lockapi.Options{}).Mutex("x"))
	b.miss(key)
	storetest.AwaitLost(t, held)
}

// join adds a client to a process.
func join(t *testing.T, b *Backend, o lockapi.Options) *lockapi.Client {
	t.Helper()
	c, err := lockapi.New(b, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(t.Context()) })
	return c
}

// An ended hold's token is its key's create revision, which can also stand for another hold's.
func TestTokenIsReplacedOnlyOnce(t *testing.T) {
	const ended, created, drawn = fsm.TokenProvisional, api.Token(5), api.Token(9)
	p := provisionalTokens{revisions: map[api.Token]api.Token{ended: created, created: 0}}
	r := api.Result{Token: ended, Rest: api.Tokens(created.AppendTo(nil))}
	require.False(t, p.replaceIn(&r))
	p.revisions[created] = drawn
	require.True(t, p.replaceIn(&r))
	require.Equal(t, created, r.Token)
	require.Equal(t, []api.Token{drawn}, r.Rest.All())
}
