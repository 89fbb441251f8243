package resp

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// The error names what is too large, whether the command or only its encoding exceeds the limit.
func TestTooLarge(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for command, want := range map[string]string{
			"'set', 'k', x":          "a string",
			"'rpush', 'k', x":        "a list",
			"'hset', 'k', 'f', x":    "a hash",
			"'sadd', 'k', x":         "a set",
			"'zadd', 'k', 1, x":      "a sorted set",
			"'publish', 'c', x .. x": "a published message",
		} {
			for _, x := range []string{"string.rep('x', 32769)", "string.rep(string.char(0), 32000)"} {
				got := c.ask(`EVAL "local x = ` + x + ` redis.call('set', 'other', 1) redis.pcall(` + command + `)" 0`)
				assert.Regexp(t, "^-LOCKD "+want+" is limited to 32 KiB.*not a task queue or a message bus", got, x)
			}
		}
		c.want("EXISTS k other", ":0")
		largest := strings.Repeat("x", api.ValueSizeMax)
		for _, command := range [][]string{{"SET", "k"}, {"PUBLISH", "c"}} {
			c.send("*3\r\n" + bulks(command[0], command[1], largest))
			assert.NotContains(t, c.readReply(), "LOCKD")
			c.send("*3\r\n" + bulks(command[0], command[1], largest+"x"))
			assert.Contains(t, c.readReply(), "is limited to 32 KiB")
		}
	})
}

func bulks(all ...string) string {
	var r reply
	for _, text := range all {
		r.bulk(text)
	}
	return string(r.bytes)
}

// A connection beyond its address's quota gets an error that names the quota. It can still log in
// as an identity with its own quota.
func TestTooManyConnections(t *testing.T) {
	b := newBackend(t)
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = port.Close() })
	port.Usage().WithLimit(usage.Connections, 4) // two of them for the first identity
	authorizer := accesstest.Open(t, "identities: [{name: alice, auth-tokens: ["+access.HashAuthToken("alice")+
		"], rules: [{prefix: '', rights: [acquire]}]}]\nanyone: [{prefix: '', rights: [acquire]}]\n")
	s, _ := serveWith(t, b, service.Options{Authorizer: authorizer, Usage: port.Usage()}, options{})
	go func(l net.Listener) { _ = s.Serve(l) }(port.Listener(transport.RESP))
	for range 2 {
		if got := dial(t, port.Addr().String()).ask("PING"); got != "+PONG" {
			t.Fatalf("got %v; want %v", got, "+PONG")
		}
	}
	refused := dial(t, port.Addr().String())
	if got := refused.ask("PING"); !strings.HasPrefix(got, "-ERR max number of clients reached: ") ||
		!strings.Contains(got, "connections at this node: 127.0.0.1 has reached its quota, 2") {
		t.Errorf("got %v; want an error that names the address's quota", got)
	}
	if got := refused.ask("PING"); got == "+PONG" {
		t.Errorf("it was not closed: %s", got)
	}
	known := dial(t, port.Addr().String())
	if got := known.ask("AUTH alice") + known.ask("PING"); got != "+OK+PONG" {
		t.Errorf("another identity at the same address: %s", got)
	}
}

func TestLargeCommandsAreCharged(t *testing.T) {
	s, address := serveBackend(t, mem.New(), options{})
	table, c := s.service.Usage, dial(t, address)
	script := "return 1" + strings.Repeat(" ", 2*unreadStep)
	head := fmt.Sprintf("*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n", len(script), script)
	expect := func(command, want string) {
		t.Helper()
		_, err := io.WriteString(c.Conn, command+"\r\n")
		require.NoError(t, err)
		if got := c.readReply(); !strings.Contains(got, want) {
			t.Fatalf("%.20q: got %.200s, want %s", command, got, want)
		}
	}
	large := head + "$1\r\n0"
	expect(large, "1")

	unfinished := dial(t, address)
	_, err := io.WriteString(unfinished.Conn, head)
	require.NoError(t, err)
	kit.WaitFor(t, "a charge", func() bool { return table.Total(usage.RequestBytes) > 0 })
	require.NoError(t, unfinished.Conn.Close())
	kit.WaitFor(t, "its end", func() bool { return table.Total(usage.RequestBytes) == 0 })

	table.Of("others").Add(usage.RequestBytes, usage.RequestBytesMax)
	expect(large, "TRYAGAIN")
	expect("SET a b NX PX 60000", "OK")
	expect("MULTI", "OK")
	expect(large, "TRYAGAIN")
	expect("EXEC", "EXECABORT")
}

// A node stops reading from a client that sends large commands and does not read the replies.
func TestLargeCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		defer b.Close()
		svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
		require.NoError(t, err)
		s := newServer(svc, options{})
		client, server := net.Pipe()
		go newConn(s, server, 1).serve()
		text := strings.Repeat("x", commandSizeMax/2)
		sent := atomic.Int64{}
		if _, err := client.Write([]byte("*2\r\n$6\r\nEXISTS\r\n$1\r\nk\r\n")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // a goroutine other than the reader is now writing
		go func() {
			for range pipelineMax {
				if _, err := client.Write([]byte(encode([]string{"ECHO", text}))); err != nil {
					return
				}
				sent.Add(int64(len(text)))
			}
		}()
		synctest.Wait()
		if n := sent.Load(); n == 0 || n > 4*unsentMax {
			t.Errorf("%d bytes wait for a client that reads nothing", n)
		}
		_ = client.Close()
		synctest.Wait()
		assert.NoError(t, svc.Close(context.Background()))
		assert.NoError(t, s.Shutdown(context.Background()))
	})
}

// Transactions are charged until they have a reply, so a client cannot pile
// them up by making them wait.
func TestLargeTransactionsThatWait(t *testing.T) {
	inBubbleOver(t, func() backend.Backend { return newStalling() }, options{},
		func(t *testing.T, connect func() *testClient) {
			c, text, sent := connect(), strings.Repeat("x", commandSizeMax/2), atomic.Int64{}
			go func() { _, _ = io.Copy(io.Discard, c) }()
			go func() {
				for range 100 {
					for _, words := range [][]string{{"SET", "k", "stalls"}, {"MULTI"}, {"EXISTS", "k", text}, {"EXEC"}} {
						if _, err := c.Write([]byte(encode(words))); err != nil {
							return
						}
					}
					sent.Add(int64(len(text)))
				}
			}()
			synctest.Wait()
			if n := sent.Load(); n == 0 || n > 2*unsentMax {
				t.Errorf("transactions of %d bytes wait", n)
			}
		})
}

// State that idle connections retain is charged to their identity for exactly as long as they
// retain it.
func TestRetainedStateIsCharged(t *testing.T) {
	const limit = 2 << 20
	for _, c := range []struct{ name, before, line, after string }{
		{"transaction", "MULTI", "SET k" + strings.Repeat("x", 500) + "%d v", "DISCARD"},
		{"transaction that runs", "MULTI", "GET k" + strings.Repeat("x", 500) + "%d", "EXEC"},
		{"watched keys", "PING", "WATCH w" + strings.Repeat("x", 500) + "%d", "UNWATCH"},
		{"channels", "HELLO 3", "SUBSCRIBE c" + strings.Repeat("x", 500) + "%d", "UNSUBSCRIBE"},
		{"patterns", "HELLO 3", "PSUBSCRIBE p" + strings.Repeat("x", 500) + "%d:", "PUNSUBSCRIBE"},
		{"anything, and a reset", "HELLO 3", "SUBSCRIBE c" + strings.Repeat("x", 500) + "%d", "RESET"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withTwoNodes(t, func(n *twoNodes) {
				t := n.t
				table := n.server.service.Usage.WithLimit(usage.UnreadBytes, limit)
				refused := false
				for conns := 0; !refused; conns++ {
					client := n.here()
					client.ask(c.before)
					for i := range 100 {
						if got := client.ask(fmt.Sprintf(c.line, i)); strings.Contains(got, "quota") {
							refused = true
							break
						}
					}
					if conns > limit/(50<<10) {
						t.Fatalf("%d connections have 50 KiB each, and %d bytes are counted", conns, table.Total(usage.UnreadBytes))
					}
					if refused || conns == 0 {
						synctest.Wait()
						before := table.Total(usage.UnreadBytes)
						client.ask(c.after)
						// Its replies also count until the node has written them.
						go func() { _, _ = io.Copy(io.Discard, client.Conn) }()
						synctest.Wait()
						require.Less(t, table.Total(usage.UnreadBytes), before, c.after+" returns no quota")
					}
				}
			})
		})
	}
}

// One identity's subscriptions add a bounded number of steps to another client's acquire, even if
// the identity has no right to read the key and so never gets a message.
func TestSubscriptionsOfOneIdentity(t *testing.T) {
	const identity = "{name: %s, auth-tokens: [%s], rules: [{prefix: own, rights: [read]}]}"
	policy := fmt.Sprintf("identities: ["+identity+", "+identity+"]\n",
		"greedy", access.HashAuthToken("greedy"), "other", access.HashAuthToken("other"))
	for _, c := range []struct {
		command  string // with up to eight * in place of %s
		limit    int
		messages int // for each subscription: the key is set, and gets a TTL
	}{
		{"PSUBSCRIBE __key%s", broadSubscriptionsMax, 4},
		{"PSUBSCRIBE __keyspace%s:victim", similarSubscriptionsMax, 2},
		{"PSUBSCRIBE __keyevent%s:set", similarSubscriptionsMax, 1},
		{"SUBSCRIBE __keyevent@0__:set", similarSubscriptionsMax, 1},
	} {
		t.Run(c.command, func(t *testing.T) {
			o := service.Options{Authorizer: accesstest.Open(t, policy)}
			s, address := serveWith(t, mem.New(), o, options{})
			connect := func(identity string) *testClient {
				client := dial(t, address)
				client.ask("AUTH " + identity)
				return client
			}
			first := connect("greedy")
			command := strings.Replace(c.command, "%s", "*", 1)
			first.ask(command)
			variants, reply := 1+7*strings.Count(c.command, "%s"), ""
			for range c.limit/variants + 10 {
				client := connect("greedy")
				for i := range variants {
					stars := strings.Repeat("*", i+1)
					reply = client.ask(strings.Replace(c.command, "%s", stars, 1))
				}
			}
			acquire := api.Change{Kind: api.ChangeGranted, Name: "victim", Until: 5}
			s.hub.deliver(t.Context(), []api.Change{acquire})
			if got, want := stepsOf(s.hub), c.limit*c.messages; got != want {
				t.Errorf("an acquire takes %d steps, not %d", got, want)
			}
			want := fmt.Sprint("greedy has reached its quota, ", c.limit)
			if !strings.Contains(reply, want) {
				t.Errorf("the last subscription: %s", reply)
			}
			if got := first.ask(command); got[0] == '-' {
				t.Errorf("a subscription that the connection already has: %s", got)
			}
			if got := connect("other").ask(command); got[0] == '-' {
				t.Errorf("another identity: %s", got)
			}
			first.ask(strings.Replace(command, "SUB", "UNSUB", 1))
			if got := connect("greedy").ask(command); got[0] == '-' {
				t.Errorf("after another connection has unsubscribed: %s", got)
			}
		})
	}
}

// One identity can have thousands of clients that wait for a lock on its channel, and hundreds
// that wait for each of many locks with a pattern.
func TestManyWaitersOfOneIdentity(t *testing.T) {
	h := newHub(nil, nil, contain.New(nil))
	subscribe := func(n int, name string, pattern bool) {
		for i := range n {
			if err := h.subscriptions.add(new(conn), "app", name, pattern); err != nil {
				t.Fatalf("subscriber %d of %s: %v", i, name, err)
			}
		}
	}
	subscribe(8000, "redisson_lock__channel:{a}", false)
	for key := range 10 {
		subscribe(900, fmt.Sprint("__keyspace*:", key), true)
	}
}

// Waking a blocking command is one step, however many keys it has: its own goroutine removes them.
func TestWakeLeavesOtherKeys(t *testing.T) {
	h := newHub(nil, newFeed().follow, contain.New(nil))
	defer h.follower.close()
	changed, forget := h.waiters.wait([]string{"a", "b", "c"}, nil)
	h.deliver(t.Context(), []api.Change{{Kind: api.ChangeGranted, Name: "a"}})
	<-changed
	if len(h.waiters.awaited["b"])+len(h.waiters.awaited["c"]) != 2 {
		t.Error("a change of one key has visited the command's other keys")
	}
	forget()
	if len(h.waiters.awaited) > 0 {
		t.Errorf("%d keys are still awaited", len(h.waiters.awaited))
	}
}
