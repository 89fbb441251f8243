package conformance

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/blocker"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/query"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/web"
)

// eventsMax is more than a case's session gets. A renewal would redeliver the rest.
const eventsMax = 64

// fullQueue is what an overloaded ownNode names in its refusals.
const fullQueue = "the suite's queue"

// An ownNode is one trial's state machine, behind a clock that the case controls. A client cannot
// tell a fast clock from its own being slow, so no driver has to slew one. And a stopped clock is
// what a cluster has during an outage.
//
// It applies entries only for commands and reads. So a case must poll for a lock to expire.
type ownNode struct {
	backend.Backend // only for Capabilities and Close

	address string
	cluster string // its ID, or "" if it claims to be no cluster

	mute            atomic.Bool // it delivers no events
	overloaded      atomic.Bool // it refuses acquires
	windDownAtGrant atomic.Bool // it winds down between each grant and its response

	obstructed atomic.Pointer[admin.Status] // what it reports while it executes nothing, or nil

	mu    sync.Mutex // guards the fields below
	state *fsm.State
	rate  float64     // of machine time, relative to real time
	base  api.Instant // the machine time at since
	since time.Time

	readers      map[chan api.Outcome]api.SessionID
	unsuccessful bool // after some entry, a run had ended without a success
}

// serveOwnNode makes a new ownNode the trial's cluster.
func (t *trial) serveOwnNode() {
	t.node = t.serve(new(ownNode), service.Options{})
	suite := *t.suite
	suite.Cluster, suite.Operator, suite.Endpoints = t.node, t.node, []string{t.node.address}
	t.suite = &suite
}

// serveCluster starts an ownNode that leads a cluster. fleet is its fleet's name, or noFleet.
func (t *trial) serveCluster(id, fleet string) *ownNode {
	n := &ownNode{cluster: id}
	options := service.Options{Status: func(context.Context) (admin.Status, error) {
		if now := n.obstructed.Load(); now != nil {
			return *now, nil
		}
		return admin.Status{ClusterID: id, Node: id, Leader: id}, nil
	}}
	if fleet != noFleet {
		options.Fleet = service.FleetLabel(fleet)
	}
	return t.serve(n, options)
}

// serve starts a new ownNode, which runs until the trial has ended.
func (t *trial) serve(n *ownNode, options service.Options) *ownNode {
	n.Backend, n.state, n.readers = mem.New(), fsm.New(), map[chan api.Outcome]api.SessionID{}
	n.rate, n.base, n.since = 1, api.Instant(time.Hour), time.Now()
	options.Node = servingtest.FuncsOf(n)
	svc, err := service.New(n, options)
	t.must(err)
	pages, err := web.New(&host.Host{Service: svc}, web.Options{})
	t.must(err)
	calls := rpc.New(&host.Host{Service: svc}, rpc.Options{})
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	t.must(err)
	grpcListener, httpListener := port.Listener(transport.GRPC), port.Listener(transport.HTTP)
	var serving sync.WaitGroup
	serving.Go(func() { _ = calls.Serve(grpcListener) }) // both end with an error when they are stopped
	serving.Go(func() { _ = pages.Serve(httpListener) })

	n.address = port.Addr().String()
	t.stops = append(t.stops, func() {
		calls.Close()
		_ = svc.Close(context.Background())
		_ = pages.Shutdown(context.Background())
		_ = port.Close()
		serving.Wait()
		_ = n.Close()
	})
	return n
}

// sizes counts the sessions, the held locks and the waiters.
func (n *ownNode) sizes() (sessions, held, waits int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state.Sizes()
}

// setRate sets how fast machine time runs from now on, relative to real time.
func (t *trial) setRate(rate float64) {
	t.note("suite", "machine time runs at %.3f of real time", rate)
	n := t.node
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	n.base = n.timeAt(now)
	n.since, n.rate = now, rate
}

func (n *ownNode) timeAt(now time.Time) api.Instant {
	return n.base.Add(api.Duration(float64(now.Sub(n.since)) * n.rate))
}

func (n *ownNode) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpAcquire && n.overloaded.Load() {
		return api.Result{}, &backend.OverloadError{What: fullQueue}
	}
	if !n.awaitUnobstructed(ctx) {
		return api.Result{}, backend.ErrUnknown
	}
	response, err := n.apply(c)
	switch {
	case err != nil:
	case response.Status == 0: // a wind-down withholds it
		<-ctx.Done()
		err = backend.ErrUnknown
	case c.Op == api.OpAcquire && n.windDownAtGrant.Load():
		_, err = n.apply(api.Command{Op: api.OpWindDown, Nonce: backend.NewNonce()})
		wait.For(ctx, nil, overtakeTime)
	}
	return response, err
}

// ForceRelease implements Operator, in a session of its own.
func (n *ownNode) ForceRelease(_ context.Context, name string, of api.SessionID, t api.Token) (admin.Forced, error) {
	opened, err := n.apply(api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.TTLMax})
	if err != nil {
		return admin.Forced{}, err
	}
	r, err := n.apply(api.Command{
		Op: api.OpForce, Session: opened.Session, Seq: 1, Mark: 1, Specs: []api.LockSpec{{Name: name}}, For: of, Token: t,
	})
	return admin.Forced{}, cmp.Or(err, backend.ErrorOf(r))
}

func (n *ownNode) apply(c api.Command) (response api.Result, _ error) {
	const term = 1
	backend.Admit(&c, schedule.Evaluate, backend.HostClock)
	n.mu.Lock()
	defer n.mu.Unlock()
	entry := &fsm.Entry{Term: term, Now: n.timeAt(time.Now()), Commands: []api.Command{c}}
	n.state.RecordRefusals()
	outcomes := n.state.Apply(n.state.Applied()+1, term, entry)
	blocker.Add(n.state, outcomes)
	for _, o := range outcomes {
		if o.Kind == api.OutcomeResponse {
			response = o.Result
		} else if !n.mute.Load() {
			n.deliver(o)
		}
	}
	return response, n.checkRuns()
}

func (n *ownNode) deliver(event api.Outcome) {
	for events, session := range n.readers {
		if session == event.Key.Session && len(events) < cap(events) {
			events <- event
		}
	}
}

// checkRuns sees every state that another client's tick could, however briefly it lasts.
func (n *ownNode) checkRuns() error {
	view, err := query.Run(backend.Query{Jobs: true}, n.state.Peek(), backend.HostClock)
	for _, j := range view.Jobs {
		for _, run := range j.Runs {
			if run.Result != api.RunRunning && run.Result != api.RunOK {
				n.unsuccessful = true
			}
		}
	}
	return err
}

func (n *ownNode) sawUnsuccessfulRun() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.unsuccessful
}

func (n *ownNode) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	events := make(chan api.Outcome, eventsMax)
	n.mu.Lock()
	n.readers[events] = a.Session
	n.mu.Unlock()
	context.AfterFunc(ctx, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.readers, events)
		close(events)
	})
	response, err := n.Do(ctx, api.Command{
		Op: api.OpAttach, Nonce: backend.NewNonce(), Session: a.Session, Seq: a.Renewal, Seen: a.Seen, Secret: a.Secret,
	})
	return events, cmp.Or(err, backend.ErrorOf(response))
}

func (n *ownNode) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if _, err := n.Do(ctx, api.Command{Op: api.OpRead}); err != nil {
		return backend.View{}, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return query.Run(q, n.state.Peek(), backend.HostClock)
}
