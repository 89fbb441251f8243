package rpc

import "time"

// Server limits, in addition to those in package wire. A refusal names the limit.
const (
	// workers is the number of goroutines that are reused across calls. A new goroutine would first
	// have to grow its stack, which takes longer than the rest of a short call. Additional calls
	// get new goroutines.
	workers = 128
	// InFlightMax is the maximum number of pending commands on one stream. At the limit the node
	// stops reading the stream, and flow control blocks the sender.
	InFlightMax = 8192
	// backlogSizeMax is how many bytes of outcomes may wait to be sent on one stream. Above it the
	// node reads no commands from the stream and accepts no events for it.
	backlogSizeMax = 256 << 10
	// callsPerConnectionMax is the maximum number of concurrent streams and calls on one
	// connection. An etcd client shares one connection among all its goroutines; if lock waiters
	// used up the calls, no lock could be released.
	callsPerConnectionMax = 1 << 12
	// headerSizeMax is small because headers contain little more than the method name.
	headerSizeMax = 16 << 10

	// windowSize is how many bytes either side may send on a stream before the other has read them.
	// With a fixed window, gRPC sends no pings to estimate one.
	windowSize = 1 << 20
	// readBufferSize replaces gRPC's 32 KiB, which would be much of an idle connection's memory.
	// TLS has a buffer of its own, and large messages bypass this one.
	readBufferSize = 4 << 10

	// handshakeTimeout limits the time from the first byte of a connection to the end of the HTTP/2
	// handshake.
	handshakeTimeout = 5 * time.Second
	// A peer that has vanished is detected after keepaliveAfter plus keepaliveTimeout, and its
	// streams end.
	keepaliveAfter   = 20 * time.Second
	keepaliveTimeout = 10 * time.Second
	// pingIntervalMin is the minimum interval between a client's pings. A client that pings more
	// often is disconnected.
	pingIntervalMin = 5 * time.Second
	// heartbeatInterval is how often a stream that is not being read shows that the node is alive.
	// A client gives up after a silent second.
	heartbeatInterval = 250 * time.Millisecond
	// statusInterval is how often the node polls the cluster status for its streams.
	statusInterval = 250 * time.Millisecond
)
