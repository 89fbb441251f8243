package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// A sessionless client, such as a Redis client, that gets no response retries through another node.
// The first attempt must not execute after that: it could release a lock that the client has
// acquired since, or acquire one that no client knows about. The node therefore gives each request
// a deadline in machine time, after which the state machine rejects it.
//
// # Safety
//
// Invariant: a sessionless request does not undo what its client did after retrying it.
//
// Assumptions:
//
//   - A request's age is not underestimated. A node can learn the time before it has drained its
//     sockets, so it counts from an earlier sample, and after a pause it treats the first requests
//     as expired. Enforced by [requestDeadlines.expiry].
//   - A request does not outwait its client while machine time is stopped. Enforced by package
//     caller and [internalNode.LastTokenAt].
//   - A stalled stream to the leader delivers nothing, whatever the deadline. Enforced by
//     [forward.Server.Serve].
//   - The client waits 3 s before it retries. Its request is not delayed on its way to the node,
//     or by a stream that lags without stalling while the node does not know the leader's time.
//     Left to the user: "Delayed duplicates" in docs/reference/conditions.md.

const (
	// requestTTL is the longest time from a request's arrival to its execution, excluding
	// elections.
	requestTTL = api.Duration(caller.RetryAfter)
	// tokenSamplesMax samples cover more than the 10 s for which a request can wait.
	tokenSamplesMax = 64
	// settleTime is the longest a running node takes to read what has arrived.
	settleTime = 200 * time.Millisecond
	// sampleInterval is the usual time between samples. wait.Tick shortens it to settleTime at
	// most, even after a pause, which a ticker would not guarantee.
	sampleInterval = settleTime * 5 / 4
	// backlogTime is the longest it takes to read the backlog after a pause.
	backlogTime = time.Second
	// pauseMin is the shortest gap between clock samples that counts as a process pause.
	pauseMin = time.Second
	// tooOld is the deadline for requests of unknown age. No machine time precedes it.
	tooOld = api.Instant(1)
)

// requestDeadlines tracks a lower bound, in machine time, on the arrival of any request that is
// read now. Its deadline counts from there.
type requestDeadlines struct {
	mu      sync.Mutex    // guards the fields below
	sampled time.Duration // when sample was last called
	known   api.Instant   // the leader's machine time at that sample; 0 if unknown
	settled api.Instant   // known, as of the previous sample
	paused  time.Duration // until then, requests may have arrived before a pause
	tokens  []tokenSample // oldest first
}

// A tokenSample says that a token had been issued by a certain time.
type tokenSample struct {
	token api.Token
	at    time.Duration
}

func (d *requestDeadlines) sampleToken(token api.Token, now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.tokens) == tokenSamplesMax {
		d.tokens = slices.Delete(d.tokens, 0, 1)
	}
	d.tokens = append(d.tokens, tokenSample{token, now})
}

func (d *requestDeadlines) lastTokenAt(at time.Duration) api.Token {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range slices.Backward(d.tokens) {
		if s.at <= at {
			return s.token
		}
	}
	return 0
}

// LastTokenAt returns the highest token or etcd revision that this node knows to have been issued
// by t, or 0. t must be within the last 10 s.
func (n internalNode) LastTokenAt(t time.Time) api.Token {
	return n.deadlines.lastTokenAt(t.Sub(n.startedAt))
}

// sample records the latest machine time reported by the leader. A single goroutine calls it,
// sleeping for at least settleTime between calls.
func (d *requestDeadlines) sample(now time.Duration, reported api.Instant) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sampled > 0 && now-d.sampled > pauseMin {
		d.paused = now + backlogTime
	}
	d.settled = min(d.known, reported) // a new leader's time may lag
	d.known = reported
	d.sampled = now
}

// expiry returns the deadline for a request that is read now, or 0 if this node has just started
// and does not know the time.
func (d *requestDeadlines) expiry(now time.Duration) api.Instant {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.sampled == 0:
		return 0
	case now-d.sampled > pauseMin || now < d.paused:
		return tooOld
	case d.known == 0:
		return 0
	case d.settled == 0: // no request can have waited long
		return d.known.Add(requestTTL)
	}
	return d.settled.Add(requestTTL)
}

// Expiry returns the Command.Expires for a request that a sessionless client has just sent.
func (n internalNode) Expiry() api.Instant { return n.deadlines.expiry(n.requestClock()) }

// requestClock returns the monotonic time by which the node notices its own pauses.
func (n *Node) requestClock() time.Duration {
	if given := n.cfg.Wiring.Clock; given != nil {
		return given()
	}
	return n.now()
}

// sampleTime keeps the request deadlines up to date until ctx ends.
func (n *Node) sampleTime(ctx context.Context) {
	for ctx.Err() == nil {
		if r := n.ownReading(); r.Time > 0 {
			n.recordReading(r)
		}
		n.deadlines.sample(n.requestClock(), n.lastReading().Time)
		wait.For(ctx, nil, wait.Tick(sampleInterval))
	}
}

// sampleTokens samples the last token until ctx ends. It can block behind a long entry, which
// sampleTime would take for a pause.
func (n *Node) sampleTokens(ctx context.Context) {
	for ctx.Err() == nil {
		token := api.Token(n.machine.KeyspaceRevision()) // before the clock is read
		n.deadlines.sampleToken(token, n.now())
		wait.For(ctx, nil, wait.Tick(sampleInterval))
	}
}

// ownReading returns the machine time, or zero if this node is not the leader.
func (n *Node) ownReading() clock.Reading {
	if p := n.leadership.Current().Proposer; p != nil {
		return p.Reading()
	}
	return clock.Reading{}
}

// recordReading records a machine time that a leader has reported.
func (n *Node) recordReading(r clock.Reading) { n.reading.Store(&r) }

// lastReading returns the latest recorded time, or zero if there is none.
func (n *Node) lastReading() clock.Reading {
	if r := n.reading.Load(); r != nil {
		return *r
	}
	return clock.Reading{}
}
