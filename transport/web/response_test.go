package web

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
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
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestResponseHeaders(t *testing.T) {
	n, _ := newOperated(t)
	n.view = backend.View{Index: 12, Jobs: []api.JobView{{Job: &api.Job{Name: "x"}}}}
	o := n.options()
	o.SubHandler = fakeSubHandler{}
	s := serverFor(t, &n.fakeNode, o)
	for _, c := range []struct{ request, header, want string }{
		{"GET /v1/status", "", "Content-Security-Policy: default-src 'none'"},
		{"GET /v1/status", "", "Cross-Origin-Resource-Policy: same-origin"},
		{"GET /ui", "X-Forwarded-Proto: https", "X-Frame-Options: DENY"},
		{"GET /ui", "X-Forwarded-Proto: https", "Referrer-Policy: no-referrer"},
		{"GET /ui", "X-Forwarded-Proto: https", "Cross-Origin-Opener-Policy: same-origin"},
		{"GET /v1/locks", "", "Content-Type: " + typeJSON},
		{"GET /v1/locks", "", "Lockd-Applied-Index: 12"},
		{"GET /v1/jobs", "", "Content-Type: " + typeJSON},
		{"GET /v1/jobs/x", "", "Lockd-Applied-Index: 12"},
		{"GET /v1/stream", "", "Upgrade: websocket"},
		{"GET /v1/members", "", "Allow: POST"},
		{"POST /v1/members", "", "Connection: close"},
		{"GET /v1/status", "User-Agent: Mozilla/5.0", "Connection: close"},
		{"GET /healthz", "User-Agent: Mozilla/5.0", "Content-Type: " + typeText},
		{"GET http://localhost/guest/x", "Origin: null", "Connection: close"},
	} {
		method, url, _ := strings.Cut(c.request, " ")
		name, want, _ := strings.Cut(c.want, ": ")
		if w := served(t.Context(), s, method, url, c.header); w.Header().Get(name) != want {
			t.Errorf("%+v: got %d %v; want %s: %q", c, w.Code, w.Header(), name, want)
		}
	}
	s.service.Authorizer = accesstest.Open(t, "identities: []\n")
	assert.Equal(t, `Bearer realm="lockd"`, get(s.Handler(), "/v1/status").Header().Get("WWW-Authenticate"))
}

func TestForeignPagesLearnWhichOptionAllowsThem(t *testing.T) {
	_, s := newOperated(t)
	gone, cancel := context.WithCancel(t.Context())
	cancel() // ends a stream that is wrongly served
	for _, url := range []string{"http://localhost/v1/events", "http://localhost/v1/overview", "http://other.example/"} {
		for _, header := range []string{"Origin: http://other.example", "Sec-Fetch-Site: cross-site"} {
			body := served(gone, s, "GET", url, header).Body.String()
			if !strings.Contains(body, "--external-url") || !strings.Contains(body, "ExternalURLs") {
				t.Errorf("%s with %s: %s", url, header, body)
			}
		}
	}
}

func TestOutcomesHaveHTTPStatuses(t *testing.T) {
	s := serverFor(t, &fakeNode{}, fixture{})
	for err, want := range map[error]int{
		outcome(nil, api.Result{Status: api.StatusLate}, nil):                    503,
		outcome(nil, api.Result{Status: api.StatusSessionGone}, nil):             404,
		outcome(nil, api.Result{}, backend.ErrNotAcquired):                       409,
		operatorError(context.DeadlineExceeded):                                  504,
		operatorError(errors.Join(backend.ErrRefused, context.DeadlineExceeded)): 409,
		context.Canceled: 503,
	} {
		if got := s.toHTTPError(http.Header{}, "/", err).status; got != want {
			t.Errorf("%v: %d, want %d", err, got, want)
		}
	}
}

func TestHandlerPanicIsCounted(t *testing.T) {
	s := serverFor(t, &fakeNode{}, fixture{SubHandler: fakeSubHandler{func(http.ResponseWriter, *http.Request) {
		panic("a bug")
	}}})
	defer func() {
		assert.Equal(t, http.ErrAbortHandler, recover())
		assert.EqualValues(t, 1, s.service.Panics.Total())
		assert.Zero(t, s.service.Usage.Total(usage.Requests))
	}()
	get(s.Handler(), "/guest/x")
}

// An idleLog has no events after index 7.
type idleLog struct{ fakeNode }

func (*idleLog) Watch(context.Context, backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		idle := backend.Events{Index: 7, Cluster: "c1"}
		for range 2 {
			if !yield(idle, nil) {
				return
			}
		}
		yield(backend.Events{}, backend.ErrUnavailable)
	}
}

func TestIdleEventStream(t *testing.T) {
	s, err := newServer(new(idleLog), fixture{})
	require.NoError(t, err)
	w := get(s.Handler(), "/v1/events")
	assert.Equal(t, ": events\nid: 7\n\n: still here\n\n", w.Body.String())
	assert.Equal(t, typeEvents, w.Header().Get("Content-Type"))
	assert.Equal(t, "c1", w.Header().Get("Lockd-Cluster-Id"))
}

func TestLockHidesUnreadableNames(t *testing.T) {
	n := &fakeNode{view: backend.View{Locks: []api.LockView{{Name: "mine/a", WaitChain: []api.Link{{Name: "hidden"}}}}}}
	s := serverFor(t, n, fixture{})
	require.Contains(t, get(s.Handler(), "/v1/locks/mine%2Fa").Body.String(), "hidden", "no chain")
	s.service.Authorizer = accesstest.Open(t, "identities: []\nanyone: [{prefix: mine/, rights: [read]}]\n")
	w := get(s.Handler(), "/v1/locks/mine%2Fa")
	require.Equal(t, http.StatusOK, w.Code)
	require.NotContains(t, w.Body.String(), "hidden")
}

// A manual hold's value has the hash of its key, so the whole object is compared.
func TestConflictSaysWhoIsInTheWay(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	ts.expect(200, "", "POST", "/v1/locks/x/hold", `{"hold_key":"0123456789abcdef","user":"anna","why":"freeze"}`)
	for code, body := range map[string]string{
		"busy": `{"max_hold_ms":1000}`, "timeout": `{"max_hold_ms":1000,"wait_ms":200}`,
	} {
		by, _ := ts.expect(409, code, "POST", "/v1/locks/x/acquire", body)["blocked_by"].(map[string]any)
		require.Contains(t, by, "for_ms", code)
		delete(by, "for_ms")
		require.Equal(t, map[string]any{"name": "x", "who": "anna", "why": "freeze", "role": "holder"}, by, code)
	}
}

// The right to acquire includes the right to read, so only a wait can end without it.
//
//fault:http-refusal-is-not-redacted
//fault:refused-hold-needs-no-right
func TestWaitThatHasLostItsRightNamesNobody(t *testing.T) {
	for _, c := range []struct {
		action, body string
		status       int
		code         string
	}{
		{"acquire", `{"max_hold_ms":1000,"wait_ms":10000}`, 409, "timeout"},
		{"hold", `{"hold_key":"mine","wait_ms":10000}`, 401, "unauthenticated"},
	} {
		synctest.Test(t, func(t *testing.T) {
			policy := filepath.Join(t.TempDir(), "policy.yaml")
			allow := func(prefix string) {
				text := fmt.Appendf(nil, "identities: []\nanyone: [{prefix: %q, rights: [acquire]}]\n", prefix)
				assert.NoError(t, os.WriteFile(policy, text, 0o600))
			}
			allow("")
			authorizer, err := access.Open(access.Options{Policy: policy})
			require.NoError(t, err)
			t.Cleanup(authorizer.Close)
			ts := newTestServer(t, newBackend(t))
			ts.service.Authorizer = authorizer
			ts.expect(200, "", "POST", "/v1/locks/x/hold", `{"hold_key":"theirs","user":"anna"}`)
			time.AfterFunc(1500*time.Millisecond, func() { allow("other/") })
			response := ts.expect(c.status, c.code, "POST", "/v1/locks/x/"+c.action, c.body)
			require.NotContains(t, fmt.Sprint(response), "anna", c.action)
		})
	}
}

// A multi-lock waiter has taken a name that has no holder. Terraform learns that, rather than wait.
func TestWaiterIsABlocker(t *testing.T) {
	b := newBackend(t)
	ts := newTestServer(t, b)
	client, err := lockapi.New(b, lockapi.Options{Label: "anna"})
	require.NoError(t, err)
	defer client.Close(t.Context())
	ts.expect(200, "", "POST", "/v1/locks/other/acquire", `{"max_hold_ms":600000}`)
	client.All(lockapi.Exclusive("state"), lockapi.Exclusive("other")).AcquireAsync(t.Context())
	kit.WaitFor(t, "a blocker", func() bool {
		blocker, _ := ts.expect(200, "", "GET", "/v1/locks/state", "")["blocker"].(map[string]any)
		return blocker["who"] == "anna"
	})
	if info := ts.expect(423, "", "LOCK", "/v1/terraform/state", `{"ID":"1"}`); info["Who"] != "anna" {
		t.Errorf("Terraform gets %v", info)
	}
}

// A failingBackend fails every client command with err. The server's own session works.
type failingBackend struct {
	backend.Backend
	err     error
	refused chan struct{} // if not nil, receives a value when it refuses a command
}

// clientSession is a session of a client, which does not exist. clientLabel is the label of
// sessions that clients open.
const (
	clientSession api.SessionID = 31
	clientLabel                 = "script"
)

func (b failingBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Behalf != api.BehalfSelf || c.Session == clientSession || c.Op == api.OpOpen && c.Label == clientLabel {
		if b.refused != nil {
			select {
			case b.refused <- struct{}{}:
			case <-ctx.Done():
			}
		}
		return api.Result{}, b.err
	}
	return b.Backend.Do(ctx, c)
}

func (b failingBackend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	if a.Session == clientSession {
		return nil, b.err
	}
	return b.Backend.Attach(ctx, a)
}

// newFailingServer returns a server with a failingBackend, and its log with all levels.
func newFailingServer(t *testing.T, err error) (ts *testServer, log *kit.LogBuffer) {
	t.Helper()
	log = new(kit.LogBuffer)
	b := newBackend(t)
	s, bad := newServer(inspectableBackend{failingBackend{b, err, nil}, b}, fixture{
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	})
	if bad != nil {
		t.Fatalf("got %v; want nil", bad)
	}
	t.Cleanup(func() {
		at, cancel := context.WithCancel(context.Background())
		cancel()
		_ = closeServer(at, s) // its retries never get a response
	})
	return &testServer{Server: s, t: t, timeout: 100 * time.Millisecond}, log
}

// A client that is rejected for overload learns when to retry, rounded up to whole seconds.
func TestOverload(t *testing.T) {
	for _, c := range []struct {
		after time.Duration
		says  string
	}{{0, "1"}, {time.Millisecond, "1"}, {2500 * time.Millisecond, "3"}} {
		ts, _ := newFailingServer(t,
			fmt.Errorf("do: %w", &backend.OverloadError{What: "commands in flight: 8192", RetryAfter: c.after}))
		r := httptest.NewRequest("POST", "/v1/locks/x/acquire", strings.NewReader(`{"max_hold_ms":60000}`))
		r.Host = "localhost"
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		ts.Handler().ServeHTTP(w, r)
		if w.Code != 503 || w.Header().Get("Retry-After") != c.says || !strings.Contains(w.Body.String(), `"overloaded"`) {
			t.Errorf("%v: got %d %v %s; want 503 overloaded, with Retry-After %q",
				c.after, w.Code, w.Header(), w.Body, c.says)
		}
	}
}

// An identity's excess concurrent requests are rejected until one ends. The error names the
// identity.
func TestTooManyChanges(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	ts.takeAll(usage.Requests, usage.Urgent)
	refused := ts.expect(429, "limit", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`)
	if text := fmt.Sprint(refused["error"]); !strings.Contains(text,
		"requests and streams in progress at this node: unknown address has reached its quota") {
		t.Errorf("got %v; want a text with %q",
			text, "requests and streams in progress at this node: unknown address has reached its quota")
	}
	ts.account().Free(usage.Requests, 1)
	ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`)
}

// An Idempotency-Key is valid for one lock and one session: a request for another does not get the
// same grant.
func TestKeyIsForOneRequest(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	const key = "Idempotency-Key: k"
	seen := map[any]string{}
	held := func(what, name, body string, headers ...string) {
		t.Helper()
		got := ts.expect(200, "", "POST", "/v1/locks/"+name+"/acquire", body, append(headers, key)...)
		if before, again := seen[got["grant"]]; again {
			t.Errorf("%s got the grant of %s", what, before)
		}
		seen[got["grant"]] = what
	}
	held("no session", "x", `{"max_hold_ms":60000,"mode":"shared"}`)
	held("no session, another lock", "y", `{"max_hold_ms":60000,"mode":"shared"}`)
	for _, who := range []string{"a session", "another session"} {
		opened := ts.expect(200, "", "POST", "/v1/sessions", `{}`)
		held(who, "x", fmt.Sprintf(`{"session":%q,"max_hold_ms":60000,"mode":"shared"}`, opened["session"]),
			"Lockd-Session-Secret: "+opened["secret"].(string))
	}
	// the key was used with another mode
	ts.expect(400, "invalid", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`, key)
}

// Two clients can choose the same Idempotency-Key without getting each other's grants.
func TestKeyOfAnotherClient(t *testing.T) {
	text := "identities:\n"
	for _, name := range []string{"one", "two"} {
		text += fmt.Sprintf("- {name: %s, auth-tokens: [%s], rules: [{prefix: \"\", rights: [acquire]}]}\n",
			name, access.HashAuthToken(name))
	}
	authorizer := accesstest.Open(t, text)
	nonceOf := func(token string) api.Nonce {
		r := httptest.NewRequest("POST", "/v1/locks/x/acquire", nil)
		r.Header.Set(headerKey, "k")
		n, err := idempotencyNonce(r.WithContext(authorizer.Caller(protocolName, nil, nil).With(token).Context(r.Context())),
			"acquire", "x")
		require.NoError(t, err)
		return n
	}
	if first := nonceOf("one"); first != nonceOf("one") || first == nonceOf("two") {
		t.Error("two clients share a key")
	}
}

// Reusing a key with another mode or permit count is rejected with an explanation, through any
// node, while the first request holds or waits for the lock.
func TestKeyReusedForAnotherRequest(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	bodies := map[string]string{
		"exclusive": `{"max_hold_ms":60000,"mode":"exclusive"`,
		"shared":    `{"max_hold_ms":60000,"mode":"shared"`,
		"one":       `{"max_hold_ms":60000,"permits":1,"limit":3`,
		"two":       `{"max_hold_ms":60000,"permits":2,"limit":3`,
	}
	reused := func(at *testServer, what, name, body, key string) {
		t.Helper()
		got := at.expect(400, "invalid", "POST", "/v1/locks/"+name+"/acquire", body, "Idempotency-Key: "+key)
		if text := got["error"].(string); !strings.Contains(text, "Idempotency-Key") ||
			!strings.Contains(text, "another mode, permits") {
			t.Errorf("%s: got %s; want an error that names the key and the difference", what, text)
		}
	}
	for first, body := range bodies {
		ts.expect(200, "", "POST", "/v1/locks/"+first+"/acquire", body+"}", "Idempotency-Key: "+first)
		for then, another := range bodies {
			if then != first {
				reused(ts, first+", then "+then, first, another+"}", first)
				reused(other, first+", then "+then+" elsewhere", first, another+"}", first)
			}
		}
	}
	held := ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`)
	waits := make(chan document)
	go func() {
		waits <- ts.expect(200, "", "POST", "/v1/locks/x/acquire", bodies["exclusive"]+`,"wait_ms":60000}`,
			"Idempotency-Key: w")
	}()
	ts.waitForWaiters("x", 1)
	reused(ts, "while it waits", "x", bodies["shared"]+`,"wait_ms":60000}`, "w")
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, held["grant"]))
	<-waits
}

// If a / in a lock's name is not escaped, the error shows how to write it.
func TestSlashInAName(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	for _, c := range [][3]string{
		{"POST", "/v1/locks/a/b/acquire", "/v1/locks/a%2Fb/acquire"},
		{"POST", "/v1/locks/a/b/c/release", "/v1/locks/a%2Fb%2Fc/release"},
		{"POST", "/v1/locks//extend/extend", "/v1/locks/%2Fextend/extend"},
		{"POST", "/v1/locks/a/b/store", "/v1/locks/a%2Fb/store"},
		{"POST", "/v1/locks/a%20b//acquire", "/v1/locks/a%20b%2F/acquire"},
		{"GET", "/v1/locks/a/b", "/v1/locks/a%2Fb"},
		{"GET", "/v1/locks//", "/v1/locks/%2F"},
	} {
		body := ""
		if c[0] == "POST" {
			body = `{"max_hold_ms":60000,"grant":"1"}`
		}
		got := ts.expect(404, "no_such_path", c[0], c[1], body)
		if text := got["error"].(string); !strings.HasSuffix(text, ": "+c[2]) {
			t.Errorf("%s %s: got %s; want an error that ends with %q", c[0], c[1], text, c[2])
		}
		if c[0] == "GET" {
			ts.expect(200, "", "GET", c[2], "")
		}
	}
	held := ts.expect(200, "", "POST", "/v1/locks/a%2Fb/acquire", `{"max_hold_ms":60000}`)
	if held["name"] != "a/b" {
		t.Errorf("got %v; want the name a/b", held)
	}
}

// Only the response that opens a session contains its secret. No other response or log message, at
// any level, contains a secret or an Idempotency-Key.
func TestSecretsAreNotRevealed(t *testing.T) {
	const key = "key-of-a-request"
	whole, half := strings.Repeat("5ec7e7", 10)+"5ec7", "5ec7e7half"
	for _, failure := range []error{errors.New("disk on fire"), backend.ErrBadSecret, lockapi.ErrSessionGone,
		lockapi.ErrClosed, lockapi.ErrLimit} {
		ts, log := newFailingServer(t, failure)
		for _, secret := range []string{whole, half} {
			for _, c := range [][3]string{
				{"POST", "/v1/sessions", `{"ttl_ms":60000,"label":"` + clientLabel + `"}`},
				{"POST", "/v1/sessions/31/renew", ``},
				{"DELETE", "/v1/sessions/31", ``},
				{"POST", "/v1/locks/x/acquire", `{"session":"31"}`},
				{"POST", "/v1/locks/x/release", `{"session":"31","grant":"4"}`},
				{"POST", "/v1/locks/x/extend", `{"session":"31","grant":"4","max_hold_ms":1000}`},
				{"POST", "/v1/locks/x/store", `{"session":"31","grant":"4","value":"` + whole + `"}`},
			} {
				status, answer := ts.send(c[0], c[1], c[2], "Lockd-Session-Secret: "+secret, "Idempotency-Key: "+key)
				if status == 200 {
					t.Errorf("%v: %s %s succeeded", failure, c[0], c[1])
				}
				for _, output := range []string{fmt.Sprint(answer), log.String()} {
					if strings.Contains(output, secret) || strings.Contains(output, key) {
						t.Errorf("%v: %s %s reveals %q", failure, c[0], c[1], output)
					}
				}
			}
		}
	}
}

// A name is used exactly as it was encoded, or refused.
func FuzzName(f *testing.F) {
	for _, name := range []string{"a/b", "..", ".", "/", "%2F",
		"a b", "ü", "\x00", "\xff", "", "?x=1#y", strings.Repeat("n", 513)} {
		f.Add(name)
	}
	b := mem.New()
	s, err := newServer(b, fixture{})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		_ = closeServer(context.Background(), s)
		_ = b.Close()
	})
	f.Fuzz(func(t *testing.T, name string) {
		ts := &testServer{Server: s, t: t}
		path := "/v1/locks/" + url.PathEscape(name)
		if name == "" {
			return // this is another path
		}
		if len(path) > headerSizeMax {
			return
		}
		status, got := ts.send("POST", path+"/acquire", `{"max_hold_ms":60000,"mode":"shared"}`)
		if valid := api.ValidName(name); valid != (status == 200) || !valid && status != 400 {
			t.Fatalf("%q: got %d %v; want 200 for a valid name, and otherwise 400", name, status, got)
		}
		if status != 200 {
			return
		}
		if got["name"] != name {
			t.Fatalf("%q was used as %q", name, got["name"])
		}
		if _, shown := ts.send("GET", path, ""); shown["name"] != name || shown["kind"] == "" {
			t.Fatalf("%q is shown as %v", name, shown)
		}
		ts.expect(200, "", "POST", path+"/release", fmt.Sprintf(`{"grant":%q}`, got["grant"]))
	})
}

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
