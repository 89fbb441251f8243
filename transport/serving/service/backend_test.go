package service

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A plainBackend has none of the optional methods.
type plainBackend struct{ backend.Backend }

// A nodeBackend has the optional methods of a cluster node.
type nodeBackend struct{ plainBackend }

func (nodeBackend) Status(context.Context) (admin.Status, error) {
	return admin.Status{Node: "n1"}, nil
}
func (nodeBackend) LeaderChanges() <-chan struct{} { return make(chan struct{}) }
func (nodeBackend) Health() error                  { return backend.ErrUnavailable }
func (nodeBackend) Expiry() api.Instant            { return 7 }

// serve returns a service that is closed with its backend when the test ends.
func serve(t *testing.T, b backend.Backend, o Options) *Service {
	t.Helper()
	o.Node = servingtest.FuncsOf(b)
	s, err := New(b, o)
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, errors.Join(s.Close(context.Background()), b.Close()))
	})
	return s
}

// A service uses the backend's optional methods, unless an option overrides them.
func TestOptionalMethods(t *testing.T) {
	o := Options{Panics: contain.New(nil), Usage: usage.New(), Status: func(context.Context) (admin.Status, error) {
		return admin.Status{Node: "option"}, nil
	}}
	overridden := serve(t, nodeBackend{plainBackend{mem.New()}}, o)
	if overridden.Panics != o.Panics || overridden.Usage != o.Usage {
		t.Error("the service does not share the port's counters")
	}
	type observed struct {
		node             string
		statusErr, ready error
		leaderChanges    bool
		expiry           api.Instant
	}
	for s, want := range map[*Service]observed{
		serve(t, plainBackend{mem.New()}, Options{}):              {"", backend.ErrUnsupported, nil, false, 0},
		serve(t, nodeBackend{plainBackend{mem.New()}}, Options{}): {"n1", nil, backend.ErrUnavailable, true, 7},
		overridden: {"option", nil, backend.ErrUnavailable, false, 7},
	} {
		status, err := s.Status(t.Context())
		arrived, _ := s.Arrived(t.Context())
		got := observed{status.Node, errors.Unwrap(err), s.Health(), s.LeaderChanges() != nil, s.Expiry(arrived)}
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// Operators can tell which node a session for sessionless clients belongs to.
func TestAgentLabel(t *testing.T) {
	b := &labelRecorder{nodeBackend: nodeBackend{plainBackend{mem.New()}}}
	s := serve(t, b, Options{})
	_, _ = s.Agent.Write(t.Context(), "i", []api.Write{{Name: "x", Kind: api.WriteDelete}}, 0)
	if b.label != "node n1" {
		t.Errorf("the label is %q", b.label)
	}
}

type labelRecorder struct {
	nodeBackend
	label string
}

func (b *labelRecorder) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpOpen {
		b.label = c.Label
	}
	return b.nodeBackend.Do(ctx, c)
}

// Without Submit and Subscribe, a connection still gets responses and events. The end of a session
// frees its slot.
func TestBlockingBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serve(t, plainBackend{mem.New()}, Options{}), &recorder{}
		conn := s.NewConn(anyone(s), l, 1)
		defer conn.Close()
		submit := func(c *api.Command) { conn.Submit(c); synctest.Wait() }
		submit(attachCommand(99, 1))
		submit(openCommand(1))
		submit(attachCommand(l.lastResult.Session, 1))
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		submit(openCommand(2))
		if len(l.errs) != 1 || len(l.log) != 5 || l.log[3] != "event 0" {
			t.Errorf("received %q, with errors %v", l.log, l.errs)
		}
	})
}

// A meteredConn is a connection whose usage is counted.
type meteredConn struct{ usage *usage.Conn }

func (c meteredConn) Usage() *usage.Conn { return c.usage }

// A request needs an admitted connection that reads its replies, and counts until it ends.
func TestBegin(t *testing.T) {
	s, _ := newService(t)
	s.Usage.WithLimit(usage.Connections, 2).WithLimit(usage.UnreadBytes, 2) // one for each client
	first, second := s.Usage.Open("", nil), s.Usage.Open("", nil)
	for i, c := range []struct {
		conn   any
		unread int // added to first
		want   error
	}{
		{nil, 0, nil},
		{meteredConn{first}, unreadSpared, nil},
		{meteredConn{second}, 0, backend.ErrOverloaded},
		{meteredConn{first}, 1, backend.ErrOverloaded},
	} {
		first.Add(usage.UnreadBytes, c.unread)
		end, err := s.Begin(s.Authorizer.Caller("test", nil, c.conn), usage.Urgent)
		if !errors.Is(err, c.want) || (s.Usage.Total(usage.Requests) == 1) != (err == nil) {
			t.Errorf("request %d: %v, with %d counted", i, err, s.Usage.Total(usage.Requests))
		}
		if err == nil {
			end()
		}
	}
}
