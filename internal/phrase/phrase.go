// Package phrase holds the parts of lockd's own error messages that lockd recognizes again, after
// a protocol or a library has reduced the error to text. Clients and nodes of different versions
// match them, so they must not change.
package phrase

const (
	// IsNode is in a node's response to a client that needs a real Redis or etcd server.
	IsNode = "this is a lockd node"
	// IsAlone is in the error of any process that connects to a replica with an unshared key.
	IsAlone = "the replica is Alone and has no Key, so it admits no other process"
	// NeedsTLS is in a node's response to a plaintext request, in any client protocol.
	NeedsTLS = "this port needs TLS"
	// NotServed is in a port's response while it has no server for gRPC or HTTP.
	NotServed = "is not served at this time"
	// UsesFleetKey is in the error of a handshake with a peer that is not part of any fleet.
	UsesFleetKey = "this side uses a fleet key"
)
