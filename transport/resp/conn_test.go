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

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/transport/service"
)

// A stalling backend executes writes only once it is released, as a cluster without a leader does.
type stalling struct {
	backend.Backend
	arrived chan string // the first name of each write
	said    chan string // the channels of all messages
	release chan struct{}
}

func newStalling() *stalling {
	return &stalling{Backend: mem.New(), arrived: make(chan string, 100), said: make(chan string, 100), release: make(chan struct{})}
}

func (b *stalling) Do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if c.Op == fsm.OpWrite {
		b.arrived <- c.Writes[0].Name
		for _, w := range c.Writes {
			if w.Kind == fsm.WriteMessage {
				b.said <- w.Name
			}
		}
		select {
		case <-b.release:
		case <-ctx.Done():
			return fsm.Result{}, fmt.Errorf("%w: %w", lockapi.ErrUnknown, context.Canceled)
		}
	}
	return b.Backend.Do(ctx, c)
}

// Commands for different keys run at the same time, those for the same key one after the other, and all
// replies come in the order of the commands. What comes after a command that waits for another one is read: it must not get old in the socket.
func TestPipeline(t *testing.T) {
	var b *stalling
	standstillOver(t, func() backend.Backend { b = newStalling(); return b }, Options{}, func(t *testing.T, connect func() *talker) {
		c := connect()
		if _, err := c.Write([]byte("SET a 1 NX\r\nSET b 1 NX\r\nPING\r\nSET a 2 NX\r\nGET b\r\nSET c 1 NX\r\n")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		begun := []string{<-b.arrived, <-b.arrived, <-b.arrived}
		if slices.Sort(begun); !slices.Equal(begun, []string{"a", "b", "c"}) || len(b.arrived) > 0 {
			t.Fatalf("%q have begun, and %d more", begun, len(b.arrived))
		}
		close(b.release)
		for _, want := range []string{"+OK", "+OK", "+PONG", "null", `"1"`, "+OK"} {
			if got := c.answer(); got != want {
				t.Errorf("%s, not %s", got, want)
			}
		}
	})
}

// A command that waits for another one is given up when that is, and not as much later.
func TestPipelineThatWaits(t *testing.T) {
	var b *stalling
	standstillOver(t, func() backend.Backend { b = newStalling(); return b }, Options{}, func(t *testing.T, connect func() *talker) {
		c, began := connect(), time.Now()
		if _, err := c.Write([]byte(strings.Repeat("APPEND a 1\r\n", 2*queuedMax))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(commandMax * 4 / 5)
		b.release <- struct{}{}
		answers := 0
		for c.answer() != "closed" {
			answers++
		}
		if answers == 0 || answers == 2*queuedMax {
			t.Errorf("%d commands are answered", answers)
		}
		if waited := time.Since(began); waited != commandMax {
			t.Errorf("the client hears of it after %v", waited)
		}
	})
}

// What has waited in the socket, because too much was unanswered, is as old as what was read before.
func TestBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &clockBackend{Backend: mem.New(), expiry: 10}
		svc, err := service.New(b, service.Options{})
		if err != nil {
			t.Fatal(err)
		}
		c := &conn{ctx: t.Context(), server: &Server{service: svc}}
		for _, step := range []struct {
			waited, later time.Duration
			expiry, want  fsm.Instant
		}{
			{backlogMin, 0, 20, 20},     // the reading went on at once
			{backlogMin + 1, 0, 30, 20}, // it had stopped at the one before
			{0, backlogTime / 2, 40, 20},
			{backlogMin + 1, backlogTime, 50, 50}, // that is all read, and what has waited meanwhile is not older
		} {
			c.unread.waited = step.waited
			c.unread.add(b.expiry)
			time.Sleep(step.later)
			b.expiry = step.expiry
			if got := c.expiry(); got != step.want {
				t.Errorf("%+v: %d", step, got)
			}
		}
		if err := errors.Join(svc.Close(context.Background()), b.Close()); err != nil {
			t.Error(err)
		}
	})
}

type clockBackend struct {
	backend.Backend
	expiry fsm.Instant
}

func (b *clockBackend) Expiry() fsm.Instant { return b.expiry }

// A client whose command may have been executed or not gets no answer: null would be "somebody else has
// it", and to some clients "you have it".
func TestUnknownOutcome(t *testing.T) {
	b := newStalling()
	defer b.Close()
	svc, err := service.New(b, service.Options{})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(svc, Options{})
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	c := dial(t, l.Addr().String())
	if _, err := c.Write([]byte("PING\r\nSET a 1 NX\r\nPING\r\n")); err != nil {
		t.Fatal(err)
	}
	<-b.arrived
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_, _ = svc.Close(now), s.Shutdown(now)
	if err := <-served; err != nil {
		t.Error(err)
	}
	if first, then := c.answer(), c.answer(); first != "+PONG" || then != "closed" {
		t.Errorf("%s, %s", first, then)
	}
}

// Who does not read loses his connection, not the memory of the server, and does not hold up others.
func TestSlowReader(t *testing.T) {
	feed := newFeed()
	address := startServer(t, Options{Follow: feed.follow})
	slow, quick := dial(t, address), dial(t, address)
	slow.ask("SUBSCRIBE jobs-release")
	quick.ask("SUBSCRIBE redisson_lock__channel:{last}")
	name := "jobs:" + strings.Repeat("x", 500)
	for range 200 {
		feed.tell(slicesOf(fsm.Change{Kind: fsm.ChangeEnded, Name: name}, 256)...)
	}
	feed.tell(fsm.Change{Kind: fsm.ChangeEnded, Name: "last"})
	if got := quick.answer(); !strings.Contains(got, "last") {
		t.Error(got)
	}
	_ = slow.SetReadDeadline(time.Now().Add(time.Minute))
	messages := 0
	for slow.answer() != "closed" {
		messages++
	}
	if messages == 0 || messages >= 200*256 {
		t.Errorf("it got %d messages", messages)
	}
}

func slicesOf(c fsm.Change, n int) (all []fsm.Change) {
	for range n {
		all = append(all, c)
	}
	return all
}

// The lock of a client that has gone before it was granted is released: the client will ask again, and
// would wait for itself until the deadline.
func TestGoneClient(t *testing.T) {
	for _, line := range []string{"SET a 1 NX", `EVAL "return redis.call('hset', KEYS[1], ARGV[1], 1)" 1 a me`} {
		t.Run(line, func(t *testing.T) {
			b, other := goneClient(t, line)
			waitFor(t, "the lock to be free", func() bool { return other.ask("PTTL a") == ":-2" })
			for range 2 { // who has found it taken is told
				if channel := <-b.said; !strings.HasPrefix(channel, "redisson") {
					t.Error(channel)
				}
			}
		})
	}
}

// A client that closes only its sending side after QUIT gets its replies, and keeps its lock.
func TestQuitAndClosedSide(t *testing.T) {
	b := newStalling()
	t.Cleanup(func() { _ = b.Close() })
	s, address := serveBackend(t, b, Options{})
	c := dial(t, address)
	if _, err := c.Write([]byte("SET a me NX PX 30000\r\nQUIT\r\n")); err != nil {
		t.Fatal(err)
	}
	if err := c.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	<-b.arrived
	waitFor(t, "the server to notice", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for c := range s.conns {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.finished || c.isBroken()
		}
		return false
	})
	close(b.release)
	if set, quit, end := c.answer(), c.answer(), c.answer(); set != "+OK" || quit != "+OK" || end != "closed" {
		t.Errorf("%s, %s, %s", set, quit, end)
	}
	if got := dial(t, address).ask("EXISTS a"); got != ":1" {
		t.Errorf("the lock is held: %s", got)
	}
}

// What a client puts into a list is for others: a permit that it has released would be lost for ever.
func TestGoneClientReleases(t *testing.T) {
	_, other := goneClient(t, "RPUSH a permit")
	if got := other.ask("LPOP a"); got != `"permit"` {
		t.Error(got)
	}
}

// goneClient has a client send a line, and go before it is executed.
func goneClient(t *testing.T, line string) (b *stalling, other *talker) {
	b = newStalling()
	t.Cleanup(func() { _ = b.Close() })
	s, address := serveBackend(t, b, Options{})
	gone := dial(t, address)
	if _, err := gone.Write([]byte(line + "\r\n")); err != nil {
		t.Fatal(err)
	}
	<-b.arrived
	_ = gone.Close()
	waitFor(t, "the server to notice", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for c := range s.conns {
			return c.isBroken()
		}
		return false
	})
	close(b.release)
	waitFor(t, "the server to forget it", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.conns) == 0
	})
	return b, dial(t, address)
}

func waitFor(t *testing.T, what string, is func() bool) {
	t.Helper()
	for range 3000 {
		if is() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("waited too long for", what)
}

// Redis clients and sessions of lockd exclude each other, and neither can release what the other holds.
func TestNativeHolder(t *testing.T) {
	b := mem.New()
	defer b.Close()
	_, address := serveBackend(t, b, Options{})
	client, err := lockapi.New(b.Another(), lockapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(context.Background())
	c, m := dial(t, address), client.Mutex("a")
	grant, err := m.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{"SET a 1 NX": "null", "SET a 1": "-LOCKD", "DEL a": "-LOCKD", "PEXPIRE a 1": "-LOCKD", "EXISTS a": ":1"} {
		if got := c.ask(line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, not %s", line, got, want)
		}
	}
	if err := grant.Release(t.Context()); err != nil {
		t.Fatal("it was released by another:", err)
	}
	c.ask("SET a 1 NX")
	if _, err := m.TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
		t.Error(err)
	}
}
