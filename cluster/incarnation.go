package cluster

import (
	"hash/crc32"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An incarnation identifies a node from one start until it stops. Two can collide, so use it only
// where a mistake is safe, as in dead_nodes.go.
type incarnation struct {
	node nodeHash
	boot uint16 // random
}

// A nodeHash is a 24-bit hash of a node's ID.
type nodeHash uint32

func hashNodeID(id string) nodeHash { return nodeHash(crc32.ChecksumIEEE([]byte(id)) >> 8) }

func newIncarnation(id string) incarnation {
	return incarnation{node: hashNodeID(id), boot: uint16(backend.NewNonce().Hi)}
}

// replaces reports whether other is a different incarnation of the same node.
func (i incarnation) replaces(other incarnation) bool {
	return i.node == other.node && i.boot != other.boot
}

// The state machine knows nothing of nodes. All it keeps of a session's connection is the low half
// of the last attach's nonce, so that half names the incarnation:
//
//	node (24 bits) | boot (16 bits) | random (24 bits)
//
// The high half is random, and keeps the nonce unique.
const (
	bootShift = 24
	nodeShift = bootShift + 16
)

// attachNonce returns a new nonce for an attach through this incarnation.
func (i incarnation) attachNonce() api.Nonce {
	nonce := backend.NewNonce()
	nonce.Lo = uint64(i.node)<<nodeShift | uint64(i.boot)<<bootShift | nonce.Lo&(1<<bootShift-1)
	return nonce
}

// incarnationOf decodes the low half of an attachNonce.
func incarnationOf(attach uint64) incarnation {
	return incarnation{node: nodeHash(attach >> nodeShift), boot: uint16(attach >> bootShift)}
}
