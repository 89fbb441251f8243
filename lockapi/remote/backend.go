package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/internal/pending"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/wire"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

// Backend is a backend.Backend that sends commands to a cluster by gRPC.
type Backend struct {
	options Options
	log     *slog.Logger
	book    *addressBook
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	work    sync.WaitGroup // all goroutines
	waiters pending.Waiters

	openSlots chan struct{} // limits the opens under way

	// mu guards the fields below, all calls and sessions, and what links are to send. It is
	// never held during I/O. The goroutines of a link lock it once per frame.
	mu          sync.Mutex
	closed      bool
	pending     pending.Table[callState]
	encoded     []byte // see encode
	sessions    map[fsm.SessionID]*session
	pruneAt     int           // with so many sessions, remove those not in use
	link        *link         // where commands are sent; nil while there is none
	linkChanged chan struct{} // closed and replaced when link is set, or clusters conflict
	attachNonce fsm.Nonce     // of the last attach
}

var _ backend.Backend = (*Backend)(nil)

// Open returns a backend for the cluster that the endpoints belong to. Each is HOST:PORT, and
// one that answers is enough. All addresses of a host name are tried, and the name is resolved
// again before each try.
//
// Open does not wait for a connection; the first call does. The error is ErrInvalid. If the
// endpoints turn out to belong to different clusters, calls that open or resume a session, or
// read, fail with a *ClustersError.
func Open(endpoints []string, o Options) (*Backend, error) {
	if err := o.prepare(endpoints); err != nil {
		return nil, err
	}
	b := newBackend(newAddressBook(endpoints), o)
	b.work.Go(b.askEndpoints)
	return b, nil
}

func newBackend(known *addressBook, o Options) *Backend {
	b := &Backend{
		options: o, log: o.Logger, book: known,
		sessions:    make(map[fsm.SessionID]*session),
		openSlots:   make(chan struct{}, opensMax),
		linkChanged: make(chan struct{}), pruneAt: sessionsKept,
	}
	if b.options.Dial == nil {
		if b.options.lookup == nil {
			b.options.lookup = net.DefaultResolver.LookupHost
		}
		b.options.Dial = dialTCP
	}
	b.attachNonce.Hi = rand.Uint64()
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.work.Go(b.run)
	return b
}

// Capabilities implements backend.Backend.
func (b *Backend) Capabilities() backend.Capabilities {
	return backend.Capabilities{
		Backend: Scheme, Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true, MinHold: true, Deadlocks: true,
		Conversions: true, Choice: true, Resizing: true, Values: true, Events: true,
		Survives: backend.SurvivesMinority,
	}
}

// Close implements backend.Backend. Waiting calls return ErrClosed, and also ErrUnknown if
// their command may have taken effect. When Close returns, all goroutines of the backend have
// ended.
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
	b.work.Wait()
	if first && b.options.credentials != nil {
		b.options.credentials.Close()
	}
	logqueue.Flush(b.log)
	return nil
}

// Inspect implements backend.Backend. It tries until a node answers or ctx ends; then the error
// is an *UnreachedError. It is ErrInvalid if the query is invalid, or the node refuses it.
func (b *Backend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := q.Validate(); err != nil {
		return backend.View{}, fmt.Errorf("inspect: %w", err)
	}
	var v backend.View
	err := b.callNode(ctx, "inspect", func(ctx context.Context, node lockdv1.LockdClient) error {
		reply, err := node.Inspect(ctx, wire.QueryRequest(q), grpc.MaxCallRecvMsgSize(wire.InspectSizeMax))
		v = wire.ViewOf(reply)
		return err
	})
	return v, err
}

// Status returns the cluster's state as seen by the node that this backend is connected to. It
// needs no leader. Errors are those of Inspect, and ErrUnsupported if the node does not belong
// to a cluster.
func (b *Backend) Status(ctx context.Context) (admin.Status, error) {
	if l, _, address, err := b.operatorNode(ctx); err == nil && l == nil {
		return b.StatusAt(ctx, address)
	}
	var s admin.Status
	err := b.callNode(ctx, "status", func(ctx context.Context, node lockdv1.LockdClient) error {
		reply, err := node.Status(ctx, &lockdv1.StatusRequest{})
		s = wire.StatusOf(reply)
		return err
	})
	return s, err
}

// callNode calls ask with the node of the current link, and again with that of the next link,
// until one answers.
func (b *Backend) callNode(ctx context.Context, what string, ask func(context.Context, lockdv1.LockdClient) error) error {
	for n := 0; ; n++ {
		l, err := b.currentLink(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		within, cancel := context.WithTimeout(ctx, inspectTimeout<<min(n, inspectDoublings))
		err = ask(within, l.node)
		silent := within.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil {
			return nil
		}
		definite := wire.ErrorOf(err)
		outdated := errors.Is(definite, backend.ErrForbidden) && b.isOutdated(l)
		if !errors.Is(definite, backend.ErrUnavailable) && !outdated {
			return fmt.Errorf("%s: %w", what, definite)
		}
		if silent {
			l.markSuspect()
		}
		if !wait.For(ctx, nil, max(wait.Backoff(n, backoffMin, backoffMax), backend.PauseAfter(definite, n))) {
			return fmt.Errorf("%s: %w", what, b.unreachedError(ctx))
		}
	}
}

// currentLink returns the link, and waits until there is one.
func (b *Backend) currentLink(ctx context.Context) (*link, error) {
	for {
		b.mu.Lock()
		l, changed, closed := b.link, b.linkChanged, b.closed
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
			return nil, b.unreachedError(ctx)
		}
	}
}
