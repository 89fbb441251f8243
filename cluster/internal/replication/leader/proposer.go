// Package leader is what a node does while it leads: it collects commands, stamps them with machine
// time and proposes them. An entry is gathered and sent while the one before it is flushed.
//
// [Leadership] follows raft's gains and losses of the leadership. Each gain makes a new [Proposer],
// which has an inbox for waiting commands and its own clock.
//
// Invariants: no entry is stamped before a takeover is committed (T1 to T5 in clock.go); commands
// that still wait when the leadership is lost are never proposed.
//
// Two entries can be in flight, and all that is said of one holds for each:
//
//   - The second is stamped later than the first, after its own last command (T2). Time stands still when the
//     older of the two is too old (T4).
//   - It has the hash of outcomes up to the last entry that is applied here, which is one earlier. A node that has
//     diverged learns it one entry later; the answers of nodes are compared all the same.
//   - If raft refuses the first and takes the second, the first is proposed again behind it. Its commands
//     are then overtaken, as commands can be on every way to the leader. The machine allows that: a session numbers only
//     such commands at a time as do not depend on each other.
package leader

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// errDeposed: the leadership is lost. Commands that were not proposed yet are discarded.
var errDeposed = errors.New("cluster: this node does not lead any more")

// A Proposer is one term of leadership, from the moment this node learns that it leads until it
// learns that it does not. It has the inbox, the clock, and the one goroutine that proposes. It
// acknowledges only what a majority has committed and this node has applied, so a leader that
// was deposed without knowing it cannot acknowledge anything.
type Proposer struct {
	Options
	Inbox *inbox
	ctx   context.Context // ends when the leadership is lost
	stop  context.CancelFunc

	clockMu sync.Mutex // guards clock, which tick advances too, and writes of term
	term    fsm.Term   // the takeover's; every stamp of this proposer has it
	clock   clock

	progress progress

	// Used by the proposing goroutine only:
	inFlight       []*proposal     // the entries that raft has, the oldest first
	spare          []*proposal     // to be used again
	sizes          [2]int          // commands of the last two entries
	last           machine.Applied // the last entry
	arrived        batch           // commands taken from the inbox for the next entry
	queues         queues          // commands for which an entry had no room or no time
	lastSweep      time.Duration   // when an entry was last proposed only because something was due
	sessionOrigins map[fsm.SessionID]origin
}

// Options configure a Proposer.
type Options struct {
	// Machine knows the sessions. SetProposing tells it when this node starts and stops
	// proposing.
	Machine interface {
		TTL(fsm.SessionID) time.Duration
		SetProposing(on bool)
	}
	// Propose gives an entry to raft, which keeps their order. The function that it returns waits until
	// the entry is committed and applied here. After ErrRefused it may be proposed again.
	Propose func(entry []byte) (wait func() (machine.Applied, error))
	// Writing reports whether the storage of this node is writing. raft might take no entry until that is done.
	Writing          func() bool
	Now              func() time.Duration
	HeartbeatTimeout time.Duration
	Fail             func(error) // stops the node for good
	// OnAwaited is called with the index and the term of an entry that others wait for until
	// another node has applied it.
	OnAwaited func(fsm.Index, fsm.Term)
	// Heard returns the last Reading of a leader's clock that this node knows.
	Heard func() Reading
	// Forming reports that the cluster is still being formed, so that a committed entry may be
	// on too few disks to acknowledge it to clients.
	Forming func() bool
	// InboxBytes is how many bytes of commands may wait in the inbox; 0 is 64 MiB.
	InboxBytes int
	// OnFull is called for each command or frame that is refused for lack of room.
	OnFull func()
	Logger *slog.Logger
}

// ErrRefused: raft did not accept the entry into its log. This node may still be the leader.
var ErrRefused = errors.New("cluster: the entry was refused")

func NewProposer(o Options) *Proposer {
	p := &Proposer{Options: o, Inbox: newInbox(o), sessionOrigins: make(map[fsm.SessionID]origin)}
	p.queues = newQueues(o.OnFull)
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// run proposes entries until the leadership is lost. It returns errDeposed, or the error with
// which raft refused the last entry.
func (p *Proposer) run() error {
	if p.ctx.Err() != nil {
		return errDeposed
	}
	p.Machine.SetProposing(true)
	defer p.Machine.SetProposing(false)
	if err := p.takeover(); err != nil {
		return err
	}
	var ticker sync.WaitGroup
	defer ticker.Wait()
	ctx, done := context.WithCancel(context.Background())
	defer done()
	ticker.Go(func() { // so a pause of the process shows up as one long interval, which is not counted (T5)
		for wait.For(ctx, nil, clockInterval) {
			p.machineTime()
		}
	})
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer p.awaitAll()
	for p.ctx.Err() == nil {
		idleFor := time.Duration(-1)
		if len(p.inFlight) < inFlightMax {
			var idle bool
			if idleFor, idle = p.gather(); !idle {
				p.propose()
				continue
			}
		}
		if err := p.await(timer, idleFor); err != nil {
			return err
		}
	}
	return cmp.Or(p.finishAll(), errDeposed)
}

// takeover commits the first command of this term. Its outcome has the term of its own entry and
// the machine time at it. Only then is the monotonic clock read; nothing is stamped before. The
// entry itself is stamped with no term, so it does not advance machine time, whichever leader
// commits it (T3).
func (p *Proposer) takeover() error {
	command := fsm.Command{Op: fsm.OpTakeover, Nonce: backend.NewNonce()}
	body := fsm.AppendCommand(fsm.AppendEntryHeader(nil), &command)
	seal := func() []byte { return fsm.SealEntry(body, 0, 0, fsm.Check{}, 1) }
	p.progress.begin()
	done, err := p.Propose(seal())()
	if err != nil {
		done, err = p.insist(err, seal)
	}
	if err != nil {
		return err
	}
	defer p.progress.end()
	for i := range done.Outcomes {
		if o := &done.Outcomes[i]; o.Key == command.Key() {
			base := o.Result.At
			if heard := p.Heard(); heard.Term == done.Before {
				base = max(base, heard.Time)
			}
			p.last = done
			p.clockMu.Lock()
			p.term, p.clock = o.Result.Term, newClock(base, p.Now(), p.HeartbeatTimeout)
			p.clockMu.Unlock()
			p.Logger.Info("leading", "term", p.term, "index", o.Result.Index)
			return nil
		}
	}
	return errors.New("cluster: a takeover was applied and not answered")
}

// Reading is the machine time as of the last advance of the clock; zero before the takeover.
func (p *Proposer) Reading() Reading {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	if p.clock.time == 0 {
		return Reading{}
	}
	return Reading{Term: p.term, Time: p.clock.time}
}

// Stalled reports whether the entry under way is older than the heartbeat timeout. Perhaps nothing
// can be committed, because the disks of the others are full, say.
func (p *Proposer) Stalled() bool {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return p.clock.underWay && p.Now()-p.clock.proposedAt > p.HeartbeatTimeout
}

func (p *Proposer) machineTime() fsm.Instant {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return p.clock.advance(p.Now())
}

func (p *Proposer) entryDone() {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	if p.clock.entryDone(p.Now()); len(p.inFlight) > 0 {
		p.clock.underWay, p.clock.proposedAt = true, p.inFlight[0].at
	}
}

// uncounted is how much time of this term was not counted.
func (p *Proposer) uncounted() time.Duration {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return p.clock.uncounted
}
