package scenarios

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// A faultyBackend is a client's connection to a node, on which a test can intercept commands. While
// it does, attaches fail and events are dropped.
type faultyBackend struct {
	backend.Backend // the current node

	mu        sync.Mutex
	intercept func(c api.Command) (api.Result, error, bool) // false passes the command to the node
}

func (w *faultyBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	w.mu.Lock()
	intercept, node := w.intercept, w.Backend
	w.mu.Unlock()
	if intercept != nil {
		if r, err, done := intercept(c); done {
			return r, err
		}
	}
	return node.Do(ctx, c)
}

func (w *faultyBackend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	w.mu.Lock()
	intercept, node := w.intercept, w.Backend
	w.mu.Unlock()
	if intercept != nil {
		return nil, lockapi.ErrUnavailable
	}
	events, err := node.Attach(ctx, a)
	if err != nil {
		return nil, err
	}
	out := make(chan api.Outcome, 16) // more than any scenario has
	go func() {
		defer close(out)
		for o := range events {
			w.mu.Lock()
			if w.intercept == nil {
				out <- o
			}
			w.mu.Unlock()
		}
	}()
	return out, nil
}

// route sets the client's node and its command interceptor.
func (w *faultyBackend) route(node backend.Backend, intercept func(api.Command) (api.Result, error, bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Backend, w.intercept = node, intercept
}

// newLockClient returns a lockapi client on a faultyBackend.
func (s *scenario) newLockClient(at *node, ttl time.Duration) (*lockapi.Client, *faultyBackend) {
	s.t.Helper()
	w := &faultyBackend{Backend: at.Serving()}
	c, err := lockapi.New(w, lockapi.Options{TTL: ttl, Label: "application"})
	require.NoError(s.t, err)
	return c, w
}

// observe polls a grant until it is no longer valid, or for at most long.
func (s *scenario) observe(client int, g *lockapi.Grant, long time.Duration) history.Hold {
	b := history.Hold{Client: client, Token: uint64(g.Token), From: s.record.Now()}
	for {
		now := s.record.Now() // read the clock first: a valid grant was then valid at now
		if !g.Valid() || now > b.From+int64(long) {
			return b
		}
		b.To = now
		time.Sleep(time.Millisecond)
	}
}

// checkExclusion reports leases that contradict each other.
func (s *scenario) checkExclusion(leases ...history.Hold) {
	s.t.Helper()
	for _, f := range jepsen.CheckHolds(leases).Findings {
		s.t.Error(f)
	}
	for _, b := range leases {
		if b.To <= b.From {
			s.t.Errorf("client %d never had a valid lease", b.Client)
		}
	}
}

// errNoResponse is the error for a command with an unknown outcome.
var errNoResponse = errors.Join(errors.New("response lost"), lockapi.ErrUnknown)

// A renewal is applied immediately, but its response is delayed. The client keeps retrying and
// finally gets the original response. It must count its lease from the first attempt, and give up
// before the next client gets the lock.
func TestDelayedRenewalResponse(t *testing.T) {
	kit.Large(t)
	s := newScenario(t)
	for !s.delayedRenewalResponse() { // on a busy host, the client can give up before it has retried enough
	}
}

// delayedRenewalResponse reports whether the client got the response before it gave up.
func (s *scenario) delayedRenewalResponse() bool {
	t := s.t
	const ttl = 6 * time.Second
	a, backend := s.newLockClient(s.nodes[0], ttl)
	b, _ := s.newLockClient(s.nodes[1], ttl)
	defer b.Close(s.ctx)
	defer backend.route(s.nodes[0].Serving(), nil)
	defer a.Close(s.ctx)
	g, err := a.Mutex("x").Acquire(s.ctx)
	require.NoError(t, err)
	var mu sync.Mutex
	var first struct {
		api.Command
		answer api.Result
		at     time.Time
	}
	given := 0
	backend.route(s.nodes[0].Serving(), func(c api.Command) (api.Result, error, bool) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case c.Op == api.OpRenew && first.Seq == 0:
			first.Command, first.at = c, time.Now()
			first.answer = s.send(s.nodes[0], c)
		case c.Op == api.OpRenew && c.Seq == first.Seq && time.Since(first.at) > ttl/3:
			given++
			return first.answer, nil, true
		}
		return api.Result{}, errNoResponse, true
	})
	theirs := make(chan history.Hold, 1)
	go func() {
		g, err := b.Mutex("x").Acquire(s.ctx)
		if err != nil {
			t.Error(err)
			theirs <- history.Hold{Client: 2}
			return
		}
		theirs <- s.observe(2, g, ttl/10)
	}()
	s.checkExclusion(s.observe(1, g, waitTimeout), <-theirs)
	mu.Lock()
	defer mu.Unlock()
	if cause := g.Err(); !errors.Is(cause, lockapi.ErrLost) {
		t.Errorf("the grant ended with %v", cause)
	}
	backend.route(s.nodes[0].Serving(), nil)
	return given > 0
}

// The cluster has no leader for longer than a client's local lease. The session survives, because
// machine time stops. The program releases its lost grant during the outage. The client must send
// that release afterwards, so that the next waiter does not have to wait for the session to end.
func TestOutageLongerThanLocalLease(t *testing.T) {
	kit.Large(t)
	s := newScenario(t)
	const ttl = 5 * time.Second
	a, backend := s.newLockClient(s.nodes[0], ttl)
	b := s.newClient(s.nodes[1], waitTimeout)
	g, err := a.Mutex("x").Acquire(s.ctx)
	require.NoError(t, err)
	observed := make(chan history.Hold, 1)
	go func() { observed <- s.observe(1, g, waitTimeout) }() // start now, because stopping the nodes can be slow
	w := b.wait(s.nodes[2], "x")
	backend.route(nil, func(api.Command) (api.Result, error, bool) { return api.Result{}, errNoResponse, true })
	for _, n := range s.nodes {
		s.close(n)
	}
	mine := <-observed
	if kit.GrantContext(g).Err() == nil {
		t.Error("the context is not canceled")
	}
	require.ErrorIs(t, g.Release(s.ctx), lockapi.ErrLost)
	time.Sleep(ttl) // make the outage outlast the TTL
	session := a.Session()
	s.open(s.nodes[1])
	backend.route(s.nodes[1].Serving(), nil) // before there is a quorum and machine time resumes
	s.open(s.nodes[0])
	s.open(s.nodes[2])
	s.ready()
	at := s.record.Now()
	granted := w.awaitGrant(s.nodes[0])
	if granted.Status != api.StatusOK || uint64(granted.Token) <= uint64(g.Token) {
		t.Errorf("%+v, after token %d", granted, g.Token)
	}
	if g.Valid() {
		t.Error("the grant came back")
	}
	s.checkExclusion(mine, history.Hold{Client: 2, Token: uint64(granted.Token), From: at, To: s.record.Now()})
	if other, err := a.Mutex("y").Acquire(s.ctx); err != nil {
		t.Error(err)
	} else if a.Session() != session {
		t.Errorf("the session was lost: %d after %d", a.Session(), session)
	} else if err := other.Release(s.ctx); err != nil {
		t.Error(err)
	}
	assert.NoError(t, a.Close(s.ctx))
	s.judge()
}
