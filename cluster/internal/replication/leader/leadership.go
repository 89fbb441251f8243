package leader

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// takeoverRetryAfter is the delay before a new takeover when a proposer has ended but Raft still
// reports this node as the leader.
const takeoverRetryAfter = 50 * time.Millisecond

// ErrNoLeader means that this node knows of no leader. Commands wait, no lock is granted and no
// session expires.
var ErrNoLeader = errors.New("no leader is known")

// A Leader is an immutable record of the leader, as known to this node. Each change creates a new
// value, so comparing pointers shows whether the leader has changed in between.
type Leader struct {
	ID, Address string        // empty if no leader is known
	Since       time.Time     // when this node learned of the leader
	Proposer    *Proposer     // non-nil if this node leads
	Changed     chan struct{} // closed when a new Leader replaces this one

	ctx    context.Context
	cancel context.CancelFunc
}

// Context returns a context that is canceled when the leader changes or the node stops.
func (l *Leader) Context() context.Context { return l.ctx }

// A Dependent is a task that belongs to one Leader, such as the stream to that leader. It must
// return once ctx, the Leader's context, is canceled, and may return earlier.
type Dependent func(ctx context.Context, current *Leader)

// Proposers creates the proposers of a Leadership. A proposer uses most parts of its node, and they
// need the Leadership in turn, so only the methods that start a proposer get this.
type Proposers struct {
	New   func() *Proposer
	OnEnd func() // called after a proposer has ended and its inbox is discarded
}

// end closes a proposer's inbox, discarding its commands.
func (ps Proposers) end(p *Proposer) {
	p.Inbox.close()
	ps.OnEnd()
}

// A Leadership is the node's only source of who leads. On each change it
//
//  1. stops the old proposer, and creates a new one if this node now leads;
//  2. cancels the old Leader's context, which ends the dependents' tasks and the reads in flight;
//  3. notifies the dependents, in the order in which they were passed to Run;
//  4. closes the old Leader's Changed channel, which the client protocols and embedding
//     applications subscribe to.
//
// No step waits for a dependent, because Raft's main loop blocks until its notification is
// received. Raft can report a gain without the preceding loss, so every gain creates a new proposer
// with its own inbox, clock and takeover.
type Leadership struct {
	ctx           context.Context // the node's
	self, address string
	leader        func() (id, address string) // Raft's view, or a later one

	mu              sync.Mutex      // guards the fields below
	current         *Leader         // has a proposer while Raft reports that this node leads
	dependents      []chan struct{} // capacity 1 each, in notification order
	stopped         bool
	lastLeaderID    string
	changes         uint64        // number of leader changes
	running         *Proposer     // the proposer that is running
	uncountedBefore time.Duration // uncounted time of all earlier proposers

	next chan *Proposer // capacity 1; the newest proposer, to be run next
}

// NewLeadership returns a Leadership that knows no leader yet. Canceling ctx ends Run and the
// context of every Leader.
func NewLeadership(ctx context.Context, self, address string, leader func() (id, address string)) *Leadership {
	l := &Leadership{ctx: ctx, self: self, address: address, leader: leader, next: make(chan *Proposer, 1)}
	l.current = l.newLeader("", "", nil)
	return l
}

func (l *Leadership) newLeader(id, address string, proposer *Proposer) *Leader {
	next := &Leader{ID: id, Address: address, Since: time.Now(), Proposer: proposer, Changed: make(chan struct{})}
	next.ctx, next.cancel = context.WithCancel(l.ctx)
	return next
}

// Current returns the current leader. It never blocks for long.
func (l *Leadership) Current() *Leader {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// Watch receives from Raft's channels until done is closed, which must not happen before Raft has
// shut down. moved signals that Raft's view of the leader may have changed.
func (l *Leadership) Watch(
	proposers Proposers, gains <-chan bool, moved <-chan raft.Observation, done <-chan struct{},
) {
	for {
		select {
		case gained := <-gains:
			l.setLeading(proposers, gained)
		case <-moved:
			l.Publish()
		case <-done:
			return
		}
	}
}

// setLeading stops the old proposer, and starts a new one if this node has gained leadership.
func (l *Leadership) setLeading(proposers Proposers, gained bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if gained {
		l.gainLocked(proposers)
	} else {
		l.loseLocked()
	}
}

func (l *Leadership) gainLocked(proposers Proposers) {
	if l.stopped {
		l.loseLocked()
		return
	}
	l.stopProposerLocked()
	proposer := proposers.New()
	select {
	case missed := <-l.next: // never run
		proposers.end(missed)
	default:
	}
	l.next <- proposer
	l.publishLocked(proposer)
}

func (l *Leadership) loseLocked() {
	l.stopProposerLocked()
	l.publishLocked(nil)
}

func (l *Leadership) stopProposerLocked() {
	if old := l.current.Proposer; old != nil {
		old.stop()
	}
}

// TakeOver replaces this node's proposer by a new one, if it leads.
func (l *Leadership) TakeOver(proposers Proposers) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current.Proposer != nil {
		l.gainLocked(proposers)
	}
}

// Stop stops the current proposer and prevents new ones.
func (l *Leadership) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	l.loseLocked()
}

// Yield ends this node's leadership before Raft reports the loss, and updates Current. It does
// nothing unless superseded reports that Raft's leadership, if any, is from before another node's.
// No gain is processed between that call and its effect.
func (l *Leadership) Yield(superseded func() bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if superseded() {
		l.loseLocked()
	}
}

// Publish updates Current if the leader has changed.
func (l *Leadership) Publish() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.publishLocked(l.current.Proposer)
}

func (l *Leadership) publishLocked(proposer *Proposer) {
	id, address := l.self, l.address
	if proposer == nil {
		id, address = l.leader()
		if id == l.self { // just deposed, or the gain is not reported yet
			id, address = "", ""
		}
	}
	old := l.current
	if id == old.ID && address == old.Address && proposer == old.Proposer {
		return
	}
	if id != "" && id != l.lastLeaderID {
		l.changes++
		l.lastLeaderID = id
	}
	l.current = l.newLeader(id, address, proposer)
	old.cancel()
	for _, changed := range l.dependents {
		wait.Wake(changed)
	}
	close(old.Changed)
}

// Run runs the proposers, one at a time (T8), and the dependents until the node's context is
// canceled.
func (l *Leadership) Run(proposers Proposers, dependents ...Dependent) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	for _, d := range dependents {
		changed := make(chan struct{}, 1)
		l.mu.Lock()
		l.dependents = append(l.dependents, changed)
		l.mu.Unlock()
		tasks.Go(func() { l.runDependent(d, changed) })
	}
	for {
		select {
		case p := <-l.next:
			//fault:proposers-overlap l. -> go l.
			l.runProposer(proposers, p)
		case <-l.ctx.Done():
			return
		}
	}
}

// runDependent calls d at most once per Leader, and never concurrently. A dependent that is slow to
// return delays only itself, and skips the leaders that came and went in the meantime.
func (l *Leadership) runDependent(d Dependent, changed <-chan struct{}) {
	var last *Leader
	for l.ctx.Err() == nil {
		if current := l.Current(); current != last {
			last = current
			d(current.ctx, current)
		}
		select {
		case <-changed:
		case <-l.ctx.Done():
		}
	}
}

// Counts returns the number of leader changes, and the time excluded from machine time while this
// node was the leader.
func (l *Leadership) Counts() (changes uint64, uncounted time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	uncounted = l.uncountedBefore
	if l.running != nil {
		uncounted += l.running.uncounted()
	}
	return l.changes, uncounted
}

// setRunning records the running proposer, or nil for none.
func (l *Leadership) setRunning(p *Proposer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running != nil {
		l.uncountedBefore += l.running.uncounted()
	}
	l.running = p
}

func (l *Leadership) runProposer(proposers Proposers, p *Proposer) {
	l.setRunning(p)
	err := p.run()
	l.setRunning(nil)
	proposers.end(p)
	p.Logger.Info("no longer the leader", "term", p.Term(), "uncounted", p.uncounted(), "why", err)
	if !wait.For(p.ctx, nil, takeoverRetryAfter) {
		return
	}
	// The proposer has ended, but Raft has not reported a loss of leadership. It usually does so
	// shortly; if not, take over again with a new proposer.
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current.Proposer == p {
		l.gainLocked(proposers)
	}
}
