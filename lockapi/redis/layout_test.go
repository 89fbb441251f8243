//go:build external

package redis

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

const (
	laterID  = "lockd:LATER:1:a: b:"
	queueOfX = queueKey + ":x"
	appended = " 5 more=fields"
)

// A sharedStore is a server in which the test writes for a later release.
type sharedStore struct {
	*server
	t *testing.T
}

func newSharedStore(t *testing.T) sharedStore {
	return sharedStore{newServer(redistest.Start(t, false).Client, "", "", false), t}
}

// reset replaces all keys with those that the commands write.
func (s sharedStore) reset(commands ...[]any) {
	s.t.Helper()
	require.NoError(s.t, s.client.FlushAll(s.t.Context()).Err())
	for _, c := range commands {
		s.do(c...)
	}
}

func (s sharedStore) do(command ...any) any {
	s.t.Helper()
	reply, err := s.client.Do(s.t.Context(), command...).Result()
	require.NoError(s.t, err, "%v", command)
	return reply
}

// content returns a key's value, whatever its type.
func (s sharedStore) content(key string) string {
	ctx := s.t.Context()
	return fmt.Sprint(s.client.Get(ctx, key).Val(), s.client.HGetAll(ctx, key).Val(), s.client.LLen(ctx, key).Val())
}

// ask requests a lock for an hour, and enqueues who if it is busy.
func (s sharedStore) ask(id string, w api.LockSpec, who string) acquireReply {
	s.t.Helper()
	reply, err := s.acquire(s.t.Context(), id, []api.LockSpec{w}, time.Hour, 0, asker{who: who}, "")
	require.NoError(s.t, err)
	return reply
}

// renews reports whether ownID still holds x with the token 7, and renews it for an hour.
func (s sharedStore) renews() bool {
	s.t.Helper()
	lost, err := s.renew(s.t.Context(), []*localHold{{want: backend.Exclusive("x"), id: ownID, token: 7}}, time.Hour)
	require.NoError(s.t, err)
	return len(lost) == 0
}

// end releases ownID's hold of x and its position.
func (s sharedStore) end(minHold time.Duration) {
	s.t.Helper()
	require.NoError(s.t, s.release([]*localHold{{want: backend.Exclusive("x"), id: ownID, left: minHold}}))
}

func (s sharedStore) holders() []holder {
	s.t.Helper()
	all, err := s.readHolders(s.t.Context(), []string{"x"})
	require.NoError(s.t, err)
	return all["x"]
}

// keepsTTL checks that do changes no key's TTL, whether that is short, long or missing.
func (s sharedStore) keepsTTL(key string, setup []any, do func()) {
	s.t.Helper()
	for _, ttl := range []time.Duration{30 * time.Second, 24 * time.Hour, 0} {
		s.reset(setup)
		if ttl > 0 {
			s.do("pexpire", key, ttl.Milliseconds())
		}
		before := s.do("pexpiretime", key)
		do()
		assert.Equal(s.t, before, s.do("pexpiretime", key), "%q, with the TTL %v", setup, ttl)
	}
}

func permitsOfX(n api.Permits) api.LockSpec {
	return api.LockSpec{Name: "x", Kind: api.KindSemaphore, Mode: api.Counted, Permits: n, Limit: 3}
}

func specsOfX() []api.LockSpec {
	return []api.LockSpec{backend.Exclusive("x"), backend.Shared("x"), permitsOfX(1)}
}

// A hold that does not parse blocks every request for its name, and no script changes its key.
func TestLayoutUnparsableHold(t *testing.T) {
	s := newSharedStore(t)
	for _, setup := range [][]any{
		{"set", "x", "lockd:2:unknown"},
		{"set", "x", ownID + "7x"},
		{"lpush", "x", "a"},
		{"hset", "x", limitField, 0, laterID, "unknown"},
		{"hset", "x", limitField, 0, laterID, "1 1 7x"},
		{"hset", "x", limitField, 3, laterID, "1 1"},
		{"hset", "x", limitField, 0, ownID, "x 1 7"},
		{"hset", "x", limitField, "unknown"},
		{"hset", "x", limitField, "-1", laterID, "1 1 7"},
	} {
		s.keepsTTL("x", setup, func() {
			before := s.content("x")
			for _, w := range specsOfX() {
				assert.Equal(t, api.StatusBusy, s.ask(ownID, w, someOthers).refusal.Status, "%q, %v", setup, w)
			}
			assert.False(t, s.renews(), "%q", setup)
			s.end(0)
			s.end(time.Hour)
			assert.Equal(t, before, s.content("x"))
			assert.Len(t, s.holders(), 1, "%q", setup)
			assert.NotEmpty(t, s.ask(ownID, backend.Exclusive("y"), "").tokens)
		})
	}
}

// A reader keeps and releases its hold next to a field that does not parse, which outlasts it.
func TestLayoutUnparsableNeighbor(t *testing.T) {
	s := newSharedStore(t)
	for _, rest := range [][]any{{limitField, 0, laterID, "unknown"}, {limitField, "unknown"}, {"unknown", 1}} {
		s.reset(append([]any{"hset", "x"}, rest...))
		before := s.content("x")
		s.do("hset", "x", ownID, future+" 1 7")
		assert.True(t, s.renews())
		s.end(0)
		assert.Equal(t, before, s.content("x"))
		assert.EqualValues(t, -1, s.do("pttl", "x"), "a TTL would cut it short")
	}
}

// Nothing overtakes a queue entry that does not parse, and waiters do not keep its key alive.
func TestLayoutUnparsableWaiter(t *testing.T) {
	s := newSharedStore(t)
	for _, setup := range [][]any{
		{"hset", queueOfX, laterID, "unknown"},
		{"hset", queueOfX, laterID, "1 1 60000x"},
		{"hset", queueOfX, laterID, "1 " + future + " 0"},
		{"hset", queueOfX, "unknown", "1 " + future + " 60000"},
		{"hset", queueOfX, someOthers, "unknown"},
		{"hset", queueOfX, ownID, "unknown"},
		{"set", queueOfX, "unknown"},
	} {
		s.keepsTTL(queueOfX, setup, func() {
			before := s.content(queueOfX)
			for _, w := range specsOfX() {
				assert.Equal(t, api.StatusBusy, s.ask(ownID, w, "").refusal.Status, "%q, %v", setup, w)
			}
			assert.Equal(t, api.StatusBusy, s.ask(ownID, backend.Exclusive("x"), ownID).refusal.Status, "%q", setup)
			s.do("set", "x", ownID+"7")
			s.end(0)
			assert.Empty(t, s.holders(), "%q", setup)
			assert.Equal(t, before, s.content(queueOfX))
			assert.NotEmpty(t, s.ask(ownID, backend.Exclusive("y"), "").tokens)
		})
	}
}

// Behind a holder, a waiter does not read the queue's other entries, so it must not shorten them.
func TestLayoutQueueIsNotShortened(t *testing.T) {
	s := newSharedStore(t)
	s.reset([]any{"set", "x", "theirs"}, []any{"hset", queueOfX, laterID, "unknown"})
	s.ask(ownID, backend.Exclusive("x"), ownID)
	assert.EqualValues(t, -1, s.do("pexpiretime", queueOfX))
	s.do("pexpireat", queueOfX, future)
	s.ask(ownID, backend.Exclusive("x"), ownID)
	assert.Equal(t, future, fmt.Sprint(s.do("pexpiretime", queueOfX)))
}

// Without a readable counter no token is safe, but holders can still renew and release.
func TestLayoutUnparsableCounter(t *testing.T) {
	s := newSharedStore(t)
	for _, value := range []string{"unknown", "1e3", "-5"} {
		s.reset([]any{"set", counterKey, value}, []any{"set", "x", ownID + "7"})
		_, err := s.acquire(t.Context(), ownID, []api.LockSpec{backend.Exclusive("y")}, time.Hour, 0, asker{}, "")
		assert.ErrorContains(t, err, "cannot parse the token counter")
		assert.True(t, s.renews())
		s.end(0)
		assert.Empty(t, s.holders())
		assert.Equal(t, value, s.do("get", counterKey))
	}
}

func TestLayoutUnparsableClaim(t *testing.T) {
	s := newSharedStore(t)
	const claim = counterKey + ":7:x"
	for _, setup := range [][]any{{"set", claim, "unknown"}, {"hset", claim, "a", "b"}} {
		s.keepsTTL(claim, setup, func() {
			reply, err := s.acquire(t.Context(), ownID, []api.LockSpec{backend.Shared("x")}, time.Hour, 7, asker{}, "")
			assert.NoError(t, err)
			assert.Equal(t, api.StatusBusy, reply.refusal.Status)
		})
	}
}

// Another process's hold means the same with appended fields: its permits count, and it expires.
func TestLayoutAppendedToAnothersHold(t *testing.T) {
	s := newSharedStore(t)
	s.reset([]any{"hset", "x", limitField, "3" + appended, laterID, future + " 2 7" + appended})
	assert.Equal(t, api.StatusBusy, s.ask(ownID, permitsOfX(2), "").refusal.Status)
	assert.NotEmpty(t, s.ask(ownID, permitsOfX(1), "").tokens)
	s.end(0)
	assert.Equal(t, "3"+appended, s.do("hget", "x", limitField))
	assert.Equal(t, future+" 2 7"+appended, s.do("hget", "x", laterID))
	require.Len(t, s.holders(), 1)
	assert.Equal(t, permitsOfX(2), s.holders()[0].want)

	s.reset([]any{"hset", "x", limitField, "0" + appended, laterID, future + " 1 7" + appended})
	assert.Equal(t, api.StatusBusy, s.ask(ownID, backend.Exclusive("x"), "").refusal.Status)
	assert.Equal(t, backend.Shared("x"), s.holders()[0].want)
	s.do("hset", "x", laterID, "1 1 7"+appended)
	assert.NotEmpty(t, s.ask(ownID, backend.Exclusive("x"), "").tokens)

	s.reset([]any{"set", "x", laterID + "7" + appended})
	assert.Equal(t, []holder{{id: laterID, want: backend.Exclusive("x"), token: 7}}, s.holders())
}

// A later release can append to this process's hold, as when it hands off the lock.
func TestLayoutAppendedToOwnHold(t *testing.T) {
	s := newSharedStore(t)
	for w, setup := range map[api.LockSpec][]any{
		backend.Exclusive("x"): {"set", "x", ownID + "7" + appended},
		backend.Shared("x"):    {"hset", "x", limitField, 0, ownID, future + " 1 7" + appended},
	} {
		s.reset(setup)
		assert.True(t, s.renews(), "%q", setup)
		assert.Equal(t, []api.Token{7}, s.ask(ownID, w, "").tokens)
		assert.Contains(t, s.content("x"), "7"+appended)
		s.end(0)
		assert.EqualValues(t, 0, s.do("exists", "x"))
	}
}

// A key can lose its TTL when it is copied to another server. A crash must still free the lock.
func TestLayoutOwnHoldRegainsItsTTL(t *testing.T) {
	s := newSharedStore(t)
	s.reset([]any{"set", "x", laterID + "7"})
	s.do("eval", renewScript, 1, "x", 60_000, laterID, "7")
	assert.Positive(t, s.do("pttl", "x"))
}

func TestLayoutAppendedToWaiter(t *testing.T) {
	s := newSharedStore(t)
	s.reset([]any{"set", "x", "theirs"}, []any{"hset", queueOfX, someOthers, "1 " + future + " 60000" + appended})
	s.ask(ownID, backend.Shared("x"), someOthers)
	assert.Equal(t, "1 "+future+" 3600000"+appended, s.do("hget", queueOfX, someOthers))

	s.reset([]any{"set", "x", ownID + "7"}, []any{"hset", queueOfX, laterID, "1 " + future + " 60000" + appended})
	messages := s.client.Subscribe(t.Context(), channelPrefix+"lockd:LATER")
	defer messages.Close()
	_, err := messages.Receive(t.Context())
	require.NoError(t, err)
	s.end(0)
	require.Len(t, s.holders(), 1)
	assert.Equal(t, laterID, s.holders()[0].id)
}

func TestLayoutAppendedToCounter(t *testing.T) {
	s := newSharedStore(t)
	for _, w := range specsOfX() {
		s.reset([]any{"set", counterKey, "9000000000000000" + appended})
		assert.Equal(t, []api.Token{9000000000000001}, s.ask(ownID, w, "").tokens)
		assert.Equal(t, api.Token(9000000000000001), s.ask(laterID, backend.Exclusive("x"), "").last)
		s.end(time.Hour)
		assert.Equal(t, "9000000000000002"+appended, s.do("get", counterKey))
	}
}

// A handoff counts despite appended fields. Any other message only makes the waiters ask Redis.
func TestLayoutMessages(t *testing.T) {
	b := backendOf(masters{newHooked(t, func(redis.Cmder) any { return nil })})
	defer b.Close()
	id := b.own() + ":1:a: b:"
	for message, token := range map[string]api.Token{
		"x\x00" + id + "7" + appended: 7, "x\x00" + id + "7x": 0, "x\x007": 0, "x\x00" + laterID + "7": 0, "unknown": 0,
	} {
		a := &acquire{position: position{id: id}, wake: make(chan struct{}, 1)}
		b.mu.Lock()
		b.positions[id] = a
		b.mu.Unlock()
		b.onMessage(b.own(), message)
		assert.Equal(t, token, a.position.handed, "%q", message)
		assert.Len(t, a.wake, 1, "%q", message)
	}
}
