package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
	"github.com/lockd-io/lockd/transport/resp/worker"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
)

func TestMain(m *testing.M) {
	worker.Main()
	leaktest.Main(m)
}

// alone completes c for a cluster of one node.
func alone(t *testing.T, c Config) Config {
	c.Node.ID = "n1"
	c.Node.DataDir = t.TempDir()
	c.Node.Listen = "127.0.0.1:0"
	c.Node.BootstrapExpect, c.Node.BootstrapWait = 1, time.Millisecond
	return c
}

// start serves a cluster of one node until the test ends.
func start(t *testing.T, c Config) *Server {
	t.Helper()
	c.Node.Wiring.Clock = kit.ClockWithoutStalls()
	s, err := Open(alone(t, c))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.Abort()) })
	return s
}

func (s *Server) address() string { return s.Addr().String() }

func writePolicy(t *testing.T, policy string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "policy.yaml")
	require.NoError(t, os.WriteFile(path, []byte(policy), 0o600))
	return path
}

// readerPolicy lets the auth token "reader" read everything.
func readerPolicy(t *testing.T) (path string) {
	return writePolicy(t,
		"identities: [{name: r, auth-tokens: ["+access.HashAuthToken("reader")+
			"], rules: [{prefix: '', rights: [read]}]}]\n")
}

func credentials(t *testing.T) *certs.Credentials {
	t.Helper()
	ca, err := pki.NewCA(pki.Days(100))
	require.NoError(t, err)
	pair, err := ca.Node("n1", []string{"127.0.0.1", "locks.example.com"}, pki.Days(90))
	require.NoError(t, err)
	files, err := certdir.Save(t.TempDir(), pair, ca)
	require.NoError(t, err)
	own, err := certs.OpenNode(nil, files, "n1", "127.0.0.1")
	require.NoError(t, err)
	t.Cleanup(own.Close)
	return own
}

// exchange sends a request in plaintext, and checks what arrives until the node disconnects.
func exchange(t *testing.T, s *Server, request, want string) {
	t.Helper()
	conn, err := net.Dial("tcp", s.address())
	require.NoError(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, request)
	require.NoError(t, err)
	if got, err := io.ReadAll(conn); !strings.Contains(string(got), want) {
		t.Errorf("%q: got %q, %v; want %q", request, got, err, want)
	}
}

func get(path string) string { return "GET " + path + " HTTP/1.0\r\nHost: localhost\r\n\r\n" }

func TestServedByDefault(t *testing.T) {
	t.Parallel()
	s := start(t, Config{})
	require.NoError(t, s.Node().WaitHealthy(t.Context()))
	for _, path := range []string{"/healthz", "/readyz", "/ui", "/v1/overview", "/v1/findings"} {
		exchange(t, s, get(path), "200 OK")
	}
	exchange(t, s, get("/metrics"), "\nlockd_leader 1\n")
	exchange(t, s, get("/version"), "404 Not Found") // etcd's
}

func TestCredentialsProtectEveryProtocol(t *testing.T) {
	t.Parallel()
	s := start(t, Config{Node: cluster.Config{Credentials: credentials(t)}, Protocols: []Protocol{resp.Protocol{}}})
	exchange(t, s, get("/v1/status"), "needs TLS")
	exchange(t, s, "PING\r\n", "needs TLS")
	if names := hosts(cluster.Config{}, s.port); !slices.Contains(names, "locks.example.com") {
		t.Errorf("browsers cannot use the certificate's name, only %q", names)
	}
}

// Open rejects what it cannot apply, and then leaves the address and the directory free.
func TestRejectedConfigs(t *testing.T) {
	t.Parallel()
	plaintext, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	defer plaintext.Close()
	missing := filepath.Join(t.TempDir(), "missing", "file")
	valid := alone(t, Config{Protocols: []Protocol{etcd.Protocol{}, resp.Protocol{}}})
	valid.Node.Listen = porttest.Addresses(t, 1)[0]
	for want, change := range map[string]func(*Config){
		"Listen: required":  func(c *Config) { c.Node.Listen = "" },
		"DataDir: required": func(c *Config) { c.Node.DataDir = "" },
		"Credentials: ": func(c *Config) {
			c.Node.Wiring, c.Node.Credentials = wiring.Extras{Port: plaintext}, credentials(t)
		},
		"PolicyFile: ":    func(c *Config) { c.PolicyFile = missing },
		"AuditFile: open": func(c *Config) { c.AuditFile = missing },
		"AuditFile: not":  func(c *Config) { c.AuditFile = "-" },
		"AuditWriter: ":   func(c *Config) { c.AuditFile, c.AuditWriter = missing, io.Discard },
		"set Insecure":    func(c *Config) { c.Node.Listen = ":0" },
		"contains nil":    func(c *Config) { c.Protocols = []Protocol{nil} },
		"twice":           func(c *Config) { c.Protocols = append(c.Protocols, &resp.Protocol{}) },
		"ExternalURLs":    func(c *Config) { c.ExternalURLs = []string{"locks"} },
	} {
		c := valid
		change(&c)
		if _, err := Open(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want an error with %q", err, want)
		}
	}
	s, err := Open(valid)
	require.NoError(t, err)
	require.NoError(t, s.Abort())
}

// The program's own HTTP server shows a stranger only the probes, and changes nothing.
func TestHandlerRights(t *testing.T) {
	t.Parallel()
	open := start(t, Config{})
	withKey := start(t, Config{Key: fleetOf("a").Key})
	secure := start(t, Config{Node: cluster.Config{Credentials: credentials(t)}})
	public := start(t, Config{Node: cluster.Config{Credentials: credentials(t)}, PublicHandler: true})
	withPolicy := start(t, Config{PolicyFile: readerPolicy(t)})
	keyAndPolicy := start(t, Config{Key: fleetOf("a").Key, PolicyFile: readerPolicy(t)})
	closed := start(t, Config{})
	require.NoError(t, closed.Abort())
	for i, c := range []struct {
		s                  *Server
		method, url, token string
		want               int
	}{
		{open, "GET", "http://localhost/healthz", "", 200},
		{open, "GET", "http://localhost/metrics", "", 403},
		{withKey, "GET", "http://localhost/healthz", "", 200},
		{withKey, "GET", "http://localhost/v1/locks", "", 403},
		{public, "GET", "http://localhost/v1/stream", "", 403},
		{public, "POST", "http://localhost/v1/locks/x/revoke", "", 403},
		{secure, "GET", "http://localhost/healthz", "", 200},
		{secure, "GET", "http://localhost/v1/status", "", 403},
		{keyAndPolicy, "GET", "http://localhost/ui", "", 403},
		{keyAndPolicy, "GET", "https://localhost/ui", "", 200},
		{withPolicy, "GET", "http://localhost/v1/status", "", 401},
		{withPolicy, "GET", "http://localhost/v1/status", "reader", 200},
		{public, "GET", "http://localhost/v1/status", "", 200},
		{keyAndPolicy, "GET", "http://localhost/healthz", "", 200},
		{keyAndPolicy, "GET", "http://localhost/metrics", "", 401},
		{keyAndPolicy, "GET", "http://localhost/v1/locks", "", 401},
		{keyAndPolicy, "GET", "http://localhost/metrics", "reader", 200},
		{keyAndPolicy, "GET", "http://localhost/ui", "", 403},
		{closed, "GET", "http://localhost/healthz", "", 503},
	} {
		r := httptest.NewRequest(c.method, c.url, nil)
		if c.token != "" {
			r.Header.Set("Authorization", "Bearer "+c.token)
		}
		w := httptest.NewRecorder()
		c.s.Handler().ServeHTTP(w, r)
		if w.Code != c.want {
			t.Errorf("case %d, %s %s: got %d %s, want %d", i, c.method, c.url, w.Code, w.Body, c.want)
		}
	}
}

// A stubborn protocol has a client that never disconnects. It reports each step of its shutdown.
type stubborn struct {
	steps  chan string
	closed chan struct{}
}

func (p stubborn) Start(port *transport.Port, _ *host.Host) (host.Extension, error) {
	return host.Extension{
		Server:    p,
		Listener:  port.Listener(toyProtocol),
		Interrupt: func(context.Context) { p.steps <- "interrupt" },
		Abort:     func() { p.steps <- "abort" },
		Close: func() error {
			close(p.closed)
			return io.ErrClosedPipe
		},
	}, nil
}

func (stubborn) Serve(net.Listener) error { return nil }

func (p stubborn) Shutdown(ctx context.Context) error {
	p.steps <- fmt.Sprint("drain ", ctx.Err())
	<-ctx.Done()
	return ctx.Err()
}

// A deferred Close gets a context that has ended. It waits for clients, but not forever.
func TestCloseWithEndedContext(t *testing.T) { bubble.Test(t, testCloseWithEndedContext) }

func testCloseWithEndedContext(t *testing.T) {
	p := stubborn{steps: make(chan string, 3), closed: make(chan struct{})}
	_, extras := inBubble()
	s, err := Open(alone(t, Config{Node: cluster.Config{Wiring: extras}, Protocols: []Protocol{p}}))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	assert.ErrorIs(t, s.Close(ctx), io.ErrClosedPipe)
	assert.Equal(t, []string{"interrupt", "abort", "drain <nil>"}, []string{<-p.steps, <-p.steps, <-p.steps})
}

// Close keeps the node running while clients drain, until Abort cuts that short.
func TestAbortDuringClose(t *testing.T) {
	t.Parallel()
	p := stubborn{steps: make(chan string), closed: make(chan struct{})}
	s, err := Open(alone(t, Config{Protocols: []Protocol{p}}))
	require.NoError(t, err)
	stopped := make(chan error)
	go func() { stopped <- s.Close(context.Background()) }()
	for _, want := range []string{"interrupt", "abort", "drain <nil>"} {
		if got := <-p.steps; got != want {
			t.Errorf("got the step %q, want %q", got, want)
		}
	}
	<-p.closed
	select {
	case <-s.Done():
		t.Error("the node stopped before its clients")
	default:
	}
	assert.ErrorIs(t, s.Abort(), io.ErrClosedPipe)
	assert.ErrorIs(t, <-stopped, io.ErrClosedPipe)
	<-s.Done()
}
