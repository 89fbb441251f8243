package etcd

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/endpointsharding"
	"google.golang.org/grpc/balancer/pickfirst"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
)

// etcd's client sends requests to all connected servers in turn. A follower that is paused or
// partitioned stays connected, so each renewal, which is several requests, would wait for it. This
// balancer sends everything to one server until a request fails there.

// balancerName selects the balancer in a gRPC service config.
const balancerName = "lockd_etcd"

type balancerBuilder struct{}

func (balancerBuilder) Name() string { return balancerName }

// Build connects to every server, as round robin does, so the next one is ready when it is needed.
func (balancerBuilder) Build(c balancer.ClientConn, o balancer.BuildOptions) balancer.Balancer {
	s := &selector{ClientConn: c}
	return endpointsharding.NewBalancer(s, o, balancer.Get(pickfirst.Name).Build, endpointsharding.Options{})
}

// A selector chooses the server for one client's requests.
type selector struct {
	balancer.ClientConn

	mu      sync.Mutex // guards the fields below
	current *stay      // nil before the first request
	failed  []string   // the addresses at which a request has failed, the latest last
}

// A stay is a period in which all requests go to one server.
type stay struct {
	address string
	failed  bool            // guarded by selector.mu
	ctx     context.Context // ends when another server is chosen
	end     func()
}

// UpdateState replaces the picker, unless that has the error to report: no server is connected.
func (s *selector) UpdateState(state balancer.State) {
	p := &picker{selector: s, ready: make(map[string]balancer.Picker)}
	for _, child := range endpointsharding.ChildStatesFromPicker(state.Picker) {
		if child.State.ConnectivityState == connectivity.Ready {
			p.ready[child.Endpoint.Addresses[0].Addr] = child.State.Picker
		}
	}
	if len(p.ready) > 0 {
		state.Picker = p
	}
	s.ClientConn.UpdateState(state)
}

// choose returns the stay for a request. If the current server has failed or is disconnected, it
// moves to a random one that has never failed, or else to the one whose failure is the oldest.
func (s *selector) choose(ready map[string]balancer.Picker) *stay {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.current
	if old != nil && !old.failed && ready[old.address] != nil {
		return old
	}
	all := slices.Collect(maps.Keys(ready))
	rand.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	best := slices.MinFunc(all, func(a, b string) int { return slices.Index(s.failed, a) - slices.Index(s.failed, b) })
	if old != nil {
		if old.address == best { // no other is connected
			old.failed = false
			return old
		}
		old.end()
	}
	s.current = &stay{address: best}
	s.current.ctx, s.current.end = context.WithCancel(context.Background())
	return s.current
}

// note records the outcome of a request. Another server would also refuse it, or be full.
func (s *selector) note(at *stay, err error) {
	if err == nil || codeOf(err) == codes.Canceled || refused(err) || isFull(err) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at.failed = true
	s.failed = append(slices.DeleteFunc(s.failed, func(a string) bool { return a == at.address }), at.address)
}

// A picker serves requests until the set of connected servers changes.
type picker struct {
	selector *selector
	ready    map[string]balancer.Picker // by address
}

// Pick implements balancer.Picker.
func (p *picker) Pick(request balancer.PickInfo) (balancer.PickResult, error) {
	at := p.selector.choose(p.ready)
	result, err := p.ready[at.address].Pick(request)
	if err != nil {
		return result, err
	}
	stop := func() bool { return false }
	if cancel, isStream := request.Ctx.Value(cancelKey{}).(context.CancelFunc); isStream {
		stop = context.AfterFunc(at.ctx, cancel)
	}
	result.Done = func(done balancer.DoneInfo) {
		stop()
		p.selector.note(at, done.Err)
	}
	return result, nil
}

// cancelKey is the context key of the function that ends a stream.
type cancelKey struct{}

// balanceUnary makes a server without a leader fail a request, instead of letting it time out.
func balanceUnary(
	ctx context.Context, method string, request, reply any, c *grpc.ClientConn, invoke grpc.UnaryInvoker,
	o ...grpc.CallOption,
) error {
	return invoke(clientv3.WithRequireLeader(ctx), method, request, reply, c, o...)
}

// balanceStream is like balanceUnary, and ends the stream when the client leaves its server. A
// watch has no timeout, and would not notice that the server is paused.
func balanceStream(
	ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption,
) (grpc.ClientStream, error) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	ctx = context.WithValue(ctx, cancelKey{}, cancel)
	return open(ctx, d, c, method, append(o, grpc.OnFinish(func(error) { cancel() }))...)
}
