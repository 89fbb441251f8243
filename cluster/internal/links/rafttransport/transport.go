// Package rafttransport carries raft's messages over streams between nodes.
package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport"
)

const (
	// raftPool is how many idle connections to a peer are kept: one each for entries, heartbeats
	// and votes.
	raftPool = 3
	// raftTimeoutMin is the shortest timeout of a request.
	raftTimeoutMin = 2 * time.Second
	// raftBacklog is how many incoming connections may wait until raft accepts them.
	raftBacklog = 16
)

// Transport carries raft's messages over streams of kind raft.
//
// It passes every heartbeat to raft's main loop. raft's own transport handles heartbeats on the
// goroutine of the connection instead. Then the term can change after the main loop has seen that
// this node is the leader, and before it reads the term to stamp an entry. The entry gets the term
// of another leader. If that leader has its own entry at the same index, the two count as equal,
// and different nodes apply different entries (hashicorp/raft#695; docs/track-record.md describes
// how to reproduce it). The price is that heartbeats wait behind a follower's fsync; the election
// timeout allows for that. They cannot wait behind the installation of a snapshot: see install.go.
type Transport struct {
	*raft.NetworkTransport
	sender   leaderSender // for all that this node sends as the leader
	layer    *streamLayer
	incoming <-chan raft.RPC // from peers
	requests chan raft.RPC   // for raft's main loop
	stalls   *stalls
	confirms confirms
	learned  learned
	stored   storedEntries
	writing  bool // raft may still write entries that dispatch has forwarded; only for dispatch
	writer   writer
	busy     *time.Timer
	arrived  []raft.RPC  // see writing.go; these three are only for dispatch, too
	asked    atomic.Bool // a request for a vote waits until raft has written
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// Options configure a Transport. All are needed.
type Options struct {
	Self member.ServerAddress // this node's place, as raft knows it
	// Dial opens a raft stream to a member.
	Dial func(ctx context.Context, to member.ServerAddress) (*transport.Conn, error)
	// Locate returns where a member is. It must not block.
	Locate func(id raft.ServerID) (member.ServerAddress, bool)
	// Configuration returns raft's latest configuration here: see votes.go.
	Configuration func() raft.Configuration
	// LastIndex is the last entry of raft's log, and Entry reads one that is not later: see fill.
	LastIndex func() uint64
	Entry     func(index uint64, entry *raft.Log) error
	// HasEntry tells whether this node has a committed entry of raft's on its disk, in the log or in a
	// snapshot: see install.
	HasEntry func(index, term uint64) bool
	// SnapshotIndex is the index of the last entry that a snapshot here has: see entries.go.
	SnapshotIndex func() uint64
	// CommitIndex is the last entry that is committed, and stored by a majority. 0 is unknown.
	CommitIndex func() uint64
	// StoredByOthers is called when a majority has the entries of a term up to an index without
	// this node, which leads: see stored.go.
	StoredByOthers func(term, index uint64)
	// Leads reports whether this node is the leader of a term. It reads raft's state before the term: see leading.go.
	Leads func(term uint64) bool
	// Leader returns the present term and its leader, or "" if none is known.
	Leader func() (term uint64, id raft.ServerID, at raft.ServerAddress)
	// DiskLow and DiskFull tell whether this node should not lead, and whether it cannot.
	DiskLow, DiskFull func() bool
	// DiskStalled reports whether a write to this node's disk takes so long that another node
	// should lead: see leading.go.
	DiskStalled func() bool
	// Misplaced tells whether this node is not where its own log has it, and nobody has confirmed that it has moved.
	Misplaced func() bool
	// Lost is called when a stream with a member has ended. It must not block.
	Lost func(with raft.ServerID)
	// Timeout bounds one request and its response, two seconds at least. It should be longer than all but the
	// slowest writes of a follower, and short, so that connections broken by a network partition are given up soon
	// after it has healed.
	Timeout          time.Duration
	HeartbeatTimeout time.Duration // raft's
	// VoteTimeout is how long a voter may take to write its vote. SetElectionTimeout sets raft's
	// election timeout: see election.go.
	VoteTimeout        time.Duration
	SetElectionTimeout func(time.Duration)
	Logger             *slog.Logger
}

// New creates the transport of a node. Incoming connections must be passed to Offer.
func New(o Options) *Transport {
	o.Timeout = max(o.Timeout, raftTimeoutMin)
	layer := newStreamLayer(o)
	t := &Transport{
		layer: layer, requests: make(chan raft.RPC), learned: learned{news: make(chan struct{}, 1)}, stalls: newStalls(o.HeartbeatTimeout),
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: layer, MaxPool: raftPool, Timeout: o.Timeout, ServerAddressProvider: layer,
			Logger: hashilog.New(o.Logger), MsgpackUseNewTimeFormat: true,
		}),
	}
	t.sender = leaderSender{t.NetworkTransport, layer}
	t.incoming = t.NetworkTransport.Consumer()
	go t.dispatch()
	go t.stalls.watch(layer.ctx)
	return t
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// EncodePeer encodes a place as it is: raft remembers by it for whom it has voted (see
// member.ServerAddress), also when the member has moved since.
func (*Transport) EncodePeer(_ raft.ServerID, at raft.ServerAddress) []byte { return []byte(at) }

// SetHeartbeatHandler does nothing: see Transport.
func (*Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Ordered marks a transport that does not let heartbeats bypass the main loop: see Transport.
func (*Transport) Ordered() {}

// Offer passes a stream that a peer has opened to raft. It does not block; if too many are waiting,
// it closes the stream.
func (t *Transport) Offer(c *transport.Conn) { t.layer.offer(c) }

// CloseStreams closes the streams with a member that was removed, or, if except is not zero, those
// with other processes of it than this one.
func (t *Transport) CloseStreams(of member.Ref, except fsm.Nonce) {
	t.layer.closeStreams(func(s *raftStream) bool {
		return s.peer == of.Server() && (except == fsm.Nonce{} || s.boot != except)
	})
}

// Close closes all streams in both directions at once, without waiting. Afterwards this node sends
// nothing to other nodes through raft.
func (t *Transport) Close() error {
	err := t.NetworkTransport.Close()
	t.layer.Close()
	return err
}

// streamLayer is raft's StreamLayer. It keeps track of all streams in order to close them: raft
// forgets idle ones when it closes, and serves incoming ones until they end.
type streamLayer struct {
	Options
	incoming chan net.Conn
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc

	elections *elections

	start   time.Time
	stalled atomic.Int64 // when the disk was last seen to stall: nanoseconds since start

	mu        sync.Mutex // guards the fields below
	open      map[*raftStream]struct{}
	followers map[raft.ServerID]followerState
}

var _ raft.StreamLayer = (*streamLayer)(nil)

func newStreamLayer(o Options) *streamLayer {
	l := &streamLayer{
		Options: o, start: time.Now(), incoming: make(chan net.Conn, raftBacklog), open: make(map[*raftStream]struct{}), followers: make(map[raft.ServerID]followerState),
	}
	l.elections = newElections(o.HeartbeatTimeout, o.VoteTimeout, o.SetElectionTimeout)
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// ServerAddr implements raft.ServerAddressProvider. A member that has moved is found at its new
// address even before that is committed.
func (l *streamLayer) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	at, known := l.Locate(id)
	if !known {
		return "", fmt.Errorf("%s is no member", id)
	}
	return at.Raft(), nil
}

// Dial implements raft.StreamLayer.
func (l *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	c, err := l.Options.Dial(ctx, member.ParseServerAddress(to))
	if err != nil {
		return nil, err
	}
	s := l.add(c)
	if s == nil {
		return nil, net.ErrClosed
	}
	return s, nil
}

func (l *streamLayer) offer(c *transport.Conn) {
	s := l.add(c)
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
func (l *streamLayer) add(c *transport.Conn) *raftStream {
	s := &raftStream{Conn: c, peer: member.RefOf(c.Peer).Server(), boot: c.Boot, layer: l}
	l.mu.Lock()
	l.open[s] = struct{}{}
	l.mu.Unlock()
	if l.ctx.Err() != nil { // Close has perhaps not seen this one
		s.Close()
		return nil
	}
	return s
}

// Accept implements net.Listener.
func (l *streamLayer) Accept() (net.Conn, error) {
	if l.ctx.Err() != nil {
		return nil, net.ErrClosed // streams that wait in incoming are closed too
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
	l.closeStreams(func(*raftStream) bool { return true })
	return nil
}

// closeStreams closes the streams for which gone returns true.
func (l *streamLayer) closeStreams(gone func(*raftStream) bool) {
	l.mu.Lock()
	open := slices.Collect(maps.Keys(l.open))
	l.mu.Unlock()
	for _, s := range open {
		if gone(s) {
			s.Close()
		}
	}
}

// Addr implements net.Listener. It is this node's place.
func (l *streamLayer) Addr() net.Addr {
	return advertisedPlace(l.Self.Raft())
}

type advertisedPlace raft.ServerAddress

func (advertisedPlace) Network() string  { return "tcp" }
func (a advertisedPlace) String() string { return string(a) }

// A raftStream is one raft stream. raft sets one deadline for a whole snapshot, which is too long
// if the peer has vanished and too short if the peer is slow. Here, each single write must make
// progress within the timeout, and a read waits as long as the peer is installing a snapshot, or
// writing what it has been sent.
type raftStream struct {
	net.Conn
	peer  raft.ServerID
	boot  fsm.Nonce // the peer's process
	layer *streamLayer
}

func (s *raftStream) Write(b []byte) (written int, err error) {
	for {
		if err := s.Conn.SetWriteDeadline(time.Now().Add(s.layer.Timeout)); err != nil {
			return written, err
		}
		n, err := s.Conn.Write(b[written:])
		written += n
		if n == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
	}
}

func (s *raftStream) Read(b []byte) (int, error) {
	for {
		n, err := s.Conn.Read(b)
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(s.layer.follower(s.peer).installing) >= s.layer.Timeout && !s.layer.elections.awaits(s.peer) {
			if err != nil {
				s.layer.Lost(s.peer)
			}
			return n, err
		}
		if err := s.Conn.SetReadDeadline(time.Now().Add(s.layer.Timeout)); err != nil {
			return 0, err
		}
	}
}

// Close closes the stream and forgets it.
func (s *raftStream) Close() error {
	s.layer.mu.Lock()
	delete(s.layer.open, s)
	s.layer.mu.Unlock()
	return s.Conn.Close()
}
