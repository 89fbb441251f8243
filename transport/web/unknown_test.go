package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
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
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A lossyBackend executes commands with the given op but loses the response.
type lossyBackend struct {
	backend.Backend
	op api.Op
}

func (b *lossyBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op != b.op || c.Label == "node" { // the server's own session
		return b.Backend.Do(ctx, c)
	}
	if _, err := b.Backend.Do(ctx, c); err != nil {
		return api.Result{}, err
	}
	return api.Result{}, lockapi.ErrUnknown
}

// If the outcome of a command is unknown, the response says so. A client that was told that nothing
// happened could go on using a closed session.
func TestUnknownOutcome(t *testing.T) {
	for op, name := range map[api.Op]string{api.OpOpen: "open", api.OpClose: "close"} {
		t.Run(name, func(t *testing.T) {
			b := newBackend(t)
			open := newTestServer(t, b).expect(200, "", "POST", "/v1/sessions", `{"label":"script"}`)
			lossy := &lossyBackend{Backend: b, op: op}
			ts := newTestServerWith(t, b, lossy)
			if op == api.OpOpen {
				ts.expect(504, "unknown", "POST", "/v1/sessions", `{"label":"script"}`)
				return
			}
			ts.expect(504, "unknown", "DELETE", "/v1/sessions/"+open["session"].(string), "",
				"Lockd-Session-Secret: "+open["secret"].(string))
		})
	}
}

// An error can be both: the outcome of the first attempt is unknown, and the second was refused.
func TestUnknownIsNotOverloaded(t *testing.T) {
	both := fmt.Errorf("%w: %w", lockapi.ErrUnknown, &backend.OverloadError{What: "commands in flight: 8192"})
	b, refused := newBackend(t), make(chan struct{})
	ts := newTestServerWith(t, b, failingBackend{b, both, refused})
	ts.refused = refused
	ts.expect(504, "unknown", "POST", "/v1/sessions", `{"label":"`+clientLabel+`"}`)
}

// A silentBackend never responds to acquires. It responds to everything else, so an abandoned
// acquire is known to be withdrawn.
type silentBackend struct{ backend.Backend }

func (b silentBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op != api.OpAcquire {
		return b.Backend.Do(ctx, c)
	}
	<-ctx.Done()
	return api.Result{}, lockapi.ErrUnknown
}

// A missing response is not a 409, which means that another client holds the lock: a script would
// leave its work to that holder.
func TestNoResponseIsNotBusy(t *testing.T) {
	synctest.Test(t, noResponseIsNotBusy) // in real time, a slow withdrawal would make the outcome unknown
}

func noResponseIsNotBusy(t *testing.T) {
	b := newBackend(t)
	ts := newTestServerWith(t, b, silentBackend{b})
	ts.expect(200, "", "POST", "/v1/sessions", `{"label":"script"}`) // other requests succeed
	ts.timeout = 500 * time.Millisecond
	for _, body := range []string{`{"max_hold_ms":60000}`, `{"max_hold_ms":60000,"wait_ms":1}`} {
		ts.expect(503, "unavailable", "POST", "/v1/locks/x/acquire", body)
	}
	ts = newTestServer(t, b)
	ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`)
	for _, body := range []string{`{"max_hold_ms":60000}`, `{"max_hold_ms":60000,"wait_ms":1}`} {
		code := "busy"
		if strings.Contains(body, "wait") {
			code = "timeout"
		}
		ts.expect(409, code, "POST", "/v1/locks/x/acquire", body)
	}
}

// inspectableBackend sends commands to one backend and serves Inspect from another.
type inspectableBackend struct {
	backend.Backend
	machine *mem.Backend
}

func (s inspectableBackend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	return s.machine.Inspect(ctx, q)
}

// newTestServerWith returns a server that sends commands to b and serves reads from machine.
func newTestServerWith(t *testing.T, machine *mem.Backend, b backend.Backend) *testServer {
	t.Helper()
	s, err := newServer(inspectableBackend{b, machine}, fixture{})
	require.NoError(t, err)
	t.Cleanup(func() {
		at, cancel := context.WithCancel(context.Background())
		cancel()
		_ = closeServer(at, s) // its retries never get a response
	})
	return &testServer{Server: s, t: t}
}

// A wait can outlast the server's read and write timeouts, which are meant for slow clients. It
// still ends when the client disconnects.
func TestWaitOutlastsDeadlines(t *testing.T) {
	synctest.Test(t, waitOutlastsDeadlines)
}

func waitOutlastsDeadlines(t *testing.T) {
	b := newBackend(t)
	ts := newTestServer(t, b)
	l := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	served := make(chan error, 1)
	go func() { served <- ts.Serve(l) }()
	ctx, disconnect := context.WithCancel(t.Context())
	held := ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":600000}`)
	stays, disconnects := postAcquire(t.Context(), l), postAcquire(ctx, l)
	ts.waitForWaiters("x", 2)
	time.Sleep(4 * max(ts.http.ReadTimeout, ts.http.WriteTimeout))
	ts.waitForWaiters("x", 2) // still
	disconnect()
	ts.waitForWaiters("x", 1)
	<-disconnects
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, held["grant"]))
	if got := <-stays; got != "200 OK" {
		t.Errorf("the remaining request: %s", got)
	}
	_ = ts.http.Close()
	assert.NoError(t, <-served)
}

// pipes is an in-memory listener.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7600} }

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	here, there := net.Pipe()
	p.conns <- there
	return here, nil
}

// postAcquire sends a request that waits for the lock x, and returns a channel with its status.
func postAcquire(ctx context.Context, to *pipes) <-chan string {
	result := make(chan string, 1)
	go func() {
		r, err := http.NewRequestWithContext(ctx, "POST", "http://"+to.Addr().String()+"/v1/locks/x/acquire",
			strings.NewReader(`{"max_hold_ms":60000,"wait_ms":600000}`))
		if err != nil {
			result <- err.Error()
			return
		}
		r.Header.Set("Content-Type", "application/json")
		answer, err := (&http.Client{Transport: &http.Transport{DialContext: to.dial, DisableKeepAlives: true}}).Do(r)
		if err != nil {
			result <- err.Error()
			return
		}
		_ = answer.Body.Close()
		result <- answer.Status
	}()
	return result
}

// waitForWaiters returns when the queue of a lock has n waiters.
func (ts *testServer) waitForWaiters(name string, n int) {
	ts.t.Helper()
	kit.WaitFor(ts.t, fmt.Sprint(n, " waiters"), func() bool { return len(ts.show(name).Waiters) == n })
}

// Waiting requests cannot use the whole quota of a client: the release for which they wait is still
// accepted, and so are renewals.
func TestWaitingRequestsDoNotBlockReleases(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	held := ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":600000}`)
	n := ts.takeAll(usage.Requests, usage.Ordinary)
	ts.expect(429, "limit", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000,"wait_ms":60000}`)
	ts.expect(200, "", "POST", "/v1/sessions", `{}`)
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, held["grant"]))
	ts.account().Free(usage.Requests, 1)
	ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000,"wait_ms":60000}`)
	if left := ts.service.Usage.Total(usage.Requests); left != n-1 {
		t.Errorf("a wait that has ended is still counted: %d instead of %d", left, n-1)
	}
}

// When reads have used up the quota, operators' requests are still served, even at the same
// address.
func TestReserveForOperators(t *testing.T) {
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{}`) })
	ts := &testServer{Server: serverFor(t, &fakeNode{}, fixture{Metrics: metrics}), t: t}
	ts.takeAll(usage.UnreadBytes, usage.Urgent)
	ts.expect(429, "limit", "GET", "/v1/locks", "")
	for _, path := range []string{"/metrics", "/v1/status"} { // operators need to find the culprit
		ts.expect(200, "", "GET", path, "")
	}
}

// docs/reference/http.md lists every error code.
func TestCodesAreDocumented(t *testing.T) {
	rows := markdown.Read(t, "../../docs/reference/http.md").Rows("status", "code")
	codes := map[string]int{"secret": 401, codeNoSession: 404, "overloaded": 503}
	for status := 400; status < 600; status++ {
		codes[defaultCode(status)] = status
	}
	codes["internal"] = 500
	for _, status := range []api.Status{
		api.StatusInvalid, api.StatusNotHeld, api.StatusBusy, api.StatusTimeout, api.StatusLimit, api.StatusLevel,
		api.StatusKindConflict, api.StatusLimitConflict, api.StatusModeConflict, api.StatusLate,
	} {
		codes[status.String()] = httpStatus(status)
	}
	for code, status := range codes {
		lists := func(row []string) bool {
			return strings.Contains(row[0], fmt.Sprint(status)) && strings.Contains(row[1], "`"+code+"`")
		}
		if !slices.ContainsFunc(rows, lists) {
			t.Errorf("docs/reference/http.md has no row of %d %s", status, code)
		}
	}
}
