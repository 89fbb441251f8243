package leader

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// takeoverRetryAfter is how long to wait before a new takeover, if a proposer has ended although
// raft still says that this node leads.
const takeoverRetryAfter = 50 * time.Millisecond

// A Leader is the current leader, as this node knows it. It never changes: for a new leader there
// is a new value, and Changed of the old one is closed.
type Leader struct {
	ID, Address string    // "" if no leader is known
	Since       time.Time // when this node learned of it
	Proposer    *Proposer // not nil while this node leads
	Changed     chan struct{}
}

// A Leadership follows raft's leadership. raft reports gains and losses on a channel on which its
// main loop blocks, so one goroutine does nothing but receive from it. raft may report a gain
// without the loss before it. So every gain begins a new proposer, with its own inbox, clock and
// takeover.
type Leadership struct {
	self, address string
	leader        func() (id, address string) // raft's view
	NewProposer   func() *Proposer
	OnEnd         func() // called when a proposer has ended and its waiting commands are discarded

	mu              sync.Mutex // guards the fields below
	current         *Leader    // with a proposer while raft says that this node leads
	stopped         bool
	lastLeaderID    string
	changes         uint64        // how often the leader has changed
	running         *Proposer     // the proposer that runs now
	uncountedBefore time.Duration // uncounted time of all proposers before it

	next chan *Proposer // capacity 1; the newest proposer, to be run next
}

func NewLeadership(self, address string, leader func() (id, address string)) *Leadership {
	return &Leadership{
		self: self, address: address, leader: leader,
		current: &Leader{Since: time.Now(), Changed: make(chan struct{})},
		next:    make(chan *Proposer, 1),
	}
}

// Current returns the current leader. It never blocks for long.
func (l *Leadership) Current() *Leader {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// Watch receives from raft's channels until done is closed, which must be after raft has shut
// down. moved signals that raft's view of the leader may have changed.
func (l *Leadership) Watch(gains <-chan bool, moved <-chan raft.Observation, done <-chan struct{}) {
	for {
		select {
		case gained := <-gains:
			l.setLeading(gained)
		case <-moved:
			l.Publish()
		case <-done:
			return
		}
	}
}

// setLeading starts a new proposer if this node has gained the leadership, and stops the old one.
func (l *Leadership) setLeading(gained bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setLeadingLocked(gained)
}

func (l *Leadership) setLeadingLocked(gained bool) {
	if old := l.current.Proposer; old != nil {
		old.stop()
	}
	var proposer *Proposer
	if gained && !l.stopped {
		proposer = l.NewProposer()
		select {
		case missed := <-l.next: // never run
			l.endProposer(missed)
		default:
		}
		l.next <- proposer
	}
	l.publishLocked(proposer)
}

// Stop stops the current proposer and prevents new ones.
func (l *Leadership) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	l.setLeadingLocked(false)
}

// Publish updates Current if the leader has changed.
func (l *Leadership) Publish() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.publishLocked(l.current.Proposer)
}

func (l *Leadership) publishLocked(proposer *Proposer) {
	next := &Leader{Since: time.Now(), Proposer: proposer, Changed: make(chan struct{})}
	if proposer != nil {
		next.ID, next.Address = l.self, l.address
	} else if id, address := l.leader(); id != l.self { // else: just deposed, or about to be told
		next.ID, next.Address = id, address
	}
	old := l.current
	if next.ID == old.ID && next.Address == old.Address && next.Proposer == old.Proposer {
		return
	}
	if next.ID != "" && next.ID != l.lastLeaderID {
		l.changes++
		l.lastLeaderID = next.ID
	}
	l.current = next
	close(old.Changed)
}

// endProposer closes the inbox of a proposer, so that its waiting commands are discarded.
func (l *Leadership) endProposer(p *Proposer) {
	p.Inbox.close()
	l.OnEnd()
}

// Run runs the proposers one after the other, never two at a time, until ctx ends.
func (l *Leadership) Run(ctx context.Context) {
	for {
		select {
		case p := <-l.next:
			l.runProposer(p)
		case <-ctx.Done():
			return
		}
	}
}

// Counts returns how often the leader has changed, and how much time this node did not count
// while it led.
func (l *Leadership) Counts() (changes uint64, uncounted time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if uncounted = l.uncountedBefore; l.running != nil {
		uncounted += l.running.uncounted()
	}
	return l.changes, uncounted
}

// setRunning notes which proposer runs now; nil: none.
func (l *Leadership) setRunning(p *Proposer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running != nil {
		l.uncountedBefore += l.running.uncounted()
	}
	l.running = p
}

func (l *Leadership) runProposer(p *Proposer) {
	l.setRunning(p)
	err := p.run()
	l.setRunning(nil)
	l.endProposer(p)
	p.Logger.Info("no longer the leader", "term", p.term, "uncounted", p.uncounted(), "why", err)
	if !wait.For(p.ctx, nil, takeoverRetryAfter) {
		return
	}
	// The proposer has ended, but raft has not reported a lost leadership. Usually it is about
	// to; if not, take over again with a new proposer.
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current.Proposer == p {
		l.setLeadingLocked(true)
	}
}
