package resp

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// unread returns the number and size of queued replies on all connections, apart from each
// connection's first, which is being written.
func (s *server) unread() (replies, size int) {
	for c := range s.conns {
		c.mu.Lock()
		replies += len(c.replies)
		for _, a := range c.replies {
			size += cap(a.bytes)
		}
		c.mu.Unlock()
	}
	return replies, size
}

// A client that reads nothing gets few replies, however large they are.
func TestUnreadRepliesAreBounded(t *testing.T) {
	kit.Large(t)
	mget := "MGET" + strings.Repeat(" KEY", 30) + "\r\n"
	const quota = 8 << 20
	for _, c := range []struct {
		name, line string
		conns      int
		most       int
	}{
		{"a connection", mget, 1, quota/2 + replySizeMax},
		{"a connection with scripts", strings.Replace(`EVAL "return {'GET'}" 1 KEY`, "'GET'",
			strings.Repeat("redis.call('get',KEYS[1]),", 30), 1) + "\r\n", 1, quota/2 + replySizeMax},
		{"an identity", mget, 100, quota + 100*unreadStep},
		{"an identity with small replies", "EXISTS KEY\r\nECHO " + strings.Repeat("x", 900) + "\r\n", 200,
			quota + 200*(unreadStep+32<<10)},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubbleWith(t, func() backend.Backend { return mem.New() }, options{},
				func(t *testing.T, s *server, connect func() *testClient) {
					s.service.Usage.WithLimit(usage.UnreadBytes, 2*quota)
					for i := range 8 { // commands for the same key wait for each other
						if got := connect().ask(fmt.Sprintf(`EVAL "return redis.call('set', KEYS[1], string.rep('v', 32000))" 1 k%d`,
							i)); got != "+OK" {
							t.Fatalf("got %v; want %v", got, "+OK")
						}
					}
					for range c.conns {
						silent := connect()
						go func() {
							for i := range 200 {
								if _, err := silent.Write([]byte(strings.ReplaceAll(c.line, " KEY", fmt.Sprint(" k", i%8)))); err != nil {
									return
								}
							}
						}()
					}
					synctest.Wait()
					replies, size := s.unread()
					if replies == 0 || size > c.most {
						t.Errorf("%d connections that read nothing need %d bytes, not at most %d", c.conns, size, c.most)
					}
					connect().want("EXISTS k1", ":1")
				})
		})
	}
}

// A reply that is too large is refused before anything is committed.
func TestReplyTooLarge(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	c.ask(`EVAL "return redis.call('set', KEYS[1], string.rep('v', 32000))" 1 k`)
	if got := c.ask("MGET" + strings.Repeat(" k", 100)); !strings.HasPrefix(got, "-LOCKD the reply would exceed") {
		t.Errorf("got %.100s; want a text that starts with %q", got, "-LOCKD the reply would exceed")
	}
	c.ask("MULTI")
	c.ask("SET changed 1")
	for range 40 {
		c.ask("GET k")
	}
	if got := c.ask("EXEC"); !strings.HasPrefix(got, "-LOCKD the reply would exceed") {
		t.Errorf("got %.100s; want a text that starts with %q", got, "-LOCKD the reply would exceed")
	}
	c.want("EXISTS changed", ":0")
}

// Items that BLPOP takes count like any other reply.
func TestItemsTooLarge(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		const lists = 40
		c := connect()
		for i := range lists {
			c.ask(fmt.Sprintf(`EVAL "redis.call('rpush', KEYS[1], string.rep('v', 32000))" 1 l%d`, i))
		}
		c.ask("MULTI")
		for i := range lists {
			c.ask(fmt.Sprintf("BLPOP l%d 0", i))
		}
		if got := c.ask("EXEC"); !strings.HasPrefix(got, "-LOCKD the reply would exceed") {
			t.Errorf("a reply of %d bytes: %.50s", len(got), got)
		}
		c.want("LLEN l0", ":1")
	})
}

// If the identity's other clients do not read their replies, a command with a large reply fails.
// Small replies always fit.
func TestNoRoomForALargeReply(t *testing.T) {
	inBubbleWith(t, func() backend.Backend { return mem.New() }, options{},
		func(t *testing.T, s *server, connect func() *testClient) {
			c := connect()
			c.ask(`EVAL "return redis.call('set', KEYS[1], string.rep('v', 32000))" 1 k`)
			for c := range s.conns {
				for c.account.Take(usage.UnreadBytes, 1<<10, usage.Urgent) == nil {
				}
			}
			if got := c.ask("MGET" + strings.Repeat(" k", 10)); !strings.HasPrefix(got, "-TRYAGAIN") {
				t.Errorf("got %.100s; want a text that starts with %q", got, "-TRYAGAIN")
			}
			if got := c.ask(`EVAL "return string.rep('x', 10000)" 0`); len(got) < 10_000 {
				t.Errorf("got %v; want the large reply", got)
			}
		})
}

// Replies are charged from the moment they exist. If a client pipelines commands and reads nothing,
// those beyond the quota fail before they take effect.
func TestRepliesAreChargedImmediately(t *testing.T) {
	inBubbleWith(t, func() backend.Backend { return mem.New() }, options{},
		func(t *testing.T, s *server, connect func() *testClient) {
			const commands, size, quota = 60, 50_000, 1 << 20
			s.service.Usage.WithLimit(usage.UnreadBytes, 4*quota) // an identity gets half, and half of that for queued replies
			silent := connect()
			// The scripts wait behind this. Otherwise the node could stop reading before it has
			// them all.
			if _, err := silent.Write([]byte("BLPOP start 0\r\n")); err != nil {
				t.Fatal(err)
			}
			for i := range commands {
				line := fmt.Sprintf("EVAL \"redis.call('set', KEYS[1], 1) return string.rep('x', %d)\" 1 k%d\r\n", size, i)
				if _, err := silent.Write([]byte(line)); err != nil {
					t.Fatal(err)
				}
			}
			connect().ask("RPUSH start now")
			silent.readReply()
			synctest.Wait()
			replies := 0
			for i := range commands {
				got, want := silent.readReply(), ":0"
				if len(got) > size {
					replies++
					want = ":1"
				} else if !strings.HasPrefix(got, "-TRYAGAIN") || !strings.Contains(got, "read the replies") {
					t.Errorf("reply %d: %.100s", i, got)
				}
				connect().want(fmt.Sprint("EXISTS k", i), want)
			}
			if replies == 0 || replies*size > quota+2*size {
				t.Errorf("%d replies of %d bytes were kept for a client that read nothing", replies, size)
			}
			synctest.Wait()
			if left := s.service.Usage.Total(usage.UnreadBytes); left != 0 {
				t.Errorf("%d bytes are counted after all was read", left)
			}
		})
}

// A transaction aborts as soon as its scripts' results exceed the reply limit, before they can
// exhaust memory.
func TestLargeTransactionEndsEarly(t *testing.T) {
	for _, script := range []string{
		"return string.rep('x', 100000)",
		"for i = 1, 4 do redis.call('publish', 'c', string.rep('x', 25000)) end",
	} {
		t.Run(script, func(t *testing.T) {
			inBubbleWith(t, func() backend.Backend { return mem.New() }, options{},
				func(t *testing.T, s *server, connect func() *testClient) {
					c := connect()
					c.ask("MULTI")
					for range 50 {
						c.ask(fmt.Sprintf(`EVAL "%s" 0`, script))
					}
					if got := c.ask("EXEC"); !strings.HasPrefix(got, "-LOCKD the reply would exceed") {
						t.Errorf("got %.100s; want a text that starts with %q", got, "-LOCKD the reply would exceed")
					}
					if n := s.scripts.Counts().Scripts; n == 0 || n > 2*(replySizeMax/100_000+1) { // it reruns with the latest keys
						t.Errorf("%d scripts have run", n)
					}
				})
		})
	}
}
