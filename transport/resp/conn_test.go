package resp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A stalling backend holds writes until it is released, like a cluster without a leader.
type stalling struct {
	*mem.Backend
	arrived chan string // the first name of each write
	release chan struct{}
}

func newStalling() *stalling {
	return &stalling{
		Backend: mem.New(), arrived: make(chan string, pipelineMax), release: make(chan struct{}),
	}
}

func (b *stalling) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite {
		for _, w := range c.Writes {
			b.arrived <- w.Name
		}
		select {
		case <-b.release:
		case <-ctx.Done():
			return api.Result{}, fmt.Errorf("%w: %w", lockapi.ErrUnknown, context.Canceled)
		}
	}
	return b.Backend.Do(ctx, c)
}

// Replies keep command order. The node keeps reading behind a waiting command, so that input does
// not age in the socket.
func TestPipeline(t *testing.T) {
	var b *stalling
	inBubbleOver(t, func() backend.Backend { b = newStalling(); return b }, options{},
		func(t *testing.T, connect func() *testClient) {
			c := connect()
			for _, line := range []string{"SET a 1 NX", "SET b 1 NX", "PING", "SET a 2 NX", "GET b", "SET c 1 NX"} {
				c.send(line + "\r\n")
			}
			close(b.release)
			c.wantReplies("+OK", "+OK", "+PONG", "null", `"1"`, "+OK")
		})
}

// A command behind a waiting one times out together with it, not a full timeout later.
func TestPipelineThatWaits(t *testing.T) {
	var b *stalling
	inBubbleOver(t, func() backend.Backend { b = newStalling(); return b }, options{},
		func(t *testing.T, connect func() *testClient) {
			c, began := connect(), time.Now()
			c.send(strings.Repeat("APPEND a 1\r\n", 2*groupMax))
			time.Sleep(commandMax * 4 / 5)
			b.release <- struct{}{}
			answers := 0
			for c.readReply() != "closed" {
				answers++
			}
			if answers == 0 || answers == 2*groupMax {
				t.Errorf("%d commands are answered", answers)
			}
			if waited := time.Since(began); waited != commandMax {
				t.Errorf("the client hears of it after %v", waited)
			}
		})
}

// Input delayed by backpressure counts as being as old as the last command read.
func TestBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &clockBackend{Backend: mem.New(), expiry: 10}
		svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
		require.NoError(t, err)
		c := &conn{ctx: t.Context(), server: &server{service: svc}}
		for _, step := range []struct {
			waited, later time.Duration
			expiry, want  api.Instant
		}{
			{backlogMin, 0, 20, 20},     // reading resumed immediately
			{backlogMin + 1, 0, 30, 20}, // it had stopped at the previous command
			{0, backlogTime / 2, 40, 20},
			{backlogMin + 1, backlogTime, 50, 50}, // the backlog is read, and later input does not inherit its age
		} {
			c.unread.waited = step.waited
			c.unread.add(time.Now(), b.expiry)
			time.Sleep(step.later)
			b.expiry = step.expiry
			if _, got := c.arrival(time.Now()); got != step.want {
				t.Errorf("%+v: got %d; want %d", step, got, step.want)
			}
		}
		assert.NoError(t, errors.Join(svc.Close(context.Background()), b.Close()))
	})
}

type clockBackend struct {
	backend.Backend
	expiry api.Instant
}

func (b *clockBackend) Expiry() api.Instant { return b.expiry }

// A command with an unknown outcome gets no reply: null would mean "not acquired" to most clients,
// and "acquired" to some.
func TestUnknownOutcome(t *testing.T) {
	b := newStalling()
	defer b.Close()
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := newServer(svc, options{})
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	c := dial(t, l.Addr().String())
	c.send("PING\r\nSET a 1 NX\r\nPING\r\n")
	<-b.arrived
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_, _ = svc.Close(now), s.Shutdown(now)
	assert.NoError(t, <-served)
	if first, then := c.readReply(), c.readReply(); first != "+PONG" || then != "closed" {
		t.Errorf("got %s, %s; want PONG, and then a closed connection", first, then)
	}
}

// A client that does not read is disconnected, without exhausting memory or delaying other clients.
func TestSlowReader(t *testing.T) {
	feed := newFeed()
	address := startServer(t, options{Follow: feed.follow})
	slow, quick := dial(t, address), dial(t, address)
	slow.ask("SUBSCRIBE jobs-release")
	quick.ask("SUBSCRIBE redisson_lock__channel:{last}")
	name := "jobs:" + strings.Repeat("x", 500)
	// It reads one message now, because the flood can end the connection before its first write.
	feed.send(api.Change{Kind: api.ChangeEnded, Name: name})
	if got := slow.readReply(); !strings.Contains(got, "jobs-release") {
		t.Fatalf("its first message is %.100s", got)
	}
	for range 200 {
		feed.send(slices.Repeat([]api.Change{{Kind: api.ChangeEnded, Name: name}}, 256)...)
	}
	feed.send(api.Change{Kind: api.ChangeEnded, Name: "last"})
	if got := quick.readReply(); !strings.Contains(got, "last") {
		t.Errorf("got %v; want a text with %q", got, "last")
	}
	_ = slow.SetReadDeadline(time.Now().Add(time.Minute))
	messages := 0
	for slow.readReply() != "closed" {
		messages++
	}
	if messages >= 200*256 {
		t.Errorf("got %d messages; want fewer than %d", messages, 200*256)
	}
}

// A client that half-closes after QUIT gets its replies and keeps its lock.
func TestQuitAndClosedSide(t *testing.T) {
	b := newStalling()
	t.Cleanup(func() { _ = b.Close() })
	s, address := serveBackend(t, b, options{})
	c := dial(t, address)
	c.send("SET a me NX PX 30000\r\nQUIT\r\n")
	require.NoError(t, c.Conn.(*net.TCPConn).CloseWrite())
	<-b.arrived
	kit.WaitFor(t, "the server to notice", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for c := range s.conns {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.input == inputHalfClosed || c.isBroken()
		}
		return false
	})
	close(b.release)
	if set, quit, end := c.readReply(), c.readReply(), c.readReply(); set != "+OK" || quit != "+OK" || end != "closed" {
		t.Errorf("got %s, %s, %s; want OK twice, and then a closed connection", set, quit, end)
	}
	dial(t, address).want("EXISTS a", ":1")
}

// An item pushed to a list stays there. Otherwise a released permit would be lost forever.
func TestGoneClientReleases(t *testing.T) {
	other := goneClient(t, "RPUSH a permit")
	other.want("LPOP a", `"permit"`)
}

// goneClient makes a client send a line and disconnect before it executes.
func goneClient(t *testing.T, line string) (other *testClient) {
	b := newStalling()
	t.Cleanup(func() { _ = b.Close() })
	s, address := serveBackend(t, b, options{})
	gone := dial(t, address)
	gone.send(line + "\r\n")
	<-b.arrived
	_ = gone.Close()
	kit.WaitFor(t, "the server to notice", func() bool {
		c := onlyConn(s)
		return c != nil && c.isBroken()
	})
	close(b.release)
	kit.WaitFor(t, "the server to forget it", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.conns) == 0
	})
	return dial(t, address)
}

// Redis clients and native sessions exclude each other, and neither can release the other's locks.
func TestNativeHolder(t *testing.T) {
	b := mem.New()
	defer b.Close()
	_, address := serveBackend(t, b, options{})
	client, err := lockapi.New(b.Another(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(context.Background())
	c, m := dial(t, address), client.Mutex("a")
	grant, err := m.Acquire(t.Context())
	require.NoError(t, err)
	for line, want := range map[string]string{
		"SET a 1 NX": "null", "SET a 1": "-LOCKD", "DEL a": "-LOCKD", "PEXPIRE a 1": "-LOCKD", "EXISTS a": ":1",
	} {
		if got := c.ask(line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, not %s", line, got, want)
		}
	}
	if err := grant.Release(t.Context()); err != nil {
		t.Fatal("it was released by another:", err)
	}
	c.ask("SET a 1 NX")
	_, err = m.TryAcquire(t.Context())
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired)
}

// A connection's limits bound what is outstanding, not what it has served. A missing reset shows
// only on a connection that lives beyond each of them.
func TestConnectionOutlivesItsLimits(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		const rounds = max(pipelineMax, channelsMax, argsMax, transactionKeysMax) + 1
		text := strings.Repeat("x", max(unsentMax, commandSizeMax)/rounds+1)
		for i := range rounds {
			key := fmt.Sprint("k", i)
			lines := []string{
				"WATCH " + key, "MULTI", "SET " + key + " " + text[:commandSizeMax/rounds+1], "DEL " + key, "EXEC",
				"ECHO " + text, "SUBSCRIBE " + key, "UNSUBSCRIBE " + key,
			}
			if i <= listsMax {
				lines = append(lines, "KEYS k*")
			}
			for _, line := range lines {
				if reply := c.ask(line); strings.HasPrefix(reply, "-") {
					t.Fatalf("round %d: %.20s: %s", i, line, reply)
				}
			}
		}
	})
}

// However a transaction ends, the next one starts clean.
func TestEveryEndResetsATransaction(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c, other := connect(), connect()
		for _, end := range []string{"EXEC", "DISCARD", "RESET"} {
			c.want("WATCH watched", "+OK")
			c.want("MULTI", "+OK")
			c.want("SET stale 1", "+QUEUED")
			c.want("GET", "-ERR wrong number of arguments for 'get' command")
			c.ask(end)
			other.want("SET watched "+end, "+OK")
			c.want("EXEC", "-ERR EXEC without MULTI")
			c.want("MULTI", "+OK")
			c.want("SET fresh 1", "+QUEUED")
			c.ask("EXEC")
			c.want("DEL stale", ":0")
			c.want("DEL fresh", ":1")
		}
	})
}

func TestLateWritesStayBounded(t *testing.T) {
	var late lateWrites
	now := time.Now()
	const last = lateWritesMax + 1
	for token := range api.Token(last + 1) {
		late.add(token, now)
	}
	require.LessOrEqual(t, len(late.arrived), lateWritesMax, "the table exceeds its limit")
	require.True(t, late.precedes(last, now), "the latest write is forgotten")
	require.False(t, late.precedes(last, now.Add(-1)), "a write precedes an earlier command")
	require.False(t, late.precedes(last+1, now), "an unknown write precedes a command")
}
