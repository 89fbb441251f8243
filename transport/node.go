package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"net"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// Kind is the purpose of a stream between nodes. The values are sent on the wire.
type Kind byte

const (
	// KindRaft carries the protocol of hashicorp/raft.
	KindRaft Kind = 'R'
	// KindForward carries commands to the leader and their outcomes back.
	KindForward Kind = 'F'
	// KindControl carries one request and one reply.
	KindControl Kind = 'C'
	// KindFleet carries the reports with which replicas manage their own membership.
	KindFleet Kind = 'M'
	// KindProbe carries the probes with which two voters measure their link.
	KindProbe Kind = 'P'
	// KindGossip carries the protocol of hashicorp/memberlist.
	KindGossip Kind = 'G'
)

var kinds = map[Kind]string{
	KindRaft: "raft", KindForward: "forward", KindControl: "control", KindFleet: "fleet", KindProbe: "probe",
	KindGossip: "gossip",
}

// String returns a name for logs.
func (k Kind) String() string { return cmp.Or(kinds[k], fmt.Sprintf("kind %#x", byte(k))) }

// An Identity is what a node says about itself. The handshake proves that the sender knows the
// cluster key, not that its identity is true: see Accept.
type Identity struct {
	Cluster  [16]byte  // zero if the node is in no cluster yet
	ID       string    // 1..255 bytes of UTF-8
	Instance api.Nonce // identifies the data directory
	// Boot identifies the process. It is sent only to a dialer that has the same ID and Instance,
	// and is zero in a peer's Identity.
	Boot api.Nonce
}

// String formats the identity for logs.
func (id Identity) String() string {
	if id.Cluster == [16]byte{} {
		return fmt.Sprintf("%s of no cluster", id.ID)
	}
	return fmt.Sprintf("%s of cluster %s", id.ID, hex.EncodeToString(id.Cluster[:]))
}

// A Conn is a stream to a peer that has proved that it knows the cluster key.
type Conn struct {
	net.Conn
	Kind Kind
	Peer Identity
	// Boot identifies the peer's process. The caller of Dial or Accept sets it, if known.
	Boot api.Nonce
}

// Dial opens a stream to the node at address. If verify is not nil, Dial calls it with the peer's
// identity once the peer has proved that it knows the key and has admitted this node; an error from
// verify fails the dial. Connecting and the handshake together take at most HandshakeTimeout.
//
// With credentials, the stream is encrypted, and the peer's certificate must match the node ID that
// it claims. Pass nil if the peer's port does not use TLS.
//
// The error wraps ErrKey, ErrCluster, ErrSelf, ErrHandshake, a *RefusedError, or an error from
// verify, ctx or the network. On error the connection is closed.
func Dial(
	ctx context.Context, network Network, address string, kind Kind, me Identity, key Key,
	credentials *certs.Credentials, verify func(peer Identity) error,
) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	nc, err := network.Dial(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	if credentials != nil {
		nc = tls.Client(nc, credentials.CallNode()) // the first write performs the TLS handshake
	}
	return connect(ctx, nc, kind, me, key, credentials, verify)
}

// Connect performs Dial's handshake on an existing connection. It takes ownership of nc: on error
// nc is closed, on success it belongs to the Conn.
func Connect(
	ctx context.Context, nc net.Conn, kind Kind, me Identity, key Key, verify func(peer Identity) error,
) (*Conn, error) {
	return connect(ctx, nc, kind, me, key, nil, verify)
}

// connect implements Connect. credentials are nc's, if known, and only explain errors.
func connect(
	ctx context.Context, nc net.Conn, kind Kind, me Identity, key Key, credentials *certs.Credentials,
	verify func(peer Identity) error,
) (*Conn, error) {
	var peer Identity
	err := withDeadline(ctx, nc, func() (err error) {
		if peer, err = dialHandshake(nc, kind, me, key); err != nil {
			return err
		}
		if verify != nil {
			return verify(peer)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("transport: %s stream to %s: %w", kind, nc.RemoteAddr(), credentials.Explain(err))
	}
	return &Conn{Conn: nc, Kind: kind, Peer: peer}, nil
}

// Accept performs the handshake with a peer that called Dial, on a connection from
// Port.NodeListener. It takes ownership of nc: on error nc is closed, and on success it belongs to
// the Conn.
//
// Once the peer has proved that it knows the cluster key, Accept calls me for this node's identity,
// and admit, if not nil, to decide on the peer. An error from admit is returned, and sent to the
// peer as the reason. A peer from another cluster or with this node's own identity is refused
// without calling admit. A peer that does not know the key learns nothing about this node. The
// handshake, including admit, takes at most HandshakeTimeout.
//
// A peer that knows the cluster key can claim any node ID. admit must verify the claim by comparing
// the instance with the one on record for that ID.
func Accept(
	ctx context.Context, nc net.Conn, me func() Identity, key Key, admit func(Kind, Identity) error,
) (*Conn, error) {
	var kind Kind
	var peer Identity
	err := withDeadline(ctx, nc, func() (err error) {
		kind, peer, err = acceptHandshake(nc, me, key, admit)
		return err
	})
	if c, ok := nc.(*conn); ok && err == nil && !c.port.pending.remove(c) {
		err = net.ErrClosed // it was evicted or the port was closed during the handshake
	}
	if err != nil {
		return nil, fmt.Errorf("transport: stream from %s: %w", nc.RemoteAddr(), err)
	}
	return &Conn{Conn: nc, Kind: kind, Peer: peer}, nil
}

// withDeadline runs a handshake, which fails after HandshakeTimeout or when ctx ends. It closes nc
// on failure.
func withDeadline(ctx context.Context, nc net.Conn, run func() error) error {
	err := nc.SetDeadline(time.Now().Add(HandshakeTimeout))
	if err == nil {
		stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
		err = run()
		if !stop() && ctx.Err() != nil {
			err = context.Cause(ctx) // run's error is only a consequence
		}
	}
	if err == nil {
		err = nc.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = nc.Close()
	}
	return err
}

// validate returns an error for an identity that no peer could decode.
func (id Identity) validate() error {
	if id.ID == "" || !api.ValidText(id.ID, MemberSizeMax) {
		return fmt.Errorf("node id %q: not 1..%d bytes of UTF-8 without NUL", id.ID, MemberSizeMax)
	}
	return nil
}

func (k Kind) known() bool { return kinds[k] != "" }
