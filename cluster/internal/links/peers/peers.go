// Package peers opens and accepts streams between nodes, and decides which peers to trust.
//
// Invariants: the peer on a Raft or forward stream belongs to this cluster and is reachable at its
// advertised address; each data directory votes at most once per term.
package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport"
)

// Peers opens and accepts streams to other nodes. The handshake in package transport proves that a
// peer has the cluster key and belongs to this cluster. It cannot detect a peer that runs on a copy
// of a member's data directory, which would give that member a second vote in a term. There are two
// cases:
//
//   - The copy was started elsewhere, so its address differs from the member's. (A member that has
//     really moved needs the operator's confirmation; see moved.go.)
//   - The configuration was copied too. The copy reports the right address, but another process
//     responds there.
//
// On Raft and forward streams the dialer therefore first announces its address and boot ID. The
// acceptor checks them, and dials back once per process. A node that is refused for either reason
// stops and reports why.
//
// A peer whose disk was wiped has a new data directory. To Raft it is a different server, with no
// vote until it is added; see Check.
type Peers struct {
	Options
	Boot member.Instance
	key  transport.Key

	mu           sync.Mutex                     // guards the fields below; never held across I/O
	verified     map[string]process             // by ID: peers that responded at their advertised address
	moves        map[string]move                // by ID: members that are not at their configured address
	lastRefusals map[string]string              // by ID: the last refusal logged
	clocks       map[string]clockReading        // by ID
	relayed      clockReading                   // see NoteRelayedClock
	dials        map[*context.CancelFunc]string // the addresses of dials in progress; see cancelOnMove
	rivals       map[string]rivalContact        // by address
	stopped      bool                           // Fail was called
}

type Options struct {
	Identity *datadir.Identity
	Address  string // this node's advertised address
	Key      []byte // the cluster key
	// Network leads to the other nodes. Nil means TCP.
	Network transport.Network
	// Names resolves their addresses. If it is nil, Network does so in each dial.
	Names *dnscache.Cache
	// Credentials encrypt the streams to other nodes. Nil disables TLS.
	Credentials *certs.Credentials
	// Members has each member's configured address and data directory.
	Members *member.Table
	// Moved is the operator's confirmation that no process still runs at this node's old address.
	Moved bool
	// Unconfirmed reports whether this node might run on a copy of a data directory. It then has
	// only fleet streams. Nil means that it does not.
	Unconfirmed func() bool
	// HeartbeatTimeout is Raft's; see Limit.
	HeartbeatTimeout time.Duration
	// OldAddressTimeout limits the probe of a moved member's old address. The default is
	// member.QueryTimeout, because a host that is down never responds.
	OldAddressTimeout time.Duration
	// CloseStreams closes the Raft streams to a member, except those to the process with the given
	// boot ID. It may be nil.
	CloseStreams func(of member.Ref, except api.Nonce)
	// Sighted is called for every authenticated handshake, in either direction, in which the peer
	// names a cluster while this node has none. It may be nil.
	Sighted func(member.ClusterID)
	// Fail is called once if the cluster permanently refuses this node. It must not block.
	Fail func(error)
	// MaxLevel is the highest feature level that this node advertises. The default is
	// api.LevelLatest.
	MaxLevel api.Level
	// Level returns the cluster's feature level as of the last applied entry. Nil means level 1.
	Level func() api.Level
	// WallClock returns this node's wall clock. Nil means the system's.
	WallClock func() api.WallTime
	// Logger logs refused peers. Nil disables logging.
	Logger *slog.Logger
}

func New(o Options) *Peers {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Network == nil {
		o.Network = transport.TCP{}
	}
	if o.Unconfirmed == nil {
		o.Unconfirmed = func() bool { return false }
	}
	if o.WallClock == nil {
		o.WallClock = func() api.WallTime { return api.WallTime(time.Now().UnixNano()) }
	}
	o.MaxLevel = cmp.Or(o.MaxLevel, api.LevelLatest)
	o.OldAddressTimeout = cmp.Or(o.OldAddressTimeout, member.QueryTimeout(o.HeartbeatTimeout))
	return &Peers{
		Options: o, Boot: member.Instance(backend.NewNonce()), key: transport.NewKey(o.Key),
		verified: make(map[string]process), moves: make(map[string]move), lastRefusals: make(map[string]string),
		clocks: make(map[string]clockReading), dials: make(map[*context.CancelFunc]string),
		rivals: make(map[string]rivalContact),
	}
}

// Limit adapts a limit on an exchange with another node to how distant that can be.
func (p *Peers) Limit(d time.Duration) time.Duration { return wait.Scaled(d, p.HeartbeatTimeout) }

// handshakeIdentity returns this process's identity.
func (p *Peers) handshakeIdentity() transport.Identity {
	me := p.Identity.Transport()
	me.Boot = api.Nonce(p.Boot)
	return me
}

var errUnconfirmed = errors.New("it has a new address, and is checking that its data directory is not a copy")

// Dial opens a stream to the node at address. It returns an error if the peer is not the member
// that it claims to be, or if it refuses this node.
func (p *Peers) Dial(ctx context.Context, kind transport.Kind, address string) (*transport.Conn, error) {
	return p.DialAt(ctx, kind, member.ServerAddress{Address: address})
}

// DialAt is like Dial, but if at has a Ref, it accepts only that node and data directory. It dials
// all addresses of a DNS name in parallel, since some might not respond, and uses the first that
// reaches the right node.
func (p *Peers) DialAt(ctx context.Context, kind transport.Kind, at member.ServerAddress) (*transport.Conn, error) {
	if p.Unconfirmed() {
		return nil, fmt.Errorf("this node does not dial: %w", errUnconfirmed)
	}
	ctx, cancel := context.WithTimeout(ctx, transport.HandshakeTimeout+p.Limit(announceTimeout))
	defer cancel()
	if !isOpen(kind) { // M3 needs the response of an old address
		defer p.cancelOnMove(at.Address, cancel)()
	}
	addresses, err := p.Names.Resolve(ctx, at.Address)
	if len(addresses) == 0 {
		return nil, err
	}
	return dnscache.Race(ctx, addresses, 0, func(ctx context.Context, address string) (*transport.Conn, error) {
		return p.dialOne(ctx, kind, at, address)
	})
}

func (p *Peers) dialOne(
	ctx context.Context, kind transport.Kind, at member.ServerAddress, address string,
) (*transport.Conn, error) {
	c, err := transport.Dial(ctx, p.Network, address, kind, p.handshakeIdentity(), p.key, p.Credentials,
		func(peer transport.Identity) error {
			if at.Ref != (member.Ref{}) && !at.Matches(member.RefOf(peer)) {
				return fmt.Errorf("node %s responded at %s, where node %s was expected", member.RefOf(peer), at.Address, at.Ref)
			}
			return p.checkAcceptor(kind, peer, at.Address)
		})
	if kind == transport.KindGossip {
		p.noteGossipDial(address, err)
	}
	if err != nil || isOpen(kind) {
		return c, err
	}
	if err := p.announce(ctx, c); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Accept runs the handshake on an incoming connection. On error it closes the connection and logs
// any refusal.
func (p *Peers) Accept(ctx context.Context, nc net.Conn) (*transport.Conn, error) {
	c, err := transport.Accept(ctx, nc, p.handshakeIdentity, p.key, p.admit)
	host, _, _ := net.SplitHostPort(nc.RemoteAddr().String()) // drop the ephemeral port
	// Omit the details, with which an unauthenticated peer could flood the log.
	switch {
	case errors.Is(err, api.ErrFormat):
		p.LogRefusal(host, fmt.Errorf("it runs %w: run the same build on all nodes", api.ErrFormat))
	case errors.Is(err, transport.ErrKey):
		p.LogRefusal(host, transport.ErrKey)
	case errors.Is(err, transport.ErrHandshake):
		p.LogRefusal(host, transport.ErrHandshake)
	}
	if other, is := errors.AsType[*transport.ClusterError](err); is {
		if other.Kind == transport.KindGossip {
			p.noteRival(other.Peer, host, false)
		}
		if why := errors.Unwrap(err); p.Changed(host+why.Error(), why) { // a host can have several nodes
			p.Logger.Error("refused a node from another cluster", "peer", host, "why", why)
		}
	}
	if err != nil || isOpen(c.Kind) {
		return c, err
	}
	if err := p.checkAnnouncement(ctx, c); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// DialFleet opens a fleet stream. It names no cluster in the handshake, because two clusters of one
// fleet must be able to settle which of them ends.
func (p *Peers) DialFleet(ctx context.Context, address string) (*transport.Conn, error) {
	me := p.handshakeIdentity()
	me.Cluster = member.ClusterID{}
	return transport.Dial(ctx, resolving{p.Network, p.Names}, address, transport.KindFleet, me, p.key, p.Credentials, nil)
}

// Connect opens a connection without a handshake.
func (p *Peers) Connect(ctx context.Context, address string) (net.Conn, error) {
	return resolving{p.Network, p.Names}.Dial(ctx, address)
}

// A resolving network dials names through a cache.
type resolving struct {
	transport.Network
	names *dnscache.Cache
}

func (r resolving) Dial(ctx context.Context, address string) (net.Conn, error) {
	return r.names.Dialer(r.Network.Dial)(ctx, address)
}

// isOpen reports whether nodes outside the cluster may open a kind of stream.
func isOpen(kind transport.Kind) bool {
	return kind == transport.KindControl || kind == transport.KindFleet || kind == transport.KindGossip
}

// admit applies the checks that need only the handshake.
func (p *Peers) admit(kind transport.Kind, peer transport.Identity) error {
	//fault:handshake-is-no-sighting false
	if c := member.ClusterID(peer.Cluster); c.Known() && !p.Identity.ClusterID().Known() && p.Sighted != nil {
		p.Sighted(c)
	}
	if kind != transport.KindFleet && p.Unconfirmed() {
		return errUnconfirmed
	}
	if isOpen(kind) {
		return nil
	}
	switch me := p.Identity.ClusterID(); {
	case !me.Known():
		return errors.New("it is not a member of a cluster yet")
	case me != member.ClusterID(peer.Cluster):
		return fmt.Errorf("it is a member of cluster %s, and this node has not joined a cluster", me)
	}
	return nil
}

func (p *Peers) checkAcceptor(kind transport.Kind, peer transport.Identity, address string) error {
	if err := p.admit(kind, peer); err != nil || isOpen(kind) {
		return err
	}
	if at, known := p.Locate(peer.ID); known && at.Ref == member.RefOf(peer) && at.Address != address {
		return fmt.Errorf("node %s responded at %s, but is a member at %s", peer.ID, address, at.Address)
	}
	return nil
}

// SelfReport returns the report fields that every request must carry.
func (p *Peers) SelfReport() NodeReport {
	s := p.Identity.Record()
	return NodeReport{
		Ref: s.Ref, Boot: p.Boot, Address: p.Address, Level: p.MaxLevel, MoveState: p.MoveState(), Promised: s.Promised,
		Cluster: s.Cluster,
	}
}

// Ask sends one control request to the node at address. If q has no report, Ask adds this node's.
func (p *Peers) Ask(ctx context.Context, address string, q Request) (Reply, error) {
	timeout := ControlTimeout
	if q.Kind == RequestChange || q.Kind == RequestUpgrade || q.Fresh { // these wait for a commit
		timeout = AddMemberTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, p.Limit(timeout))
	defer cancel()
	return p.ask(ctx, address, q)
}

// Query asks the member with the given ID about its state. It returns an error if the member
// refuses, or if another node responds at its address.
func (p *Peers) Query(ctx context.Context, id string, q Request) (Reply, error) {
	at, _ := p.Locate(id)
	r, err := p.Ask(ctx, at.Address, q)
	switch {
	case err != nil:
		return Reply{}, err
	case r.From.ID != id || r.From.Cluster != p.Identity.ClusterID() || r.Refusal != (Refusal{}):
		return Reply{}, fmt.Errorf("cluster: node %s at %s refused the state query: %s",
			r.From.ID, at.Address, r.Refusal.Reason)
	}
	return r, nil
}

func (p *Peers) ask(ctx context.Context, address string, q Request) (Reply, error) {
	c, err := p.Dial(ctx, transport.KindControl, address)
	if err != nil {
		return Reply{}, err
	}
	if q.From.Address == "" {
		q.From = p.SelfReport()
	}
	return p.exchange(ctx, c, q)
}
