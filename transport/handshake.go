package transport

import (
	"bufio"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
)

// Roles in a proof: see Key.prove.
const (
	roleDialer   = "dialer"
	roleAcceptor = "acceptor"
)

// dialHandshake performs the dialer's side of the handshake. It returns the peer's identity if the
// peer has proved that it knows the key and has admitted this node.
func dialHandshake(nc net.Conn, kind Kind, me Identity, key Key) (peer Identity, err error) {
	if err := key.checkLoopback(nc); err != nil {
		return peer, err
	}
	if err := me.validate(); err != nil {
		return peer, err
	}
	if !kind.known() {
		return peer, fmt.Errorf("unknown stream kind: %s", kind)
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
	proof := key.prove(roleDialer, []byte(opening), helloBytes, challengeBytes)
	if err := writeMessage(nc, "", proof); err != nil {
		return peer, err
	}
	admissionBytes, err := readMessage(nc)
	if err != nil {
		return peer, err
	}
	v, covered, err := decodeAdmission(admissionBytes)
	if err != nil {
		return peer, err
	}
	// Check the proof before trusting anything in the admission.
	expected := key.prove(roleAcceptor, []byte(opening), helloBytes, challengeBytes, proof, covered)
	switch {
	case v.code == admissionWrongKey, !hmac.Equal(expected, v.proof[:]):
		return peer, ErrKey
	case v.identity.sameNode(me) && v.reason != me.selfRefusal():
		return peer, ErrCopy
	case v.identity.sameNode(me):
		return peer, ErrSelf
	case v.code == admissionRefused:
		return peer, &RefusedError{Peer: v.identity, Reason: v.reason}
	}
	if err := checkCertificate(nc, v.identity); err != nil {
		return peer, fmt.Errorf("the peer claims to be %s, but %w", v.identity.ID, err)
	}
	return v.identity, sameCluster(me, kind, v.identity)
}

// acceptHandshake performs the acceptor's side of the handshake. A rejected peer is notified, but
// learns the reason only if it has proved that it knows the key.
func acceptHandshake(
	nc net.Conn, identity func() Identity, key Key, admit func(Kind, Identity) error,
) (kind Kind, peer Identity, err error) {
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
	if !hmac.Equal(proof, key.prove(roleDialer, opening, helloBytes, challengeBytes)) {
		_ = writeMessage(nc, "", appendAdmission(nil, &admission{code: admissionWrongKey}))
		return kind, peer, ErrKey
	}
	peer = h.identity // an unverified claim; see Accept
	me := identity()
	if err := me.validate(); err != nil {
		return kind, peer, err
	}
	v := admission{code: admissionGranted, identity: me}
	refusal := checkCertificate(nc, peer)
	if refusal == nil {
		refusal = checkPeer(me, kind, peer, admit)
	}
	if refusal != nil {
		v.code, v.reason = admissionRefused, validReason(refusal.Error())
		refusal = fmt.Errorf("node %q was refused: %w", peer.ID, refusal)
	}
	if peer.sameNode(me) {
		v.reason = me.selfRefusal()
	}
	admissionBytes := appendAdmission(nil, &v)
	admissionBytes = append(admissionBytes,
		key.prove(roleAcceptor, opening, helloBytes, challengeBytes, proof, admissionBytes)...)
	if err := writeMessage(nc, "", admissionBytes); err != nil && refusal == nil {
		return kind, peer, err
	}
	return kind, peer, refusal
}

// PeekDialer returns the node ID in the hello of a stream without TLS, or "" for any other
// connection. It consumes nothing. The ID is an unverified claim, for proxies that inject faults.
func PeekDialer(r *bufio.Reader) string {
	const sizeAt = len(nodeMagic) + 1 // after the stream's kind
	const helloAt = sizeAt + 2
	if magic, _ := r.Peek(len(nodeMagic)); string(magic) != nodeMagic {
		return ""
	}
	start, err := r.Peek(helloAt)
	if err != nil {
		return ""
	}
	start, err = r.Peek(helloAt + int(binary.LittleEndian.Uint16(start[sizeAt:])))
	if err != nil {
		return ""
	}
	h, err := decodeHello(start[helloAt:])
	if err != nil {
		return ""
	}
	return h.identity.ID
}

// checkPeer returns the reason to refuse an authenticated peer, or nil to admit it.
func checkPeer(me Identity, kind Kind, peer Identity, admit func(Kind, Identity) error) error {
	if peer.sameNode(me) {
		return ErrSelf
	}
	if err := sameCluster(me, kind, peer); err != nil {
		return err
	}
	if admit == nil {
		return nil
	}
	return admit(kind, peer)
}

// sameCluster returns an error if the peer belongs to another cluster. A node without a cluster
// may connect to any node; the caller decides what it may then do.
func sameCluster(me Identity, kind Kind, peer Identity) error {
	none := [16]byte{}
	//fault:clusters-merge false
	if me.Cluster != peer.Cluster && me.Cluster != none && peer.Cluster != none {
		return &ClusterError{Kind: kind, Peer: peer, own: me.Cluster}
	}
	return nil
}

// sameNode reports whether both identities have the same node ID and data directory.
func (id Identity) sameNode(other Identity) bool {
	return id.ID == other.ID && id.Instance == other.Instance
}

// selfRefusal is the reason that a node gives to a dialer with its own identity.
func (id Identity) selfRefusal() string {
	return fmt.Sprintf("%016x%016x", id.Boot.Hi, id.Boot.Lo)
}

// newRandom returns a fresh nonce, which prevents replay of a recorded handshake.
func newRandom() (r random) {
	_, _ = rand.Read(r[:]) // never returns an error; it crashes the process instead
	return r
}

// Handshake errors. The connection is closed after any of them.
var (
	// ErrHandshake means that the peer did not send a handshake in this format version. It is not a
	// node, or runs an incompatible release; redialing will not help.
	ErrHandshake = errors.New("bad handshake")
	// ErrKey means that the peer has a different cluster key, or none. The nodes belong to
	// different clusters, or one has the wrong key file.
	ErrKey = errors.New("the peer has a different cluster key: give both nodes the same key")
	// ErrCluster means that the peer has the same key but belongs to another cluster.
	ErrCluster = errors.New("the peer belongs to another cluster")
	// ErrSelf means that the peer has this node's identity: it is this node, or runs on a copy of
	// its data directory.
	ErrSelf = errors.New("the peer is this node itself, or a copy of its data directory")
	// ErrCopy is the ErrSelf that a dialer gets from another process.
	ErrCopy = fmt.Errorf("%w: it is another process", ErrSelf)
)

// A ClusterError is an ErrCluster with its details. The peer has proved that it knows the key.
type ClusterError struct {
	Kind Kind
	Peer Identity
	own  [16]byte
}

func (e *ClusterError) Error() string {
	return fmt.Sprintf("%v: %x and %x", ErrCluster, e.own, e.Peer.Cluster)
}

// Unwrap returns ErrCluster.
func (*ClusterError) Unwrap() error { return ErrCluster }

// A RefusedError is returned to a dialer when an authenticated peer refuses the stream. The peer's
// HMAC covers the refusal, so it cannot be forged.
type RefusedError struct {
	Peer   Identity // the node that refused
	Reason string   // human-readable, at most ReasonSizeMax bytes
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

// NewKey derives a Key from the cluster key. An empty cluster key yields the zero Key. The cluster
// key should contain at least 16 random bytes, because an eavesdropper can test guesses against a
// recorded handshake.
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

// String reveals only whether a key is set.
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
