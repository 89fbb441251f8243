package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// The requests that two Terraform runs send for one state.
func TestTerraform(t *testing.T) {
	b := newBackend(t)
	s, err := newServer(b, fixture{})
	require.NoError(t, err)
	defer closeServer(t.Context(), s)
	keys := []api.Write{{Name: "other", Kind: api.WritePut, Value: "a key of Redis"},
		{Name: "json", Kind: api.WritePut, Value: "{}"},
		{Name: "alike", Kind: api.WritePut, Value: `{"ID":"1","Who":"a@b","Operation":"OperationTypeApply"}`}}
	if r, err := s.service.Agent.Write(t.Context(), "", keys, 0); err != nil || r.Status != api.StatusOK {
		t.Fatalf("got %+v, %v; want StatusOK", r, err)
	}
	session, err := lockapi.New(b.Another(), lockapi.Options{Label: "me"})
	require.NoError(t, err)
	defer session.Close(t.Context())
	_, err = session.Mutex("own").Acquire(t.Context())
	require.NoError(t, err)
	one, two := `{"ID":"1","Who":"a@b","Operation":"OperationTypeApply"}`,
		`{"ID":"2","Who":"c@d","Operation":"OperationTypePlan"}`
	for _, step := range []struct {
		method, name, body string
		status             int
		answer             string
	}{
		{"LOCK", "prod", one, http.StatusOK, ""},
		{"LOCK", "prod", one, http.StatusOK, ""}, // the response was lost
		{"LOCK", "prod", two, http.StatusLocked, one},
		{"UNLOCK", "prod", two, http.StatusLocked, one},
		{"UNLOCK", "prod", one, http.StatusOK, ""},
		{"UNLOCK", "prod", one, http.StatusOK, ""},
		{"LOCK", "prod", one, http.StatusGone, "already been released"}, // delayed in a paused node
		{"LOCK", "prod", two, http.StatusOK, ""},                        // -lock-timeout repeats the refused request
		{"UNLOCK", "prod", "", http.StatusConflict, "no lock ID"},       // terraform force-unlock
		{"UNLOCK", "prod?force=false", "", http.StatusConflict, "no lock ID"},
		{"UNLOCK", "prod?force=maybe", "", http.StatusBadRequest, "true or false"},
		{"UNLOCK", "prod?force=true", one, http.StatusLocked, two},
		{"UNLOCK", "prod?force=true", "", http.StatusOK, ""},
		{"LOCK", "prod", two, http.StatusGone, "already been released"},
		{"LOCK", "prod", `{"ID":"3"}`, http.StatusOK, ""},
		{"UNLOCK", "json", "{}", http.StatusBadRequest, "the ID of the lock"},
		{"UNLOCK", "json", one, http.StatusLocked, `"ID":"lockd-`},
		{"LOCK", "other", one, http.StatusLocked, `"ID":"lockd-`},
		{"UNLOCK", "own", one, http.StatusLocked, `"Who":"me`},
		{"UNLOCK", "own?force=true", "", http.StatusConflict, "that LOCK took"},
		{"UNLOCK", "json?force=true", "", http.StatusConflict, "that LOCK took"},
		{"UNLOCK", "alike", one, http.StatusLocked, `"ID":"lockd-`},
		{"UNLOCK", "alike?force=true", "", http.StatusConflict, "that LOCK took"},
		{"LOCK", "x", "{}", http.StatusBadRequest, "the ID of the lock"},
		{"LOCK", "x", "", http.StatusBadRequest, "the ID of the lock"},
		{"GET", "x", "", http.StatusMethodNotAllowed, "LOCK"},
	} {
		w := askForState(s, step.method, step.name, step.body)
		if got := w.Body.String(); w.Code != step.status || !strings.Contains(got, step.answer) {
			t.Errorf("%s %s %s: %d %s, want %d %s", step.method, step.name, step.body, w.Code, got, step.status, step.answer)
		}
	}
}

// OpenTofu 1.11.5 gives up immediately on a holder without an ID, whatever -lock-timeout says.
func TestManualHoldHasAnID(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	ts.expect(http.StatusOK, "", "POST", "/v1/locks/prod/hold", `{"who":"anna","hold_key":"k","why":"incident"}`)
	got := askForState(ts.Server, "LOCK", "prod", `{"ID":"1"}`).Body.String()
	for _, want := range []string{`"ID":"lockd-`, `"Who":"anna"`, `"Info":"incident"`} {
		require.Contains(t, got, want)
	}
	assert.Equal(t, http.StatusConflict, askForState(ts.Server, "UNLOCK", "prod?force=true", "").Code)
	assert.Equal(t, http.StatusLocked, askForState(ts.Server, "LOCK", "prod", got).Code)
	assert.Equal(t, http.StatusOK, askForState(ts.Server, "UNLOCK", "prod", got).Code) // tofu force-unlock
	assert.Equal(t, http.StatusOK, askForState(ts.Server, "LOCK", "prod", `{"ID":"1"}`).Code)
}

func askForState(s *Server, method, name, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost/v1/terraform/"+name, strings.NewReader(body))
	r.Header.Set("Content-Type", typeJSON)
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, r)
	return w
}

// An interrupting backend runs a hook before the first key is deleted.
type interrupting struct {
	*mem.Backend
	before func()
}

func (b *interrupting) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if before := b.before; before != nil && c.Op == api.OpWrite && c.Writes[0].Kind == api.WriteDelete {
		b.before = nil
		before()
	}
	return b.Backend.Do(ctx, c)
}

// Force-unlocking a hung run does not release the next run's lock.
func TestForceUnlockOfAnOldLock(t *testing.T) {
	b := &interrupting{Backend: mem.New()}
	defer b.Close()
	s, err := newServer(b, fixture{})
	require.NoError(t, err)
	defer closeServer(t.Context(), s)
	askForState(s, "LOCK", "prod", `{"ID":"1"}`)
	b.before = func() {
		askForState(s, "UNLOCK", "prod", `{"ID":"1"}`)
		askForState(s, "LOCK", "prod", `{"ID":"2"}`)
	}
	if w := askForState(s, "UNLOCK", "prod?force=true", ""); w.Code != http.StatusOK {
		t.Errorf("got %v, %v; want %v", w.Code, w.Body, http.StatusOK)
	}
	if w := askForState(s, "LOCK", "prod", `{"ID":"3"}`); w.Code != http.StatusLocked ||
		!strings.Contains(w.Body.String(), `"2"`) {
		t.Errorf("got %v, %v; want 423 with the ID of the second run", w.Code, w.Body)
	}
}

// Every rejected client learns the lock's ID. Under a policy, the ID does not let another identity
// share or release the lock.
func TestStateOfAnotherIdentity(t *testing.T) {
	b := newBackend(t)
	text := "identities:\n"
	for name, rights := range map[string]string{"anna": "acquire", "ben": "acquire", "root": "acquire, release"} {
		text += fmt.Sprintf("- {name: %s, auth-tokens: [%s], rules: [{prefix: \"\", rights: [%s]}]}\n",
			name, access.HashAuthToken(name), rights)
	}
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Authorizer: accesstest.Open(t, text)})
	require.NoError(t, err)
	s, err := New(&host.Host{Service: svc}, Options{})
	require.NoError(t, err)
	defer closeServer(t.Context(), s)
	for _, step := range []struct {
		who, method string
		status      int
	}{
		{"anna", "LOCK", http.StatusOK}, {"ben", "LOCK", http.StatusLocked}, {"ben", "UNLOCK", http.StatusForbidden},
		{"anna", "LOCK", http.StatusOK},
		{"anna", "UNLOCK", http.StatusOK}, {"ben", "LOCK", http.StatusOK}, {"root", "UNLOCK", http.StatusOK},
		{"root", "LOCK", http.StatusOK},
	} {
		r := httptest.NewRequest(step.method, "http://localhost/v1/terraform/prod",
			strings.NewReader(`{"ID":"1","Who":"a@b"}`))
		r.Header.Set("Content-Type", typeJSON)
		r.SetBasicAuth("any", step.who)
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if w.Code != step.status {
			t.Errorf("%s: %s: %d %s, not %d", step.who, step.method, w.Code, w.Body, step.status)
		}
	}
}

// A client that has lost its right to a name can still release its locks there, but do nothing else
// with them. Only one of the two nodes has the new policy.
func TestReleaseWithoutTheRight(t *testing.T) {
	b := newBackend(t)
	node := func(prefix string) http.Handler {
		text := "identities:\n"
		for _, name := range []string{"anna", "ben"} {
			text += fmt.Sprintf("- {name: %s, auth-tokens: [%s], rules: [{prefix: %s, rights: [acquire]}]}\n",
				name, access.HashAuthToken(name), prefix)
		}
		served := b.Another()
		svc, err := service.New(served, service.Options{
			Node: servingtest.FuncsOf(served), Authorizer: accesstest.Open(t, text),
		})
		require.NoError(t, err)
		s, err := New(&host.Host{Service: svc}, Options{})
		require.NoError(t, err)
		t.Cleanup(func() { _ = closeServer(t.Context(), s) })
		return s.Handler()
	}
	before, after := node("x"), node("other")
	ask := func(node http.Handler, who, method, path, body string, status int) string {
		t.Helper()
		r := httptest.NewRequest(method, "http://localhost/v1/"+path, strings.NewReader(body))
		r.Header.Set("Content-Type", typeJSON)
		r.SetBasicAuth("any", who)
		w := httptest.NewRecorder()
		node.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%s: %s %s %s: %d %s, not %d", who, method, path, body, w.Code, w.Body, status)
		}
		return w.Body.String()
	}
	grant := regexp.MustCompile(`"grant":"\d+"`).FindString(ask(before, "anna", "POST", "locks/x/acquire",
		`{"max_hold_ms":60000}`, http.StatusOK))
	ask(after, "anna", "POST", "locks/x/extend", "{"+grant+`,"max_hold_ms":60000}`, http.StatusForbidden)
	ask(after, "ben", "POST", "locks/x/release", "{"+grant+"}", http.StatusForbidden) // with a stolen handle
	ask(after, "anna", "POST", "locks/x/release", "{"+grant+"}", http.StatusOK)

	const state = `{"ID":"1","Who":"a@b"}`
	ask(before, "anna", "LOCK", "terraform/x", state, http.StatusOK)
	ask(after, "anna", "LOCK", "terraform/x", state, http.StatusForbidden)
	ask(after, "ben", "UNLOCK", "terraform/x", state, http.StatusForbidden)
	ask(after, "anna", "UNLOCK", "terraform/x", `{"ID":"2"}`, http.StatusForbidden) // would reveal the holder
	ask(after, "anna", "UNLOCK", "terraform/x", state, http.StatusOK)
	ask(after, "anna", "UNLOCK", "terraform/x", state, http.StatusForbidden)
}

// Terraform shows no more of a refusal than the lock info in it.
func TestTerraformShowsWhyItIsRefused(t *testing.T) {
	conflict := api.Result{Status: api.StatusKindConflict}
	w := httptest.NewRecorder()
	require.NoError(t, showConflict(w, outcome(nil, conflict, nil)))
	var shown struct{ ID, Info string }
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &shown))
	require.Equal(t, http.StatusConflict, w.Code)
	require.Contains(t, shown.Info, backend.ErrorOf(conflict).Error())
	require.Empty(t, shown.ID, "with an ID, -lock-timeout would retry")
}

func TestTerraformShowsASessionsNote(t *testing.T) {
	b := newBackend(t)
	_, address := serveStreams(t, b)
	c, _ := openStreamAs(t, address, 1, "")
	c.call(1, tryA+`,"who":"anna","why":"fix"`, "ok")
	got := askForState(newTestServer(t, b).Server, "LOCK", "a", `{"ID":"1"}`).Body.String()
	assert.Contains(t, got, ` for anna"`)
	assert.Contains(t, got, `"Info":"fix"`)
	assert.NotContains(t, got, "~")
}

const firstRun, nextRun = `{"ID":"1"}`, `{"ID":"2"}`

const annaWithKey = `{"who":"anna","hold_key":"k"}`

func postAsAnna(s *Server, action string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, "http://localhost/v1/locks/prod/"+action, strings.NewReader(annaWithKey))
	r.Header.Set("Content-Type", typeJSON)
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, r)
	return w
}

// A delaying backend runs a hook between its first acquire and the response.
type delaying struct {
	*mem.Backend
	meanwhile func()
}

func (b *delaying) Do(ctx context.Context, c api.Command) (api.Result, error) {
	r, err := b.Backend.Do(ctx, c)
	if c.Op == api.OpAcquire && b.meanwhile != nil {
		meanwhile := b.meanwhile
		b.meanwhile = nil
		meanwhile()
	}
	return r, err
}

func delayingNode(t *testing.T, b *mem.Backend, meanwhile func()) *Server {
	t.Helper()
	s, err := newServer(&delaying{b.Another(), meanwhile}, fixture{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = closeServer(context.Background(), s) })
	return s
}

// takeUnreported executes a request through a node of its own, which does not respond. After leave,
// the client has gone, and the node has done all that it will.
func takeUnreported(t *testing.T, b *mem.Backend, method, path, body string) (leave func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan struct{})
	s := delayingNode(t, b, func() { <-left })
	r := httptest.NewRequestWithContext(ctx, method, "http://localhost/v1/"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", typeJSON)
	go s.Handler().ServeHTTP(httptest.NewRecorder(), r)
	synctest.Wait()
	return func() {
		cancel()
		close(left)
		synctest.Wait()
	}
}

func TestUnreportedHoldIsWithdrawn(t *testing.T) {
	for _, request := range []struct{ method, path, body string }{
		{"LOCK", "terraform/prod", firstRun},
		{"POST", "locks/prod/hold", annaWithKey},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBackend(t)
			other := delayingNode(t, b, nil)
			leave := takeUnreported(t, b, request.method, request.path, request.body)
			require.Equal(t, http.StatusLocked, askForState(other, "LOCK", "prod", nextRun).Code)
			leave()
			require.Equal(t, http.StatusOK, askForState(other, "LOCK", "prod", nextRun).Code, request.path)
		})
	}
}

// A blinded backend cannot read a lock that is held.
type blinded struct{ *mem.Backend }

func (b blinded) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	view, err := b.Backend.Inspect(ctx, q)
	if len(view.Locks) > 0 && view.Locks[0].Holds > 0 {
		return backend.View{}, backend.ErrUnavailable
	}
	return view, err
}

func TestHoldThatCannotBeReadIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := newServer(blinded{newBackend(t)}, fixture{})
		require.NoError(t, err)
		defer closeServer(t.Context(), s)
		require.Equal(t, http.StatusGatewayTimeout, postAsAnna(s, "hold").Code)
		synctest.Wait()
		require.Equal(t, http.StatusOK, askForState(s, "LOCK", "prod", nextRun).Code)
	})
}

// The retry is refused, and then reads that a delayed attempt has taken the lock with its ID.
func TestWithdrawalSparesAHoldThatARetryHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const earlierRun = `{"ID":"0"}`
		b := newBackend(t)
		other := delayingNode(t, b, nil)
		askForState(other, "LOCK", "prod", earlierRun)
		var leave func()
		retried := delayingNode(t, b, func() {
			askForState(other, "UNLOCK", "prod", earlierRun)
			leave = takeUnreported(t, b, "LOCK", "terraform/prod", firstRun)
		})
		require.Equal(t, http.StatusOK, askForState(retried, "LOCK", "prod", firstRun).Code)
		leave()
		require.Equal(t, http.StatusLocked, askForState(other, "LOCK", "prod", nextRun).Code)
	})
}

// A request's hold is freed before its node reads it, and another request of its holder takes a
// new one.
func TestWithdrawalSparesAHoldThatAnotherRequestHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBackend(t)
		other := delayingNode(t, b, nil)
		var leave func()
		slow := delayingNode(t, b, func() {
			require.Equal(t, http.StatusOK, postAsAnna(other, "free").Code)
			leave = takeUnreported(t, b, "POST", "locks/prod/hold", annaWithKey)
		})
		w := postAsAnna(slow, "hold")
		require.Equal(t, http.StatusOK, w.Code)
		require.Contains(t, w.Body.String(), "anna")
		leave()
		require.Equal(t, http.StatusLocked, askForState(other, "LOCK", "prod", nextRun).Code)
	})
}
