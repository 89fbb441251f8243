package resp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/resp/internal/script/scripttest"
	"github.com/lockd-io/lockd/transport/resp/worker"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

func TestMain(m *testing.M) {
	worker.Main()
	leaktest.Main(m)
}

// startServer returns the address of a server with its own state machine.
func startServer(t testing.TB, o options) string {
	b := newBackend(t)
	_, address := serveBackend(t, b, o)
	return address
}

func serveBackend(t testing.TB, b backend.Backend, o options) (*server, string) {
	t.Helper()
	return serveWith(t, b, service.Options{}, o)
}

func serveWith(t testing.TB, b backend.Backend, with service.Options, o options) (*server, string) {
	t.Helper()
	with.Node = servingtest.FuncsOf(b)
	svc, err := service.New(b, with)
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := newServer(svc, withDefaults(o, b))
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		assert.NoError(t, errors.Join(svc.Close(ctx), s.Shutdown(ctx), <-served))
	})
	return s, l.Addr().String()
}

// withDefaults runs scripts in-process and replays the backend's changes, unless o says otherwise.
func withDefaults(o options, b backend.Backend) options {
	if state, is := b.(followable); is && o.Replay == nil {
		o.Replay = replayOf(state)
	}
	if o.StartWorker == nil {
		o.StartWorker = scripttest.Start
	}
	return o
}

type followable interface {
	Follow(after api.Index) (*mem.Follower, error)
}

func replayOf(b followable) func(api.Index) (changeStream, error) {
	return func(after api.Index) (changeStream, error) { return b.Follow(after) }
}

// inBubble runs a test with a server and a dial function in virtual time, so that a lock's
// remaining TTL is exactly what its client set.
func inBubble(t *testing.T, o options, test func(t *testing.T, connect func() *testClient)) {
	inBubbleOver(t, func() backend.Backend { return mem.New() }, o, test)
}

func inBubbleOver(
	t *testing.T, open func() backend.Backend, o options, test func(t *testing.T, connect func() *testClient),
) {
	inBubbleWith(t, open, o, func(t *testing.T, _ *server, connect func() *testClient) { test(t, connect) })
}

func inBubbleWith(
	t *testing.T, open func() backend.Backend, o options, test func(t *testing.T, s *server, connect func() *testClient),
) {
	synctest.Test(t, func(t *testing.T) {
		b := open()
		defer b.Close()
		s, connect, stop := serveInBubble(t, b, o)
		defer stop()
		test(t, s, connect)
	})
}

// serveInBubble starts a server inside a synctest bubble.
func serveInBubble(t *testing.T, b backend.Backend, o options) (s *server, connect func() *testClient, stop func()) {
	return serveInBubbleWith(t, b, service.Options{}, o)
}

func serveInBubbleWith(
	t *testing.T, b backend.Backend, so service.Options, o options,
) (s *server, connect func() *testClient, stop func()) {
	so.Node = servingtest.FuncsOf(b)
	svc, err := service.New(b, so)
	require.NoError(t, err)
	s = newServer(svc, withDefaults(o, b))
	stop = func() {
		assert.NoError(t, errors.Join(svc.Close(context.Background()), s.Shutdown(context.Background())))
	}
	return s, func() *testClient {
		client, server := net.Pipe()
		t.Cleanup(func() { _ = client.Close() })
		c := newConn(s, server, s.lastID.Add(1))
		s.mu.Lock()
		s.conns[c] = struct{}{}
		s.mu.Unlock()
		s.serving.Go(c.serve) // as Serve does: Shutdown waits for it
		return &testClient{client, bufio.NewReader(client), t}
	}, stop
}

// A testClient sends commands and formats the replies.
type testClient struct {
	net.Conn
	from *bufio.Reader
	t    testing.TB
}

// newBackend returns a backend in memory that is closed when the test ends.
func newBackend(t testing.TB) *mem.Backend {
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	return b
}

func dial(t testing.TB, address string) *testClient {
	t.Helper()
	nc, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(time.Minute))
	return &testClient{nc, bufio.NewReader(nc), t}
}

// ask sends a line and returns the reply on one line.
func (c *testClient) ask(line string) string {
	if _, err := c.Write([]byte(line + "\r\n")); err != nil {
		return "closed"
	}
	return c.readReply()
}

// send writes text without waiting for a reply.
func (c *testClient) send(text string) {
	c.t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(c.t, err)
}

// want sends a line and checks the reply.
func (c *testClient) want(line, reply string) {
	c.t.Helper()
	if got := c.ask(line); got != reply {
		c.t.Errorf("%s: got %s, want %s", line, got, reply)
	}
}

// wantReplies checks the next replies.
func (c *testClient) wantReplies(replies ...string) {
	c.t.Helper()
	for _, want := range replies {
		if got := c.readReply(); got != want {
			c.t.Errorf("got %s, want %s", got, want)
		}
	}
}

func (c *testClient) readReply() string {
	line, err := c.from.ReadString('\n')
	if err != nil {
		return "closed"
	}
	line = strings.TrimSuffix(line, "\r\n")
	n, _ := strconv.Atoi(line[1:])
	switch line[0] {
	case '$', '=':
		if n < 0 {
			return "null"
		}
		text := make([]byte, n+2)
		if _, err := readFull(c.from, text); err != nil {
			return "closed"
		}
		return strconv.Quote(string(text[:n]))
	case '_':
		return "null (3)"
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		if n < 0 {
			return "null array"
		}
		var all []string
		for range n {
			all = append(all, c.readReply())
		}
		return fmt.Sprintf("%c%v", line[0], all)
	}
	return line
}

func readFull(r *bufio.Reader, b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var k int
		k, err = r.Read(b[n:])
		n += k
	}
	return n, err
}

// TestStories runs the conversations in testdata/talks. Each directive is a connection, and each of
// its lines is a command, which is printed with its reply.
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata/talks", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			b := mem.New()
			defer b.Close()
			_, connect, stop := serveInBubbleWith(t, b, service.Options{Authorizer: authorizerOf(t, path)}, options{})
			defer stop()
			talkers := make(map[string]*testClient)
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				c := talkers[d.Cmd]
				if c == nil {
					c = connect()
					talkers[d.Cmd] = c
				}
				var b strings.Builder
				for line := range strings.Lines(d.Input) {
					line = strings.TrimSpace(line)
					fmt.Fprintf(&b, "%s\n    %s\n", line, c.ask(line))
				}
				return b.String()
			})
		})
	})
}

// authorizerOf returns a policy with the auth token "secret" for the story about authentication.
func authorizerOf(t *testing.T, path string) *access.Authorizer {
	if !strings.Contains(path, "auth") {
		return nil
	}
	return accesstest.Open(t, "identities: [{name: a, auth-tokens: ["+access.HashAuthToken("secret")+
		"], rules: [{prefix: '', rights: [acquire]}]}]\n")
}
