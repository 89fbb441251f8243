package remote

import (
	"cmp"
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

// receive handles the outcomes in a frame and adds the responses for callers to out. A response
// counts even if l has been replaced. A refusal counts only if the command is still waiting on l.
func (b *Backend) receive(l *link, outcomes []wire.Outcome, out *pending.Responses) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind != api.OutcomeResponse {
			b.handleEvent(&o.Outcome)
			continue
		}
		if sent, ours := l.attaches[o.Key]; ours {
			delete(l.attaches, o.Key)
			b.handleReattach(l, sent, o, out)
			continue
		}
		switch a := b.pending.Get(o.Key); {
		case a == nil: // its callers have given up, or this is a duplicate
		case o.Refusal == 0:
			l.noteResponse(a)
			b.handleResponse(l, a, &o.Result, out)
		case a.State.sentOn == l:
			b.handleRefusal(l, a, o, out)
		}
	}
}

// handleEvent delivers an event to its session's readers.
func (b *Backend) handleEvent(o *api.Outcome) {
	s := b.sessions[o.Key.Session]
	if s == nil {
		return
	}
	s.observed = max(s.observed, o.Result.At)
	s.deliver(o)
	if o.Kind == api.OutcomeEnded {
		b.removeIfDone(s) // not while it has pending commands, which still get responses
	}
}

// handleResponse handles the state machine's response to a command.
func (b *Backend) handleResponse(l *link, a *call, r *api.Result, out *pending.Responses) {
	if s := a.State.session; s != nil && (r.Status == api.StatusOK || r.Status == api.StatusQueued) {
		s.observed = max(s.observed, r.At)
	}
	switch {
	case r.Status != api.StatusOK:
	case a.Op == api.OpClose:
		a.State.session.ended = true // the readers also get an event
	case a.State.session == nil:
		var c api.Command
		_ = api.DecodeClientCommand(string(a.Raw), &c) // this package encoded it
		if a.Op == api.OpOpen {
			ttl := time.Duration(c.TTL)
			b.shortestTTL = min(cmp.Or(b.shortestTTL, ttl), ttl)
			b.confirmSession(l, r.Session, &c, nil)
		} else {
			b.confirmSession(l, c.Session, &c, a.State.reader)
		}
	}
	b.complete(a, r, out)
}

// handleReattach handles the response to an attach that the backend sent on its own.
func (b *Backend) handleReattach(l *link, sent pendingAttach, o *wire.Outcome, out *pending.Responses) {
	s := sent.session
	if s.attachingOn == l {
		s.attachingOn = nil
	}
	switch status := o.Result.Status; {
	case o.Refusal == lockdv1.Refusal_REFUSAL_OVERLOADED:
		time.AfterFunc(b.pauseAfterRefusal(o.Overload, 0), func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.reattachIfNeeded(s, l)
		})
	case o.Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN && l.outdated.Load(): // the next link attaches it
	case o.Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN: // any node would refuse; a later command retries
		for s.calls != nil {
			b.fail(s.calls, forbidden(o), out)
		}
	case o.Refusal != 0:
		l.markFailed()
	case status == api.StatusOK:
		l.markResponded()
		b.refused.Store(nil)
		b.markAttached(s, l)
	case sent.secret != s.secret: // attached with the right secret since
		b.markAttached(s, s.attachedOn)
	case status == api.StatusSessionGone, status == api.StatusBadSecret:
		l.markResponded()
		b.endSession(s, &o.Result, out)
	default: // perhaps a limit on this node
		b.log.Warn("remote: the node cannot attach a session",
			"session", s.id.String(), "address", l.address, "status", status.String())
		l.markFailed()
	}
}

// reattachIfNeeded attaches s on l if l is still the current link and s is still in use.
func (b *Backend) reattachIfNeeded(s *session, l *link) {
	if !b.closed && l == b.link && s.attachedOn != l && s.inUse() {
		b.reattach(s, l)
	}
}

// handleRefusal handles the node's refusal of a command that was sent on l.
func (b *Backend) handleRefusal(l *link, a *call, o *wire.Outcome, out *pending.Responses) {
	a.State.sentOn = nil
	switch s := a.State.session; o.Refusal {
	case lockdv1.Refusal_REFUSAL_NOT_ATTACHED:
		if s == nil {
			b.fail(a, fmt.Errorf("%w: the node does not let clients open or attach sessions", backend.ErrUnsupported), out)
			return
		}
		if s.attachedOn == l {
			s.attachedOn = nil
		}
		b.send(a)
	case lockdv1.Refusal_REFUSAL_FORBIDDEN:
		if !l.outdated.Load() { // otherwise the next link resends it
			b.fail(a, forbidden(o), out)
		}
	case lockdv1.Refusal_REFUSAL_OVERLOADED:
		b.fail(a, o.Overload, out) // keep the link: every node forwards to the same leader
	case lockdv1.Refusal_REFUSAL_UNAVAILABLE:
		l.markFailed()
	case lockdv1.Refusal_REFUSAL_UNKNOWN:
		a.State.unknown = true
		l.markFailed()
	default: // from a newer node, which is no reason to leave it
		a.State.unknown = true
		b.fail(a, fmt.Errorf("the node refused it with the unknown code %d: %s", o.Refusal, o.Reason), out)
	}
}

// forbidden returns the error for a command that the cluster's policy denies.
func forbidden(o *wire.Outcome) error { return fmt.Errorf("%w: %s", backend.ErrForbidden, o.Reason) }
