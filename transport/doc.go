// Package transport provides the single TCP port on which a node serves every protocol. Its
// subpackages are the client protocols.
//
// Packages cluster and cluster/server open a port themselves.
//
// # The port
//
// A [Port] detects a new connection's protocol from its first bytes. It reads at most 24 bytes and
// waits at most five seconds:
//
//	LKD1                            a node
//	PRI * HTTP/2.0 ...              gRPC
//	GET, POST, ... and a space      HTTP/1
//	*, or PING, SET, ... inline     RESP, the Redis protocol
//
// It then passes the connection to that protocol's net.Listener:
//
//	port, err := transport.Listen("127.0.0.1:7600", transport.Options{})
//	...
//	echo := port.Listener(transport.Protocol{Name: "echo", Prefixes: []string{"ECHO "}})
//
// If a known protocol has no listener, its connections get an error in that protocol and are
// closed. Connections with an unknown protocol are closed silently. A web page can make a browser
// POST to this port, but such a request is always routed to HTTP, never to RESP.
//
// # TLS
//
// With [Options.Credentials], the port accepts only TLS 1.3, even on loopback. After the handshake
// it detects the protocol as above. If one was negotiated with ALPN, the first bytes must match it:
//
//	lockd-node    nodes, which must negotiate it
//	http/1.1      HTTP/1, even if the client also offers h2, as curl does
//	h2            gRPC
//
// A plaintext client gets an error in its own protocol and is disconnected. Client certificates are
// optional. An accepted connection has the methods
//
//	PeerCertificate() *x509.Certificate // verified, or nil
//	Secure() bool
//
// # Streams between nodes
//
// [Dial], [Connect], [Accept], [FrameReader], [FrameWriter] and the types that they use are the
// authenticated streams between nodes. Only package cluster needs them.
package transport

// The design, for contributors.
//
// When a node fails, all its clients reconnect to the other nodes simultaneously. So TLS handshakes
// compute only in tasks, which package gate schedules, and both the gate and the accept loop pause
// for the rest of the process. Nodes have a queue of their own, but no exemption, because any peer
// can claim to be one. A peer stays queued for as long as it waits, unless it is evicted, and loses
// its position when it closes the connection. See gatedConn. Established clients yield too: their
// reads and writes pass a gate.Turnstile.
//
// # Streams between nodes
//
// [Dial] and [Accept] open a stream for Raft, for forwarded commands or for one control request.
// [FrameReader] and [FrameWriter] split it into frames. Both nodes prove that they know the cluster
// key without sending it; docs/internals/formats.md specifies the messages. Each proof is an HMAC
// of everything sent before it, so an attacker cannot alter the stream kind, an identity, the
// version or the reason for a refusal. The proof covers both sides' nonces, which prevents replay,
// and the sender's role, which prevents reflection. An acceptor reveals its identity only after the
// dialer has proved that it knows the key, and a [RefusedError] cannot be forged without the key.
// Nodes of different clusters reject each other even if their keys are equal.
//
// An empty cluster key proves nothing, so it allows only loopback connections.
//
// With TLS, the handshake runs inside it, and each side must also present a certificate for the
// node ID that it claims; see package certs.
//
// # What this package does not do
//
// It does not encrypt without credentials. The handshake proves only who opened a stream: a passive
// attacker can read all data and try to guess a weak cluster key, and an active one can hijack the
// stream after the handshake.
//
// It does not authorize clients or interpret commands: a frame is a type and bytes.
//
// # Limits
//
// All limits are in limits.go. A connection is pending until its first bytes identify a client
// protocol, or until a node's handshake completes. Beyond PendingMax pending connections, each new
// one evicts an old one. An unauthenticated peer can make a node allocate at most HandshakeSizeMax
// bytes per message.
