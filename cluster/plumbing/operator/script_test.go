package operator

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A script is a cluster in memory. Each node reports a status, and handles any other request with
// the next step.
type script struct {
	t     *testing.T
	steps chan http.HandlerFunc

	mu     sync.Mutex
	nodes  map[string]admin.Status // by address; other addresses refuse connections
	silent map[string]bool         // addresses that accept connections, and never respond
	served []string                // the address and the cluster header of each step
}

// scripted runs a test in virtual time, with a client whose only endpoint is a leader.
func scripted(t *testing.T, test func(*testing.T, *script, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		s := &script{t: t, steps: make(chan http.HandlerFunc, 8), silent: map[string]bool{}}
		// A server lingers after a request whose body it has not read, even once it is closed.
		t.Cleanup(func() { time.Sleep(time.Second) })
		s.set(map[string]admin.Status{"a:1": member("c1", "a", "a")})
		test(t, s, s.open(remote.Options{}, "a:1"))
		require.Empty(t, s.steps, "an expected request was not made")
	})
}

// member returns the status of a node in a cluster of a, b and c.
func member(cluster, id, leader string) admin.Status {
	return admin.Status{ClusterID: cluster, Node: id, Leader: leader, Nodes: []admin.NodeStatus{
		{ID: "a", Address: "a:1"}, {ID: "b", Address: "b:1"}, {ID: "c", Address: "c:1"},
	}}
}

func (s *script) set(nodes map[string]admin.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = nodes
}

func (s *script) open(o remote.Options, endpoints ...string) *Client {
	o.Dial = s.dial
	c, err := Open(endpoints, o)
	require.NoError(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *script) dial(ctx context.Context, address string) (net.Conn, error) {
	s.mu.Lock()
	status, runs := s.nodes[address]
	silent := s.silent[address]
	s.mu.Unlock()
	if !runs && !silent {
		return nil, syscall.ECONNREFUSED
	}
	l := bufconn.Listen(1 << 16)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case silent:
			<-r.Context().Done()
		case r.URL.Path == "/v1/status":
			text, _ := json.Marshal(status)
			reply(200, string(text))(w, r)
		default:
			s.step(address, w, r)
		}
	})}
	go func() { _ = server.Serve(l) }()
	s.t.Cleanup(func() { _ = server.Close() })
	return l.DialContext(ctx)
}

func (s *script) step(address string, w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.served = append(s.served, address+" "+r.Header.Get("Lockd-Cluster"))
	s.mu.Unlock()
	select {
	case next := <-s.steps:
		next(w, r)
	default:
		s.t.Errorf("unexpected request for %s", r.URL)
		reply(400, `{"code":"invalid"}`)(w, r)
	}
}

// expect adds a step that checks the path and the body of the request, and responds.
func (s *script) expect(request string, status int, response string) {
	s.steps <- func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		assert.Equal(s.t, request, r.RequestURI+" "+string(body))
		reply(status, response)(w, r)
	}
}

func reply(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", typeJSON)
		if strings.HasPrefix(body, "data: ") {
			w.Header().Set("Content-Type", typeEvents)
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// disconnect is a step that closes the connection without a response.
func disconnect(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// wantOutcome checks an error's kind, and that an outcome is never both definite and unknown.
func wantOutcome(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) || errors.Is(err, backend.ErrUnknown) != errors.Is(want, backend.ErrUnknown) {
		t.Errorf("got %v, want %v", err, want)
	}
}
