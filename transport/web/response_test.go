package web

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/accesstest"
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
