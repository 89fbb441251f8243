package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
	"github.com/lockd-io/lockd/transport/serving/overview"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// A fixture has a test server's Options, and what it gets from its host.Host.
type fixture struct {
	Hosts, ExternalURLs []string
	Metrics             http.Handler
	Overview            overview.Node
	SubHandler          host.SubHandler
	Logger              *slog.Logger
}

// fakeNode is a backend that responds with the values of its fields.
type fakeNode struct {
	backend.Backend // nil: these tests acquire no locks
	changes         feed.Feed
	view            backend.View
	status          admin.Status
	err             error // returned by Inspect and Status
	unready         error
	block           bool          // Inspect blocks until its context ends
	blocked         chan struct{} // if not nil, receives a value when Inspect blocks

	asked backend.Query
}

func (*fakeNode) Capabilities() capability.Set { return capability.Set{} }

func (n *fakeNode) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if n.block {
		wait.Wake(n.blocked)
		<-ctx.Done()
		return backend.View{}, ctx.Err()
	}
	n.asked = q
	return n.view, n.err
}

func (n *fakeNode) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return n.changes.Watch(ctx, q)
}

func (n *fakeNode) Status(context.Context) (admin.Status, error) { return n.status, n.err }
func (n *fakeNode) Health() error                                { return n.unready }

func serverFor(t *testing.T, n *fakeNode, o fixture) *Server {
	t.Helper()
	s, err := newServer(n, o)
	require.NoError(t, err)
	return s
}

// newServer returns a server and the service that it uses.
func newServer(b backend.Backend, o fixture) (*Server, error) {
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Logger: o.Logger})
	if err != nil {
		return nil, err
	}
	return New(&host.Host{
		Service: svc, Logger: o.Logger, Metrics: o.Metrics, Overview: o.Overview,
		Extensions: []host.Extension{{}, {Handler: o.SubHandler}},
	}, Options{Hosts: o.Hosts, ExternalURLs: o.ExternalURLs})
}

// account returns the test client's account.
func (s *Server) account() *usage.Account { return s.service.Usage.Of(usage.AddressOf(nil)) }

// takeAll exhausts the test client's quota of a resource, and returns the amount.
func (s *Server) takeAll(r usage.Resource, by usage.Rank) (n int) {
	step := 1
	if r == usage.UnreadBytes {
		step = pageMemory
	}
	for s.account().Take(r, step, by) == nil {
		n++
	}
	return n
}

// Handler returns the server's handler for a plaintext connection.
func (s *Server) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.http.Handler.ServeHTTP(w, r.WithContext(s.service.Authorizer.Caller(protocolName, nil, nil).Context(r.Context())))
	})
}

// closeServer closes the service and the server that newServer created.
func closeServer(ctx context.Context, s *Server) error {
	return errors.Join(s.service.Close(ctx), s.Shutdown(ctx))
}

// get sends a GET request to the handler, as curl would.
func get(h http.Handler, target string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodGet, target, nil)
	r.Host = "127.0.0.1:7600"
	h.ServeHTTP(w, r)
	return w
}

var heldLock = api.LockView{
	Name: "a/b", Kind: api.KindLock,
	Holders: []api.HolderView{{Session: 5, Label: "host/1/x", Owner: "~1.1", Mode: api.Exclusive, Count: 1, Token: 7,
		Held: api.Second, Expires: 2 * api.Second}},
}

const heldJSON = `{"name":"a/b","kind":"lock","limit":0,"holder_count":0,"waiter_count":0,"holders":[{"session":"5","label":"host/1/x","owner":"",` +
	`"mode":"exclusive","permits":0,"count":1,"token":"7","held_ms":1000,"expires_in_ms":2000}],"waiters":[]}`

func TestLock(t *testing.T) {
	n := &fakeNode{view: backend.View{Index: 12, At: 3_999_999, Locks: []api.LockView{heldLock}}}
	w := get(serverFor(t, n, fixture{}).Handler(), "/v1/locks/a%2Fb?stale=true")
	if w.Code != http.StatusOK || w.Body.String() != heldJSON+"\n" {
		t.Errorf("got %d %s; want 200 with %s", w.Code, w.Body, heldJSON)
	}
	if n.asked != (backend.Query{Name: "a/b", Stale: true}) {
		t.Errorf("asked %+v", n.asked)
	}
	for key, want := range map[string]string{
		"Content-Type": "application/json", "Lockd-Applied-Index": "12", "Lockd-Machine-Time-Ms": "3",
		"X-Content-Type-Options": "nosniff", "Cache-Control": "no-store", "Access-Control-Allow-Origin": "",
	} {
		if got := w.Header().Get(key); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}

// Every valid lock name can be one segment of a path.
func TestLockNames(t *testing.T) {
	n := &fakeNode{}
	h := serverFor(t, n, fixture{}).Handler()
	for _, name := range []string{"a", "..", ".", "a/../b", "a/b", "/", "//a", "%2F",
		"a b+c?d#e&f=g;h", "ünïcode \u2028", "<script>", "\n", strings.Repeat("n", 512)} {
		w := get(h, "/v1/locks/"+url.PathEscape(name))
		var d jsondoc.Lock
		if err := json.Unmarshal(w.Body.Bytes(), &d); err != nil || w.Code != http.StatusOK || d.Name != name ||
			n.asked.Name != name {
			t.Errorf("%q: %d, asked for %q, %v: %s", name, w.Code, n.asked.Name, err, w.Body)
		}
		if d.Kind != "" || d.Holders == nil || d.Waiters == nil {
			t.Errorf("%q is idle, but: %s", name, w.Body)
		}
	}
	for _, segment := range []string{"%00", "%ff", strings.Repeat("n", 513)} {
		if w := get(h, "/v1/locks/"+segment); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "512") {
			t.Errorf("%q: got %d %s; want 400 with the limit of 512 bytes", segment, w.Code, w.Body)
		}
	}
	if w := get(h, "/v1/locks/a/b"); w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), "%2F") {
		t.Errorf("got %d %s; want 404 with advice to write %%2F", w.Code, w.Body)
	}
}

func TestLocks(t *testing.T) {
	n := &fakeNode{view: backend.View{Index: 1, Locks: []api.LockView{heldLock, {Name: "b"}}, More: true}}
	h := serverFor(t, n, fixture{}).Handler()
	w := get(h, "/v1/locks?prefix=a&after=a%2Fa&limit=2&stale=1")
	want := `{"locks":[` + heldJSON +
		`,{"name":"b","kind":"","limit":0,"holder_count":0,"waiter_count":0,"holders":[],"waiters":[]}],"more":true}` + "\n"
	if diff := cmp.Diff(want, w.Body.String()); diff != "" || w.Code != http.StatusOK {
		t.Errorf("got %d %s; want 200 and no difference", w.Code, diff)
	}
	if n.asked != (backend.Query{Prefix: "a", After: "a/a", Limit: 2, Stale: true}) {
		t.Errorf("asked %+v", n.asked)
	}
	n.view = backend.View{}
	if w := get(h, "/v1/locks?prefix=&stale="); w.Body.String() != `{"locks":[],"more":false}`+"\n" {
		t.Errorf("got %s; want %q", w.Body, `{"locks":[],"more":false}`+"\n")
	}
	if n.asked != (backend.Query{Limit: 100}) {
		t.Errorf("asked %+v", n.asked)
	}
	for _, query := range []string{"limit=0", "limit=1001", "limit=x", "limit=-1", "stale=maybe", "perfix=a",
		"prefix=a&prefix=b",
		"prefix=%ff", "after=%00", "prefix=" + strings.Repeat("p", 513), "a=%zz"} {
		if w := get(h, "/v1/locks?"+query); w.Code != http.StatusBadRequest ||
			!strings.HasPrefix(w.Body.String(), `{"error":`) {
			t.Errorf("%s: got %d %s; want 400 with an error", query, w.Code, w.Body)
		}
	}
	if w := get(h, "/v1/locks/a?limit=1"); w.Code != http.StatusBadRequest {
		t.Errorf("a limit of one lock: %d", w.Code)
	}
}

func TestStatus(t *testing.T) {
	n := &fakeNode{status: admin.Status{ClusterID: "c1", Node: "a", Leader: "b", Term: 3, AppliedIndex: 9, Level: 1,
		Nodes: []admin.NodeStatus{{ID: "a", Address: "127.0.0.1:7600", Voter: true, Alive: true}}}}
	h := serverFor(t, n, fixture{}).Handler()
	w := get(h, "/v1/status")
	want := `{"cluster_id":"c1","node":"a","leader":"b","term":3,"applied_index":9,"level":1,` +
		`"nodes":[{"id":"a","address":"127.0.0.1:7600","voter":true,"alive":true}]}` + "\n"
	if diff := cmp.Diff(want, w.Body.String()); diff != "" || w.Code != http.StatusOK {
		t.Errorf("got %d %s; want 200 and no difference", w.Code, diff)
	}
	n.status = admin.Status{}
	if w := get(h, "/v1/status"); !strings.Contains(w.Body.String(), `"nodes":[]`) ||
		!strings.Contains(w.Body.String(), `"leader":""`) {
		t.Errorf("got %s; want no nodes and no leader", w.Body)
	}
}

func TestRoot(t *testing.T) {
	n := &fakeNode{status: admin.Status{ClusterID: "c1", Node: "a", Leader: "b"}}
	h := serverFor(t, n, fixture{}).Handler()
	w := get(h, "/")
	if w.Code != http.StatusOK || w.Header().Get("Content-Type") != "text/plain; charset=utf-8" {
		t.Errorf("got %d %v; want 200 with plain text", w.Code, w.Header())
	}
	for _, word := range []string{"node     a\n", "leader   b\n", "/healthz", "/readyz", "/v1/status",
		"/v1/locks/{name}"} {
		if !strings.Contains(w.Body.String(), word) {
			t.Errorf("no %q in:\n%s", word, w.Body)
		}
	}
	n.status.Leader = ""
	if w := get(h, "/"); !strings.Contains(w.Body.String(), "leader   none") {
		t.Errorf("got %s; want a text with %q", w.Body, "leader   none")
	}
	n.err = lockapi.ErrClosed
	if w := get(h, "/"); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "unknown: closed") {
		t.Errorf("got %d %s; want 200 with the node's error", w.Code, w.Body)
	}
	for _, path := range []string{"/x", "/v1", "/v2/locks", "/metrics", "/v1/", "/v1/locks/", "//", "/v1//locks",
		"/healthz/"} {
		if w := get(h, path); w.Code != http.StatusNotFound {
			t.Errorf("%s: got %d; want %d", path, w.Code, http.StatusNotFound)
		}
	}
}

func TestProbes(t *testing.T) {
	n := &fakeNode{err: errors.New("nothing works")}
	h := serverFor(t, n, fixture{}).Handler()
	for _, c := range []struct {
		path    string
		unready error
		code    int
		body    string
	}{
		{"/healthz", nil, 200, "ok\n"},
		{"/healthz", errors.New("no leader"), 200, "ok\n"},
		{"/readyz", nil, 200, "ready\n"},
		{"/readyz", errors.New("no leader"), 503, "not ready: no leader\n"},
	} {
		n.unready = c.unready
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, c.path, nil)
		r.Host = "some.balancer.example" // probes may use any host name
		h.ServeHTTP(w, r)
		if w.Code != c.code || w.Body.String() != c.body {
			t.Errorf("%s: %d %q, want %d %q", c.path, w.Code, w.Body, c.code, c.body)
		}
	}
}

func TestErrors(t *testing.T) {
	var log strings.Builder
	n, logger := &fakeNode{}, logqueue.New(logTo(&log))
	s := serverFor(t, n, fixture{Logger: logger})
	for _, c := range []struct {
		err  error
		code int
		says string
	}{
		{fmt.Errorf("inspect: %w", lockapi.ErrInvalid), 400, "invalid"},
		{&backend.LimitError{Limit: api.LimitName, Value: 3}, 400, "name"},
		{lockapi.ErrUnsupported, 501, "not supported"},
		{lockapi.ErrUnavailable, 503, "unavailable"},
		{errors.Join(lockapi.ErrUnknown, context.DeadlineExceeded), 503, "leader"},
		{lockapi.ErrClosed, 503, "closed"},
		{errors.New("/secret/path: disk on fire"), 500, "internal"},
	} {
		n.err = c.err
		for _, path := range []string{"/v1/status", "/v1/locks", "/v1/locks/a"} {
			w := get(s.Handler(), path)
			var f errorBody
			if err := json.Unmarshal(w.Body.Bytes(), &f); err != nil || w.Code != c.code || !strings.Contains(f.Error, c.says) {
				t.Errorf("%s, %v: got %d %s; want %d with %q", path, c.err, w.Code, w.Body, c.code, c.says)
			}
			if when := w.Header().Get("Retry-After"); (when != "") != (c.code == 503) {
				t.Errorf("%s, %v: %d with Retry-After %q", path, c.err, w.Code, when)
			}
			if strings.Contains(f.Error, "secret") {
				t.Errorf("the client got an internal error: %s", f.Error)
			}
		}
	}
	logqueue.Flush(logger)
	if strings.Count(log.String(), "disk on fire") != 3 {
		t.Errorf("the log says %q", &log)
	}
}

// Paths that can only be read refuse other methods, and requests with a body.
func TestReadOnlyPaths(t *testing.T) {
	h := serverFor(t, &fakeNode{}, fixture{}).Handler()
	for _, method := range []string{"POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "CONNECT", "BREW"} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(method, "/v1/locks/a", nil)
		r.Host = "localhost"
		h.ServeHTTP(w, r)
		if w.Code != http.StatusMethodNotAllowed || w.Header().Get("Allow") != "GET, HEAD" {
			t.Errorf("%s: got %d %v; want 405 that allows GET and HEAD", method, w.Code, w.Header())
		}
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/healthz", strings.NewReader("body")))
	if w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("a body: %d", w.Code)
	}
}

// Unrecognized host names are rejected, which prevents DNS rebinding.
func TestHost(t *testing.T) {
	for _, c := range []struct {
		host  string
		hosts []string
		ours  bool
	}{
		{"127.0.0.1:7600", nil, true},
		{"127.0.0.1", nil, true},
		{"[::1]:7600", nil, true},
		{"[::1]", nil, true},
		{"192.0.2.7:7600", nil, true},
		{"localhost:7600", nil, true},
		{"LOCALHOST", nil, true},
		{"a.localhost", nil, true},
		{"lockd-1:7600", nil, true},
		{"evil.example:7600", nil, false},
		{"evil.example.", nil, false},
		{"127.0.0.1.evil.example", nil, false},
		{"localhost.evil.example", nil, false},
		{"", nil, false},
		{"lockd.internal:7600", []string{"Lockd.Internal"}, true},
		{"lockd.internal.", []string{"lockd.internal"}, true},
		{"evil.example", []string{"lockd.internal"}, false},
		{"evil.example", []string{"*"}, true},
	} {
		h := serverFor(t, &fakeNode{}, fixture{Hosts: c.hosts}).Handler()
		for _, path := range []string{"/", "/v1/status", "/v1/locks", "/v1/locks/a"} {
			w := httptest.NewRecorder()
			r := httptest.NewRequest(http.MethodGet, path, nil)
			r.Host = c.host
			r.Header.Set("Accept-Encoding", "gzip, deflate") // as a browser does
			h.ServeHTTP(w, r)
			want := http.StatusOK
			if !c.ours {
				want = http.StatusMisdirectedRequest
			}
			if w.Code != want {
				t.Errorf("Host %q with %v: %s is %d", c.host, c.hosts, path, w.Code)
			}
		}
	}
}

// The time and the number of concurrent reads are limited.
func TestReadLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := serverFor(t, &fakeNode{block: true}, fixture{}).Handler()
		codes := make(chan int)
		readsMax := fsm.QuotaShare(0, usage.UnreadBytesMax) / pageMemory
		for range readsMax {
			go func() { codes <- get(h, "/v1/locks").Code }()
		}
		synctest.Wait()
		start := time.Now()
		for _, path := range []string{"/v1/locks/a", "/v1/locks", "/"} {
			if w := get(h, path); w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
				t.Errorf("above the limit: %s gives %d %s", path, w.Code, w.Body)
			}
		}
		for range readsMax {
			if code := <-codes; code != http.StatusServiceUnavailable {
				t.Errorf("%d without an answer", code)
			}
		}
		if d := time.Since(start); d != readTimeout {
			t.Errorf("a read took %v", d)
		}
		if w := get(h, "/v1/status"); w.Code != http.StatusOK {
			t.Errorf("afterwards %d", w.Code)
		}
	})
}

// The server works on a real transport.Port.
func TestOverPort(t *testing.T) {
	p, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	s := serverFor(t, &fakeNode{view: backend.View{Locks: []api.LockView{heldLock}}}, fixture{})
	listener := p.Listener(transport.HTTP) // from here on the port serves HTTP
	served := make(chan error)
	go func() { served <- s.Serve(listener) }()

	client := &http.Client{Transport: &http.Transport{}}
	base := "http://" + p.Addr().String()
	for _, path := range []string{"/healthz", "/v1/locks/a%2Fb", "/v1/locks"} { // all on one connection
		response, err := client.Get(base + path)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK || response.ProtoMajor != 1 {
			t.Errorf("%s: got %d %s %v; want 200 over HTTP/1", path, response.StatusCode, body, err)
		}
	}
	response, err := client.Head(base + "/v1/locks/a%2Fb")
	if err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("HEAD: %v %v", response, err)
	}
	_ = response.Body.Close()
	request, _ := http.NewRequest(http.MethodGet, base+"/healthz", nil)
	request.Header.Set("Padding", strings.Repeat("x", 2*headerSizeMax))
	response, err = client.Do(request)
	if err != nil || response.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("a large header: %v %v", response, err)
	}
	_ = response.Body.Close()
	client.CloseIdleConnections()

	assert.NoError(t, s.Shutdown(context.Background()))
	assert.NoError(t, <-served)
	assert.NoError(t, p.Close())
}

// An incomplete request ends after headerTimeout.
func TestSlowLoris(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &pipes{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
		client, server := net.Pipe()
		l.conns <- server
		s := serverFor(t, &fakeNode{}, fixture{})
		served := make(chan error)
		go func() { served <- s.Serve(l) }()
		start := time.Now()
		if _, err := io.WriteString(client, "GET / HTTP/1.1\r\nHost: "); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, client)
		if d := time.Since(start); d > headerTimeout {
			t.Errorf("the connection was closed after %v", d)
		}
		_ = client.Close()
		assert.NoError(t, s.Shutdown(context.Background()))
		<-served
	})
}

// Shutdown closes the connection of an endless request when ctx ends.
func TestShutdownTimeout(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	began := make(chan struct{}, 1)
	s := serverFor(t, &fakeNode{block: true, blocked: began}, fixture{})
	served := make(chan error)
	go func() { served <- s.Serve(l) }()
	nc, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	_, _ = io.WriteString(nc, "GET /v1/locks HTTP/1.1\r\nHost: localhost\r\n\r\n")
	<-began
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	assert.ErrorIs(t, s.Shutdown(ctx), context.Canceled)
	_, _ = io.Copy(io.Discard, nc)
	_ = nc.Close()
	assert.NoError(t, <-served)
}

func TestOptions(t *testing.T) {
	if _, err := newServer(&fakeNode{}, fixture{Hosts: []string{"", "a:1"}}); err == nil ||
		strings.Count(err.Error(), "Hosts") != 2 {
		t.Errorf("got %v; want both invalid Hosts", err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	_ = l.Close()
	if err := serverFor(t, &fakeNode{}, fixture{}).Serve(l); err == nil {
		t.Error("served a closed listener")
	}
}

func logTo(w io.Writer) *slog.Logger { return slog.New(slog.NewTextHandler(w, nil)) }
