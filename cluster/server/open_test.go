package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
)

// browse sends a browser's request to the server's handler, with readerPolicy's auth token.
func browse(s *Server, url string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", url, nil)
	r.Header.Set("User-Agent", "Mozilla/5.0")
	r.Header.Set("Authorization", "Bearer reader")
	s.Handler().ServeHTTP(w, r)
	return w
}

func TestConfigTakesEffect(t *testing.T) {
	t.Parallel()
	var log kit.LogBuffer
	own, audit := credentials(t), filepath.Join(t.TempDir(), "audit")
	s := start(t, Config{
		Node:  cluster.Config{Credentials: own, Logger: slog.New(slog.NewTextHandler(&log, nil))},
		Hosts: []string{"listed.example"}, ExternalURLs: []string{"https://proxy.example"},
		PolicyFile: readerPolicy(t), AuditFile: audit, Protocols: []Protocol{brokenProtocol{}},
	})
	for name, want := range map[string]int{
		"listed.example": 200, "proxy.example": 200, "locks.example.com": 200, "other.example": 421,
	} {
		if w := browse(s, "https://"+name+"/ui"); w.Code != want {
			t.Errorf("%s: got %d, want %d", name, w.Code, want)
		}
	}
	body := browse(s, "https://localhost/v1/status").Body.String()
	require.Contains(t, body, `"policy":"`+s.authorizer.PolicyHash())
	require.Same(t, s.port.Usage(), s.host.Service.Usage, "connections and requests have separate quotas")

	func() {
		defer s.host.Service.Panics.Contain("test", func() {})
		panic("a protocol's bug")
	}()
	c := s.counts(s.authorizer.Anonymous("test").Context(t.Context()))[0].(counts)
	if c.Port.Panics != 1 || !c.Until.Equal(own.Until()) || len(c.Findings) == 0 {
		t.Errorf("the metrics have %+v, the expiry %v and %d findings", c.Port, c.Until, len(c.Findings))
	}

	browse(s, "https://localhost/v1/sessions") // only for operators
	require.NoError(t, s.Abort())
	lines, err := os.ReadFile(audit)
	require.NoError(t, err)
	require.Contains(t, string(lines), "GET /v1/sessions")
	for _, want := range []string{"a protocol's bug", "cannot serve", "cannot drain"} {
		kit.WaitFor(t, "the log has "+want, func() bool { return strings.Contains(log.String(), want) })
	}
}

// A brokenProtocol starts, and then fails.
type brokenProtocol struct{}

func (p brokenProtocol) Start(port *transport.Port, _ *host.Host) (host.Extension, error) {
	return host.Extension{Server: p, Listener: port.Listener(toyProtocol)}, nil
}

func (brokenProtocol) Serve(net.Listener) error       { return errors.New("cannot serve") }
func (brokenProtocol) Shutdown(context.Context) error { return errors.New("cannot drain") }

// An exposedListener claims that other hosts can reach it.
type exposedListener struct{ net.Listener }

func (exposedListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7600} }

func TestOnlyPlaintextIsExposed(t *testing.T) {
	for want, o := range map[bool]transport.Options{true: {}, false: {Credentials: credentials(t)}} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		port := transport.NewPort(exposedListener{l}, o)
		if isExposed(port) != want {
			t.Errorf("with TLS %t: exposed is %t", !want, !want)
		}
		require.NoError(t, port.Close())
	}
}

func TestCallerKeepsItsPort(t *testing.T) {
	t.Parallel()
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	defer port.Close()
	s := start(t, Config{Node: cluster.Config{Wiring: wiring.Extras{Port: port}}})
	require.NoError(t, s.Abort())
	conn, err := net.Dial("tcp", s.address())
	require.NoError(t, err)
	require.NoError(t, conn.Close())
}

func TestBrowsersCanUseTheNodesAddresses(t *testing.T) {
	got := hosts(cluster.Config{Advertise: "a.example:1", Listen: "b.example:1"}, new(transport.Port))
	require.Equal(t, []string{"a.example", "b.example"}, got)
}
