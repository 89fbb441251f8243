// Package peers opens and accepts the streams between nodes, and decides which nodes this one talks
// to.
//
// Invariants: the peer on a raft or forward stream belongs to this cluster, and can be called at its
// address; each data directory votes once in a term.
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
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/certs"
)

// Peers opens and accepts the streams to other nodes, and decides which nodes this one talks to.
// The handshake of package transport proves that a peer has the cluster key and belongs to this
// cluster. It does not detect a peer that runs on a copy of a member's data directory, which would give
// that member a second vote in a term:
//
//   - started elsewhere: its address differs from the member's (a member that has really moved needs
//     the operator's confirmation: see moved.go);
//   - copied together with its configuration: it reports the right address, but another process
//     answers there.
//
// A peer whose disk was wiped has a new data directory. That is another server for raft, and has no vote
// before it is added: see Check.
//
// So on raft and forward streams the dialer first announces its address and the number of its
// process. The acceptor compares them, and calls back once for each process. A node that is refused
// for one of these reasons stops and says why.
type Peers struct {
	Options
	Boot  member.Instance
	key   transport.Key
	names *names

	mu           sync.Mutex         // guards the fields below; never held across I/O
	verified     map[string]process // by id: peers that have answered at their own address
	moves        map[string]move    // by id: members that are not at their address in the membership
	lastRefusals map[string]string  // by id: the last refusal logged
	stopped      bool               // Fail was called
}

type Options struct {
	Identity *datadir.Identity
	Address  string // advertised by this node
	Key      []byte // the cluster key
	// Credentials encrypt the streams to other nodes; nil if these do not use TLS.
	Credentials *certs.Credentials
	// Member returns where the member with an id is, and with which data directory, by raft's latest configuration. It is called for each
	// message of raft, and must not block.
	Member func(id string) (member.Place, bool)
	// Moved is the operator's confirmation that no process runs at this node's old address any
	// more.
	Moved bool
	// OldAddressTimeout bounds the call to the old address of a member that has moved; 0 is a second.
	OldAddressTimeout time.Duration
	// CloseStreams closes raft's streams with a member, except those with this process of it; may be nil.
	CloseStreams func(of member.Ref, except fsm.Nonce)
	// Fail is called once if the cluster refuses this node for good. It must not block.
	Fail func(error)
	// Knows is the highest feature level that this node tells the others; 0 is fsm.LevelLatest.
	Knows fsm.Level
	// Level returns the feature level of the cluster, as far as this node has applied the log. nil is level 1.
	Level func() fsm.Level
	// Logger logs refused peers; nil is silent.
	Logger *slog.Logger
}

func New(o Options) *Peers {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Knows, o.OldAddressTimeout = cmp.Or(o.Knows, fsm.LevelLatest), cmp.Or(o.OldAddressTimeout, oldAddressTimeout)
	return &Peers{
		Options: o, Boot: member.Instance(backend.NewNonce()), key: transport.NewKey(o.Key), names: newNames(),
		verified: make(map[string]process), moves: make(map[string]move), lastRefusals: make(map[string]string),
	}
}

// Dial opens a stream to the node at address. It returns an error if the peer is not the member
// that it claims to be, or if it refuses this node.
func (p *Peers) Dial(ctx context.Context, kind transport.Kind, address string) (*transport.Conn, error) {
	return p.DialAt(ctx, kind, member.Place{Address: address})
}

// DialAt is Dial for a place. If the place has a Ref, only that node is accepted, with that data directory. All
// addresses of a DNS name are dialled at once, because some may not answer; the first one with the
// right node is used.
func (p *Peers) DialAt(ctx context.Context, kind transport.Kind, at member.Place) (*transport.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, transport.HandshakeTimeout+announceTimeout)
	defer cancel() // closes connections that come too late
	addresses := p.names.addresses(ctx, at.Address)
	if len(addresses) == 1 {
		return p.dialOne(ctx, kind, at, addresses[0])
	}
	type dialled struct {
		conn *transport.Conn
		err  error
	}
	results := make(chan dialled)
	for _, address := range addresses {
		go func() {
			c, err := p.dialOne(ctx, kind, at, address)
			select {
			case results <- dialled{c, err}:
			case <-ctx.Done():
				if c != nil {
					c.Close()
				}
			}
		}()
	}
	var last error
	for range addresses {
		select {
		case got := <-results:
			if got.err == nil {
				return got.conn, nil
			}
			last = got.err
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return nil, last
}

func (p *Peers) dialOne(ctx context.Context, kind transport.Kind, at member.Place, address string) (*transport.Conn, error) {
	c, err := transport.Dial(ctx, address, kind, p.Identity.Transport(), p.key, p.Credentials, func(peer transport.Identity) error {
		if at.Ref != (member.Ref{}) && !at.IsAnsweredBy(member.RefOf(peer)) {
			return fmt.Errorf("node %s answered at %s, where node %s was expected", member.RefOf(peer), at.Address, at.Ref)
		}
		return p.checkAnswerer(kind, peer, at.Address)
	})
	if err != nil || kind == transport.KindControl {
		return c, err
	}
	if err := p.announce(ctx, c); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Accept runs the handshake on an incoming connection. On an error the connection is closed, and a
// refusal was logged.
func (p *Peers) Accept(ctx context.Context, nc net.Conn) (*transport.Conn, error) {
	c, err := transport.Accept(ctx, nc, p.Identity.Transport, p.key, p.admit)
	host, _, _ := net.SplitHostPort(nc.RemoteAddr().String()) // without the port, which always differs
	for _, kind := range []error{transport.ErrKey, transport.ErrHandshake} {
		if errors.Is(err, kind) {
			p.LogRefusal(host, kind)
		}
	}
	if errors.Is(err, transport.ErrCluster) {
		if why := errors.Unwrap(err); p.Changed(host, why) {
			p.Logger.Error("refused a node of another cluster", "peer", host, "why", why)
		}
	}
	if err != nil || c.Kind == transport.KindControl {
		return c, err
	}
	if err := p.checkAnnouncement(ctx, c); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// admit makes the part of the decision that needs only the handshake. Control streams are open to
// nodes without a cluster too.
func (p *Peers) admit(kind transport.Kind, peer transport.Identity) error {
	if kind == transport.KindControl {
		return nil
	}
	switch me := p.Identity.ClusterID(); {
	case !me.Known():
		return errors.New("it is not a member of a cluster yet")
	case me != member.ClusterID(peer.Cluster):
		return fmt.Errorf("it is a member of cluster %s, you are of none", me)
	}
	return nil
}

func (p *Peers) checkAnswerer(kind transport.Kind, peer transport.Identity, address string) error {
	if err := p.admit(kind, peer); err != nil || kind == transport.KindControl {
		return err
	}
	if at, known := p.Locate(peer.ID); known && at.Ref == member.RefOf(peer) && at.Address != address {
		return fmt.Errorf("node %s answered at %s, but is a member at %s", peer.ID, address, at.Address)
	}
	return nil
}

// SelfReport returns the part of a report that every request must have.
func (p *Peers) SelfReport() Report {
	s := p.Identity.Record()
	return Report{Ref: s.Ref, Boot: p.Boot, Address: p.Address, Level: p.Knows, MoveState: p.MoveState(), Promised: s.Promised, Cluster: s.Cluster}
}

// Ask sends one control request to the node at address. Without a report in it, this node's own one is sent.
func (p *Peers) Ask(ctx context.Context, address string, q Request) (Reply, error) {
	timeout := ControlTimeout
	if q.Kind == RequestChange {
		timeout = AddMemberTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return p.ask(ctx, address, q)
}

// Query sends a request about its state to the member with the given ID. It returns an error if the
// member refuses, or if another node responds at its address.
func (p *Peers) Query(ctx context.Context, id string, kind RequestKind, check fsm.Check) (Reply, error) {
	at, _ := p.Locate(id)
	r, err := p.Ask(ctx, at.Address, Request{Kind: kind, Check: check})
	switch {
	case err != nil:
		return Reply{}, err
	case r.From.ID != id || r.From.Cluster != p.Identity.ClusterID() || r.Refusal != (Refusal{}):
		return Reply{}, fmt.Errorf("cluster: node %s at %s does not compare its state: %s",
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
	return exchange(ctx, c, q)
}
