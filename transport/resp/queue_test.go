package resp

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A refusing backend rejects writes on demand, as if another node had changed the keys.
type refusing struct {
	backend.Backend
	busy atomic.Bool
}

func (b *refusing) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite && b.busy.Load() {
		return api.Result{Status: api.StatusBusy}, nil
	}
	return b.Backend.Do(ctx, c)
}

// incrementing returns a step that increments keys.
func incrementing(keys ...string) step {
	return func(a *attempt) (any, error) {
		for _, key := range keys {
			if reply, err := a.tx.Run("incr", key); err != nil {
				return reply, err
			}
		}
		return int64(len(keys)), nil
	}
}

// enter enqueues a command. The test runs its goroutine.
func (c *conn) enter(keys []string, do step) *entry {
	x := &call{
		conn: c, who: c.who.Load(), args: []string{"eval"}, names: keys,
		arrived: time.Now(), ctx: c.server.commandContext(time.Now()), slot: new(replySlot),
	}
	e := newEntry(x, true, do)
	c.server.queue.add(e, keys)
	return e
}

// Two scripts conflict on undeclared keys, so both reenter the queues. The leader of their first
// round leads another before the command that it handed off to has resumed. Entries that wait for
// that command do not join the new round.
func TestHandedOffMembers(t *testing.T) {
	b := &refusing{}
	b.busy.Store(true)
	inBubbleWith(t, func() backend.Backend { b.Backend = mem.New(); return b }, options{},
		func(t *testing.T, s *server, connect func() *testClient) {
			connect()
			c := onlyConn(s)
			first := c.enter([]string{"a"}, incrementing("a", "u"))
			second := c.enter([]string{"a", "c"}, incrementing("a", "c", "v"))
			third := c.enter([]string{"c"}, incrementing("c"))
			s.lead(first.await())
			if second.await() != nil || !first.again || !second.again {
				t.Fatal("the scripts have not started over")
			}
			b.busy.Store(false)
			first.finished, second.finished = false, false
			s.queue.add(first, first.keys)
			s.queue.add(second, second.keys)
			if members := s.queue.join(first.await()); !slices.Equal(members, []*entry{first}) {
				t.Errorf("%d commands are in a round, though one of them waits for a command that is not", len(members))
			}
			s.lead(first.self[:])
			s.lead(third.await())
			if rest := second.await(); rest != nil {
				s.lead(rest)
			}
			for i, e := range []*entry{first, second, third} {
				if !e.finished || !e.ok {
					t.Errorf("command %d has no outcome", i)
				}
			}
		})
}

// Slow commands of any kind do not delay the commands ahead of them, and leave the key queues.
func TestLongCommandsEndRound(t *testing.T) {
	inBubbleWith(t, func() backend.Backend { return mem.New() }, options{},
		func(t *testing.T, s *server, connect func() *testClient) {
			connect()
			c := onlyConn(s)
			run := 0
			long := func(a *attempt) (any, error) {
				run++
				if err := a.tx.Spend(int(longTime / workTime)); err != nil {
					return nil, err
				}
				return incrementing("k")(a)
			}
			first := c.enter([]string{"k"}, incrementing("k"))
			var rest []*entry
			for range 100 {
				rest = append(rest, c.enter([]string{"k"}, long))
			}
			s.lead(first.await())
			if !first.ok || run > 1 {
				t.Errorf("a command has waited for %d long ones behind it", run)
			}
			for _, e := range rest {
				if members := e.await(); members != nil {
					s.lead(members)
				}
			}
		})
}

// A transaction of slow commands, such as ones on large values, blocks its keys no longer than a
// script can, and its client's total blocking time is limited.
func TestLongCommandsLeaveQueues(t *testing.T) {
	inBubbleWith(t, func() backend.Backend { return mem.New() }, options{},
		func(t *testing.T, s *server, connect func() *testClient) {
			for range 10 {
				c := connect()
				go func() { _, _ = io.Copy(io.Discard, c) }()
			}
			synctest.Wait() // the readers are idle, so the test can dispatch for them
			var run atomic.Int64
			s.mu.Lock()
			var all []*conn
			for c := range s.conns {
				all = append(all, c)
			}
			s.mu.Unlock()
			for _, c := range all {
				for range groupMax {
					c.transaction = transaction{begun: true, keys: []string{"k"}}
					for range 100 {
						c.transaction.steps = append(c.transaction.steps, func(a *attempt) (any, error) {
							if a.queued {
								run.Add(1)
							}
							if err := a.tx.Spend(int(longTime / 4 / workTime)); err != nil {
								return nil, err
							}
							return a.tx.Run("exists", "k")
						})
					}
					c.dispatch([]string{"exec"}, time.Now())
				}
			}
			connect().want("SET k v NX", "+OK")
			if n := run.Load(); n > 1000 { // 10 s
				t.Errorf("a client has waited for %d long commands of another one", n)
			}
		})
}

// A command that reads many keys makes only one round trip to the leader, because other commands
// wait for those keys.
func TestManyKeysAskLeaderOnce(t *testing.T) {
	b := new(counting)
	inBubbleOver(t, func() backend.Backend { b.Backend = mem.New(); return b }, options{},
		func(t *testing.T, connect func() *testClient) {
			c := connect()
			c.ask("MSET a 1 b 2 c 3")
			for _, line := range []string{"MGET a b c", "EXISTS a b c", `EVAL "return redis.call('mget', 'a', 'b', 'c')" 0`} {
				b.latest.Store(0)
				if got := c.ask(line); got != `*["1" "2" "3"]` && got != ":3" {
					t.Errorf("%s: got %s; want all three keys", line, got)
				}
				if n := b.latest.Load(); n > 1 {
					t.Errorf("%s asks the leader %d times", line, n)
				}
			}
		})
}

// A counting backend counts linearizable reads.
type counting struct {
	backend.Backend
	latest atomic.Int64
}

func (b *counting) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if !q.Stale {
		b.latest.Add(1)
	}
	return b.Backend.Inspect(ctx, q)
}

// A limiting backend rejects some writes for exceeding a quota, and others as expired.
type limiting struct{ gated }

func (b *limiting) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite {
		if i := slices.IndexFunc(c.Writes, func(w api.Write) bool {
			return strings.HasPrefix(w.Name, "own") && w.Kind == api.WritePut
		}); i >= 0 {
			b.written.Add(1)
			refusal := api.OverLimit(api.LimitGrants, 1)
			refusal.Blame(i)
			return refusal, nil
		}
	}
	return b.gated.Do(ctx, c)
}

// Acquires above a quota fail together, so that a renewal behind them does not wait for each.
func TestRefusedCreationsShareCommit(t *testing.T) {
	b := new(limiting)
	inBubbleOver(t, func() backend.Backend {
		b.Backend, b.gate = mem.New(), make(chan struct{})
		return b
	}, options{},
		func(t *testing.T, connect func() *testClient) {
			c := connect()
			c.send("SET held me\r\n" + strings.Join(numbered(100, "SET own%d me NX"), "\r\n") + "\r\nPEXPIRE held 9000\r\n")
			synctest.Wait()
			close(b.gate)
			c.wantReplies("+OK")
			for range 100 {
				require.Contains(t, c.readReply(), "-LOCKD refused")
			}
			c.wantReplies(":1")
			require.Less(t, b.written.Load(), int64(10))
		})
}

// A command that exceeds a quota does not force the rest of its round to commit one by one.
func TestRefusedCommandLeavesRound(t *testing.T) {
	b := new(limiting)
	lines := slices.Repeat([]string{"INCR k"}, 40)
	lines[20] = `EVAL "redis.call('incr', KEYS[1]) return redis.call('set', 'own', 'v')" 1 k`
	replies := crowdOver(t, b, &b.gated, lines...)
	for i, reply := range replies {
		if (reply[0] == '-') != (i == 20) {
			t.Errorf("%s: got %s; want only command 20 to fail", lines[i], reply)
		}
	}
	if last := replies[len(replies)-1]; last != ":39" {
		t.Errorf("the last reply is %s", last)
	}
	if n := b.written.Load(); n > 5 {
		t.Errorf("%d commands of the state machine", n)
	}
}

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
