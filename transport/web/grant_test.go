package web

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A testServer is a server with a log and request helpers.
type testServer struct {
	*Server
	t       *testing.T
	log     kit.LogBuffer
	timeout time.Duration // of each request; 0 means none
	refused chan struct{} // if not nil, a request ends when the backend sends here
}

func newTestServer(t *testing.T, b *mem.Backend) *testServer {
	t.Helper()
	ts := &testServer{t: t}
	var err error
	ts.Server, err = newServer(b, fixture{Logger: slog.New(slog.NewTextHandler(&ts.log, nil))})
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, closeServer(context.Background(), ts.Server))
	})
	return ts
}

// newBackend returns a backend in memory that is closed when the test ends.
func newBackend(t *testing.T) *mem.Backend {
	t.Helper()
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	return b
}

type document map[string]any

// send sends one request, with header lines "Name: value", and returns status and body.
func (ts *testServer) send(method, target, body string, headers ...string) (int, document) {
	ts.t.Helper()
	w := httptest.NewRecorder()
	ctx := context.Background()
	if ts.timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, ts.timeout)
		defer cancel()
	}
	if ts.refused != nil {
		var cancel func()
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		go func() {
			select {
			case <-ts.refused:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
	r := httptest.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	r.Host = "127.0.0.1:7600"
	r.Header.Set("Content-Type", "application/json; charset=utf-8")
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
		if name == "Host" {
			r.Host = value
		}
	}
	ts.Handler().ServeHTTP(w, r)
	var got document
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		ts.t.Fatalf("%s %s answers %q: %v", method, target, w.Body, err)
	}
	return w.Code, got
}

// expect sends a request, and fails the test unless the response has the given status and error
// code.
func (ts *testServer) expect(status int, code, method, target, body string, headers ...string) document {
	ts.t.Helper()
	got, answer := ts.send(method, target, body, headers...)
	if said, _ := answer["code"].(string); got != status || said != code {
		ts.t.Fatalf("%s %s %s: %d %v, not %d %s", method, target, body, got, answer, status, code)
	}
	return answer
}

func (ts *testServer) show(name string) (l jsondoc.Lock) {
	ts.t.Helper()
	require.NoError(ts.t, json.Unmarshal(get(ts.Handler(), "/v1/locks/"+name).Body.Bytes(), &l))
	return l
}

func (ts *testServer) holders(name string) int { return len(ts.show(name).Holders) }

func TestLockWithoutASession(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	const body = `{"max_hold_ms":60000}`
	first := ts.expect(200, "", "POST", "/v1/locks/a%2Fb/acquire", body, "Idempotency-Key: k")
	if first["name"] != "a/b" || first["mode"] != "exclusive" || first["session"] != nil || first["token"] == "" {
		t.Errorf("got %v; want an exclusive grant of a/b with a token, and no session", first)
	}
	if ms := first["expires_in_ms"].(float64); ms != 60000 {
		t.Errorf("expires in %v ms", ms)
	}
	again := other.expect(200, "", "POST", "/v1/locks/a%2Fb/acquire", body, "Idempotency-Key: k")
	if again["grant"] != first["grant"] || again["token"] != first["token"] {
		t.Errorf("the repetition through another node got %v, not %v", again, first)
	}
	other.expect(409, "busy", "POST", "/v1/locks/a%2Fb/acquire", body, "Idempotency-Key: another")
	other.expect(409, "timeout", "POST", "/v1/locks/a%2Fb/acquire", `{"max_hold_ms":60000,"wait_ms":20}`)
	other.expect(409, "kind_conflict", "POST", "/v1/locks/a%2Fb/acquire", `{"max_hold_ms":60000,"permits":1,"limit":2}`)

	grant := fmt.Sprintf(`{"grant":%q,"max_hold_ms":120000}`, first["grant"])
	if longer := other.expect(200, "", "POST", "/v1/locks/a%2Fb/extend",
		grant); longer["expires_in_ms"].(float64) <= 60000 {
		t.Errorf("extended to %v", longer)
	}
	grant = fmt.Sprintf(`{"grant":%q}`, first["grant"])
	other.expect(404, "not_held", "POST", "/v1/locks/x/release", grant)
	ts.expect(200, "", "POST", "/v1/locks/a%2Fb/release", grant)
	ts.expect(404, "not_held", "POST", "/v1/locks/a%2Fb/release", grant)
	ts.expect(404, "not_held", "POST", "/v1/locks/a%2Fb/extend",
		fmt.Sprintf(`{"grant":%q,"max_hold_ms":1000}`, first["grant"]))
	other.expect(409, "ended", "POST", "/v1/locks/a%2Fb/acquire", body, "Idempotency-Key: k") // a delayed duplicate
	if next := ts.expect(200, "", "POST", "/v1/locks/a%2Fb/acquire",
		body, "Idempotency-Key: next"); next["token"] == first["token"] {
		t.Error("another key has the first one's grant")
	}
}

func TestReadersAndPermits(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	for range 2 {
		ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000,"mode":"shared"}`)
	}
	ts.expect(409, "busy", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`)
	for range 2 {
		ts.expect(200, "", "POST", "/v1/locks/s/acquire", `{"max_hold_ms":60000,"permits":1,"limit":2}`)
	}
	ts.expect(409, "busy", "POST", "/v1/locks/s/acquire", `{"max_hold_ms":60000,"permits":1,"limit":2}`)
	ts.expect(409, "busy", "POST", "/v1/locks/s/acquire", `{"max_hold_ms":60000,"permits":1,"limit":3}`)
	if ts.holders("x") != 2 || ts.holders("s") != 2 {
		t.Errorf("%d readers, %d with permits", ts.holders("x"), ts.holders("s"))
	}
}

func TestSession(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	opened := ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":60000,"label":"script"}`)
	secret, path := "Lockd-Session-Secret: "+opened["secret"].(string), "/v1/sessions/"+opened["session"].(string)
	hold := fmt.Sprintf(`{"session":%q}`, opened["session"])

	ts.expect(401, "secret", "POST", "/v1/locks/x/acquire", hold)
	ts.expect(404, "no_session", "POST", "/v1/locks/x/acquire", hold, "Lockd-Session-Secret: "+strings.Repeat("00", 32))
	ts.expect(404, "no_session", "POST", "/v1/locks/x/acquire", `{"session":"99"}`, secret)
	first := ts.expect(200, "", "POST", "/v1/locks/x/acquire", hold, secret)
	if first["session"] != opened["session"] || first["expires_in_ms"] != nil {
		t.Errorf("got %v; want the session's grant, without an expiry", first)
	}
	short := ts.expect(200, "", "POST", "/v1/locks/short/acquire", fmt.Sprintf(`{"session":%q,"max_hold_ms":1}`,
		opened["session"]), secret)
	for ts.holders("short") > 0 {
		time.Sleep(time.Millisecond)
	}
	renewed := other.expect(200, "", "POST", path+"/renew", ``, secret)
	lost := renewed["lost"].([]any)
	if len(lost) != 1 || lost[0].(map[string]any)["grant"] != short["grant"] ||
		lost[0].(map[string]any)["reason"] != "max_hold" {
		t.Errorf("lost %v", lost)
	}
	again := ts.expect(200, "", "POST", path+"/renew", fmt.Sprintf(`{"seen":%q}`, renewed["seen"]), secret)
	if lost := again["lost"].([]any); len(lost) != 0 {
		t.Errorf("lost again %v", lost)
	}
	// without the session
	ts.expect(400, "invalid", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, first["grant"]))
	other.expect(401, "secret", "DELETE", path, "")
	other.expect(404, "no_session", "DELETE", path, "", "Lockd-Session-Secret: "+strings.Repeat("00", 32))
	if ts.holders("x") != 1 {
		t.Error("a request with a wrong secret closed the session")
	}
	other.expect(200, "", "DELETE", path, "", secret)
	if ts.holders("x") != 0 {
		t.Error("a closed session still holds a lock")
	}
	ts.expect(404, "no_session", "DELETE", path, "", secret)
	if log := ts.log.String() + other.log.String(); strings.Contains(log, opened["secret"].(string)) {
		t.Errorf("a secret is in the log:\n%s", log)
	}
}

func TestOpenSessionWithKey(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	ts.expect(400, "invalid", "POST", "/v1/sessions", ``, "Idempotency-Key: k")
	own := "Lockd-Session-Secret: " + strings.Repeat("ab", 32)
	first := ts.expect(200, "", "POST", "/v1/sessions", ``, "Idempotency-Key: k", own)
	again := other.expect(200, "", "POST", "/v1/sessions", ``, "Idempotency-Key: k", own)
	if first["session"] != again["session"] || first["secret"] != nil {
		t.Errorf("%v, again %v", first, again)
	}
	second := other.expect(200, "", "POST", "/v1/sessions", ``, "Idempotency-Key: k",
		"Lockd-Session-Secret: "+strings.Repeat("cd", 32))
	if second["session"] == first["session"] {
		t.Error("a client with the same key and another secret got the same session")
	}
}

// A client declares nested acquires with within. If it omits that, or names other grants, it just
// waits.
func TestDeadlock(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	opened := ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":60000}`)
	secret, body := "Lockd-Session-Secret: "+opened["secret"].(string),
		fmt.Sprintf(`{"session":%q,"wait_ms":50,"within":"%%s"}`, opened["session"])
	acquire := func(status int, code, name string, within any) any {
		t.Helper()
		return ts.expect(status, code, "POST", "/v1/locks/"+name+"/acquire", fmt.Sprintf(body, within), secret)["within"]
	}
	x := acquire(200, "", "x", "")
	y := acquire(200, "", "y", x)
	acquire(409, "deadlock", "x", x)
	acquire(409, "deadlock", "x", y)
	try := fmt.Sprintf(`{"session":%q,"wait_ms":0,"within":%q}`, opened["session"], x)
	ts.expect(409, "deadlock", "POST", "/v1/locks/x/acquire", try, secret)
	acquire(409, "timeout", "x", "")
	acquire(409, "timeout", "x", "1:2:3 nonsense")
	acquire(400, "invalid", "x", "null")
	ts.expect(200, "", "POST", "/v1/locks/alone/acquire", `{"max_hold_ms":600000}`)
	acquire(409, "timeout", "alone", y)
}

// The state machine limits the nesting depth, but a client can always send back what it received.
func TestDeepWithin(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	opened := ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":60000}`)
	var within any = ""
	for i := range api.WithinMax + 2 {
		body := fmt.Sprintf(`{"session":%q,"within":%q}`, opened["session"], within)
		within = ts.expect(200, "", "POST", fmt.Sprintf("/v1/locks/%d/acquire", i), body,
			"Lockd-Session-Secret: "+opened["secret"].(string))["within"]
	}
}

// If a client disconnects while it waits, it is removed from the queue.
func TestWaitEndsWithItsClient(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":600000}`)
	ctx, disconnect := context.WithCancel(context.Background())
	r := httptest.NewRequestWithContext(ctx, "POST", "/v1/locks/x/acquire",
		strings.NewReader(`{"max_hold_ms":60000,"wait_ms":600000}`))
	r.Host = "localhost"
	r.Header.Set("Content-Type", "application/json")
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		ts.Handler().ServeHTTP(httptest.NewRecorder(), r)
	}()
	ts.waitForWaiters("x", 1)
	disconnect()
	select {
	case <-ended:
	case <-time.After(30 * time.Second): // much shorter than the wait, which would also end
		t.Fatal("the wait did not end")
	}
	ts.waitForWaiters("x", 0)
}

// Invalid requests are rejected before they reach the state machine.
func TestInvalidChanges(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	const acquire, ok = "/v1/locks/x/acquire", `{"max_hold_ms":60000}`
	for _, c := range []struct {
		name         string
		status       int
		code         string
		method, path string
		body         string
		header       string
	}{
		{"another method", 405, "method", "PUT", acquire, ok, ""},
		{"a read", 405, "method", "GET", acquire, "", ""},
		{"a change of a read-only path", 405, "method", "POST", "/v1/status", "{}", ""},
		{"no type", 415, "content_type", "POST", acquire, ok, "Content-Type: "},
		{"a form", 415, "content_type", "POST", acquire, ok, "Content-Type: text/plain"},
		{"a page of another origin", 403, "foreign_origin", "POST", acquire, ok, "Origin: https://evil.example"},
		{"a page without an origin", 403, "foreign_origin", "POST", acquire, ok, "Origin: null"},
		{"a page at a foreign address", 403, "foreign_origin", "POST", acquire, ok, "Origin: http://203.0.113.5"},
		{"a page of a host name without a dot", 403, "foreign_origin", "POST", acquire, ok, "Origin: http://intranet:7600"},
		{"a page of localhost for an address", 403, "foreign_origin", "POST", acquire, ok, "Origin: http://localhost:7600"},
		{"a page at another port", 403, "foreign_origin", "POST", acquire, ok, "Origin: http://127.0.0.1:3000"},
		{"a page that ends a session", 403, "foreign_origin", "DELETE", "/v1/sessions/1", "", "Origin: http://203.0.113.5"},
		{"another host", 421, "foreign_host", "POST", acquire, ok, "Host: evil.example\nOrigin: http://evil.example"},
		{"no JSON", 400, "invalid", "POST", acquire, "max_hold_ms=1", ""},
		{"a list", 400, "invalid", "POST", acquire, "[]", ""},
		{"two objects", 400, "invalid", "POST", acquire, ok + "{}", ""},
		{"an unknown field", 400, "invalid", "POST", acquire, `{"max_hold_ms":60000,"wait":1}`, ""},
		{"a field in another case", 400, "invalid", "POST", acquire, `{"max_hold_ms":60000,"Session":"1"}`, ""},
		{"a field with a letter that folds to another", 400, "invalid", "POST", acquire,
			`{"max_hold_ms":60000,"wait_m\u017f":1}`, ""},
		{"a field twice", 400, "invalid", "POST", acquire, `{"max_hold_ms":60000,"max_hold_ms":1}`, ""},
		{"null as the body", 400, "invalid", "POST", "/v1/sessions", "null", ""},
		{"null as the session", 400, "invalid", "POST", acquire, `{"max_hold_ms":60000,"session":null}`, ""},
		{"an empty session", 400, "invalid", "POST", acquire, `{"max_hold_ms":60000,"session":""}`, ""},
		{"a secret without its session", 400, "invalid", "POST", acquire, ok,
			"Lockd-Session-Secret: " + strings.Repeat("00", 32)},
		{"an object in a field", 400, "invalid", "POST", acquire, `{"max_hold_ms":{}}`, ""},
		{"a number for a session", 400, "invalid", "POST", acquire, `{"max_hold_ms":60000,"session":1}`, ""},
		{"a text for a number", 400, "invalid", "POST", acquire, `{"max_hold_ms":"60000"}`, ""},
		{"half an object", 400, "invalid", "POST", acquire, `{"max_hold_ms":60000`, ""},
		{"fields in the URL", 400, "invalid", "POST", acquire + "?wait_ms=1", ok, ""},
		{"a form that ends a session", 415, "content_type", "DELETE", "/v1/sessions/1", `{}`, "Content-Type: text/plain"},
		{"a body where none is allowed", 400, "invalid", "DELETE", "/v1/sessions/1", `{"force":1}`,
			"Lockd-Session-Secret: " + strings.Repeat("00", 32)},
		{"a long body", 413, "too_large", "POST", acquire, `{"mode":"` + strings.Repeat("x", bodySizeMax) + `"}`, ""},
		{"no deadline", 400, "invalid", "POST", acquire, "{}", ""},
		{"a negative deadline", 400, "invalid", "POST", acquire, `{"max_hold_ms":-1}`, ""},
		{"a long wait", 400, "invalid", "POST", acquire, `{"max_hold_ms":1,"wait_ms":600001}`, ""},
		{"no such mode", 400, "invalid", "POST", acquire, `{"max_hold_ms":1,"mode":"upgrade"}`, ""},
		{"permits of a lock", 400, "invalid", "POST", acquire, `{"max_hold_ms":1,"mode":"shared","permits":1,"limit":1}`, ""},
		{"too many permits", 400, "invalid", "POST", acquire, `{"max_hold_ms":1,"permits":2,"limit":1}`, ""},
		{"no limit", 400, "invalid", "POST", acquire, `{"max_hold_ms":1,"permits":2}`, ""},
		{"no session's number", 400, "invalid", "POST", acquire, `{"session":"x"}`, ""},
		{"half a secret", 400, "invalid", "POST", acquire, `{"session":"1"}`, "Lockd-Session-Secret: abcd"},
		{"a long key", 400, "invalid", "POST", acquire, ok, "Idempotency-Key: " + strings.Repeat("k", keySizeMax+1)},
		{"a long name", 400, "invalid", "POST", "/v1/locks/" + strings.Repeat("n", 513) + "/acquire", ok, ""},
		{"a name with NUL", 400, "invalid", "POST", "/v1/locks/%00/acquire", ok, ""},
		{"a name that is no UTF-8", 400, "invalid", "POST", "/v1/locks/%ff/acquire", ok, ""},
		{"no grant", 400, "invalid", "POST", "/v1/locks/x/release", "{}", ""},
		{"a number for a text", 400, "invalid", "POST", acquire, `{"max_hold_ms":1,"mode":5}`, ""},
		{"no time", 400, "invalid", "POST", "/v1/locks/x/extend", `{"grant":"1"}`, ""},
		{"a time for a release", 400, "invalid", "POST", "/v1/locks/x/release", `{"grant":"1","max_hold_ms":1}`, ""},
		{"no value", 400, "invalid", "POST", "/v1/locks/x/store", `{"grant":"1"}`, ""},
		{"two values", 400, "invalid", "POST", "/v1/locks/x/store", `{"grant":"1","value":"a","value_base64":"YQ=="}`, ""},
		{"bytes that are no base64", 400, "invalid", "POST", "/v1/locks/x/store", `{"grant":"1","value_base64":"%"}`, ""},
		{"a value for a release", 400, "invalid", "POST", "/v1/locks/x/release", `{"grant":"1","value":"a"}`, ""},
		{"a long value", 400, "invalid", "POST", "/v1/locks/x/store",
			`{"grant":"1","value":"` + strings.Repeat("v", api.StoredSizeMax+1) + `"}`, ""},
		{"a short TTL", 400, "invalid", "POST", "/v1/sessions", `{"ttl_ms":1}`, ""},
		{"a long label", 400, "invalid", "POST", "/v1/sessions", `{"label":"` + strings.Repeat("l", 129) + `"}`, ""},
		{"an unknown session", 404, "no_session", "POST", "/v1/sessions/7/renew", "",
			"Lockd-Session-Secret: " + strings.Repeat("00", 32)},
		{"an unknown action", 404, "no_such_path", "GET", "/v1/locks/x/steal", "", ""},
		{"a mistyped action", 404, "no_such_path", "POST", "/v1/locks/x/acqire", ok, ""},
		{"a mistyped collection", 404, "no_such_path", "POST", "/v1/lock", ok, ""},
	} {
		t.Run(strings.ReplaceAll(c.name, " ", "_"), func(t *testing.T) {
			ts := &testServer{Server: ts.Server, t: t}
			answer := ts.expect(c.status, c.code, c.method, c.path, c.body, strings.Split(c.header, "\n")...)
			if why, _ := answer["error"].(string); len(why) < 8 {
				t.Errorf("the error is only %q", why)
			}
		})
	}
	if ts.holders("x") != 0 {
		t.Error("a lock is held")
	}
}

// A browser sends one origin. Of two, either could be an attacker's.
func TestTwoOriginsAreRefused(t *testing.T) {
	s := newTestServer(t, newBackend(t)).Server
	for _, origins := range [][]string{{"http://127.0.0.1:7600", "http://evil.example"},
		{"http://evil.example", "http://127.0.0.1:7600"}} {
		r := httptest.NewRequest("POST", "/v1/locks/x/acquire", strings.NewReader(`{"max_hold_ms":60000}`))
		r.Host = "127.0.0.1:7600"
		r.Header = http.Header{"Content-Type": {"application/json"}, "Origin": origins}
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if w.Code != http.StatusForbidden {
			t.Errorf("%v: got %d %s; want %d", origins, w.Code, w.Body, http.StatusForbidden)
		}
	}
}

// Each loss is reported once and in order. If one is missing, the following ones are left to the
// next renewal.
func TestLossesInOrder(t *testing.T) {
	loss := func(n api.EventID) api.Outcome {
		return api.Outcome{
			Kind: api.OutcomeLoss, Event: n, Result: api.Result{Status: api.StatusForced, Grant: api.GrantID(10 + n)},
		}
	}
	for _, c := range []struct {
		arrived []api.EventID
		seen    uint64
		want    []api.GrantID
	}{
		{[]api.EventID{1, 2, 3}, 3, []api.GrantID{11, 12, 13}},
		{[]api.EventID{1, 1, 2, 1, 3}, 3, []api.GrantID{11, 12, 13}},
		{[]api.EventID{1, 3}, 1, []api.GrantID{11}},
		{[]api.EventID{2, 3}, 0, nil},
	} {
		events := make(chan api.Outcome, len(c.arrived))
		for _, n := range c.arrived {
			events <- loss(n)
		}
		close(events)
		var a renewResponse
		a.collect(events, 3)
		var reported []api.GrantID
		for _, l := range a.Lost {
			reported = append(reported, l.Grant)
		}
		if a.Seen != c.seen || !slices.Equal(reported, c.want) {
			t.Errorf("of events %v: %v up to %d, want %v up to %d", c.arrived, reported, a.Seen, c.want, c.seen)
		}
	}
}

// The error for a lock without a session or deadline names the missing field. The state machine
// would only call the command invalid.
func TestHoldWithoutDeadline(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	answer := ts.expect(400, "invalid", "POST", "/v1/locks/x/acquire", "{}")
	if why, _ := answer["error"].(string); !strings.Contains(why, "max_hold_ms is required without a session") {
		t.Errorf("the error is only %q", why)
	}
}

// The node's own pages can make changes, regardless of the host name's case.
func TestSameOriginIsAllowed(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	const body = `{"max_hold_ms":60000,"mode":"shared"}`
	ts.expect(200, "", "POST", "/v1/locks/x/acquire", body, "Origin: http://127.0.0.1:7600")
	ts.expect(200, "", "POST", "/v1/locks/x/acquire", body, "Host: Localhost:7600", "Origin: http://localhost:7600")
}

// Every response is JSON, and every error has a code.
func FuzzChange(f *testing.F) {
	f.Add("POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`, "1", "k")
	f.Add("POST", "/v1/sessions", `{"ttl_ms":1000}`, strings.Repeat("ab", 32), "")
	f.Add("DELETE", "/v1/sessions/1", "", strings.Repeat("00", 32), "")
	f.Add("POST", "/v1/locks/%2e%2e/release", `{"grant":"1","session":"2"}`, "", "")
	b := mem.New()
	s, err := newServer(b, fixture{})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = closeServer(context.Background(), s) })
	f.Fuzz(func(t *testing.T, method, path, body, secret, key string) {
		r, err := http.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
		if err != nil || strings.Contains(body, "wait_ms") || !strings.HasPrefix(r.URL.EscapedPath(), "/v1/") {
			return
		}
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Lockd-Session-Secret", secret)
		r.Header.Set("Idempotency-Key", key)
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		var got document
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
			t.Fatalf("%d %q: got %v; want no error", w.Code, w.Body, err)
		}
		if code, _ := got["code"].(string); (w.Code == http.StatusOK) != (code == "") ||
			w.Code == http.StatusInternalServerError {
			t.Fatalf("got %d %v; want a code for every error, and no internal error", w.Code, got)
		}
	})
}

func TestMetricsHandler(t *testing.T) {
	ts := &testServer{Server: serverFor(t, &fakeNode{}, fixture{}), t: t}
	ts.expect(404, "no_such_path", "GET", "/metrics", "")
	metrics := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"shown":true}`) })
	ts.Server = serverFor(t, &fakeNode{}, fixture{Metrics: metrics})
	if answer := ts.expect(200, "", "GET", "/metrics", ""); answer["shown"] != true {
		t.Errorf("got %v; want the handler's response", answer)
	}
}

// A datedNode returns a different time on each call.
type datedNode struct {
	fakeNode
	now api.Instant
}

func (d *datedNode) Expiry() api.Instant { d.now++; return d.now }

// A request's age counts from its arrival, including the time spent behind earlier requests. Its
// client may have timed out and sent another.
func TestRequestsAgeInTheGate(t *testing.T) {
	s, err := newServer(new(datedNode), fixture{})
	require.NoError(t, err)
	defer closeServer(t.Context(), s)
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r = r.WithContext(s.service.Authorizer.Caller(protocolName, nil, nil).Context(r.Context()))
	w := http.ResponseWriter(httptest.NewRecorder())
	defer s.run(&w, &r)()
	if first, later := s.service.Expiry(r.Context()), s.service.Expiry(r.Context()); first != later {
		t.Errorf("the request expires at %d, and then at %d", first, later)
	}
}

// requestExpiry is when every request to a commandRecorder becomes too old.
const requestExpiry = api.Instant(api.Hour)

// A commandRecorder keeps the latest command of each kind.
type commandRecorder struct {
	attachRecorder
	commands sync.Map
}

func (*commandRecorder) Expiry() api.Instant { return requestExpiry }

func (b *commandRecorder) Do(ctx context.Context, c api.Command) (api.Result, error) {
	b.commands.Store(c.Op, c)
	return b.Backend.Do(ctx, c)
}

func (b *commandRecorder) last(op api.Op) api.Command {
	c, _ := b.commands.Load(op)
	return c.(api.Command)
}

func TestRequestFieldsReachTheBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &commandRecorder{attachRecorder: attachRecorder{Backend: newBackend(t)}}
		server, err := newServer(b, fixture{})
		require.NoError(t, err)
		defer func() { assert.NoError(t, closeServer(t.Context(), server)) }()
		ts, identity := &testServer{Server: server, t: t}, usage.AddressOf(nil)

		assert.Equal(t, 7000.0, ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":7000,"label":"ci"}`)["ttl_ms"])
		c := b.last(api.OpOpen)
		assert.Equal(t, []any{7 * api.Second, "ci", identity}, []any{c.TTL, c.Label, c.Identity})
		s := ts.open()
		assert.Equal(t, "http", b.last(api.OpOpen).Label)

		held := s.acquire("s", `"permits":2,"limit":5,"wait_ms":9000,"max_waiters":3,"min_hold_ms":1000,"max_hold_ms":2000`)
		assert.Equal(t, []any{"permits", 2.0}, []any{held["mode"], held["permits"]})
		c = b.last(api.OpAcquire)
		assert.Equal(t, []any{uint32(3), api.Second, identity}, []any{c.MaxWaiters, c.MinHold, c.Identity})

		renewed := <-s.renew(`{"wait_ms":20000}`)
		assert.Equal(t, []any{map[string]any{"grant": held["grant"], "token": held["token"], "reason": "max_hold"}},
			renewed["lost"])
		again := <-s.renew(`{"seen":"1"}`)
		require.Greater(t, again["stamp"].(string), renewed["stamp"].(string))
		require.Equal(t, s.id, again["session"])
		c = b.last(api.OpRenew)
		assert.Equal(t, []any{api.EventID(1), identity}, []any{c.Seen, c.Identity})
		a := b.latest.Load()
		assert.Equal(t, []any{api.EventID(1), identity}, []any{a.Seen, a.Identity})
		ts.expect(200, "", "DELETE", "/v1/sessions/"+s.id, "", s.secret)
		assert.Equal(t, identity, b.last(api.OpClose).Identity)

		// A delayed request must not take effect after its client has given up.
		held = ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":1000}`)
		ts.expect(200, "", "POST", "/v1/locks/x/store", fmt.Sprintf(`{"grant":%q,"value":"v"}`, held["grant"]))
		sent := []api.Command{b.last(api.OpAcquire), b.last(api.OpStore)}
		for _, method := range []string{"LOCK", "UNLOCK"} {
			assert.Equal(t, 200, askForState(server, method, "state", `{"ID":"1"}`).Code)
		}
		sent = append(sent, b.last(api.OpAcquire), b.last(api.OpWrite))
		for _, c := range sent {
			assert.Equal(t, []any{c.Op, requestExpiry, identity}, []any{c.Op, c.Expires, c.Identity})
		}
	})
}

// A client with too many waiting requests still gets its renewal, but immediately.
func TestRenewalDoesNotWaitBeyondTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t, newBackend(t)).open()
		s.takeAll(usage.Requests, usage.Ordinary)
		began := time.Now()
		assert.Equal(t, "0", (<-s.renew(`{"wait_ms":20000}`))["seen"])
		assert.Zero(t, time.Since(began))
	})
}

// A reader without a session upgrades, and a retry through another node gets the same grant.
func TestConvert(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	const path = "/v1/locks/x/acquire"
	reads := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	second := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	upgrade := fmt.Sprintf(`{"converts":%q}`, reads["grant"])
	ts.expect(409, "busy", "POST", path, upgrade)
	ts.expect(409, "timeout", "POST", path, fmt.Sprintf(`{"converts":%q,"wait_ms":20}`, reads["grant"]))
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, second["grant"]))
	writes := ts.expect(200, "", "POST", path, upgrade, "Idempotency-Key: k")
	if again := other.expect(200, "", "POST", path, upgrade, "Idempotency-Key: k"); again["grant"] != writes["grant"] ||
		again["token"] == reads["token"] || again["mode"] != "exclusive" {
		t.Errorf("%v, again %v", writes, again)
	}
	ts.expect(404, "not_held", "POST", path, upgrade)
	ts.expect(404, "not_held", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, reads["grant"]))
	ts.expect(409, "busy", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	reads = ts.expect(200, "", "POST", path, fmt.Sprintf(`{"converts":%q,"mode":"shared"}`, writes["grant"]))
	if reads["token"] != writes["token"] || reads["expires_in_ms"].(float64) < 1 {
		t.Errorf("%v, then %v", writes, reads)
	}
	for _, wrong := range []string{`{"converts":"x"}`, `{"converts":"1","max_hold_ms":5000}`,
		`{"converts":"1","mode":"permits","permits":1,"limit":2}`} {
		ts.expect(400, "invalid", "POST", path, wrong)
	}
}

// An upgrade with a key was rejected because of another reader. A retry after a lost response must
// not report that the shared hold has ended.
func TestConvertAgainWithKey(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	const path = "/v1/locks/x/acquire"
	reads := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	other := ts.expect(200, "", "POST", path, `{"mode":"shared","max_hold_ms":600000}`)
	upgrade := fmt.Sprintf(`{"converts":%q}`, reads["grant"])
	ts.expect(409, "busy", "POST", path, upgrade, "Idempotency-Key: k")
	ts.expect(409, "ended", "POST", path, upgrade, "Idempotency-Key: k")
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, other["grant"]))
	ts.expect(200, "", "POST", path, upgrade, "Idempotency-Key: another")
}

// Listings and events reveal grant IDs, session IDs and tokens. They are not enough to release,
// extend or convert a sessionless lock, or to store its value. The handle from acquire is, through
// any node.
func TestGrantIDIsNotACredential(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	const key = "Idempotency-Key: 5f1c"
	held := ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`, key)
	grant := held["grant"].(string)
	if again := other.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`,
		key); again["grant"] != grant {
		t.Errorf("with the same key, another node returns %v, not %v", again["grant"], grant)
	}
	if next := ts.expect(200, "", "POST", "/v1/locks/y/acquire", `{"max_hold_ms":60000}`,
		key); next["grant"].(string)[1:] == grant[1:] {
		t.Error("the grant of another lock has the same proof")
	}
	number := grant[:len(grant)-proofDigits]
	for _, body := range []struct{ path, text string }{
		{"release", `{"grant":%q}`}, {"extend", `{"grant":%q,"max_hold_ms":120000}`},
		{"store", `{"grant":%q,"value":"theirs"}`}, {"acquire", `{"converts":%q,"mode":"shared"}`},
	} {
		for guess, want := range map[string]int{
			number: 400, number + strings.Repeat("0", proofDigits): 400, number + fmt.Sprintf("%0*d", proofDigits, 1): 404,
			held["token"].(string): 400,
		} {
			status, got := other.send("POST", "/v1/locks/x/"+body.path, fmt.Sprintf(body.text, guess))
			if status != want {
				t.Errorf("%s with %q: %d %v", body.path, guess, status, got)
			}
		}
	}
	shared := other.expect(200, "", "POST", "/v1/locks/x/acquire", fmt.Sprintf(`{"converts":%q,"mode":"shared"}`, grant))
	ts.expect(404, "not_held", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, grant)) // its ID has changed
	ts.expect(200, "", "POST", "/v1/locks/x/release", fmt.Sprintf(`{"grant":%q}`, shared["grant"]))
}

// A holder stores a value, with or without a session. The value outlives the hold, and any client
// can read it.
func TestStore(t *testing.T) {
	b := newBackend(t)
	ts, other := newTestServer(t, b), newTestServer(t, b.Another())
	stored := func(want map[string]any) {
		t.Helper()
		got, _ := other.expect(200, "", "GET", "/v1/locks/x", "")["stored"].(map[string]any)
		if age, _ := got["age_ms"].(float64); got != nil && age < 0 {
			t.Errorf("got %v; want an age that is not negative", got)
		}
		delete(got, "age_ms")
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%v, not %v", got, want)
		}
	}
	stored(nil)
	first := ts.expect(200, "", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":60000}`)
	grant := fmt.Sprintf(`{"grant":%q`, first["grant"])
	if done := other.expect(200, "", "POST", "/v1/locks/x/store", grant+`,"value":"page 17"}`); done["token"] !=
		first["token"] {
		t.Errorf("got %v; want the holder's token", done)
	}
	ts.expect(404, "not_held", "POST", "/v1/locks/y/store", grant+`,"value":"v"}`)
	ts.expect(200, "", "POST", "/v1/locks/x/release", grant+`}`)
	ts.expect(404, "not_held", "POST", "/v1/locks/x/store", grant+`,"value":"late"}`)
	stored(map[string]any{"value": "page 17", "token": first["token"]})

	opened := ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":60000}`)
	secret, session := "Lockd-Session-Secret: "+opened["secret"].(string), fmt.Sprintf(`"session":%q`, opened["session"])
	held := ts.expect(200, "", "POST", "/v1/locks/x/acquire", "{"+session+"}", secret)
	grant = fmt.Sprintf(`{"grant":%q`, held["grant"])
	ts.expect(400, "invalid", "POST", "/v1/locks/x/store", grant+`,"value":"without the session"}`)
	other.expect(200, "", "POST", "/v1/locks/x/store", grant+","+session+`,"value_base64":"/wA="}`, secret)
	stored(map[string]any{"value_base64": "/wA=", "token": held["token"]})
	ts.expect(200, "", "POST", "/v1/locks/x/store", grant+","+session+`,"value":""}`, secret)
	stored(nil)

	shared := ts.expect(200, "", "POST", "/v1/locks/s/acquire", `{"max_hold_ms":60000,"mode":"shared"}`)
	ts.expect(409, "mode_conflict", "POST", "/v1/locks/s/store", fmt.Sprintf(`{"grant":%q,"value":"v"}`, shared["grant"]))
}
