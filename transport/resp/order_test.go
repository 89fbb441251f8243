package resp

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/test/kit"
)

// A holder pipelines its write and its release, or its acquire and its read. The second command
// does not take effect while the first waits for another client's commit of its key.
func TestCommandsTakeEffectInOrder(t *testing.T) {
	for _, c := range []struct{ first, second, want string }{
		{"SET slow 1", "DEL lock", "+OK :1"},
		{"INCR slow", unlockScript + "lock me", ":2 :1"},
		{`EVAL "return redis.call('incr', KEYS[1])" 1 slow`, "RPUSH tokens me", ":2 :1"},
		{"SET slow 2 XX", "GET data", `+OK "new"`},
		{"SET slow 2 XX", "SET data mine NX", "+OK null"},
	} {
		t.Run(c.first+", "+c.second, func(t *testing.T) {
			onTwoNodes(t, func(slow *gated, here, there func() *testClient) {
				other, holder := there(), here()
				other.want("SET lock me", "+OK")
				here().send("INCR slow\r\n")
				synctest.Wait()
				slow.bypass.Store(true)
				holder.send(c.first + "\r\n" + c.second + "\r\n")
				time.Sleep(100 * time.Millisecond)
				other.want("MGET lock data", `*["me" null]`)
				other.want("EXISTS tokens", ":0")
				other.want("SET data new", "+OK")
				close(slow.gate)
				holder.wantReplies(strings.Fields(c.want)...)
			})
		})
	}
}

// A release does not wait for the client to read earlier replies.
func TestCommandBehindUnreadReply(t *testing.T) {
	inBubble(t, options{}, func(_ *testing.T, connect func() *testClient) {
		c, other := connect(), connect()
		other.want("SET lock me", "+OK")
		for _, line := range []string{"GET data", "DEL lock"} {
			c.send(line + "\r\n")
			synctest.Wait()
		}
		other.want("EXISTS lock", ":0")
		c.wantReplies("null", ":1")
	})
}

// onTwoNodes runs a test with two servers over one state. The first one's writes are gated.
func onTwoNodes(t *testing.T, test func(b *gated, here, there func() *testClient)) {
	synctest.Test(t, func(t *testing.T) {
		state := mem.New()
		defer state.Close()
		b := &gated{Backend: state.Another(), gate: make(chan struct{})}
		_, here, stopHere := serveInBubble(t, b, options{Replay: replayOf(state)})
		defer stopHere()
		_, there, stopThere := serveInBubble(t, state, options{})
		defer stopThere()
		test(b, here, there)
	})
}

// A write with an unknown outcome might still take effect, so the release behind it must not.
//
//fault:release-follows-unknown-write
func TestNothingFollowsUnknownOutcome(t *testing.T) {
	b := new(forgetful)
	inBubbleOver(t, func() backend.Backend { b.Backend = mem.New(); return b }, options{},
		func(_ *testing.T, connect func() *testClient) {
			c := connect()
			c.want("SET lock me", "+OK")
			c.send("MULTI\r\nSET unknown 1\r\nPING\r\nPUBLISH written x\r\nEXEC\r\nDEL lock\r\n")
			c.wantReplies("+OK", "+QUEUED", "+QUEUED", "+QUEUED", "closed")
			synctest.Wait()
			connect().want("EXISTS lock", ":1")
		})
}

// A forgetful backend does not know what became of a write to the key "unknown".
type forgetful struct{ backend.Backend }

func (b *forgetful) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite && c.Writes[0].Name == "unknown" {
		time.Sleep(time.Millisecond) // the node reads the rest of the pipeline
		return api.Result{}, errors.Join(backend.ErrUnknown, caller.ErrGone)
	}
	return b.Backend.Do(ctx, c)
}

// A command with undeclared keys is ordered after all earlier commands of its connection.
func TestUndeclaredKeysInOrder(t *testing.T) {
	const acquire = `EVAL "return redis.call('set', ARGV[1], 'me', 'nx')" 0 lock`
	const release = `EVAL "return redis.call('del', ARGV[1])" 0 lock`
	for _, c := range []struct {
		lines  string
		begins []string // before the first write ends
		want   string
	}{
		{join(acquire, release, "EXISTS lock"), []string{"lock"}, "+OK :1 :0"},
		{join("SET lock me", release, "SET lock me NX"), []string{"lock"}, "+OK :1 +OK"},
		{join("SET lock me", "KEYS l*"), []string{"lock"}, `+OK *["lock"]`},
		{join("SET lock me", "PUBLISH released lock", "SET other me"), []string{"lock"}, "+OK :1 +OK"},
		{join("SET lock me", "WATCH lock", "MULTI", "SET other me", "EXEC"), []string{"lock"}, "+OK +OK +OK +QUEUED *[+OK]"},
		{join("WATCH lock", "SET lock me", "MULTI", "SET other me", "EXEC"),
			[]string{"lock"}, "+OK +OK +OK +QUEUED null array"},
		{join("SET lock me", "MULTI", "SET other me", "PUBLISH released lock", "EXEC"), []string{"lock"},
			"+OK +OK +QUEUED +QUEUED *[+OK :1]"},
	} {
		t.Run(c.lines, func(t *testing.T) {
			var b *stalling
			inBubbleOver(t, func() backend.Backend { b = newStalling(); return b }, options{},
				func(t *testing.T, connect func() *testClient) {
					client := connect()
					go func() { _, _ = client.Write([]byte(strings.ReplaceAll(c.lines, "\n", "\r\n") + "\r\n")) }()
					synctest.Wait()
					var begun []string
					for len(b.arrived) > 0 {
						begun = append(begun, <-b.arrived)
					}
					slices.Sort(begun)
					if !slices.Equal(begun, c.begins) {
						t.Errorf("%q have begun", begun)
					}
					close(b.release)
					var got []string
					for range strings.Count(c.lines, "\n") + 1 {
						got = append(got, client.readReply())
					}
					if got := strings.Join(got, " "); got != c.want {
						t.Errorf("%s\nnot %s", got, c.want)
					}
				})
		})
	}
}

// A renewal or release behind a slow command takes effect. If the client has disconnected, however,
// it might have reacquired the lock through another node, and the release must not free it.
func TestBehindSlowCommand(t *testing.T) {
	for _, gone := range []bool{false, true} {
		t.Run(fmt.Sprint("gone=", gone), func(t *testing.T) {
			var b *withholding
			inBubbleOver(t, func() backend.Backend { b = newWithholding(); return b }, options{},
				func(t *testing.T, connect func() *testClient) {
					c, other := connect(), connect()
					other.ask("SET extended me PX 9000")
					other.ask("SET released me")
					b.write.Store(true)
					c.send("PUBLISH slow x\r\nPEXPIRE extended 60000\r\nDEL released\r\n")
					synctest.Wait()
					if gone {
						_ = c.Close()
					}
					time.Sleep(8 * time.Second)
					close(b.gate)
					synctest.Wait()
					if gone {
						if got := other.ask("PTTL extended") + other.ask("EXISTS released"); got != ":1000:1" {
							t.Errorf("commands of a client that has disconnected have an effect: %s", got)
						}
						return
					}
					c.wantReplies(":1", ":1", ":1")
				})
		})
	}
}

// A paused backend simulates a node that was paused, so the age of its input is unknown.
type paused struct {
	*withholding
	stopped atomic.Bool
}

func (b *paused) Expiry() api.Instant {
	if b.stopped.Load() {
		return tooLate
	}
	return b.withholding.Expiry()
}

// A release found in the socket after a pause can be of any age. It has no effect, even if it waits
// for an earlier command until the node has recovered.
func TestBehindSlowCommandAfterPause(t *testing.T) {
	var b *paused
	open := func() backend.Backend { b = &paused{withholding: newWithholding()}; return b }
	inBubbleOver(t, open, options{}, func(t *testing.T, connect func() *testClient) {
		c, other := connect(), connect()
		other.ask("SET lock me") // again, after the client has given up on the release
		b.stopped.Store(true)
		b.read.Store(true)
		c.send("GET lock\r\nDELIFEQ lock me\r\n")
		time.Sleep(2 * time.Second)
		b.stopped.Store(false)
		close(b.gate)
		c.readReply()
		if got := c.readReply(); !strings.HasPrefix(got, "-TRYAGAIN") {
			t.Errorf("the release: %s", got)
		}
		other.want("EXISTS lock", ":1")
	})
}

// A localReads backend serves stale reads even if the context is done, as a cluster does.
type localReads struct{ *withholding }

func (b localReads) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if q.Stale {
		ctx = context.WithoutCancel(ctx)
	}
	return b.withholding.Inspect(ctx, q)
}

// A write that has waited too long for an earlier command gets an error, and the connection stays
// open.
func TestTooLongBehindSlowCommand(t *testing.T) {
	var b localReads
	open := func() backend.Backend { b = localReads{newWithholding()}; return b }
	inBubbleOver(t, open, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		c.ask("SET lock me")
		b.write.Store(true)
		c.send("PUBLISH slow x\r\nDEL lock\r\n")
		time.Sleep(commandMax + time.Second)
		close(b.gate)
		c.readReply()
		if got := c.readReply(); !strings.HasPrefix(got, "-TRYAGAIN") {
			t.Errorf("the release: %s", got)
		}
		c.want("EXISTS lock", ":1")
	})
}

// Commands behind a blocking one run after it, as in Redis. Writes that have expired by then do not
// run, and nothing runs if the client disconnects first.
func TestBehindWait(t *testing.T) {
	kit.Large(t)
	for _, gone := range []bool{false, true} {
		t.Run(fmt.Sprint("gone=", gone), func(t *testing.T) {
			inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
				c, other := connect(), connect()
				const script = `EVAL "return redis.call('get', KEYS[1])" 1 item`
				lines := []string{"BLPOP a 0", "BLPOP b 0", "SET lock me NX", "GET item", "PUBLISH c x", "GET item", script,
					"WATCH item"}
				c.send(strings.Join(lines, "\r\n") + "\r\n")
				other.ask("RPUSH b job")
				other.ask("SET item x")
				time.Sleep(time.Hour)
				if gone {
					_ = c.Close()
					synctest.Wait()
				}
				if got := other.ask("EXISTS lock") + other.ask("LLEN b"); got != ":0:1" {
					t.Errorf("while the first command waits: %s", got)
				}
				other.ask("RPUSH a job")
				synctest.Wait()
				if gone {
					if got := other.ask("EXISTS lock") + other.ask("LLEN a") + other.ask("LLEN b"); got != ":0:1:1" {
						t.Errorf("the client has disconnected: %s", got)
					}
					return
				}
				for _, want := range []string{`*["a" "job"]`, `*["b" "job"]`, "-TRYAGAIN", `"x"`, "-TRYAGAIN", `"x"`,
					`"x"`, "+OK"} {
					if got := c.readReply(); !strings.HasPrefix(got, want) {
						t.Errorf("%s, not %s", got, want)
					}
				}
			})
		})
	}
}

// A blocked client that sends QUIT and disconnects pops no item.
func TestQuitWhileWaiting(t *testing.T) {
	inBubbleWith(t, func() backend.Backend { return mem.New() }, options{},
		func(t *testing.T, s *server, connect func() *testClient) {
			c, other := connect(), connect()
			c.send("BLPOP queue 0\r\nQUIT\r\n")
			synctest.Wait()
			_ = c.Close()
			synctest.Wait()
			other.ask("RPUSH queue job")
			time.Sleep(time.Second)
			other.want("LLEN queue", ":1")
		})
}

// A node cannot notice a disconnect while it is not reading, or until it has read the backlog.
func TestReadWindow(t *testing.T) {
	start := time.Now()
	var a readWindow
	a.until.Store(start.Add(backlogMin).UnixMilli()) // as read does around each command
	if !a.has(start) || a.has(start.Add(backlogMin)) {
		t.Error("while a command is accepted")
	}
	a.from.Store(start.Add(backlogTime).UnixMilli())
	a.until.Store(math.MaxInt64)
	if a.has(start) || !a.has(start.Add(backlogTime)) {
		t.Error("while it reads what came before")
	}
}

// A command expires at most 10 s after its arrival, however often it has waited (S28).
func TestResumedCommandExpires(t *testing.T) {
	at := func(ms api.Duration) api.Instant { return api.Instant(1).Add(ms * api.Millisecond) }
	for resumed, want := range map[api.Duration]api.Duration{5000: 7500, 9900: 10000} {
		s, _ := serveBackend(t, &clockBackend{mem.New(), at(resumed + 2500)}, options{})
		here, _ := net.Pipe()
		c := newConn(s, here, 1)
		c.readWindow.until.Store(math.MaxInt64)
		x := &call{conn: c, ctx: t.Context(), expires: at(2500)}
		for range 2 { // for an earlier command, and then for a recall
			x.resume()
			if x.expires != at(want) {
				t.Errorf("resumed after %d ms: expires at %d, not %d", resumed, x.expires, at(want))
			}
		}
	}
}
