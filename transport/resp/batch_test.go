package resp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

const unlockScript = `EVAL "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0" 1 `

// A busyNode has enough writes in flight that the next gatherMin commands form one batch.
type busyNode struct {
	gated
	connect  func() *testClient
	other    *testClient // a client of another node, which holds k with the value "me"
	loses    bool        // the response to a batch is lost
	stalled  atomic.Bool // the script worker gets no input until resumed is closed
	resumed  chan struct{}
	openGate func()
	// lastToken is the last one before a stall. If it is 0, no command counts as overdue.
	lastToken api.Token
}

func (n *busyNode) LastTokenAt(time.Time) api.Token { return cmp.Or(n.lastToken, api.FloorLimit) }

// stall lets enough time pass for the commands that were sent to become overdue.
func (n *busyNode) stall(t *testing.T) {
	v, err := n.Inspect(t.Context(), backend.Query{Name: "k"})
	require.NoError(t, err)
	n.lastToken = v.Locks[0].Holders[0].Token
	time.Sleep(3 * time.Second)
}

func (n *busyNode) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite && !caller.Of(ctx).Wants(c.Op, caller.New) {
		return api.Result{}, errors.Join(backend.ErrUnavailable, caller.ErrGone)
	}
	r, err := n.gated.Do(ctx, c)
	if n.loses && len(c.Writes) > 1 {
		return api.Result{}, errors.Join(backend.ErrUnknown, caller.ErrGone)
	}
	return r, err
}

// send sends each line over its own connection.
func (n *busyNode) send(lines ...string) (clients []*testClient) {
	for _, line := range lines {
		c := n.connect()
		c.send(line + "\r\n")
		synctest.Wait()
		clients = append(clients, c)
	}
	return clients
}

// commit lets all writes through, and checks each client's reply.
func (n *busyNode) commit(clients []*testClient, replies ...string) {
	n.openGate()
	for i, c := range clients {
		c.wantReplies(replies[i])
	}
}

type stallingPipe struct {
	io.WriteCloser
	node *busyNode
}

func (p stallingPipe) Write(b []byte) (int, error) {
	if p.node.stalled.Load() {
		<-p.node.resumed
	}
	return p.WriteCloser.Write(b)
}

func onBusyNode(t *testing.T, f func(t *testing.T, n *busyNode)) {
	n := new(busyNode)
	var state *mem.Backend
	create := func() backend.Backend {
		state = mem.New()
		n.Backend = state
		n.gate, n.resumed = make(chan struct{}), make(chan struct{})
		n.openGate = sync.OnceFunc(func() { close(n.gate) })
		return n
	}
	start := func() (*script.Process, error) {
		p, err := withDefaults(options{}, nil).StartWorker()
		p.In = stallingPipe{p.In, n}
		return p, err
	}
	inBubbleOver(t, create, options{StartWorker: start}, func(t *testing.T, connect func() *testClient) {
		_, another, stop := serveInBubble(t, state.Another(), options{})
		defer stop()
		defer n.openGate()
		n.connect, n.other = connect, another()
		n.other.want("SET k me", "+OK")
		connect().want(`EVAL "return 1" 0`, ":1") // starts the worker
		for i := range gatherMin {
			c := n.send(fmt.Sprint("INCR busy", i))[0]
			go c.readReply()
		}
		n.written.Store(0)
		f(t, n)
	})
}

func TestBatchIsOneCommand(t *testing.T) {
	onBusyNode(t, func(t *testing.T, n *busyNode) {
		clients := n.send("SET a me NX", unlockScript+"k me", "INCR b", `EVAL "return redis.call('decr', KEYS[1])" 1 c`)
		n.commit(clients, "+OK", ":1", ":1", ":-1")
		if got := n.written.Load(); got != 1 {
			t.Errorf("%d state machine commands", got)
		}
		n.other.want("MGET a k b c", `*["me" null "1" "-1"]`)
	})
}

//fault:rejected-batch-succeeds
func TestConflictInBatchFailsOnlyItsCommand(t *testing.T) {
	onBusyNode(t, func(_ *testing.T, n *busyNode) {
		clients := n.send(unlockScript+"k me", "SET a late NX", "SET b me NX", "INCR c")
		n.other.want("SET a first NX", "+OK")
		_ = clients[0].Close() // a client can release and exit
		synctest.Wait()
		n.commit(clients[1:], "null", "+OK", ":1")
		synctest.Wait()
		n.other.want("MGET k a b c", `*[null "first" "me" "1"]`)
	})
}

func TestReleaseInRejectedBatchSparesTheNextHold(t *testing.T) {
	onBusyNode(t, func(_ *testing.T, n *busyNode) {
		clients := n.send(unlockScript+"k me", "INCR a", "INCR b", "INCR c")
		_ = clients[0].Close()
		synctest.Wait()
		n.other.want("DEL k", ":1")
		n.other.want("SET k me NX", "+OK")
		n.commit(clients[1:], ":1", ":1", ":1")
		synctest.Wait()
		n.other.want("GET k", `"me"`)
	})
}

// A client releases and exits. Its release is sent at once, and must not be lost to another's
// conflict.
func TestReleaseOutlastsSlowRejectionOfItsBatch(t *testing.T) {
	onBusyNode(t, func(_ *testing.T, n *busyNode) {
		clients := n.send(unlockScript+"k me", "SET a late NX", "INCR b", "INCR c")
		_ = clients[0].Close()
		n.other.want("SET a first NX", "+OK")
		time.Sleep(promptTime + time.Millisecond)
		n.commit(clients[1:], "null", ":1", ":1")
		synctest.Wait()
		n.other.want("GET k", "null")
	})
}

func TestReleaseInBatchDoesNotWaitBehindAcquires(t *testing.T) {
	onBusyNode(t, func(t *testing.T, n *busyNode) {
		for i := int64(0); n.written.Load() == i; i++ { // until an acquire waits for the agent's window
			c := n.connect()
			c.want("MULTI", "+OK")
			c.want(fmt.Sprintf("SET flood%d me NX", i), "+QUEUED")
			c.send("EXEC\r\n")
			go c.readReply()
			synctest.Wait()
		}
		n.written.Store(0)
		clients := n.send(unlockScript+"k me", "SET a me NX", "SET b me NX", "SET c me NX")
		if n.written.Load() == 0 {
			t.Error("the release was not sent")
		}
		n.commit(clients, ":1", "+OK", "+OK", "+OK")
	})
}

//fault:unknown-batch-is-resent
func TestBatchWithUnknownOutcome(t *testing.T) {
	onBusyNode(t, func(_ *testing.T, n *busyNode) {
		n.loses = true
		n.commit(n.send("SET a me NX", "INCR b", "INCR c", "DEL k"), "closed", "closed", "closed", "closed")
		n.other.want("MGET a b c k", `*["me" "1" "1" null]`)
	})
}

// The key queues do not keep such scripts apart.
func TestBatchWithUndeclaredKeys(t *testing.T) {
	const line = `EVAL "redis.call('incr', 'shared') return 1" 1 `
	onBusyNode(t, func(_ *testing.T, n *busyNode) {
		n.commit(n.send(line+"a", line+"b", line+"shared", "INCR c"), ":1", ":1", ":1", ":1")
		n.other.want("GET shared", `"3"`)
	})
}

func TestBatchLeavesSlowScriptsBehind(t *testing.T) {
	onBusyNode(t, func(_ *testing.T, n *busyNode) {
		n.stalled.Store(true)
		clients := n.send(unlockScript+"k me", "INCR a", "INCR b", "INCR c")
		n.commit(clients[1:], ":1", ":1", ":1")
		n.other.want("GET k", `"me"`)
		close(n.resumed)
		clients[0].wantReplies(":1")
	})
}

func TestBatchLeavesSlowReadersBehind(t *testing.T) {
	onBusyNode(t, func(t *testing.T, n *busyNode) {
		began := time.Now()
		clients := n.send("INCR a", "INCR b", "INCR c", "INCR d")
		n.commit(clients[1:3], ":1", ":1")
		if waited := time.Since(began); waited > batchWait(len(clients)) { // in virtual time
			t.Errorf("the replies took %v", waited)
		}
		clients[0].wantReplies(":1")
		clients[3].wantReplies(":1")
	})
}

func TestSmallBatchDoesNotWaitForStuckOnes(t *testing.T) {
	onBusyNode(t, func(_ *testing.T, n *busyNode) {
		n.connect().want("SET k you NX", "null")
	})
}

// Each member of a late batch knows the token of its own key, so its client can go on to change it.
//
//fault:batch-records-first-token
func TestOverdueCommandsFollowTheirBatch(t *testing.T) {
	onBusyNode(t, func(t *testing.T, n *busyNode) {
		clients := n.send("SETNX new0 me", "SETNX new1 me", "SETNX new2 me", "SETNX new3 me")
		for i, c := range clients { // only now, or it would share the round of its SETNX
			c.send(fmt.Sprintf("EXPIRE new%d 60\r\n", i))
			synctest.Wait()
		}
		n.stall(t)
		n.openGate()
		for _, c := range clients {
			c.wantReplies(":1", ":1")
		}
	})
}

// An overdue release spares its client's next hold in a batch too, and fails no other member.
func TestOverdueReleaseInBatchSparesTheNextHold(t *testing.T) {
	onBusyNode(t, func(t *testing.T, n *busyNode) {
		clients := n.send("SET a me NX", "DELIFEQ k me", "INCR b", "INCR c")
		n.stall(t)
		n.other.want("DELIFEQ k me", ":1")
		n.other.want("SET k me NX", "+OK")
		n.commit(clients, "+OK", "-"+string(errOverdue), ":1", ":1")
		n.other.want("MGET a k b c", `*["me" "me" "1" "1"]`)
	})
}
