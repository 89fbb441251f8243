package conformance

import (
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/query"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/web"
)

// A fastNode is the state machine behind a clock that can run fast. A client cannot tell that from
// its own clock being slow, so no driver has to slew a clock.
//
// It applies entries only for commands, and delivers no events. So a rival must poll, and only the
// client's own lease can end a grant.
type fastNode struct {
	backend.Backend // only for Capabilities and Close

	mu    sync.Mutex // guards the fields below
	state *fsm.State
	rate  float64     // of machine time, relative to real time
	base  api.Instant // the machine time at since
	since time.Time
}

// serveFastNode makes a new fastNode the trial's cluster, and returns a function that stops it.
func (t *trial) serveFastNode() (stop func()) {
	t.node = &fastNode{Backend: mem.New(), state: fsm.New(), rate: 1, base: api.Instant(time.Hour), since: time.Now()}
	svc, err := service.New(t.node, service.Options{})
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

	suite := *t.suite
	suite.Cluster, suite.Endpoints = t.node, []string{port.Addr().String()}
	t.suite = &suite
	return func() {
		calls.Close()
		_ = svc.Close(context.Background())
		_ = pages.Shutdown(context.Background())
		_ = port.Close()
		serving.Wait()
		_ = t.node.Close()
	}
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

func (n *fastNode) timeAt(now time.Time) api.Instant {
	return n.base.Add(api.Duration(float64(now.Sub(n.since)) * n.rate))
}

func (n *fastNode) Do(_ context.Context, c api.Command) (response api.Result, _ error) {
	const term = 1
	backend.Admit(&c, backend.NoJobs)
	n.mu.Lock()
	defer n.mu.Unlock()
	entry := &fsm.Entry{Term: term, Now: n.timeAt(time.Now()), Commands: []api.Command{c}}
	for _, o := range n.state.Apply(n.state.Applied()+1, term, entry) {
		if o.Kind == api.OutcomeResponse {
			response = o.Result
		}
	}
	return response, nil
}

func (n *fastNode) Attach(ctx context.Context, _ backend.Attachment) (<-chan api.Outcome, error) {
	events := make(chan api.Outcome)
	context.AfterFunc(ctx, func() { close(events) })
	return events, nil
}

func (n *fastNode) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return query.Run(q, n.state.Peek())
}
