package transport

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
)

// Roles in a proof: see Key.prove.
const (
	roleDialler  = "dialler"
	roleAcceptor = "acceptor"
)

// dialHandshake performs the dialler's part of the handshake. It returns the peer's identity if the
// peer has proved that it knows the key and has admitted this node.
func dialHandshake(nc net.Conn, kind Kind, me Identity, key Key) (peer Identity, err error) {
	if err := key.checkLoopback(nc); err != nil {
		return peer, err
	}
	if err := me.validate(); err != nil {
		return peer, err
	}
	if !kind.known() {
		return peer, fmt.Errorf("unknown kind of stream: %s", kind)
	}
	opening := nodeMagic + string([]byte{byte(kind)})
	h := hello{identity: me, random: newRandom()}
	helloBytes := appendHello(nil, &h)
	if err := writeMessage(nc, opening, helloBytes); err != nil {
		return peer, err
	}
	challengeBytes, err := readMessage(nc)
	if err != nil {
		return peer, err
	}
	if _, err := decodeChallenge(challengeBytes); err != nil {
		return peer, err
	}
	proof := key.prove(roleDialler, []byte(opening), helloBytes, challengeBytes)
	if err := writeMessage(nc, "", proof); err != nil {
		return peer, err
	}
	verdictBytes, err := readMessage(nc)
	if err != nil {
		return peer, err
	}
	v, covered, err := decodeVerdict(verdictBytes)
	if err != nil {
		return peer, err
	}
	// Check the proof before using anything in the verdict.
	expected := key.prove(roleAcceptor, []byte(opening), helloBytes, challengeBytes, proof, covered)
	switch {
	case v.code == verdictWrongKey, !hmac.Equal(expected, v.proof[:]):
		return peer, ErrKey
	case v.identity.sameNode(me):
		return peer, ErrSelf
	case v.code == verdictRefused:
		return peer, &RefusedError{Peer: v.identity, Reason: v.reason}
	}
	if err := checkCertificate(nc, v.identity); err != nil {
		return peer, fmt.Errorf("the node that answered says that it is %s, but %w", v.identity.ID, err)
	}
	return v.identity, sameCluster(me, v.identity)
}

// acceptHandshake performs the acceptor's part of the handshake. If it refuses the peer, it tells
// the peer so, and the reason only if the peer has proved that it knows the key.
func acceptHandshake(nc net.Conn, identity func() Identity, key Key, admit func(Kind, Identity) error) (kind Kind, peer Identity, err error) {
	if err := key.checkLoopback(nc); err != nil {
		return 0, peer, err
	}
	opening := make([]byte, len(nodeMagic)+1)
	if _, err := io.ReadFull(nc, opening); err != nil {
		return 0, peer, err
	}
	kind = Kind(opening[len(nodeMagic)])
	if string(opening[:len(nodeMagic)]) != nodeMagic || !kind.known() {
		return 0, peer, fmt.Errorf("%w: it begins with %q", ErrHandshake, opening)
	}
	helloBytes, err := readMessage(nc)
	if err != nil {
		return kind, peer, err
	}
	// Send the challenge even if the hello has another version, so that the peer learns this node's
	// version.
	challengeBytes := appendChallenge(nil, &challenge{random: newRandom()})
	h, bad := decodeHello(helloBytes)
	if err := writeMessage(nc, "", challengeBytes); err != nil {
		return kind, peer, err
	}
	if bad != nil {
		return kind, peer, bad
	}
	proof, err := readMessage(nc)
	if err != nil {
		return kind, peer, err
	}
	if !hmac.Equal(proof, key.prove(roleDialler, opening, helloBytes, challengeBytes)) {
		_ = writeMessage(nc, "", appendVerdict(nil, &verdict{code: verdictWrongKey}))
		return kind, peer, ErrKey
	}
	peer = h.identity // a claim that is not proved: see Accept
	me := identity()
	if err := me.validate(); err != nil {
		return kind, peer, err
	}
	v := verdict{code: verdictAdmitted, identity: me}
	refusal := checkCertificate(nc, peer)
	if refusal == nil {
		refusal = checkPeer(me, kind, peer, admit)
	}
	if refusal != nil {
		v.code, v.reason = verdictRefused, validReason(refusal.Error())
		refusal = fmt.Errorf("node %q was refused: %w", peer.ID, refusal)
	}
	verdictBytes := appendVerdict(nil, &v)
	verdictBytes = append(verdictBytes, key.prove(roleAcceptor, opening, helloBytes, challengeBytes, proof, verdictBytes)...)
	if err := writeMessage(nc, "", verdictBytes); err != nil && refusal == nil {
		return kind, peer, err
	}
	return kind, peer, refusal
}

// checkPeer returns the reason to refuse an authenticated peer, or nil to admit it.
func checkPeer(me Identity, kind Kind, peer Identity, admit func(Kind, Identity) error) error {
	if peer.sameNode(me) {
		return ErrSelf
	}
	if err := sameCluster(me, peer); err != nil {
		return err
	}
	if admit == nil {
		return nil
	}
	return admit(kind, peer)
}

// sameCluster returns an error if a and b are members of different clusters. A node without a
// cluster may connect to any other; the caller decides what they may do then.
func sameCluster(a, b Identity) error {
	none := [16]byte{}
	//fault:clusters-merge false
	if a.Cluster != b.Cluster && a.Cluster != none && b.Cluster != none {
		return fmt.Errorf("%w: %x and %x", ErrCluster, a.Cluster, b.Cluster)
	}
	return nil
}

// sameNode reports whether both have the same node id and the same data directory.
func (id Identity) sameNode(other Identity) bool {
	return id.ID == other.ID && id.Instance == other.Instance
}

// newRandom returns a new random value. Each handshake has its own, so that a recorded one cannot
// be replayed.
func newRandom() (r random) {
	_, _ = rand.Read(r[:]) // never fails: it ends the process instead
	return r
}

// Errors of a handshake. After any of them the connection is closed.
var (
	// ErrHandshake: the peer sent something other than a handshake of this format version. It is not a
	// node, or runs an incompatible release; dialling again will not help.
	ErrHandshake = errors.New("bad handshake")
	// ErrKey: the peer has a different cluster key, or none. The two nodes belong to different
	// clusters, or one of them has the wrong key file.
	ErrKey = errors.New("the peer has another cluster key: give both the same key")
	// ErrCluster: the peer has the same key but is a member of another cluster.
	ErrCluster = errors.New("the peer belongs to another cluster")
	// ErrSelf: the peer has this node's own identity. It is this node, or a node that runs on a
	// copy of its data directory.
	ErrSelf = errors.New("the peer is this node itself, or a copy of its data directory")
)

// A RefusedError is returned to a dialler when an authenticated peer refuses the stream. The peer's
// HMAC covers the refusal, so it cannot be forged.
type RefusedError struct {
	Peer   Identity // the node that refused
	Reason string   // for people, at most ReasonSizeMax bytes
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("refused by node %q: %s", e.Peer.ID, e.Reason)
}

// A Key proves that a node belongs to a cluster. It is derived from the cluster key and does not
// contain it. Printing a Key does not reveal it. The zero Key stands for an empty cluster key: it
// proves nothing, and Dial and Accept allow it on loopback connections only.
type Key struct {
	set   bool
	bytes [sha256.Size]byte
}

// NewKey derives a Key from the cluster key. An empty cluster key gives the zero Key. The cluster
// key should have at least 16 random bytes, because somebody who records a handshake can test
// guesses against it.
func NewKey(clusterKey []byte) Key {
	if len(clusterKey) == 0 {
		return Key{}
	}
	derived, err := hkdf.Key(sha256.New, clusterKey, nil, "lockd node handshake 1", sha256.Size)
	if err != nil {
		panic("transport: " + err.Error()) // happens only for a wrong length
	}
	k := Key{set: true}
	copy(k.bytes[:], derived)
	return k
}

// String says only whether there is a key.
func (k Key) String() string {
	if k.set {
		return "key"
	}
	return "no key"
}

// GoString prevents %#v from printing the key.
func (k Key) GoString() string { return k.String() }

// prove returns the HMAC by which one side proves that it knows the key and has seen the same
// messages. role names the side. It is part of the HMAC, so that a side does not accept its own
// proof when it is sent back.
func (k Key) prove(role string, seen ...[]byte) []byte {
	mac := hmac.New(sha256.New, k.bytes[:])
	mac.Write([]byte(role))
	mac.Write([]byte{0})
	for _, part := range seen {
		size := len(part)
		mac.Write([]byte{byte(size), byte(size >> 8)}) // u16: no part is longer than HandshakeSizeMax
		mac.Write(part)
	}
	return mac.Sum(nil)
}

var errNoKey = errors.New("without a cluster key, nodes can connect only over loopback")

// checkLoopback returns an error if there is no key and the connection is not a loopback
// connection.
func (k Key) checkLoopback(nc net.Conn) error {
	if k.set {
		return nil
	}
	for _, address := range []net.Addr{nc.LocalAddr(), nc.RemoteAddr()} {
		if tcp, ok := address.(*net.TCPAddr); ok && !tcp.IP.IsLoopback() {
			return fmt.Errorf("%w: %s is not a loopback address", errNoKey, tcp)
		}
	}
	return nil
}
