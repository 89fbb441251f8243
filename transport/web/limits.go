package web

import (
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// Limits on what clients can use.
const (
	// headerSizeMax allows for a lock's name of 512 bytes, three times as long when
	// percent-encoded, and the headers of a browser.
	headerSizeMax = 16 << 10
	// headerTimeout limits the time to receive a request with its body, which is small.
	headerTimeout = 5 * time.Second
	// answerTimeout limits the time to write an answer. A page of long queues to a slow reader
	// takes longest.
	answerTimeout = 30 * time.Second
	// idleTimeout is how long a connection may be idle between two requests.
	idleTimeout = 2 * time.Minute
	// readTimeout limits the time of a read in the node. Electing a leader takes less.
	readTimeout = 5 * time.Second
	// pageMemory is what a read counts for as unread bytes. It may need that for a page of locks with long queues.
	pageMemory = 1 << 20
	// bodySizeMax is ample, because a body contains only a few numbers and a label.
	bodySizeMax = 64 << 10
	// guestBodySizeMax is that of a Guest's requests: 128 KiB of keys and values in base64.
	guestBodySizeMax = 256 << 10
	// waitMax is how long one request may wait for a lock. Most proxies give up earlier. To wait
	// longer, a client repeats the request.
	waitMax = 10 * time.Minute
	// changeTimeout limits the time of a change in the node, in addition to the wait for a lock.
	// After it the outcome is unknown.
	changeTimeout = 10 * time.Second
	// transferTimeout is the same for a change of the leader, of which several nodes may be asked.
	transferTimeout = 20 * time.Second
	// endTimeout is the same for ending all that an identity has, which may be some 100,000 locks. It can be repeated.
	endTimeout = time.Minute
	// heartbeatInterval is how often a viewer of the overview hears that the stream is alive, if nothing changes. The dashboard gives up after three.
	heartbeatInterval = 10 * time.Second
	// keySizeMax is the maximum size of an Idempotency-Key. A UUID has 36 bytes.
	keySizeMax = 255
	// lossesMax is how many losses one renewal reports. The machine repeats no more at once.
	lossesMax = fsm.EventsResentMax
	// lossTimeout is how long a renewal waits for the events of losses that the machine has
	// announced.
	lossTimeout = time.Second
	// pageDefault and pageMax are the default and the maximum of backend.Query.Limit.
	pageDefault = 100
	pageMax     = 1000
)
