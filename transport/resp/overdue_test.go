package resp

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// A leaderless backend holds writes back until it has a leader, as a node does.
type leaderless struct {
	*mem.Backend
	elected   chan struct{}
	lastToken api.Token // before the outage
}

func (b *leaderless) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite {
		<-b.elected
		if !caller.Of(ctx).Wants(c.Op, caller.Unsent) {
			return api.Result{}, errors.Join(backend.ErrUnavailable, caller.ErrGone)
		}
	}
	return b.Backend.Do(ctx, c)
}

func (b *leaderless) LastTokenAt(time.Time) api.Token { return b.lastToken }

// inOutage runs f with a node that has no leader until elect is called, and a client of another
// node, which holds k with the value "me".
func inOutage(t *testing.T, f func(t *testing.T, connect func() *testClient, other *testClient, elect func())) {
	var b *leaderless
	create := func() backend.Backend {
		b = &leaderless{Backend: mem.New(), elected: make(chan struct{})}
		return b
	}
	inBubbleOver(t, create, options{}, func(t *testing.T, connect func() *testClient) {
		_, another, stop := serveInBubble(t, b.Another(), options{})
		defer stop()
		other := another()
		other.want("SET k me NX", "+OK")
		v, _ := b.Inspect(t.Context(), backend.Query{Name: "k"})
		b.lastToken = v.Locks[0].Holders[0].Token
		f(t, connect, other, func() {
			close(b.elected)
			synctest.Wait()
		})
	})
}

// A disconnected client's waiting commands are withdrawn, but not other clients' behind them.
func TestWaitingCommandEndsWithItsConnection(t *testing.T) {
	for _, lines := range []string{
		"DELIFEQ k me", "SET new me NX", "SET k another", "MULTI\r\nDEL k\r\nEXEC", "DEL k\r\nSET k again NX",
	} {
		inOutage(t, func(t *testing.T, connect func() *testClient, other *testClient, elect func()) {
			gone, stays := connect(), connect()
			gone.send(lines + "\r\n")
			if strings.HasPrefix(lines, "MULTI") {
				gone.wantReplies("+OK", "+QUEUED")
			}
			synctest.Wait()
			stays.send("PEXPIRE k 60000\r\n")
			_ = gone.Close()
			synctest.Wait()
			elect()
			stays.wantReplies(":1")
			other.want("MGET k new", `*["me" null]`)
		})
	}
}

// A client retries its release through another node without closing the first connection, and locks
// again with the same value.
//
//fault:overdue-command-ends-next-hold
func TestOverdueCommandSparesTheNextHold(t *testing.T) {
	for _, line := range []string{
		"DELIFEQ k me", "DEL k", "PEXPIRE k 1", "SET k free", `EVAL "return redis.call('del', KEYS[1])" 1 k`,
	} {
		inOutage(t, func(t *testing.T, connect func() *testClient, other *testClient, elect func()) {
			first := connect()
			first.send(line + "\r\n")
			time.Sleep(3 * time.Second)
			other.want("DELIFEQ k me", ":1")
			other.want("SET k me NX", "+OK")
			elect()
			first.wantReplies("-" + string(errOverdue))
			other.want("GET k", `"me"`)
		})
	}
}

// A patient client's commands outlast an outage, even those that change what earlier ones wrote.
func TestOverdueCommandsExecute(t *testing.T) {
	inOutage(t, func(_ *testing.T, connect func() *testClient, _ *testClient, elect func()) {
		c := connect()
		for _, line := range []string{"DELIFEQ k me", "SETNX new me", "EXPIRE new 60", "DEL new"} {
			c.send(line + "\r\n")
			synctest.Wait()
		}
		time.Sleep(8 * time.Second)
		elect()
		c.wantReplies(":1", ":1", ":1", ":1")
	})
}

// A command conflicts with another node's write after its client has disconnected. If the client
// waited for the reply first, that write could be its retry. Otherwise it has only exited.
//
//fault:exit-counts-as-timeout
func TestConflictAfterDisconnect(t *testing.T) {
	for _, test := range []struct{ lines, meanwhile, check, afterExit, afterTimeout string }{
		{"INCR n", "INCR n", "GET n", `"2"`, `"1"`},
		{"SET n 9", "SET n 9; SET n 8", "GET n", `"9"`, `"8"`},
		{"RPUSH done a", "RPUSH done b", "LLEN done", ":2", ":1"},
		{"SREM readers me", "SADD readers other", "SCARD readers", ":2", ":3"},
		{"INCR n\r\nEXPIRE n 60", "INCR n", "GET n", `"2"`, `"1"`},
		{"DELIFEQ k me", "DEL k; SET k me NX", "GET k", `"me"`, `"me"`},
	} {
		for waited, want := range map[time.Duration]string{0: test.afterExit, exitTime: test.afterTimeout} {
			withSlowNode(t, func(_ *testing.T, b *gated, slow, fast func() *testClient) {
				gone, other := slow(), fast()
				other.askAll("SET k me; SADD readers me you")
				gone.send(test.lines + "\r\n")
				time.Sleep(waited)
				synctest.Wait()
				_ = gone.Close()
				other.askAll(test.meanwhile)
				synctest.Wait()
				close(b.gate)
				synctest.Wait()
				other.want(test.check, want)
			})
		}
	}
}

// A client sends a transaction and exits. Writing QUEUED fails, which stops the reader before it
// sees the input end.
//
//fault:failed-reply-hides-exit
func TestFailedReplyShowsExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, stop := serveInBubble(t, newBackend(t), options{})
		defer stop()
		client, server := net.Pipe()
		require.NoError(t, client.Close())
		c, slot := newConn(s, server, 1), new(replySlot)
		c.expect(slot)
		c.send(slot, []byte("+QUEUED\r\n"))
		require.Equal(t, new(time.Now()), c.leftAt.Load())
	})
}
