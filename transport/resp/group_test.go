package resp

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// An intercepted backend calls a function before each write and each read.
type intercepted struct {
	*mem.Backend
	beforeWrite  func(writes []api.Write)
	beforeRead   func(name string)
	writes, asks atomic.Int64
	gate         chan struct{}
	stale        map[string]backend.View // replaces local reads
}

func (b *intercepted) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite && c.Writes[0].Name == "gate" {
		<-b.gate
	} else if c.Op == api.OpWrite {
		if !caller.Of(ctx).Wants(c.Op, caller.New) { // as a cluster's node asks
			return api.Result{}, caller.ErrGone
		}
		b.writes.Add(1)
		b.beforeWrite(c.Writes)
	}
	return b.Backend.Do(ctx, c)
}

func (b *intercepted) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if !q.Stale {
		b.asks.Add(1)
	}
	b.beforeRead(q.Name)
	if v, found := b.stale[q.Name]; found && q.Stale {
		return v, nil
	}
	return b.Backend.Inspect(ctx, q)
}

// pipeline sends lines behind a command that waits for all of them, so that they form full groups.
// It returns their replies, and resets the counters first.
func (b *intercepted) pipeline(c *testClient, lines ...string) (replies []string) {
	b.gate = make(chan struct{})
	c.send("INCR gate\r\n")
	synctest.Wait()
	c.send(strings.Join(lines, "\r\n") + "\r\n")
	synctest.Wait()
	b.writes.Store(0)
	b.asks.Store(0)
	close(b.gate)
	c.readReply()
	for range lines {
		replies = append(replies, c.readReply())
	}
	return replies
}

// withInterception runs a test with a client of an intercepted node, and one of another node.
func withInterception(t *testing.T, test func(t *testing.T, b *intercepted, c, other *testClient)) {
	b := &intercepted{beforeWrite: func([]api.Write) {}, beforeRead: func(string) {}}
	inBubbleOver(t, func() backend.Backend { b.Backend = mem.New(); return b }, options{},
		func(t *testing.T, connect func() *testClient) {
			_, another, stop := serveInBubble(t, b.Another(), options{})
			defer stop()
			test(t, b, connect(), another())
		})
}

// numbered returns n lines, each with its number in the format.
func numbered(n int, format string) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(format, i))
	}
	return lines
}

func TestPipelineSharesCommits(t *testing.T) {
	const n, groups = 2 * groupMax, 2
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		b.beforeRead = func(string) { other.ask("INCR unrelated") } // no two reads find the same state
		for _, step := range []struct {
			format, reply string
			writes, asks  int64
		}{
			{"SET k%d me NX PX 60000", "+OK", groups, 0},
			{"SET k%d you NX PX 60000", "null", 0, groups},
			{"GET k%d", `"me"`, 0, groups},
			{"PEXPIRE k%d 90000", ":1", groups, 0},
			{"DELIFEQ k%d me", ":1", groups, 0},
		} {
			assert.Equal(t, slices.Repeat([]string{step.reply}, n), b.pipeline(c, numbered(n, step.format)...), step.format)
			assert.Equal(t, step.writes, b.writes.Load(), "%s: commits", step.format)
			assert.Equal(t, step.asks, b.asks.Load(), "%s: round trips for reads", step.format)
		}
	})
}

// Another client writes a and then b. A pipeline that has seen the new b cannot see the old a.
//
//fault:group-reads-go-back
func TestGroupReadsDoNotGoBack(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		b.beforeRead = func(name string) {
			if name == "b" {
				other.ask("MSETNX a new b new")
			}
		}
		assert.Equal(t, []string{`"new"`, `"new"`}, b.pipeline(c, "GET a", "GET b", "GET a")[1:])
	})
}

// A script that has run ahead of its turn reruns if an earlier command has changed what it read.
//
//fault:script-misses-earlier-write
func TestScriptSeesEarlierCommandsOfItsGroup(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, _ *testClient) {
		lines := numbered(100, `EVAL "return redis.call('incr', 'undeclared')" 1 k%d`)
		assert.Equal(t, numbered(101, ":%d")[1:], b.pipeline(c, lines...))
	})
}

// A client registers as a waiter, and then tries the lock. If it finds the lock taken, whichever
// client frees it later must find the registration.
//
//fault:group-reads-before-its-writes
func TestGroupReadsBlockedNameAfterItsWrites(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		native, err := lockapi.New(b.Another(), lockapi.Options{})
		require.NoError(t, err)
		defer native.Close(context.Background())
		other.want("SET elsewhere me", "+OK")
		waiting, leave := context.WithCancel(t.Context())
		defer leave()
		both := native.All(lockapi.Exclusive("lock"), lockapi.Exclusive("elsewhere"))
		go func() { _, _ = both.Acquire(waiting) }()
		synctest.Wait()
		b.beforeWrite = func([]api.Write) {
			leave()
			synctest.Wait()
		}
		assert.Equal(t, []string{":1", "+OK"}, b.pipeline(c, "SADD waiters me", "SET lock me NX"))
	})
}

// Names that native clients hold cost a pipeline no commits of their own. If one changes hands,
// its reply is still as recent as the writes before it.
func TestGroupWithNativeHolders(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, _ *testClient) {
		native, err := lockapi.New(b.Another(), lockapi.Options{})
		require.NoError(t, err)
		defer native.Close(context.Background())
		var last *lockapi.Grant
		for _, name := range []string{"a", "b", "c"} {
			last, err = native.Mutex(name).Acquire(t.Context())
			require.NoError(t, err)
		}
		got := b.pipeline(c, "SETNX 1 me", "SETNX a me", "SETNX 2 me", "SETNX b me", "SETNX 3 me")
		assert.Equal(t, []string{":1", ":0", ":1", ":0", ":1"}, got)
		assert.EqualValues(t, 1, b.writes.Load(), "commits")

		b.beforeWrite = func([]api.Write) { _ = last.Release(t.Context()) }
		assert.Equal(t, []string{":1", ":1"}, b.pipeline(c, "SADD waiters me", "SETNX c me"))
	})
}

// A renewal commits even if it is pipelined with a command whose key changes before every commit.
//
//fault:contended-group-starves
func TestContendedGroupShrinks(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		other.want("MSET own me hot 0", "+OK")
		b.beforeWrite = func(writes []api.Write) {
			if i := slices.IndexFunc(writes, func(w api.Write) bool { return w.Name == "hot" }); i >= 0 {
				writes[i].Token = 1 // as if it had changed hands, which a reservation cannot always prevent
			}
			time.Sleep(time.Millisecond)
		}
		assert.Equal(t, []string{":1", "null", ":1"}, b.pipeline(c, "PEXPIRE own 9000", "SET hot me NX", "PERSIST own"))
	})
}

// A push that was refused at a full list must not be older than the write before it.
//
//fault:group-reads-before-its-writes
func TestGroupFailsAfterItsWrites(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		const push = `EVAL "return redis.call('rpush', KEYS[1], string.rep('x', 20000))" 1 list`
		other.want(push, ":1")
		b.beforeWrite = func([]api.Write) { other.ask("DEL list") }
		assert.Equal(t, []string{"+OK", ":1"}, b.pipeline(c, "SET k v", push))
	})
}

// Some scripts order their waiters by the time of their arrival.
//
//fault:time-runs-backward
func TestTimeRisesInGroup(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, _ *testClient) {
		b.beforeRead = func(string) { time.Sleep(time.Millisecond) }
		const now = `EVAL "redis.call('incr', KEYS[1]) return 1000000 + redis.call('time')[2]" `
		times := b.pipeline(c, now+"1 a", now+"1 b", now+"1 c", now+"1 d", now+"2 d e", now+"1 f")
		assert.True(t, slices.IsSorted(times), "%v", times)
	})
}

// LOCKD.FENCE shares the commit that issues its token.
func TestFenceInGroup(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		other.want("MSET renewed me replaced you", "+OK")
		before := other.ask("LOCKD.FENCE renewed me")
		got := b.pipeline(c,
			"PEXPIRE renewed 9000", "SET a me", "GET replaced", "SET replaced me", "SET b me PX 9000", "SET b me PX 8000",
			"SET twice you", "LOCKD.FENCE twice you", "SET twice me", "SET gone me", "DEL gone", "LOCKD.FENCE gone me",
			"LOCKD.FENCE renewed me", "LOCKD.FENCE a me", "LOCKD.FENCE replaced me", "LOCKD.FENCE b me",
			"LOCKD.FENCE twice me")
		assert.EqualValues(t, 1, b.writes.Load(), "commits")
		assert.Equal(t, []string{"null", before}, got[11:13])
		for i, key := range []string{"a", "replaced", "b", "twice"} {
			assert.Equal(t, other.ask("LOCKD.FENCE "+key+" me"), got[13+i], key)
		}
		assert.Equal(t, "t1 t2 t3", countTokens(got[15]+" "+got[7]+" "+got[16]))
	})
}

// A transaction's writes to a key become one, so there is no token for a state in between.
func TestFenceAfterWriteInTransaction(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, _ *testClient) {
		c.want("SET k me", "+OK")
		token := c.ask("LOCKD.FENCE k me")
		for write, want := range map[string]string{
			"SET k me": "-" + string(errFenceAfterWrite), "DEL k": "-" + string(errFenceAfterWrite),
			"PEXPIRE k 9000": "*[:1 " + token + "]",
		} {
			assert.Equal(t, want, b.pipeline(c, "MULTI", write, "LOCKD.FENCE k me", "EXEC")[3], write)
		}
	})
}

// A client that locked through another node releases here, before this node has seen that, and
// exits.
func TestReleaseInGroupReadsTheLatestKeys(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		missing, err := b.Inspect(t.Context(), backend.Query{Name: "k"})
		require.NoError(t, err)
		b.stale = map[string]backend.View{"k": missing}
		other.want("SET k me", "+OK")
		b.beforeWrite = func([]api.Write) {
			_ = c.Close()
			synctest.Wait()
		}
		b.pipeline(c, "DELIFEQ k me", "INCR n")
		time.Sleep(time.Second)
		synctest.Wait()
		other.want("MGET k n", `*[null "1"]`)
	})
}

// A client releases and exits. The conflict of an earlier command does not withdraw the release.
func TestReleaseOutlastsConflictInItsGroup(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		other.want("SET k me", "+OK")
		b.beforeWrite = func([]api.Write) {
			if b.writes.Load() == 1 {
				_ = c.Close()
				other.want("INCR n", ":1")
				synctest.Wait()
			}
		}
		assert.Equal(t, []string{"closed", "closed"}, b.pipeline(c, "INCR n", "DELIFEQ k me"))
		time.Sleep(time.Second)
		synctest.Wait()
		other.want("MGET n k", `*["2" null]`)
	})
}

// The client has given up on its release, and has released and locked again through another node.
//
//fault:rerun-ends-next-hold
func TestRerunOfGroupSparesTheNextHold(t *testing.T) {
	withInterception(t, func(t *testing.T, b *intercepted, c, other *testClient) {
		other.want("SET k me", "+OK")
		b.beforeWrite = func([]api.Write) {
			if b.writes.Load() == 1 {
				_ = c.Close()
				other.want("DEL k", ":1")
				other.want("SET k me NX", "+OK")
				synctest.Wait()
			}
		}
		b.pipeline(c, "INCR n", "DELIFEQ k me")
		time.Sleep(time.Second)
		synctest.Wait()
		other.want("GET k", `"me"`)
	})
}

// A client pipelines its release with a write, and leaves. That write conflicts, or is refused.
//
//fault:withdrawal-reaches-back
func TestReleaseOfClientThatHasLeft(t *testing.T) {
	for _, test := range []struct {
		lines  []string
		waited time.Duration
		status string
	}{
		{[]string{"DEL k", "SET k me NX", "DEL k", "SET status mine"}, exitTime, `"other"`},
		{[]string{"SET status mine", "DEL k"}, 0, `"mine"`},
		{[]string{"INCR n", "PUBLISH +reserved x", "DEL k"}, 0, `"other"`},
	} {
		withInterception(t, func(_ *testing.T, b *intercepted, c, other *testClient) {
			other.want("SET k me", "+OK")
			b.beforeWrite = func([]api.Write) {
				if b.writes.Load() == 1 {
					time.Sleep(test.waited)
					_ = c.Close()
					other.want("SET status other", "+OK")
					synctest.Wait()
				}
			}
			b.pipeline(c, test.lines...)
			time.Sleep(time.Second)
			synctest.Wait() // the interception has used other too
			other.want("MGET k status", "*[null "+test.status+"]")
		})
	}
}

// A pipeline waits for the latest keys. Meanwhile its client gives up, releases the lock through
// another node, and locks again with the same value.
//
//fault:read-hides-next-hold
//fault:leading-read-hides-next-hold
func TestSlowReadSparesTheNextHold(t *testing.T) {
	for _, lines := range [][]string{{"GET data", "DELIFEQ k me"}, {"DELIFEQ k me", "DEL missing"}} {
		withInterception(t, func(_ *testing.T, b *intercepted, c, other *testClient) {
			other.want("SET k me", "+OK")
			retry := sync.OnceFunc(func() {
				_ = c.Close()
				other.askAll("DEL k; SET k me NX")
				synctest.Wait()
			})
			b.beforeRead = func(string) {
				if b.asks.Load() > 0 {
					retry()
				}
			}
			b.beforeWrite = func([]api.Write) { retry() }
			b.pipeline(c, lines...)
			time.Sleep(time.Second)
			synctest.Wait() // the interception has used other too
			other.want("GET k", `"me"`)
		})
	}
}
