package web

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/history"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// An operated node executes operators' requests, and its locks never change by themselves.
type operated struct {
	fakeNode
	admin.Operator
	mu    sync.Mutex // guards the fields below
	state *fsm.State
	did   []string
	fails error
}

func (n *operated) ForceRelease(
	_ context.Context, name string, of api.SessionID, token api.Token,
) (admin.Forced, error) {
	did := fmt.Sprintf("release %s of %d", name, of)
	if token != 0 {
		did += fmt.Sprintf(" with token %d", token)
	}
	n.did = append(n.did, did)
	return admin.Forced{Grants: 1, Token: 5}, n.fails
}

func (n *operated) ChangeMembers(_ context.Context, c admin.MemberChange, progress func(string)) error {
	n.did = append(n.did, string(c.Action)+" "+c.ID)
	progress("b leads")
	return n.fails
}

// quiet is a change feed without changes.
type quiet struct{}

func (quiet) Next(ctx context.Context, dst []api.Change) ([]api.Change, error) { return dst, ctx.Err() }
func (quiet) Close()                                                           {}

func (n *operated) options() fixture {
	return fixture{Overview: overview.Node{
		Follow: func(api.Index) (overview.Changes, error) { return quiet{}, nil },
		Look: func(f func(fsm.BriefView)) error {
			n.mu.Lock()
			defer n.mu.Unlock()
			f(n.state.Peek().Brief())
			return nil
		},
		Past: n.changes.Past, History: new(history.Recorder),
		Status:       func(context.Context) (admin.Status, error) { return admin.Status{Node: "a", Leader: "a"}, nil },
		Survey:       func(_, _ time.Duration) *diagnose.Survey { return new(diagnose.Survey) },
		Confirmation: func(context.Context) admin.Confirmation { return admin.Confirmation{Current: true, At: time.Now()} },
		Examine:      func() *diagnose.Survey { return new(diagnose.Survey) },
	}}
}

func newOperated(t *testing.T) (*operated, *Server) {
	t.Helper()
	n := &operated{state: fsm.New()}
	s, err := newServer(n, n.options())
	require.NoError(t, err)
	return n, s
}

// The page can use only its own files, and cannot be framed.
func TestPageHeaders(t *testing.T) {
	_, s := newOperated(t)
	for path, kind := range map[string]string{
		"/ui": "text/html; charset=utf-8", "/ui/app.js": "text/javascript; charset=utf-8",
		"/ui/style.css": "text/css; charset=utf-8",
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, path, nil)
		r.Host, r.RemoteAddr = "localhost", "127.0.0.1:5"
		s.Handler().ServeHTTP(w, r)
		policy := w.Header().Get("Content-Security-Policy")
		if w.Code != http.StatusOK || w.Header().Get("Content-Type") != kind ||
			w.Header().Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: got %d %v; want 200 with %s and nosniff", path, w.Code, w.Header(), kind)
		}
		for _, part := range []string{"default-src 'none'", "script-src 'self';", "style-src 'self';",
			"frame-ancestors 'none'"} {
			if !strings.Contains(policy, part) || strings.Contains(policy, "unsafe") {
				t.Errorf("%s: got %s; want a policy with %q, and nothing unsafe", path, policy, part)
			}
		}
		r.RemoteAddr = "192.0.2.1:5" // without TLS, an auth token could be intercepted
		w = httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if w.Code != http.StatusForbidden {
			t.Errorf("%s from another machine, without TLS: %d", path, w.Code)
		}
		r.Header.Set("X-Forwarded-Proto", "https")
		w = httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			t.Errorf("%s through a proxy with TLS: %d", path, w.Code)
		}
	}
	for path, code := range map[string]int{
		"/ui/": 308, "/ui/none.js": 404, "/ui/ui.go": 404, "/ui/..%2Fserver.go": 404,
	} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, path, nil)
		r.Host, r.RemoteAddr = "localhost", "[::1]:5"
		s.Handler().ServeHTTP(w, r)
		if w.Code != code {
			t.Errorf("%s: %d, want %d", path, w.Code, code)
		}
	}
	if w := get(serverFor(t, &fakeNode{}, fixture{}).Handler(), "/ui"); w.Code != http.StatusNotFound {
		t.Errorf("without an overview: %d", w.Code)
	}
}

func TestOperatorsOverHTTP(t *testing.T) {
	n, s := newOperated(t)
	n.view.Locks = []api.LockView{{Name: "a", Holders: []api.HolderView{{Token: 5}}}}
	for _, c := range []struct {
		path, body, origin string
		fails              error
		code               int
		says, did          string
	}{
		{path: "locks/a%2Fb/revoke", body: "{}", code: 200, says: `{"grants":1,"token":"5"}`, did: "release a/b of 0"},
		{path: "locks/%FF../revoke", body: "{}", code: 200, says: `"grants":1`, did: "release .. of 0"},
		{path: "locks/a/revoke", body: `{"session":"7"}`, code: 200, says: `"grants":1`, did: "release a of 7"},
		{
			path: "locks/a/revoke", body: `{"token":"5"}`, code: 200, says: `"grants":1`,
			did: "release a of 0 with token 5",
		},
		{
			path: "locks/a/revoke", body: `{"session":"7","token":"4"}`, code: 200, says: `"grants":1`,
			did: "release a of 7 with token 4",
		},
		{path: "locks/a/revoke", body: `{"session":"x"}`, code: 400, says: "session ID"},
		{path: "locks/a/revoke", body: "{}", origin: "http://evil.example", code: 403, says: "foreign_origin"},
		{
			path: "locks/a/revoke", body: "{}", fails: lockapi.ErrUnknown, code: 504,
			says: "check the cluster before retrying", did: "release a of 0",
		},
		{
			path: "locks/a/revoke", body: "{}", fails: errors.Join(lockapi.ErrUnavailable, context.DeadlineExceeded),
			code: 503, says: "not executed", did: "release a of 0",
		},
		{
			path: "members", body: `{"action":"transfer","id":"b"}`, code: 200, says: `{"steps":["b leads"]}`,
			did: "transfer b",
		},
		{
			path: "members", body: `{"action":"transfer"}`, fails: backend.ErrRefused, code: 409, says: "refused",
			did: "transfer ",
		},
		{path: "members", body: `{"action":"transfer","address":"b:1"}`, code: 400, says: "address is only"},
		{path: "members", body: `{"action":"remove","id":"a","old":"b"}`, code: 400, says: "old is only"},
		{path: "members", body: `{"action":"promote","id":"a","non_voter":true}`, code: 400, says: "non_voter is only"},
		{path: "members", body: `{"action":"remove","id":"a","dryrun":true}`, code: 400, says: "unknown field"},
	} {
		n.did, n.fails = nil, c.fails
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodPost, "/v1/"+c.path, strings.NewReader(c.body))
		r.Host = "localhost"
		r.Header.Set("Content-Type", typeJSON)
		if c.origin != "" {
			r.Header.Set("Origin", c.origin)
		}
		s.Handler().ServeHTTP(w, r)
		if did := strings.Join(n.did, ", "); w.Code != c.code || !strings.Contains(w.Body.String(), c.says) || did != c.did {
			t.Errorf("%s %s: %d %s, did %q", c.path, c.body, w.Code, w.Body, did)
		}
	}
}

// A single page takes a second to measure rates. ?lock= must be a valid name.
func TestOverviewOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := newOperated(t)
		start := time.Now()
		w := get(s.Handler(), "/v1/overview")
		var page overview.Page
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != http.StatusOK || page.Locks == nil ||
			time.Since(start) > 2*time.Second {
			t.Errorf("after %v: %d %s %v", time.Since(start), w.Code, w.Body, err)
		}
		if w := get(s.Handler(), "/v1/overview?lock=%00"); w.Code != http.StatusBadRequest {
			t.Errorf("got %d %s; want %d", w.Code, w.Body, http.StatusBadRequest)
		}
		w = httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, "/v1/overview", nil)
		r.Host = "localhost"
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		s.Handler().ServeHTTP(w, r)
		if w.Code != http.StatusForbidden {
			t.Errorf("for a foreign page: %d %s", w.Code, w.Body)
		}
		assert.NoError(t, closeServer(t.Context(), s))
	})
}

// An idle stream carries only heartbeats, and ends with the server.
func TestOverviewStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newOperated(t)
		l := &pipes{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
		client, server := net.Pipe()
		l.conns <- server
		served := make(chan error)
		go func() { served <- s.Serve(l) }()
		if _, err := io.WriteString(client,
			"GET /v1/overview HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		answer, err := http.ReadResponse(bufio.NewReader(client), nil)
		if err != nil || answer.Header.Get("Content-Type") != typeEvents {
			t.Fatalf("got %v %v; want an event stream", answer, err)
		}
		lines := bufio.NewScanner(answer.Body)
		line := func() string {
			for lines.Scan() {
				if lines.Text() != "" {
					return lines.Text()
				}
			}
			return ""
		}
		start := time.Now()
		if first := line(); !strings.HasPrefix(first, `data: {"now_ms":0,"cluster":`) {
			t.Errorf("first %q", first)
		}
		for range 80 { // longer than any other response can take
			if silent := line(); !strings.HasPrefix(silent, ":") {
				t.Errorf("without a change: %q", silent)
			}
		}
		if d := time.Since(start); d < 70*time.Second {
			t.Errorf("80 heartbeats in %v", d)
		}
		n.mu.Lock()
		n.state.Apply(1, 1, &fsm.Entry{Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.TTLMax}}})
		n.mu.Unlock()
		if changed := line(); !strings.Contains(changed, `"sessions":1`) {
			t.Errorf("after a change: %q", changed)
		}
		assert.NoError(t, closeServer(t.Context(), s))
		if end := line(); end != "" {
			t.Errorf("after the end: %q", end)
		}
		_ = client.Close()
		<-served
	})
}

func TestFindingsAreNeverNull(t *testing.T) {
	n := &operated{state: fsm.New()}
	s, err := newServer(n, n.options())
	require.NoError(t, err)
	if w := get(s.Handler(), "/v1/findings"); w.Code != http.StatusOK ||
		strings.TrimSpace(w.Body.String()) != `{"node":"","findings":[]}` {
		t.Errorf("got %d %s; want 200 without findings", w.Code, w.Body)
	}
}
