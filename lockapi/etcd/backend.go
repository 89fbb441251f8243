package etcd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/bootclock"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/internal/delivery"
	"github.com/lockd-io/lockd/lockapi/internal/machine"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
)

// Backend is one process's connection to the locks in etcd. It implements backend.Backend.
type Backend struct {
	client  *clientv3.Client
	leases  pb.LeaseClient
	prefix  string
	process string               // random ID, stored in its queue keys
	now     func() time.Duration // includes system suspend
	ctx     context.Context      // canceled by Close
	cancel  func()
	trouble trouble.Log
	writing chan struct{} // one element for each write in flight
	batch   batchLimit
	warning sync.Once // about another program's key

	account     *account           // nil without a user
	credentials *certs.Credentials // nil without TLS

	watcher    atomic.Pointer[clientv3.Watcher] // for new watches
	newWatcher func() clientv3.Watcher

	mu       machine.Mutex // guards the fields below; never held during a request to etcd
	machine  *machine.Machine
	readers  delivery.Table
	calls    map[api.Key]*call
	opened   map[api.Nonce]api.SessionID
	sessions map[api.SessionID]*session
	revoking map[api.SessionID]*session // ended here, but not yet in etcd
	last     uint64                     // see unique
	names    map[string]*name
	keys     map[string]*queueKey // by key
	acquires map[acquireID]*acquire
	waits    map[api.WaiterID]*acquire
	grants   map[api.GrantID]*acquire
	holds    map[holdID]*heldKeys
	leaving  []*queueKey // to be deleted by flush
	deleting predecessors
	ending   []*session // to be ended by flush

	withdrawn   machine.Withdrawals
	provisional provisionalTokens
}

var _ backend.Backend = (*Backend)(nil)

func newBackend(client *clientv3.Client, prefix string) *Backend {
	ctx, cancel := context.WithCancel(context.Background())
	b := &Backend{
		client: client, leases: clientv3.RetryLeaseClient(client), prefix: prefix, process: rand.Text(),
		now: bootclock.System(),
		ctx: ctx, cancel: cancel, writing: make(chan struct{}, writesMax),
		calls: make(map[api.Key]*call), opened: make(map[api.Nonce]api.SessionID),
		sessions: make(map[api.SessionID]*session), names: make(map[string]*name),
		keys: make(map[string]*queueKey), revoking: make(map[api.SessionID]*session),
		acquires: make(map[acquireID]*acquire), waits: make(map[api.WaiterID]*acquire),
		grants: make(map[api.GrantID]*acquire), holds: make(map[holdID]*heldKeys),
		deleting: make(predecessors),
	}
	b.provisional.revisions = make(map[api.Token]api.Token)
	b.machine = machine.New(&b.mu, b.now, b.expire)
	b.machine.OpenOwn()
	b.machine.State.Watch(true)
	b.machine.State.UseTokens(nil, b.machine.Own())
	b.watcher.Store(&client.Watcher)
	b.newWatcher = func() clientv3.Watcher { return clientv3.NewWatcher(client) }
	b.machine.Go(func() { b.trouble.LogOutages(ctx, "etcd") })
	return b
}

// A call is a command in flight. It continues if its caller gives up, and a retry joins it.
type call struct {
	done   chan struct{} // closed when result or err is set
	result api.Result
	err    error
}

// Do implements backend.Backend.
func (b *Backend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if err := ctx.Err(); err != nil {
		return api.Result{}, fmt.Errorf("etcd: %w: %w", backend.ErrUnavailable, err)
	}
	backend.Admit(&c, backend.NoJobs, backend.HostClock)
	if c.Session == b.machine.Own() {
		return api.Result{Status: api.StatusSessionGone}, nil
	}
	if c.Behalf != api.BehalfSelf || c.MinHold != 0 || c.Op == api.OpStore {
		return api.Result{Status: api.StatusLevel}, nil
	}
	for {
		if err := b.lockFresh(ctx, c.Session); err != nil {
			return api.Result{}, b.failure(err)
		}
		under := b.calls[c.Key()]
		first := under == nil
		if first {
			work := b.plan(&c)
			under = &call{done: make(chan struct{})}
			b.calls[c.Key()] = under
			b.machine.Go(func() { b.run(under, &c, work) })
		}
		b.mu.Unlock()
		select {
		case <-under.done:
		case <-ctx.Done():
			return api.Result{}, b.unknown(ctx.Err())
		}
		if first || under.err != nil {
			return under.result, under.err
		}
	}
}

// run executes a command.
func (b *Backend) run(under *call, c *api.Command, work func() (api.Result, error)) {
	response, err := work()
	if err != nil {
		under.err = b.failure(err)
	} else if err := b.awaitRevisions(b.ctx, func() bool { return b.provisional.complete(&response) }); err != nil {
		under.err = b.unknown(err)
	} else if err := b.confirmEnd(c, &response); err != nil {
		under.err = b.unknown(err)
	} else {
		under.result = response
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.calls, c.Key())
	close(under.done)
}

// plan returns the function that executes a command, including any requests to etcd. b.mu is held.
func (b *Backend) plan(c *api.Command) func() (api.Result, error) {
	valid := b.machine.State.Validate(c).Status == 0
	if _, opened := b.opened[c.Nonce]; valid && c.Op == api.OpOpen && !opened {
		return func() (api.Result, error) { return b.open(c) }
	}
	return func() (api.Result, error) { return b.decide(c, valid) }
}

// decide applies a command, after creating the queue keys that it needs.
func (b *Backend) decide(c *api.Command, valid bool) (api.Result, error) {
	if err := b.lockFresh(b.ctx, c.Session); err != nil {
		return api.Result{}, err
	}
	var a *acquire
	switch s := b.sessions[c.Session]; {
	case !valid || s == nil:
	case c.Op == api.OpRelease, c.Op == api.OpExtend:
		return b.vouch(s, c)
	case c.Op == api.OpAcquire:
		if b.needsKeys(c) {
			b.mu.Unlock()
			return b.acquire(s, c)
		}
		a = &acquire{session: s, command: *c}
	}
	response := b.apply(a, *c)
	b.conclude(c)
	return response, nil
}

// conclude unlocks b.mu, and waits until etcd has deleted what c has ended.
func (b *Backend) conclude(c *api.Command) {
	flushed, withdrawn := b.flush(), b.withdrawn.Awaited(c)
	b.mu.Unlock()
	b.await(flushed)
	b.await(withdrawn)
}

// Attach implements backend.Backend.
func (b *Backend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	return b.readers.Attach(ctx, a, b.Do)
}

// Capabilities implements backend.Backend.
func (b *Backend) Capabilities() capability.Set {
	return capability.Set{
		Backend: "etcd", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true,
		Tokens: capability.TokensAcrossNames, Survives: capability.SurvivesMinority,
	}
}

// Close implements backend.Backend. The keys of open sessions remain until their leases expire.
func (b *Backend) Close() error {
	b.mu.Lock()
	b.cancel()
	b.machine.Run(false)
	b.mu.Unlock()
	b.readers.Close()
	err := b.client.Close()
	b.machine.Wait()
	if b.credentials != nil {
		b.credentials.Close()
	}
	if errors.Is(err, context.Canceled) { // already closed
		err = nil
	}
	return err
}

// unknown returns the error for a caller that stopped waiting for the response.
func (b *Backend) unknown(err error) error {
	return fmt.Errorf("etcd: %w: %w", backend.ErrUnknown, err)
}
