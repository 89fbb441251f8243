package resp

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A laggard sees no locks, except in linearizable reads.
type laggard struct{ backend.Backend }

func (b laggard) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if q.Stale {
		return b.Backend.Inspect(ctx, backend.Query{Name: "unused name"})
	}
	return b.Backend.Inspect(ctx, q)
}

// A lagging node is slower, but never commits or replies based on stale state.
func TestStaleKeys(t *testing.T) {
	b := laggard{mem.New()}
	defer b.Close()
	_, address := serveBackend(t, b, options{})
	c := dial(t, address)
	for _, step := range []struct{ line, want string }{
		{"SET k v NX PX 60000", "+OK"},
		{"SET k w NX", "null"},
		{"GET k", `"v"`},
		{"EVAL \"if redis.call('exists', KEYS[1]) == 0 then redis.call('set', KEYS[1], ARGV[1]) return 'mine' end " +
			"return 'taken'\" 1 k w", `"taken"`},
		{"EVAL \"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0\" 1 k v", ":1"},
		{"EXISTS k", ":0"},
	} {
		if got := c.ask(step.line); got != step.want {
			t.Errorf("%s: %s, not %s", step.line, got, step.want)
		}
	}
}

// A script cannot make a node read an unlimited number of keys.
func TestTooManyKeys(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	if got := c.ask("EVAL \"for i = 1, 1100 do redis.pcall('exists', i) end return 1\" 0"); !strings.HasPrefix(got,
		"-LOCKD one command can use at most 1024 keys") {
		t.Errorf("got %v; want a text that starts with %q", got, "-LOCKD one command can use at most 1024 keys")
	}
	c.want("EVAL \"for i = 1, 1000 do redis.call('exists', i) end return 1\" 0", ":1")
	if got := c.ask("EVAL \"for i = 1, 17 do redis.call('keys', '*') end return 1\" 0"); !strings.HasPrefix(got,
		"-LOCKD one command can call KEYS or SCAN at most 16 times") {
		t.Errorf("got %v; want a text that starts with %q",
			got, "-LOCKD one command can call KEYS or SCAN at most 16 times")
	}
	for _, begins := range []string{"a", "b"} {
		c.ask("EVAL \"for i = 1, 501 do redis.call('set', ARGV[1] .. i, 'v') end\" 0 " + begins)
	}
	if got := c.ask("KEYS *"); !strings.HasPrefix(got, "-LOCKD more than 1000 keys begin with ''") {
		t.Errorf("got %v; want a text that starts with %q", got, "-LOCKD more than 1000 keys begin with ''")
	}
}

// A remembering node returns the first state that it saw for a lock, except in linearizable reads.
type remembering struct {
	backend.Backend
	old backend.View
}

func (b *remembering) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if q.Stale && q.Name == b.old.Locks[0].Name {
		return b.old, nil
	}
	return b.Backend.Inspect(ctx, q)
}

// When a script acts on a native client holding a lock, that fact is validated like a key's value.
func TestStaleHolder(t *testing.T) {
	machine := mem.New()
	b := &remembering{Backend: machine}
	defer b.Close()
	native, err := lockapi.New(machine.Another(), lockapi.Options{})
	require.NoError(t, err)
	defer native.Close(context.Background())
	grant, err := native.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	b.old, err = b.Backend.Inspect(t.Context(), backend.Query{Name: "x"})
	require.NoError(t, err)
	_, address := serveBackend(t, b, options{})
	c := dial(t, address)
	ask := func() string {
		return c.ask("EVAL \"if redis.call('exists', KEYS[1]) == 1 then redis.call('set', KEYS[2], '1') return 'taken' end " +
			"return 'free'\" 2 x y")
	}
	if got := ask(); got != `"taken"` {
		t.Errorf("got %v; want %v", got, `"taken"`)
	}
	require.NoError(t, grant.Release(t.Context()))
	if got := ask(); got != `"free"` {
		t.Errorf("after it was released: %s", got)
	}
}

// A client that watches an expiring lock does not take it if the holder has extended it, even if
// this node has not seen the extension.
func TestWatchedExpiry(t *testing.T) {
	b := &remembering{Backend: mem.New()}
	defer b.Close()
	remember := func(name string) {
		var err error
		b.old, err = b.Backend.Inspect(t.Context(), backend.Query{Name: name})
		require.NoError(t, err)
	}
	remember("another")
	_, address := serveBackend(t, b, options{})
	holder, other := dial(t, address), dial(t, address)
	holder.ask("SET x v PX 10000")
	remember("x")
	other.ask("WATCH x")
	holder.ask("PEXPIRE x 60000")
	other.ask("MULTI")
	other.ask("SET y taken")
	other.want("EXEC", "null array")
}

// A distant node blocks linearizable reads of one lock.
type distant struct {
	backend.Backend
	asked, over chan struct{}
}

func (b *distant) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if !q.Stale && q.Name == "far" {
		b.asked <- struct{}{}
		<-b.over
	}
	return b.Backend.Inspect(ctx, q)
}

// Scripts that wait for other nodes do not block other scripts.
func TestScriptsThatWait(t *testing.T) {
	b := &distant{Backend: mem.New(), asked: make(chan struct{}, 100), over: make(chan struct{})}
	defer close(b.over)
	t.Cleanup(func() { _ = b.Close() })
	_, address := serveBackend(t, b, options{})
	const get = "EVAL \"return redis.call('get', KEYS[1])\" 1 "
	_, err := dial(t, address).Write([]byte(get + "far\r\n"))
	require.NoError(t, err)
	<-b.asked
	dial(t, address).want(get+"near", "null")
}

// A lagging node still sees a native hold that was released, but has since granted the lock to a
// Redis client. Its replies to that client must not be older than the grant, or the client would
// never release the lock.
func TestRepliesAreNotOlderThanEarlierOnes(t *testing.T) {
	machine := mem.New()
	b := &remembering{Backend: machine}
	defer b.Close()
	native, err := lockapi.New(machine.Another(), lockapi.Options{})
	require.NoError(t, err)
	defer native.Close(context.Background())
	_, address := serveBackend(t, b, options{})
	for _, step := range []struct{ line, want string }{
		{"DEL x", ":1"},
		{"PEXPIRE x 60000", ":1"},
		{"SET x w", "+OK"},
		{"EVAL \"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0\" 1 x v", ":1"},
		{"EVAL \"return redis.call('del', KEYS[1])\" 1 x", ":1"},
		{"GET x", `"v"`},
	} {
		grant, err := native.Mutex("x").Acquire(t.Context())
		require.NoError(t, err)
		b.old, err = b.Backend.Inspect(t.Context(), backend.Query{Name: "x"})
		require.NoError(t, err)
		require.NoError(t, grant.Release(t.Context()))
		c := dial(t, address)
		if got := c.ask("SET x v NX PX 60000"); got != "+OK" {
			t.Fatalf("got %v; want %v", got, "+OK")
		}
		if got := c.ask(step.line); got != step.want {
			t.Errorf("%s: %s, not %s", step.line, got, step.want)
		}
		b.old = backend.View{Locks: []api.LockView{{}}}
		c.ask("DEL x")
	}
}

// An unreachable backend fails reads while it is down, like a node without a leader.
type unreachable struct {
	*mem.Backend
	down atomic.Bool
}

func (b *unreachable) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if b.down.Load() {
		<-ctx.Done()
		return backend.View{}, ctx.Err()
	}
	return b.Backend.Inspect(ctx, q)
}

// A WATCH after a failed one reads the keys that the first could not.
func TestWatchAgain(t *testing.T) {
	b := &unreachable{}
	inBubbleOver(t, func() backend.Backend { b.Backend = mem.New(); return b }, options{},
		func(t *testing.T, connect func() *testClient) {
			c := connect()
			b.down.Store(true)
			if got := c.ask("WATCH k"); !strings.HasPrefix(got, "-TRYAGAIN") {
				t.Fatalf("got %v; want a text that starts with %q", got, "-TRYAGAIN")
			}
			b.down.Store(false)
			for _, step := range []struct{ line, want string }{{"WATCH k l", "+OK"}, {"MULTI", "+OK"}, {"SET k v", "+QUEUED"},
				{"EXEC", "*[+OK]"}} {
				if got := c.ask(step.line); got != step.want {
					t.Errorf("%s: %s, not %s", step.line, got, step.want)
				}
			}
		})
}

// An overtaken backend lets another client go first, once, just before a write.
type overtaken struct {
	backend.Backend
	other atomic.Pointer[func()]
}

func (b *overtaken) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite {
		if other := b.other.Swap(nil); other != nil {
			(*other)()
		}
	}
	return b.Backend.Do(ctx, c)
}

// A writer that finds no readers with KEYS must notice one that arrives before its commit.
//
//fault:listing-is-not-checked
func TestListingIsAConditionOfTheCommit(t *testing.T) {
	const write = `EVAL "if #redis.call('keys', 'read:*') ~= tonumber(ARGV[1]) then return 0 end ` +
		`redis.call('set', KEYS[1], 'w') return 1" 1 write `
	for _, c := range []struct{ before, meanwhile, readers, want string }{
		{"PING", "SET read:a v", "0", ":0"},
		{"SET read:a v", "DEL read:a", "1", ":0"},
		{"SET read:a v", "SET read:b v", "1", ":0"},
		{"SET read:a v", "SET ready v", "1", ":1"},
	} {
		b := &overtaken{Backend: newBackend(t)}
		_, address := serveBackend(t, b, options{})
		writer, reader := dial(t, address), dial(t, address)
		reader.ask(c.before)
		other := func() { reader.ask(c.meanwhile) }
		b.other.Store(&other)
		if got := writer.ask(write + c.readers); got != c.want {
			t.Errorf("after %s, and with %s before the commit: got %s; want %s", c.before, c.meanwhile, got, c.want)
		}
	}
}

// A semaphore can add its key first and count afterwards.
func TestListingHasTheTransactionsOwnChanges(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	c.want("MSET s:a v s:c v", "+OK")
	c.want(`EVAL "redis.call('set', 's:b', 'v') redis.call('del', 's:c') return redis.call('keys', 's:*')" 0`,
		`*["s:a" "s:b"]`)
	c.want("MULTI", "+OK")
	c.want("MSET s:d v t v", "+QUEUED")
	c.want(`EVAL "return #redis.call('keys', 's:*')" 0`, "+QUEUED")
	c.want("EXEC", "*[+OK :3]")
}
