package resp

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A contended backend rejects the first write to the key "own" as a conflict, and holds later
// writes until it is released.
type contended struct {
	stalling
	writes, reserved atomic.Int64
	before           atomic.Pointer[func()] // if set, called before the next key listing
}

func (b *contended) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op != api.OpWrite {
		return b.Backend.Do(ctx, c)
	}
	n := b.writes.Add(1)
	if c.Reserve {
		b.reserved.Add(1)
	}
	switch own := slices.ContainsFunc(c.Writes, func(w api.Write) bool { return w.Name == "own" }); {
	case !own:
		return b.Backend.Do(ctx, c)
	case n == 1:
		return api.Result{Status: api.StatusBusy}, nil
	}
	return b.stalling.Do(ctx, c)
}

// Inspect adds no entry to the log, as in a cluster: only writes change the index.
func (b *contended) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if before := b.before.Swap(nil); before != nil && q.Name == "" {
		(*before)()
	} else {
		b.before.Store(before)
	}
	v, err := b.Backend.Inspect(ctx, q)
	v.Index = api.Index(1 + b.writes.Load())
	return v, err
}

// A client with read-only access to a key cannot delay its writers, whatever else its command does.
func TestReaderDelaysNoWriter(t *testing.T) {
	identity := func(name, rules string) string {
		return "{name: " + name + ", auth-tokens: [" + access.HashAuthToken(name) + "], rules: [" + rules + "]}"
	}
	authorizer := accesstest.Open(t,
		"identities: ["+identity("reader", "{prefix: k, rights: [read]}, {prefix: own, rights: [acquire]}")+", "+
			identity("writer", "{prefix: k, rights: [acquire]}")+"]\n")
	for name, line := range map[string]string{
		"keys":            `EVAL "redis.call('get', 'k') return redis.call('set', 'own', 'v')" 2 k own`,
		"undeclared keys": `EVAL "redis.call('get', 'k') return redis.call('set', 'own', 'v')" 0`,
	} {
		t.Run(name, func(t *testing.T) {
			b := &contended{stalling: *newStalling()}
			b.Backend = mem.New()
			t.Cleanup(func() { _ = b.Close() })
			_, address := serveWith(t, b, service.Options{Authorizer: authorizer}, options{})
			reader, writer := dial(t, address), dial(t, address)
			reader.ask("AUTH reader")
			writer.ask("AUTH writer")
			if got := reader.ask("MGET k own"); got != "*[null null]" || b.writes.Load() > 0 {
				t.Errorf("MGET: %s, after %d commands of the state machine", got, b.writes.Load())
			}
			reader.send(line + "\r\n")
			<-b.arrived
			_ = writer.SetReadDeadline(time.Now().Add(time.Minute)) // only if the test fails
			writer.want("SET k v NX", "+OK")
			if b.reserved.Load() > 0 {
				t.Error("the key is reserved for the node of a client that may only read it")
			}
			close(b.release)
			reader.wantReplies("+OK")
		})
	}
}

// A script's reads form a consistent snapshot, even under concurrent writes.
func TestReadsAreConsistent(t *testing.T) {
	for _, read := range []string{"redis.call('get', 'a')", "redis.call('mget', 'a', 'b')[1]"} {
		b := &contended{stalling: *newStalling()}
		b.Backend = mem.New()
		t.Cleanup(func() { _ = b.Close() })
		_, address := serveBackend(t, b, options{})
		reader, writer := dial(t, address), dial(t, address)
		writer.ask("SET a old")
		change := func() {
			writer.ask("SET a new")
			writer.ask("SET c v")
		}
		b.before.Store(&change)
		got := reader.ask(`EVAL "local a = ` + read + ` return {a, #redis.call('keys', 'c*')}" 0`)
		if got != `*["new" :1]` && got != `*["old" :0]` {
			t.Errorf("%s: got %s; want the old or the new state, not a mixture", read, got)
		}
	}
}
