package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A backedUp node sends a backup and then fails as told, and reports what it is asked to restore.
type backedUp struct {
	fakeNode
	admin.Operator
	backup   []byte
	fails    error
	restored chan string
}

func (n *backedUp) SaveSnapshot(_ context.Context, to io.Writer) error {
	_, err := to.Write(n.backup)
	return cmp.Or(err, n.fails)
}

func (n *backedUp) RestoreSnapshot(ctx context.Context, from io.Reader, o admin.Restore) (admin.Restored, error) {
	size, err := io.Copy(io.Discard, from)
	deadline, _ := ctx.Deadline()
	n.restored <- fmt.Sprintf("%d %+v %v", size, o, time.Until(deadline).Round(time.Minute))
	done := admin.Restored{Floor: 5, Quiet: 6 * time.Millisecond, Keys: 7, Holds: 8, WithoutExpiry: []string{"x"}}
	return done, cmp.Or(err, n.fails)
}

func (n *backedUp) ChangeMembers(_ context.Context, c admin.MemberChange, progress func(string)) error {
	if c.ID != "" {
		progress("added " + c.ID)
	}
	return n.fails
}

func (n *backedUp) Finalize(context.Context, bool) (admin.Upgrade, error) {
	return admin.Upgrade{}, n.fails
}

// postTo serves one request over a real connection, and returns the response's status and body.
func postTo(t *testing.T, n *backedUp, path, body string, headers ...string) (status int, text string, err error) {
	t.Helper()
	s, err := newServer(n, fixture{})
	require.NoError(t, err)
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL+path, strings.NewReader(body))
	require.NoError(t, err)
	r.Header.Set("Content-Type", typeJSON)
	for header := range slices.Chunk(headers, 2) {
		r.Header.Set(header[0], header[1])
	}
	response, err := server.Client().Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	return response.StatusCode, string(got), err
}

func TestBackupIsCompleteOrFails(t *testing.T) {
	for _, size := range []int{1, 3*backupPartMax + 1} {
		n := &backedUp{backup: make([]byte, size)}
		if status, text, err := postTo(t, n, "/v1/backup", ""); status != 200 || len(text) != size || err != nil {
			t.Errorf("status %d, %d bytes, %v; want all %d bytes", status, len(text), err, size)
		}
		n.fails = io.ErrClosedPipe
		if _, text, err := postTo(t, n, "/v1/backup", ""); err == nil {
			t.Errorf("a failure after %d bytes looks like a backup of %d; want a broken response", size, len(text))
		}
	}
	for fails, want := range map[error]int{backend.ErrRefused: 409, backend.ErrUnavailable: 503, backend.ErrUnknown: 503} {
		if status, text, _ := postTo(t, &backedUp{fails: fails}, "/v1/backup", ""); status != want {
			t.Errorf("%v before the first byte: %d %s, want %d", fails, status, text, want)
		}
	}
}

// The end of an HTTP/1.0 response is the end of its connection, which a failure also causes.
func TestBackupNeedsChunks(t *testing.T) {
	s, err := newServer(&backedUp{backup: []byte("x")}, fixture{})
	require.NoError(t, err)
	r, w := httptest.NewRequest(http.MethodPost, "/v1/backup", nil), httptest.NewRecorder()
	r.Header.Set("Content-Type", typeJSON)
	r.ProtoMinor = 0
	s.Handler().ServeHTTP(w, r)
	require.Equal(t, 400, w.Code, "want a rejection")
	require.Contains(t, w.Body.String(), "HTTP/1.1", "want a rejection")
}

func TestFinalizeSaysWhetherItWasSent(t *testing.T) {
	for fails, want := range map[error]string{
		backend.ErrUnavailable: "503 not executed: no node with a leader",
		backend.ErrUnknown:     "504 outcome unknown",
	} {
		status, text, err := postTo(t, &backedUp{fails: fails}, "/v1/upgrade/finalize", "{}")
		require.NoError(t, err)
		if got := fmt.Sprint(status, " ", strings.TrimPrefix(text, `{"error":"`)); !strings.HasPrefix(got, want) {
			t.Errorf("%v: got %s; want %s", fails, got, want)
		}
	}
}

func TestRestore(t *testing.T) {
	large := strings.Repeat("x", usage.RequestBytesMax+usage.RequestBytesMax/8)
	const defaults = "{MinToken:0 ClientsStopped:false LongestTTL:0s NoBackup:false Force:false Ephemeral:false}"
	for _, c := range []struct {
		query, body string
		headers     []string
		fails       error
		status      int
		restored    string
	}{
		{body: large, status: 200, restored: fmt.Sprint(len(large), " ", defaults, " 10m0s")},
		{
			query: "min_token=3&clients_stopped=true&longest_ttl_ms=4&no_backup=true&force=true&ephemeral=true", status: 200,
			headers:  []string{headerTimeoutMillis, "3600000"},
			restored: "0 {MinToken:3 ClientsStopped:true LongestTTL:4ms NoBackup:true Force:true Ephemeral:true} 1h0m0s",
		},
		{fails: backend.ErrUnavailable, status: 504, restored: "0 " + defaults + " 10m0s"}, // after some commands
		{query: "longest_ttl=4", status: 400},
		{query: "longest_ttl_ms=", status: 400},
		{query: "longest_ttl_ms=4&longest_ttl_ms=5", status: 400},
		{query: "clients_stopped=no", status: 400},
		{query: "no_backup=true", body: "x", status: 400},
		{headers: []string{headerTimeoutMillis, "0"}, status: 400},
		{headers: []string{"Content-Type", "text/plain"}, status: 415},
		{headers: []string{"Origin", "http://evil.example"}, status: 403},
	} {
		n := &backedUp{fails: c.fails, restored: make(chan string, 1)}
		headers := append([]string{"Content-Type", typeBackup}, c.headers...)
		status, text, err := postTo(t, n, "/v1/restore?"+c.query, c.body, headers...)
		close(n.restored)
		if restored := <-n.restored; err != nil || status != c.status || restored != c.restored ||
			status == 200 && text != `{"floor":"5","grace_ms":6,"keys":7,"holds":8,"without_expiry":["x"]}`+"\n" {
			t.Errorf("%s %q: %d %s %v, restored %q; want %d and %q",
				c.query, c.headers, status, text, err, restored, c.status, c.restored)
		}
	}
}

func TestProgressEndsWithTheOutcome(t *testing.T) {
	const step = `data: {"step":"added d"}` + "\n\n"
	for _, c := range []struct {
		id     string
		fails  error
		status int
		want   string
	}{
		{"d", nil, 200, step + `data: {"done":true}` + "\n\n"},
		{"d", backend.ErrRefused, 200, step + `data: {"error":"refused","code":"refused"}` + "\n\n"},
		{"", backend.ErrRefused, 409, `{"error":"refused","code":"refused"}` + "\n"},
	} {
		body := fmt.Sprintf(`{"action":"add","id":%q}`, c.id)
		status, text, err := postTo(t, &backedUp{fails: c.fails}, "/v1/members", body, "Accept", typeEvents)
		if err != nil || status != c.status || text != c.want {
			t.Errorf("%v: %d %q %v, want %d %q", c.fails, status, text, err, c.status, c.want)
		}
	}
}

// An operator learns whether a change may have taken effect, even if its retry was rejected.
func TestOutcomeOfAChange(t *testing.T) {
	for err, want := range map[error]string{
		backend.ErrRefused: "refused", backend.ErrConflict: "refused", &backend.LimitError{}: "refused",
		backend.ErrUnknown: "unknown", errors.Join(backend.ErrUnknown, backend.ErrRefused): "unknown",
		context.Canceled: "unknown", backend.ErrUnavailable: "unavailable",
	} {
		if got, is := errors.AsType[*httpError](operatorError(err)); !is || got.code != want {
			t.Errorf("%v: %+v, want %s", err, got, want)
		}
	}
}

func TestManualHoldsKeepTheirFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTestServer(t, newBackend(t))
		const hold, free = "/v1/locks/a%2Fx/hold", "/v1/locks/a%2Fx/free"
		lock := fmt.Sprint(ts.expect(200, "", "POST", hold,
			`{"hold_key":"k","who":"anna","why":"repairs","max_hold_ms":60000}`))
		require.Contains(t, lock, "who:anna why:repairs")
		busy := fmt.Sprint(ts.expect(409, "busy", "POST", hold, `{"hold_key":"ben's"}`)["lock"])
		require.Contains(t, busy, "who:anna")
		const waits = `{"hold_key":"ben's","user":"ben","wait_ms":3600000}`
		ts.expect(200, "", "POST", hold, waits, headerKey+": request")
		ts.expect(409, "busy", "POST", free, `{"user":"ben"}`)
		ts.expect(200, "", "POST", free, `{"force":true}`)
		ts.expect(404, "not_held", "POST", free, `{"hold_key":"ben's"}`)
		ts.expect(409, "busy", "POST", hold, waits, headerKey+": request") // a delayed duplicate
		ts.expect(200, "", "POST", hold, waits, headerKey+": another request")
		ts.expect(200, "", "POST", free, `{"hold_key":"ben's"}`)
	})
}

// A nodeWithClients has session 7 and the identity a/b.
type nodeWithClients struct {
	operated
	query admin.ClientQuery
}

func (n *nodeWithClients) Clients(_ context.Context, q admin.ClientQuery) (admin.Clients, error) {
	n.query = q
	return admin.Clients{
		Sessions: []api.ClientView{{
			SessionSummary: api.SessionSummary{ID: 7, Label: "ci", Identity: "a/b", Left: api.Second, Holds: 2, Waits: 3},
			Age:            4 * api.Second, HoldNames: []string{"h"}, WaitNames: []string{"w"},
		}},
		Identities: []api.IdentityView{{Name: "a/b", Quotas: []api.Quota{{Resource: "holds", Used: 5, Allowed: 6}}}},
		More:       8, HoldNames: []string{"k"},
	}, n.fails
}

func (n *nodeWithClients) EndSession(_ context.Context, id api.SessionID) (bool, error) {
	return id == 7, n.fails
}

func (n *nodeWithClients) EndIdentity(_ context.Context, identity string) (int, error) {
	return map[string]int{"a/b": 4}[identity], n.fails
}

func TestListAndEndClients(t *testing.T) {
	n := new(nodeWithClients)
	s, err := newServer(n, fixture{})
	require.NoError(t, err)
	w := get(s.Handler(), "/v1/sessions?identity=i&label=c&after=3&after_identity=a&limit=9")
	assert.Equal(t, admin.ClientQuery{
		ClientFilter: api.ClientFilter{Identity: "i", Label: "c"}, After: 3, AfterIdentity: "a", Limit: 9,
	}, n.query)
	assert.Equal(t, `{"sessions":[{"session":"7","label":"ci","identity":"a/b","age_ms":4000,`+
		`"expires_in_ms":1000,"holds":2,"waits":3,"hold_names":["h"],"wait_names":["w"]}],"more":"8",`+
		`"identities":[{"identity":"a/b","quotas":[{"resource":"holds","used":5,"allowed":6}]}],"hold_names":["k"]}`+"\n",
		w.Body.String())

	ts := &testServer{Server: s, t: t}
	assert.Equal(t, document{"ended": 1.0}, ts.expect(200, "", "POST", "/v1/sessions/7/end", ""))
	assert.Equal(t, document{"ended": 4.0}, ts.expect(200, "", "POST", "/v1/identities/a%2Fb/end", ""))
	ts.expect(404, codeNoSession, "POST", "/v1/sessions/8/end", "")
	ts.expect(400, "invalid", "POST", "/v1/sessions/x/end", "")
	ts.expect(400, "invalid", "GET", "/v1/sessions?after=x", "")
	n.fails = backend.ErrUnknown
	ts.expect(504, "unknown", "POST", "/v1/sessions/7/end", "")
	ts.expect(504, "unknown", "POST", "/v1/identities/a/end", "")
}
