package web

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Limits on what clients can use.
const (
	// headerSizeMax fits a fully percent-encoded 512-byte lock name, plus a browser's headers.
	headerSizeMax = 16 << 10
	// headerTimeout limits the time to receive a request, including its small body.
	headerTimeout = 5 * time.Second
	// writeTimeout limits the time to write a response. The worst case is a page of long queues
	// sent to a slow reader.
	writeTimeout = 30 * time.Second
	// idleTimeout is how long a connection may be idle between two requests.
	idleTimeout = 2 * time.Minute
	// readTimeout limits how long the node takes for a read. It exceeds the time to elect a leader.
	readTimeout = 5 * time.Second
	// relayDialTimeout leaves a node without a log time to try other members within readTimeout.
	relayDialTimeout = time.Second
	// relaysMax bounds the reads and streams that a node relays at once. Each costs a member a
	// connection, and counts against the quota of this node's own client.
	relaysMax = 16
	// pageMemory is what a read is charged in unread bytes: enough for a page of locks with long
	// queues.
	pageMemory = 1 << 20
	// bodySizeMax is ample, because a body contains only a few numbers and a label.
	bodySizeMax = 64 << 10
	// subHandlerBodySizeMax is the limit for a SubHandler. It fits 128 KiB of keys and values in
	// base64.
	subHandlerBodySizeMax = 256 << 10
	// waitMax is how long one request can wait for a lock or an event. Most proxies time out
	// sooner. To wait longer, a client retries the request.
	waitMax = 10 * time.Minute
	// changeTimeout limits how long the node takes for a mutation, not counting the wait for a
	// lock. After it, the outcome is unknown.
	changeTimeout = 10 * time.Second
	// transferTimeout is the limit for a leadership transfer, which may try several nodes.
	transferTimeout = 20 * time.Second
	// copyTimeout is the limit for a membership change, a backup and a restore, each of which might
	// copy gigabytes.
	copyTimeout = 10 * time.Minute
	// finalizeTimeout outlasts both an election and the wait for an unresponsive node.
	finalizeTimeout = 15 * time.Second
	// actionTimeoutMax is the most that an operator can ask for, and how long a manual hold can
	// wait. Only its quota bounds what a waiting request costs.
	actionTimeoutMax = 365 * 24 * time.Hour
	// backupPartMax is how much of a backup is written at a time.
	backupPartMax = 64 << 10
	// uploadTimeout is how long the upload of a backup may stall.
	uploadTimeout = 30 * time.Second
	// endTimeout is the limit for ending an identity, which can hold 100,000 locks. Retrying is
	// safe.
	endTimeout = time.Minute
	// keySizeMax is the maximum size of an Idempotency-Key. A UUID has 36 bytes.
	keySizeMax = 255
	// eventsMax is the most losses and recalls that one renewal reports, and the most that the
	// state machine resends at a time.
	eventsMax = fsm.EventsResentMax
	// eventTimeout is how long a renewal waits for events that the state machine has announced.
	eventTimeout = time.Second
	// streamLineSizeMax fits an acquire of 64 names in which every byte is escaped.
	streamLineSizeMax = 256 << 10
	// streamLineSizeUsual fits the response that delivers a grant of one lock.
	streamLineSizeUsual = 144
	// streamInFlightMax exceeds a session's window, so that renewals and retries still fit.
	streamInFlightMax = 2 * api.WindowSize
	// streamEventsMax is how many events can wait for a stream's writer. Renewals resend the rest.
	streamEventsMax = 4096
	// streamReadsMax is how many locks a stream reads at a time. Each is charged pageMemory.
	streamReadsMax = 4
	// streamMessageSize is the size at which the node starts another message for its next line.
	streamMessageSize = 64 << 10
	// streamControlsMax is how many pings and pongs can arrive between two lines. It permits two
	// pings per second until idleTimeout.
	streamControlsMax = 256
	// streamLinger is how long a stream waits for the closing handshake after its last message.
	streamLinger = time.Second
	// streamDrainTimeout is how long a stopping node serves its streams, whose clients might have
	// no other node.
	streamDrainTimeout = time.Second
	// standingInterval is how often the node checks its role and the members while it has streams.
	standingInterval = 250 * time.Millisecond
	// membersMax and membersSizeMax (in bytes) bound the addresses that a stream is told. They are
	// in a header, and nginx rejects a response whose headers exceed 4 KiB.
	membersMax     = 16
	membersSizeMax = 2 << 10
	// streamBackoff selects a delay of about 0.1 s before a retry, and streamRetryMax caps the
	// longer one of an overloaded node, since the request might be a renewal.
	streamBackoff  = 4
	streamRetryMax = 500 * time.Millisecond
	// pageDefault and pageMax are the default and the maximum of backend.Query.Limit.
	pageDefault = 100
	pageMax     = 1000
	// pageBuffer is how many bytes of a page go out with one system call.
	pageBuffer = 64 << 10
)
