package top

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// serve starts a server for the duration of the test.
func serve(t *testing.T, answer http.HandlerFunc) (endpoint string, server *httptest.Server) {
	server = httptest.NewServer(answer)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), server
}

// fakeNode sends one page with its ID and the requested lock, and then keeps the stream open.
func fakeNode(id string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		const page = `{"heartbeat_ms":1000,"cluster":{"node":%q},"locks":[{"name":%q}]}`
		fmt.Fprintf(w, ": hello\n\ndata: "+page+"\n\n", id, r.FormValue("lock"))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}
}

func respondWith(status int, form, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", form)
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func open(t *testing.T, endpoints ...string) *stream {
	nodes, err := operator.Open(endpoints, remote.Options{})
	require.NoError(t, err)
	t.Cleanup(nodes.Close)
	return &stream{nodes: nodes}
}

// The stream fails over to the next node. When none is left, it reports each endpoint's error.
func TestNodesDie(t *testing.T) {
	first, one := serve(t, fakeNode("n1"))
	foreign, _ := serve(t, respondWith(http.StatusOK, "text/html", "<h1>It works!</h1>"))
	second, two := serve(t, fakeNode("n2"))
	s := open(t, first, foreign, second)
	s.follow(t.Context(), "")
	if n := <-s.updates; n.err != nil || n.page.Cluster.Node != "n1" || s.endpoint.Load() != 0 {
		t.Fatalf("got %+v; want a page from n1", n)
	}
	one.CloseClientConnections()
	one.Listener.Close()
	n := <-s.updates
	if n.err != nil || n.page.Cluster.Node != "n2" || s.endpoint.Load() != 2 {
		t.Fatalf("got %+v; want a page from n2, at the third endpoint", n)
	}
	s.follow(t.Context(), "a b")
	n = <-s.updates
	if n.err != nil || n.page.Locks[0].Name != "a b" || n.page.Cluster.Node != "n2" {
		t.Errorf("another lock was asked for: %+v", n)
	}
	two.CloseClientConnections()
	two.Listener.Close()
	n = <-s.updates
	if n.err == nil || !errors.Is(n.err, lockapi.ErrUnavailable) {
		t.Fatalf("got %+v; want ErrUnavailable", n)
	}
	for _, want := range []string{first + ": connection refused", foreign + ": " + operator.ErrNotLockd.Error(),
		second + ": "} {
		if !strings.Contains(reasons(n.err), want) {
			t.Errorf("no %q in %q", want, reasons(n.err))
		}
	}
}

// A response that is not a page is reported as not from a node, unless it is a lockd error.
func TestUnexpectedResponses(t *testing.T) {
	for name, c := range map[string]struct {
		answer http.HandlerFunc
		want   string
	}{
		"another page": {respondWith(200, "text/html", "<html>"), operator.ErrNotLockd.Error()},
		"other JSON":   {respondWith(200, "application/json", `{"cluster":"mine"}`), operator.ErrNotLockd.Error()},
		"a page of 0.1.0": {respondWith(200, "application/json", `{"cluster":{"node":"n1","leader":"n1"}}`),
			operator.ErrNotLockd.Error()},
		"empty JSON": {respondWith(200, "application/json", `{}`), operator.ErrNotLockd.Error()},
		"an older node": {respondWith(404, "application/json", `{"error":"no such path","code":"no_such_path"}`),
			operator.ErrNotLockd.Error()},
		"a redirection": {respondWith(302, "text/html", ""), operator.ErrNotLockd.Error()},
		"a node that refuses": {respondWith(403, "application/json", `{"error":"say who you are","code":"forbidden"}`),
			"say who you are"},
		"a busy node": {respondWith(503, "application/json", `{"error":"too many","code":"overloaded"}`), "too many"},
	} {
		endpoint, _ := serve(t, c.answer)
		_, _, err := fetch(t.Context(), open(t, endpoint).nodes)
		if err == nil || !strings.Contains(reasons(err), c.want) ||
			errors.Is(err, lockapi.ErrForbidden) != (name == "a node that refuses") {
			t.Errorf("%s: got %v; want an error with %q", name, err, c.want)
		}
	}
}

// An endless line or an invalid page ends the stream from that node.
func TestEndlessResponse(t *testing.T) {
	endless, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for some := strings.Repeat("x", 1<<20); r.Context().Err() == nil; {
			if _, err := fmt.Fprint(w, some); err != nil {
				return
			}
		}
	})
	wrong, _ := serve(t, respondWith(200, "text/event-stream", "data: {}\n\n"))
	s := open(t, endless, wrong)
	s.follow(t.Context(), "")
	got := (<-s.updates).err
	if got == nil || !strings.Contains(reasons(got), "too long") ||
		!strings.Contains(reasons(got), operator.ErrNotLockd.Error()) {
		t.Errorf("got %v; want a line that is too long, and a server that is not lockd", got)
	}
}
