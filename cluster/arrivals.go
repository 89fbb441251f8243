package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// A client without a session, as those of Redis, that gets no answer sends its request again through another node. The first copy must
// not be executed after that: it could release what the client has locked since, or lock something for nobody. So a node says by
// which machine time a request must be executed, and the lock machine refuses it later.
//
// How old is a request? A node that was stopped finds requests that have waited in its sockets, and learns the present time before it
// has read them all. So it counts from a time that it has known for a while, in which a running node reads what has arrived. A node
// that was a leader when it was stopped may have missed an election, which machine time does not count, and one that had just started may
// not know the time: so a node that was stopped takes what it reads at first for too old.

const (
	// requestLife is how long a request may take, from its arrival until it is executed. Clients wait at least 3 s for an answer
	// before they send a request again. Elections do not count.
	requestLife = 2500 * fsm.Millisecond
	// settleTime is how long a node needs at most to read what has arrived.
	settleTime = 200 * time.Millisecond
	// readingTime is how long that may take after a pause, when much has waited.
	readingTime = time.Second
	// pauseMin is the shortest time without a look at the clock that counts as a pause of this node.
	pauseMin = time.Second
	// tooOld is the end of requests whose age is not known: no machine time is before it.
	tooOld = fsm.Instant(1)
)

// arrivals have a machine time that is not later than the arrival of any request that is read now.
type arrivals struct {
	mu      sync.Mutex    // guards the fields below
	looked  time.Duration // when look was last called
	known   fsm.Instant   // machine time, as the leader had told it then; 0 if it was not known yet
	settled fsm.Instant   // known, as of the look before
	paused  time.Duration // until then, what is read may have arrived before a pause
}

// look is called by one goroutine, again and again, with pauses of settleTime, and with the machine time that the leader has told.
func (a *arrivals) look(now time.Duration, told fsm.Instant) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.looked > 0 && now-a.looked > pauseMin {
		a.paused = now + readingTime
	}
	a.settled, a.known, a.looked = min(a.known, told), told, now // a new leader that has just started may not know the latest time
}

// expiry is the machine time after which a request must not be executed that is read now; 0 if this node has just started, and does not know
// the time.
func (a *arrivals) expiry(now time.Duration) fsm.Instant {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.looked == 0:
		return 0
	case now-a.looked > pauseMin || now < a.paused:
		return tooOld
	case a.known == 0:
		return 0
	case a.settled == 0: // nothing can have waited for long
		return a.known.Add(requestLife)
	}
	return a.settled.Add(requestLife)
}

// Expiry returns the Expires of a command for a request that a client without a session has just sent.
func (n *Node) Expiry() fsm.Instant { return n.arrivals.expiry(n.now()) }

// watchArrivals keeps arrivals up to date until ctx ends.
func (n *Node) watchArrivals(ctx context.Context) {
	for ctx.Err() == nil {
		if term, now := n.leadingTime(); now > 0 {
			n.hearTime(term, now)
		}
		n.arrivals.look(n.now(), n.heardTime().Time)
		wait.For(ctx, nil, settleTime) // a ticker would make up for a pause by a shorter interval
	}
}

// leadingTime is this node's term and the machine time if it leads, else zeros.
func (n *Node) leadingTime() (fsm.Term, fsm.Instant) {
	if p := n.leadership.Current().Proposer; p != nil {
		r := p.Reading()
		return r.Term, r.Time
	}
	return 0, 0
}

// hearTime is called with the machine time when the leader of a term has told it.
func (n *Node) hearTime(term fsm.Term, now fsm.Instant) {
	n.heard.Store(&leader.Reading{Term: term, Time: now})
}

// heardTime returns what was told last; zero if nothing was.
func (n *Node) heardTime() leader.Reading {
	if r := n.heard.Load(); r != nil {
		return *r
	}
	return leader.Reading{}
}
