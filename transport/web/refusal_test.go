package web

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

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
