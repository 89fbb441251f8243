package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A link is a connection to a node, with one stream.
type link struct {
	endpoint string // resolves to address; its host must be in the node's certificate
	address  string
	identity identity
	conn     *grpc.ClientConn
	node     lockdv1.LockdClient
	stream   grpc.BidiStreamingClient[lockdv1.ClientFrame, lockdv1.ServerFrame]
	ctx      context.Context // ends with the stream
	cancel   context.CancelFunc

	handshakeTook time.Duration // without connecting, which can span a partition
	addressFailed bool          // see target.failed
	forgets       string        // see wire.ForgetsKey

	established time.Time                     // when useLink was called
	hello       atomic.Pointer[lockdv1.Hello] // the latest from the node
	changed     chan struct{}                 // capacity 1: see signalChange
	received    atomic.Uint64                 // frames, including pongs
	responded   atomic.Bool                   // by the state machine, since the last search began
	responses   atomic.Uint64                 // frames with responses or events
	failed      atomic.Bool                   // see markFailed
	stuck       atomic.Bool                   // see markStuck
	outdated    atomic.Bool                   // see checkRotation
	kept        atomic.Bool                   // see keep
	silent      atomic.Bool                   // a heartbeat is overdue; see check
	pinging     atomic.Bool                   // nothing has arrived since the last heartbeat
	pongs       atomic.Uint64                 // the node's heartbeats

	// Backend.mu guards the fields below.
	out      *wire.Packer
	attaches map[api.Key]pendingAttach
	progress progress
}

// openLink connects to one of the endpoint's addresses and waits for the node's Hello.
func (b *Backend) openLink(ctx context.Context, endpoint, address string, connect dial.Func) (*link, error) {
	identity, err := b.options.identity()
	if err != nil {
		return nil, err
	}
	conn, failed, err := b.newConn(endpoint, address, identity.authToken, connect,
		grpc.WithPerRPCCredentials(clusterHeader{b.book}))
	if err != nil {
		return nil, err
	}
	l := &link{
		endpoint: endpoint, address: address, identity: identity, conn: conn, node: lockdv1.NewLockdClient(conn),
		changed: make(chan struct{}, 1),
		out:     wire.NewPacker(), attaches: make(map[api.Key]pendingAttach),
	}
	l.ctx, l.cancel = context.WithCancel(b.ctx)
	stop := context.AfterFunc(ctx, l.cancel)
	if err = l.handshake(); err == nil && !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		l.close()
		if cause := failed.Load(); cause != nil {
			return nil, *cause
		}
		return nil, b.refusalOf(err)
	}
	return l, nil
}

// newConn returns a connection to one of the endpoint's addresses, which is dialed on first use.
// failed receives the last dial or TLS error, which gRPC would flatten to a string.
func (b *Backend) newConn(
	endpoint, address string, authToken bearer, connect dial.Func, known ...grpc.DialOption,
) (conn *grpc.ClientConn, failed *atomic.Pointer[error], err error) {
	failed = new(atomic.Pointer[error])
	if authToken != "" {
		known = append(known, grpc.WithPerRPCCredentials(authToken))
	}
	conn, err = grpc.NewClient("passthrough:///"+address, append(known,
		grpc.WithTransportCredentials(b.security(endpoint, failed)),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			c, err := connect(ctx, address)
			if err != nil {
				failed.Store(&err)
			}
			return c, err
		}),
		grpc.WithDisableRetry(), // this package resends commands itself
		grpc.WithDisableServiceConfig(),
		grpc.WithInitialWindowSize(windowSize), grpc.WithInitialConnWindowSize(windowSize))...)
	return conn, failed, err
}

// refusalOf extracts the reason why a node rejected the first call.
func (b *Backend) refusalOf(err error) error {
	overload := new(backend.OverloadError)
	switch {
	case errors.Is(err, api.ErrFormat):
		return err
	case errors.As(wire.ErrorOf(err), &overload):
		return overload
	case status.Code(err) == codes.FailedPrecondition:
		return &pki.Problem{Err: errors.New(status.Convert(err).Message())} // the port requires TLS
	}
	return b.options.Credentials.Explain(err) // the node may have rejected the client's certificate
}

// handshake opens the stream and receives the node's first frame, which must contain a Hello.
func (l *link) handshake() (err error) {
	if l.stream, err = l.node.Stream(metadata.NewOutgoingContext(l.ctx, wire.Format())); err != nil {
		return err
	}
	f, err := l.stream.Recv()
	// Only a node sends the key. Any other server's error says more than its absence.
	header, _ := l.stream.Header()
	if err == nil || len(header.Get(wire.FormatKey)) > 0 {
		if other := wire.CheckFormat(header); other != nil {
			return fmt.Errorf("the node is %w", other)
		}
	}
	if err != nil {
		return err
	}
	if f.GetHello() == nil {
		return errors.New("the server did not identify itself as a lockd node")
	}
	l.hello.Store(f.GetHello())
	l.forgets = strings.Join(header.Get(wire.ForgetsKey), ", ")
	return nil
}

// close closes the connection. Pending commands must be resent on another link.
func (l *link) close() {
	l.cancel()
	_ = l.conn.Close()
}

// useLink makes l the current link. It reattaches the sessions in use and resends pending commands.
// A session's commands are sent once it is attached.
func (b *Backend) useLink(l *link) {
	l.established = time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.link, b.forgets = l, l.forgets
	l.progress.respondedUpTo = clock() // not 0, which in the virtual time of a test is in the future
	close(b.linkChanged)
	b.linkChanged = make(chan struct{})
	for _, s := range b.sessions {
		if s.inUse() {
			b.reattach(s, l)
		}
	}
	for a := range b.pending.All() {
		if a.State.session == nil {
			b.send(a)
		}
	}
	b.work.Go(func() { b.receiveLoop(l) })
	b.work.Go(func() { l.out.Run(l.ctx, &b.mu, nil, l.stream.SendMsg) }) // if that fails, so does receiveLoop
}

// receiveLoop handles the node's frames until the link ends.
func (b *Backend) receiveLoop(l *link) {
	var f lockdv1.ServerFrame
	var outcomes []wire.Outcome
	var out pending.Responses
	for {
		err := l.stream.RecvMsg(&f)
		if err == nil {
			outcomes, err = wire.AppendOutcomes(outcomes[:0], &f)
		}
		if err != nil {
			b.linkLost(l, err)
			return
		}
		if len(outcomes) == 0 && f.GetHello() == nil {
			l.pongs.Add(1)
		}
		l.received.Add(1)
		l.pinging.Store(false)
		if len(outcomes) > 0 {
			l.responses.Add(1)
			b.checkIdentity(l, outcomes)
			b.receive(l, outcomes, &out)
			out.Deliver()
		}
		if f.GetHello() != nil {
			l.hello.Store(f.GetHello())
			l.signalChange()
		}
	}
}

// linkLost handles the end of l's stream.
func (b *Backend) linkLost(l *link, err error) {
	l.cancel()
	b.mu.Lock()
	current := b.link == l
	if current {
		b.link = nil
	}
	b.mu.Unlock()
	if current && b.ctx.Err() == nil {
		b.log.Info("remote: connection lost", "address", l.address, "node", l.hello.Load().GetNode(), "error", err)
	}
	l.signalChange()
}

// markFailed records that the node failed a call. Only another link can retry that call.
func (l *link) markFailed() {
	l.failed.Store(true)
	l.signalChange()
}

// markStuck records that a command is stuck. Its response might still arrive; see clearStuck.
func (l *link) markStuck() {
	l.stuck.Store(true)
	l.signalChange()
}

// isFaulty reports whether l has failed or is stuck. The connector then replaces it, unless it is
// very new.
func (l *link) isFaulty() bool { return l.failed.Load() || l.stuck.Load() }

// markResponded records that the state machine has responded on l.
func (l *link) markResponded() {
	if !l.responded.Load() { // a load is much cheaper than a store
		l.responded.Store(true)
		l.signalChange()
	}
}

// signalChange tells the connector that l's rank might have changed.
func (l *link) signalChange() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}
