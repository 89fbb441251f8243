package server

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// Another identity cannot use a session, even with its ID, its secret and all rights. The owner
// can, over any protocol.
func TestSessionsBelongToIdentities(t *testing.T) {
	t.Parallel()
	s := startWithRights(t)
	owner, thief := s.backend(t, "acquire"), s.backend(t, "all")
	secret := api.Secret{1, 2, 3}
	r, err := owner.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: 1}, Secret: secret, TTL: api.Hour,
	})
	if err != nil || r.Status != api.StatusOK {
		t.Fatalf("got %+v, %v; want StatusOK", r, err)
	}
	attachment := backend.Attachment{Session: r.Session, Renewal: 1, Secret: secret}
	_, err = thief.Attach(t.Context(), attachment)
	assert.ErrorIs(t, err, backend.ErrBadSecret, "attach")
	_, err = owner.Attach(t.Context(), attachment)
	assert.NoError(t, err, "the owner attaches")

	opened := s.post(t, "acquire", "/v1/sessions", "", `{"ttl_ms":600000}`, http.StatusOK)
	number, httpSecret := opened["session"].(string), opened["secret"].(string)
	for _, c := range []struct{ path, body string }{
		{"/v1/sessions/" + number + "/renew", "{}"},
		{"/v1/locks/mine%2Fx/acquire", `{"session":"` + number + `"}`},
	} {
		s.post(t, "all", c.path, httpSecret, c.body, http.StatusNotFound)
		s.post(t, "acquire", c.path, httpSecret, c.body, http.StatusOK)
	}
	for token, want := range map[string]string{"all": "ended", "acquire": "opened"} {
		if got := s.openStream(t, token, number, httpSecret); got != want {
			t.Errorf("the stream of %s is %s, want %s", token, got, want)
		}
	}
}

// dialStream opens a WebSocket, on which each write is a message.
func (s *policyServer) dialStream(t *testing.T, token string) net.Conn {
	t.Helper()
	ws, _, err := websocket.Dial(t.Context(), "ws://"+s.address()+"/v1/stream",
		&websocket.DialOptions{HTTPClient: s.web, HTTPHeader: http.Header{"Authorization": {"Bearer " + token}}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = ws.CloseNow() })
	return websocket.NetConn(t.Context(), ws, websocket.MessageText)
}

// openStream attaches a stream to a session, and returns the first event.
func (s *policyServer) openStream(t *testing.T, token, session, secret string) string {
	t.Helper()
	stream := s.dialStream(t, token)
	defer stream.Close()
	open := map[string]string{"op": "open", "session": session, "secret": secret}
	require.NoError(t, json.NewEncoder(stream).Encode(open))
	var first struct{ Event string }
	require.NoError(t, json.NewDecoder(stream).Decode(&first))
	return first.Event
}

// A store needs the right to its name, and works with a secret that is bound to an identity.
func TestStreamStoresAndWatchesUnderAPolicy(t *testing.T) {
	t.Parallel()
	s := startWithRights(t)
	call := s.newStreamSession(t)
	grant := call("grant", `{"op":"acquire","id":1,"locks":[{"name":"mine/x"}]}`)
	for _, c := range []struct{ fields, want string }{
		{`"id":2,"op":"store","name":"mine/x","value":"v"`, "ok"},
		{`"id":3,"op":"store","name":"others/x","value":"v"`, "forbidden"},
		{`"id":4,"op":"watch"`, "ok"},
	} {
		if got := call("status", `{%s,"grant":%q}`, c.fields, grant); got != c.want {
			t.Errorf("%s: %v, want %s", c.fields, got, c.want)
		}
	}
	s.post(t, "acquire", "/v1/locks/mine%2Fx/ask", "", "{}", http.StatusOK)
	require.Equal(t, "wanted", call("event", `{"op":"renew","id":5}`), "the holder was not asked")
}

// An acquire that the policy denies fails immediately, and the client remains usable.
func TestForbiddenAcquire(t *testing.T) {
	t.Parallel()
	s := startWithRights(t)
	for token, names := range map[string]map[string]error{
		"read":    {"mine/x": lockapi.ErrForbidden},
		"acquire": {"others/x": lockapi.ErrForbidden, "mine/x": nil},
	} {
		client, err := lockapi.New(s.backend(t, token), lockapi.Options{})
		require.NoError(t, err)
		for range 2 {
			for name, want := range names {
				grant, err := client.Mutex(name).Acquire(t.Context())
				if want == nil && err != nil || !errors.Is(err, want) {
					t.Errorf("%s acquires %s: %v", token, name, err)
				}
				if err == nil {
					err = grant.Release(t.Context())
				} else {
					err = nil
				}
				assert.NoError(t, err)
			}
		}
		if err := client.Close(t.Context()); err != nil {
			t.Errorf("%s closes: %v", token, err)
		}
	}
}

// backend returns a client that authenticates with an auth token.
func (s *policyServer) backend(t *testing.T, token string) *remote.Backend {
	t.Helper()
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(token+"\n"), 0o600))
	b, err := remote.Open([]string{s.address()}, remote.Options{AuthTokenFile: file})
	require.NoError(t, err)
	t.Cleanup(func() { _ = b.Close() })
	return b
}

// post sends JSON with an auth token and a session secret. It retries if the node rejects the
// request as too old, which happens briefly after a pause.
func (s *policyServer) post(t *testing.T, token, path, secret, body string, want int) (response map[string]any) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+s.address()+path, strings.NewReader(body))
	require.NoError(t, err)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Lockd-Session-Secret", secret)
	r.Close = true
	got, err := s.web.Do(r)
	require.NoError(t, err)
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err == nil {
		err = json.Unmarshal(text, &response)
	}
	if err == nil && response["code"] == api.StatusLate.String() {
		return s.post(t, token, path, secret, body, want)
	}
	if err != nil || got.StatusCode != want {
		t.Errorf("%s as %s: %s %s, %v; want %d", path, token, got.Status, text, err, want)
	}
	return response
}

// An authenticated client can also declare which grants it is acting within, here from another
// session. Otherwise it would wait for itself.
func TestReferencesOfIdentities(t *testing.T) {
	t.Parallel()
	s := startWithRights(t)
	var clients [2]*lockapi.Client
	for i := range clients {
		var err error
		clients[i], err = lockapi.New(s.backend(t, "acquire"), lockapi.Options{})
		require.NoError(t, err)
		defer clients[i].Close(t.Context())
	}
	grant, err := clients[0].Mutex("mine/x").Acquire(t.Context())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(lockapi.Within(t.Context(), grant.Chain()), time.Minute)
	defer cancel()
	if _, err := clients[1].Mutex("mine/x").Acquire(ctx); !errors.Is(err, lockapi.ErrDeadlock) {
		t.Errorf("got %v; want ErrDeadlock", err)
	}
	assert.NoError(t, clients[1].StoreWithin(ctx, "mine/x", "v"), "store")
	if v, err := clients[0].Load(ctx, "mine/x"); err != nil || v.Value != "v" {
		t.Errorf("got %+v, %v; want the stored value", v, err)
	}
}
