package raftpatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

const (
	// raftPool is the number of idle connections kept per peer: one each for entries, heartbeats
	// and votes.
	raftPool = 3
	// raftTimeoutMin is the minimum request timeout.
	raftTimeoutMin = 2 * time.Second
	// raftBacklog is the number of incoming connections that can wait for Raft to accept them.
	raftBacklog = 16
)

// Transport carries Raft's RPCs over Raft streams, and applies this package's corrections to them.
//
// It routes every heartbeat through Raft's main loop. Raft's own transport handles heartbeats on
// the connection's goroutine, so the term can change after the main loop has checked that this node
// leads and before it stamps an entry with the term. The entry then gets another leader's term. If
// that leader has its own entry at the same index, the two are considered equal, and nodes apply
// different entries (hashicorp/raft#695; docs/internals/track-record.md shows how to reproduce it).
// The cost is that heartbeats queue behind a follower's fsync, which the election timeout allows
// for. They must not queue behind a snapshot installation; see install.go.
type Transport struct {
	*raft.NetworkTransport
	sender   leaderSender // sends all of this node's messages as leader
	layer    *streamLayer
	incoming <-chan raft.RPC // from peers
	requests chan raft.RPC   // to Raft's main loop
	preVote  preVote
	confirms confirms
	learned  learned
	silence  silence

	voteDeferred atomic.Bool // a vote request is waiting for Raft's write; see Campaign

	// The goroutine of dispatch owns the fields below. See writing.go.
	writing    bool        // Raft has accepted entries since the last awaitWritten
	writingFor termLeader  // the sender of the last request that Raft accepted, if it had entries
	busyTimer  *time.Timer // reused by forwardUnlessBusy
	deferred   []raft.RPC  // arrived while Raft was busy writing
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// A Storage is the node's *storage.Storage, whose methods document these. It is an interface so
// that a disk can be simulated in virtual time.
type Storage interface {
	Entry(index uint64, entry *raft.Log) error
	HasEntry(index, term uint64) bool
	SnapshotIndex() uint64
	Space() storage.Space
	Stalled() bool
	SetElectionTimeout(time.Duration) error
}

// Options configure a Transport. All fields but Streams are required. The functions that ask Raft
// must work before it has started, because it needs the transport in turn.
type Options struct {
	Self    member.ServerAddress // this node's Raft address
	Members *member.Table
	Storage Storage
	Streams *Streams // nil if nothing else closes them
	// Dial opens a Raft stream to a member.
	Dial func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error)
	// Locate returns a member's current address. It must not block.
	Locate func(id raft.ServerID) (member.ServerAddress, bool)
	// LastIndex returns the Raft log's last index.
	LastIndex func() uint64
	// CommitIndex returns the last entry that is committed and durable on a quorum, or 0 if
	// unknown.
	CommitIndex func() uint64
	// Leads reports whether this node is the leader of term. It must read Raft's state before the
	// term; see leading.go.
	Leads func(term uint64) bool
	// Leader returns the current term and its leader, or "" if the leader is unknown.
	Leader func() (term uint64, id raft.ServerID, at raft.ServerAddress)
	// Misplaced reports whether this node's address differs from the one in its own log, without an
	// operator's confirmation that it has moved.
	Misplaced func() bool
	// Lost is called when a stream to or from a member ends. It must not block.
	Lost func(with raft.ServerID)
	// Timeout limits a request's round trip; the minimum is two seconds. It should exceed all but a
	// follower's slowest writes, yet be short enough that connections broken by a partition are
	// abandoned soon after it heals.
	Timeout          time.Duration
	HeartbeatTimeout time.Duration // Raft's heartbeat timeout
	// VoteTimeout is how long a voter can take to persist its vote; see election.go.
	VoteTimeout time.Duration
	Logger      *slog.Logger
}

// New creates a node's transport. Incoming connections must be passed to Offer.
func New(o Options) *Transport {
	o.Timeout = max(o.Timeout, raftTimeoutMin)
	layer := newStreamLayer(o)
	t := &Transport{
		layer: layer, requests: make(chan raft.RPC), learned: learned{notify: make(chan struct{}, 1)},
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: layer, MaxPool: raftPool, Timeout: o.Timeout, ServerAddressProvider: layer,
			Logger: hashilog.New(o.Logger), MsgpackUseNewTimeFormat: true, MaxRPCsInFlight: requestsInFlightMax,
		}),
	}
	t.sender = leaderSender{t.NetworkTransport, layer}
	t.incoming = t.NetworkTransport.Consumer()
	go t.dispatch()
	return t
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// EncodePeer encodes an address unchanged, even if the member has since moved, because Raft records
// its vote by that address (see member.ServerAddress).
func (*Transport) EncodePeer(_ raft.ServerID, at raft.ServerAddress) []byte { return []byte(at) }

// SetHeartbeatHandler does nothing; see Transport.
func (*Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Ordered marks a transport that does not let heartbeats bypass the main loop; see Transport.
func (*Transport) Ordered() {}

// Offer passes an incoming stream to Raft. It does not block; if the backlog is full, it closes the
// stream.
func (t *Transport) Offer(c *transport.Conn) { t.layer.offer(c) }

// CloseStreams is [Streams.Close].
func (t *Transport) CloseStreams(of member.Ref, except api.Nonce) { t.layer.Streams.Close(of, except) }

// Close closes all streams in both directions without waiting. Afterwards this node sends no Raft
// messages.
func (t *Transport) Close() error {
	err := t.NetworkTransport.Close()
	t.layer.Close()
	return err
}

// overLiveStream sends a request that is safe to repeat, and skips dead streams in Raft's pool.
//
// Nothing reads a pooled stream, so one to a peer that has since restarted fails only when it is
// used. A leader sends its next request soon, but a candidate would lose that peer's vote. A peer
// that is unreachable or slow is not asked again.
func (t *Transport) overLiveStream(send func() error) error {
	began := time.Now()
	for pooled := raftPool; ; pooled-- {
		err := send()
		_, unreachable := errors.AsType[dialError](err)
		//fault:dead-stream-costs-a-vote true
		if err == nil || unreachable || pooled == 0 || time.Since(began) >= t.layer.HeartbeatTimeout {
			return err
		}
	}
}

// A dialError means that no new stream could be opened.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// streamLayer is Raft's StreamLayer. It tracks all streams in order to close them: on shutdown Raft
// leaks idle streams, and serves incoming ones until they end.
type streamLayer struct {
	Options
	incoming chan net.Conn
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc

	elections *elections

	// The moments below are in nanoseconds since start, or 0 for never.
	start    time.Time
	stalled  atomic.Int64 // when the disk last stalled
	madeWay  atomic.Int64 // when MakeWay was last called
	trickled atomic.Int64 // when more of a slow request last arrived

	abandoned atomic.Uint64 // the last term in which this node made way as the leader

	mu        sync.Mutex // guards the fields below
	followers map[raft.ServerID]followerState
	resting   map[raft.ServerID]chan struct{} // closed to end a pipeline's rest; see rest.go
	appending uint64                          // the last entry that this node has begun to append
}

var _ raft.StreamLayer = (*streamLayer)(nil)

func newStreamLayer(o Options) *streamLayer {
	if o.Streams == nil {
		o.Streams = new(Streams)
	}
	l := &streamLayer{
		Options: o, start: time.Now(), incoming: make(chan net.Conn, raftBacklog),
		followers: make(map[raft.ServerID]followerState), resting: make(map[raft.ServerID]chan struct{}),
	}
	l.elections = newElections(o.HeartbeatTimeout, o.VoteTimeout, l.setElectionTimeout)
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// isRecent reports whether a moment was less than d ago.
func (l *streamLayer) isRecent(moment *atomic.Int64, d time.Duration) bool {
	at := time.Duration(moment.Load())
	return at > 0 && time.Since(l.start)-at < d
}

// setElectionTimeout sets how long this node waits for votes.
func (l *streamLayer) setElectionTimeout(d time.Duration) {
	if err := l.Storage.SetElectionTimeout(d); err != nil {
		l.Logger.Error("cannot change the election timeout", "to", d, "error", err)
	}
}

// ServerAddr implements raft.ServerAddressProvider. A member that has moved is found at its new
// address even before that is committed.
func (l *streamLayer) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	at, known := l.Locate(id)
	if !known {
		return "", fmt.Errorf("%s is not a member", id)
	}
	return at.Raft(), nil
}

// Dial implements raft.StreamLayer.
func (l *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	c, err := l.Options.Dial(ctx, member.ParseServerAddress(to))
	if err != nil {
		return nil, dialError{err}
	}
	s := l.add(c, false)
	if s == nil {
		return nil, net.ErrClosed
	}
	return s, nil
}

func (l *streamLayer) offer(c *transport.Conn) {
	s := l.add(c, true)
	if s == nil {
		return
	}
	select {
	case l.incoming <- s:
	default:
		s.Close()
	}
}

// add registers a stream. If the layer is closed, it closes the stream and returns nil.
func (l *streamLayer) add(c *transport.Conn, accepted bool) *raftStream {
	s := &raftStream{Conn: c, peer: member.RefOf(c.Peer).Server(), boot: c.Boot, layer: l, accepted: accepted}
	l.Streams.add(s)
	if l.ctx.Err() != nil { // Close might have missed this stream
		s.Close()
		return nil
	}
	return s
}

// Accept implements net.Listener.
func (l *streamLayer) Accept() (net.Conn, error) {
	if l.ctx.Err() != nil {
		return nil, net.ErrClosed // streams queued in incoming are closed too
	}
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It also closes all streams.
func (l *streamLayer) Close() error {
	l.cancel()
	l.Streams.closeIf(func(*raftStream) bool { return true })
	return nil
}

// Addr implements net.Listener. It returns this node's Raft address.
func (l *streamLayer) Addr() net.Addr {
	return advertisedAddr(l.Self.Raft())
}

type advertisedAddr raft.ServerAddress

func (advertisedAddr) Network() string  { return "tcp" }
func (a advertisedAddr) String() string { return string(a) }
