package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/logging/outage"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/internal/async"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A Backend has one gRPC stream to one node, shared by all its goroutines and sessions. Do encodes
// its command as the log will store it, keeps it in a pending table, and appends it to a buffer.
// One goroutine sends the buffer as a frame, and another reads responses and wakes the callers. A
// call needs no goroutine or timer of its own.
//
// It never decides that a session has ended; only the state machine does. It never sends a
// session's commands before the node has accepted the session's secret.

// Backend is a backend.Backend that sends commands to a cluster over gRPC.
type Backend struct {
	async   async.Backend
	options Options
	log     *slog.Logger
	book    *addressBook
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	work    sync.WaitGroup // all goroutines
	waiters pending.Waiters
	outages outage.Reporter
	refused atomic.Pointer[refusal]

	openSlots chan struct{}    // limits concurrent opens
	dns       *dnscache.Cache  // nil if the caller's Dial resolves names
	names     map[string]*name // by endpoint; the map never changes
	resolved  chan struct{}    // capacity 1: a lookup has ended

	// mu guards the fields below, all calls and sessions, and each link's send buffer. It is never
	// held during I/O. A link's goroutines lock it once per frame.
	mu          sync.Mutex
	closed      bool
	pending     pending.Table[callState]
	encoded     []byte // see encode
	sessions    map[api.SessionID]*session
	shortestTTL time.Duration // of the sessions that it has opened
	pruneAt     int           // session count at which unused sessions are removed
	link        *link         // where commands are sent; nil while there is none
	linkChanged chan struct{} // closed and replaced when link is set or clusters conflict
	forgets     string        // of the latest link
	attachNonce api.Nonce     // used by the last attach
}

var _ backend.Backend = (*Backend)(nil)

// Open returns a backend for the cluster that the endpoints belong to. Each endpoint is HOST:PORT,
// and one reachable endpoint is enough. A host name is resolved again in each failover, and all its
// addresses are tried.
//
// Open does not wait for a connection; the first call does. The error is ErrInvalid. If the
// endpoints turn out to belong to different clusters, reads and calls that open a session fail with
// a *ClustersError.
func Open(endpoints []string, o Options) (*Backend, error) {
	logger := o.Logger // before prepare wraps it: a client might subscribe the same one
	endpoints = setting.Trim(endpoints)
	if err := o.prepare(endpoints); err != nil {
		return nil, err
	}
	book := newAddressBook(endpoints)
	book.forgetClusters(o.Cluster) // first, because newBackend starts to connect
	b := newBackend(book, o)
	if o.Credentials != nil {
		b.watchCertificate()
	}
	if logger != nil {
		b.work.Go(func() {
			defer b.ReportOutages(logger)()
			<-b.ctx.Done()
		})
	}
	b.work.Go(func() { b.outages.Run(b.ctx, b.Diagnose) })
	return b, nil
}

func newBackend(known *addressBook, o Options) *Backend {
	b := &Backend{
		options: o, log: o.Logger, book: known,
		sessions:    make(map[api.SessionID]*session),
		openSlots:   make(chan struct{}, opensMax),
		resolved:    make(chan struct{}, 1),
		linkChanged: make(chan struct{}), pruneAt: sessionsKept,
	}
	if b.options.Dial == nil {
		if b.options.lookup == nil {
			b.options.lookup = dnscache.System
		}
		b.options.Dial = dial.TCP
	}
	if b.options.lookup != nil {
		b.names = namesOf(known.given)
		b.dns = dnscache.New(b.options.lookup)
		b.options.Dial = b.dns.Dialer(b.options.Dial)
	}
	b.async = async.Backend{Owner: b, Start: b.startAsync, Attach: b.attachAsync}
	b.attachNonce.Hi = rand.Uint64()
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.work.Go(b.run)
	return b
}

// Forgets implements backend.Forgetter, for the node that the backend uses or has last used.
func (b *Backend) Forgets() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.forgets
}

// Capabilities implements backend.Backend.
func (b *Backend) Capabilities() capability.Set {
	return capability.Set{
		Backend: Scheme, Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true, MinHold: true,
		Deadlocks:   true,
		Conversions: true, Choice: true, Resizing: true, Values: true, Jobs: true, Events: true,
		Recalls: true, Detach: true, Copies: true, Tokens: capability.TokensInSequence,
		Survives: capability.SurvivesMinority,
	}
}

// Close implements backend.Backend. Pending calls return ErrClosed, along with ErrUnknown if their
// command may have taken effect. Close waits for the backend's goroutines, but not for DNS.
func (b *Backend) Close() error {
	b.mu.Lock()
	first := !b.closed
	b.closed = true
	var out pending.Responses
	for a := range b.pending.All() {
		b.fail(a, backend.ErrClosed, &out)
	}
	for _, s := range b.sessions {
		s.closeReaders()
	}
	b.mu.Unlock()
	out.Deliver()
	b.cancel()
	b.dns.Close()
	b.work.Wait()
	if first {
		b.options.closeFiles()
	}
	logqueue.Flush(b.log)
	return nil
}

// Inspect implements backend.Backend. It retries until a node responds, and returns an
// *UnreachedError if ctx ends first. The error is ErrInvalid if the query is invalid or the node
// rejects it.
func (b *Backend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := q.Validate(); err != nil {
		return backend.View{}, fmt.Errorf("inspect: %w", err)
	}
	var v backend.View
	err := b.callNode(ctx, "inspect", func(ctx context.Context, node lockdv1.LockdClient) error {
		ctx = wire.Hint(wire.Hint(ctx, wire.BriefKey, q.Brief), wire.ChainKey, q.Chain)
		reply, err := node.Inspect(ctx, wire.QueryRequest(q), grpc.MaxCallRecvMsgSize(wire.InspectSizeMax))
		v = wire.ViewOf(reply)
		return err
	})
	return v, err
}

// Status returns the cluster's state as seen by the connected node. It works without a leader. It
// fails like Inspect, or with ErrUnsupported if the node is not part of a cluster.
func (b *Backend) Status(ctx context.Context) (admin.Status, error) {
	if endpoint := b.fullNode(ctx); endpoint != "" {
		return b.statusAt(ctx, endpoint, endpoint)
	}
	var s admin.Status
	err := b.callNode(ctx, "status", func(ctx context.Context, node lockdv1.LockdClient) error {
		reply, err := node.Status(ctx, &lockdv1.StatusRequest{})
		s = wire.StatusOf(reply)
		return err
	})
	return s, err
}

// callNode calls ask on the current link's node, and retries on later links until a node responds.
func (b *Backend) callNode(
	ctx context.Context, what string, ask func(context.Context, lockdv1.LockdClient) error,
) error {
	for n := 0; ; n++ {
		l, err := b.currentLink(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		within, cancel := context.WithTimeout(ctx, inspectTimeout<<min(n, inspectBackoffMax))
		err = ask(within, l.node)
		silent := within.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil {
			if n > 0 {
				b.refused.Store(nil)
			}
			return nil
		}
		definite := wire.ErrorOf(err)
		outdated := false
		if errors.Is(definite, backend.ErrForbidden) {
			b.checkRotation(l)
			outdated = l.outdated.Load()
		}
		if !errors.Is(definite, backend.ErrUnavailable) && !outdated {
			return fmt.Errorf("%s: %w", what, definite)
		}
		if silent {
			l.markFailed()
		}
		if errors.Is(definite, backend.ErrOverloaded) {
			if !wait.For(ctx, nil, b.pauseAfterRefusal(definite, n)) {
				return fmt.Errorf("%s: %w: %w", what, definite, ctx.Err())
			}
		} else if !wait.For(ctx, nil, max(wait.Backoff(n, backoffMin, backoffMax), backend.PauseAfter(nil, n))) {
			return fmt.Errorf("%s: %w", what, b.unreachedError(ctx.Err()))
		}
	}
}

// currentLink returns the current link, waiting for one if necessary.
func (b *Backend) currentLink(ctx context.Context) (*link, error) {
	for {
		b.mu.Lock()
		l := b.link
		changed := b.linkChanged
		closed := b.closed
		b.mu.Unlock()
		conflict := b.book.clusterConflict()
		switch {
		case closed:
			return nil, backend.ErrClosed
		case conflict != nil:
			return nil, conflict
		case l != nil:
			return l, nil
		}
		select {
		case <-changed:
		case <-b.ctx.Done():
		case <-ctx.Done():
			return nil, b.unreachedError(ctx.Err())
		}
	}
}

// Async is an optional method of a backend, with which a client keeps idle sessions cheap.
func (b *Backend) Async() *async.Backend { return &b.async }

// startAsync is async.Backend.Start.
func (b *Backend) startAsync(c api.Command, respond pending.Func) (withdraw func(), err error) {
	ticket, err := b.submit(&c, nil, respond)
	if err != nil {
		return nil, err
	}
	return func() { _ = b.withdraw(ticket, context.Canceled) }, nil
}

// attachAsync is async.Backend.Attach.
func (b *Backend) attachAsync(ctx context.Context, a backend.Attachment) (*mailbox.Mailbox, error) {
	r := mailbox.ForListener(&b.work)
	return r, b.attachReader(ctx, a, r)
}
