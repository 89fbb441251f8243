package transport

import (
	"time"

	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Limits on what an unauthenticated peer can use. A connection that exceeds one is refused or
// closed; no memory is allocated before the check.
const (
	// MemberSizeMax limits a node's ID and address, in bytes.
	MemberSizeMax = 255
	// SniffSizeMax is the number of bytes read to detect the protocol. The HTTP/2 preface is the
	// longest prefix.
	SniffSizeMax = 24
	// SniffTimeout is how long a connection can take to send its first bytes. Clients send them
	// immediately; five seconds allow for several lost packets.
	SniffTimeout = 5 * time.Second
	// PendingMax limits pending connections: accepted, but neither identified as a client nor
	// authenticated as a node. Each further connection evicts the oldest one from a busy address,
	// so a flood of silent connections cannot lock out a peer that sends promptly. The limit leaves
	// room for all of a failed node's clients to reconnect simultaneously.
	PendingMax = 2048
	// ClientsMax limits open client connections (gRPC, HTTP and RESP together); each identity has a
	// quota of it. Node connections are exempt, so that clients cannot starve the cluster.
	ClientsMax = usage.ConnectionsMax
	// DescriptorsForFiles is how many file descriptors are reserved for the node's own files: two
	// log segments, a snapshot that it writes, one that it sends or receives, and its identity. A
	// node that cannot open one of its files stops, but a refused connection can be retried.
	DescriptorsForFiles = 16
	// DescriptorsForNodes is how many more are reserved for node streams, up to a quarter of the
	// process's limit. Each pair of nodes uses about six.
	DescriptorsForNodes = 48
	// Counting open descriptors is too slow to do for every connection. While enough are free, the
	// count is repeated once 1/8 of the free ones might have been used (recountFreeDivisor). When
	// they are scarce, it is repeated after open/64 connections (recountOpenDivisor). If counting
	// fails, it is retried after recountRetry connections.
	recountFreeDivisor = 8
	recountOpenDivisor = 64
	recountRetry       = 1 << 16
	// descriptorWarningInterval is the minimum time between two log messages about refused
	// connections for lack of descriptors.
	descriptorWarningInterval = time.Minute
	// handshakeWarningInterval is the minimum time between two warnings about failed TLS
	// handshakes, of nodes or of clients. Both redial several times a second.
	handshakeWarningInterval = 10 * time.Second
	// ListenerBacklog limits one protocol's connections waiting for Accept, like a socket's
	// backlog.
	ListenerBacklog = 2048

	// HandshakeTimeout limits the whole handshake between nodes. For Dial it includes connecting.
	HandshakeTimeout = 5 * time.Second
	// HandshakeSizeMax limits one handshake message, and thus what an unauthenticated peer can make
	// a node allocate at a time.
	HandshakeSizeMax = 1024
	// ReasonSizeMax limits the reason in a refusal, which becomes one log line.
	ReasonSizeMax = 512

	// FrameSizeMax limits a frame's payload. It fits several log entries, which are at most 256 KiB
	// each.
	FrameSizeMax = 1 << 20

	// lingerTimeout and lingerSizeMax limit the draining of a refused connection. Closing it with
	// unread data would cause a TCP reset, and the peer might miss the refusal.
	lingerTimeout = time.Second
	lingerSizeMax = 64 << 10

	// earlySizeMax limits what a peer sends after its TLS hello while that is queued. It fits a
	// ChangeCipherSpec record, but not an alert, with which some clients announce that they leave.
	earlySizeMax = 6

	// acceptBurst is how many connections the port accepts before it pauses for the rest of the
	// process. Even without TLS, setting them up takes a few milliseconds.
	acceptBurst = 32

	// delayMin is how long a TLS handshake must be queued to show an overload. Probes and some
	// clients give up after that long.
	delayMin = time.Second
	// overloadMemory is how long an overload is reported after its end. That leaves an operator
	// time to look, but one overload does not raise the alert for lasting warnings.
	overloadMemory = 15 * time.Minute

	// After a failed accept (for example, without free file descriptors) the port waits for
	// acceptPauseMin, and twice as long after each further failure, up to acceptPauseMax.
	acceptPauseMin = 5 * time.Millisecond
	acceptPauseMax = time.Second

	// TCP keepalive detects a dead peer within about 15 seconds.
	keepAliveIdle     = 6 * time.Second
	keepAliveInterval = 3 * time.Second
	keepAliveCount    = 3
)
