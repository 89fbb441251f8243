//go:build linux

package scheduledjobs

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/query"
	_ "github.com/lockd-io/lockd/lockapi/remote" // for lockd://
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/web"
)

// ttl outlasts any stall of the machine.
const ttl = 10 * time.Minute

// A node is a lock service, and the test's own connection to it.
type node struct {
	address string
	backend backend.Backend
	rival   *lockapi.Client
	process *launcher.Node // nil for wrongClocks
}

func connectTo(t *testing.T, address string) *node {
	b, err := backend.Open(t.Context(), "lockd://"+address)
	require.NoError(t, err)
	rival, err := lockapi.New(b, lockapi.Options{TTL: ttl})
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = rival.Close(t.Context())
		_ = b.Close()
	})
	return &node{address: address, backend: b, rival: rival}
}

// startNode advertises an unused address, or a Go client would find a way around the proxies.
func startNode(t *testing.T) *node {
	process := servers.StartLockd(t, 1, "--advertise", porttest.Addresses(t, 1)[0]).Nodes[0]
	n := connectTo(t, process.Address)
	n.process = process
	return n
}

// startWrongClocks serves a wrongClocks.
func startWrongClocks(t *testing.T) *node {
	b := &wrongClocks{Backend: mem.New(), state: fsm.New(), began: time.Now()}
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
	require.NoError(t, err)
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	calls := rpc.New(&host.Host{Service: svc}, rpc.Options{})
	pages, err := web.New(&host.Host{Service: svc}, web.Options{})
	require.NoError(t, err)
	grpcListener, httpListener := port.Listener(transport.GRPC), port.Listener(transport.HTTP)
	var serving sync.WaitGroup
	serving.Go(func() { _ = calls.Serve(grpcListener) })
	serving.Go(func() { _ = pages.Serve(httpListener) })
	t.Cleanup(func() {
		calls.Close()
		_ = svc.Close(context.Background())
		_ = pages.Shutdown(context.Background())
		_ = port.Close()
		serving.Wait()
		_ = b.Close()
	})
	return connectTo(t, port.Addr().String())
}

// wrongClocks is the state machine behind clocks that a test cannot set otherwise. For the rival's
// ticks, both clocks are a day ahead. For jobs named "skewed", only the client's is. It delivers no
// events, which rejected ticks do not need.
type wrongClocks struct {
	backend.Backend // only for Capabilities and Close
	began           time.Time

	mu    sync.Mutex // guards state
	state *fsm.State
}

func (b *wrongClocks) Do(_ context.Context, c api.Command) (response api.Result, _ error) {
	const day = api.WallTime(24 * time.Hour)
	backend.Admit(&c, func(tick api.Tick) api.Tick {
		if c.Job.Host == rivalHost || strings.Contains(c.Job.Name, "skewed") {
			tick.At += day
		}
		return schedule.Evaluate(tick)
	}, backend.HostClock)
	if c.Job != nil && c.Job.Tick != nil && c.Job.Host == rivalHost {
		c.Clock += day
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	entry := &fsm.Entry{Now: api.Instant(time.Since(b.began)), Commands: []api.Command{c}}
	for _, o := range b.state.Apply(b.state.Applied()+1, 1, entry) {
		if o.Kind == api.OutcomeResponse {
			response = o.Result
		}
	}
	return response, nil
}

func (b *wrongClocks) Attach(ctx context.Context, _ backend.Attachment) (<-chan api.Outcome, error) {
	events := make(chan api.Outcome)
	context.AfterFunc(ctx, func() { close(events) })
	return events, nil
}

func (b *wrongClocks) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return query.Run(q, b.state.Peek(), backend.HostClock)
}
