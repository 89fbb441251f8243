// Package leader implements the leader's side of replication: it batches commands, stamps them with
// machine time and proposes them. Each entry is gathered and sent while the previous one is being
// fsynced.
//
// [Leadership] tracks Raft's leadership changes. Each time this node gains leadership it creates a
// new [Proposer], with its own inbox and clock.
//
// No entry is stamped before a takeover is committed (T1 in docs/internals/leases.md, which has the
// argument for machine time).
//
// Two entries can be in flight, and the rules apply to each:
//
//   - The second is stamped after the first, and after its own last command (T2). Machine time
//     stops when the older of the two is too old (T4).
//   - The second carries the outcome hash of the last applied entry, which is one further back. A
//     diverged node finds out one entry later, but responses are still compared.
//   - If Raft refuses the first and accepts the second, the first is retried behind it. That
//     reorders commands, as any path to the leader can. The state machine tolerates this, because a
//     session's concurrent commands never depend on each other.
//
// # Safety
//
// Invariant: a leader acknowledges only committed entries, even if it has been deposed unawares.
//
// Assumptions:
//
//   - Outcomes are returned only once Raft has committed their entry and this node has applied it.
//     Enforced by [Proposer.finish].
//   - A commit notice has the entry's term, which can be later than the proposer's. Enforced by
//     [Proposer.finish].
//   - No command is accepted while a bootstrapping cluster would commit it on too few disks.
//     Enforced by inbox.go.
package leader

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// errDeposed means that leadership is lost. Commands not yet proposed are discarded.
var errDeposed = errors.New("cluster: this node is no longer the leader")

// A Proposer represents one term of leadership, from when this node learns that it leads until it
// learns that it no longer does. It owns the inbox, the clock and the proposing goroutine.
// Commands that are still waiting when it ends are never proposed.
type Proposer struct {
	Options
	Inbox *inbox
	ctx   context.Context // canceled when leadership is lost
	stop  context.CancelFunc

	clockMu sync.Mutex // guards clock, which the ticker also advances
	clock   clock.Clock

	progress progress

	// Used by the proposing goroutine only:
	inFlight       []*proposal     // oldest first
	spare          []*proposal     // for reuse
	sizes          [2]int          // command counts of the last two entries
	last           machine.Applied // the last entry
	arrived        batch           // commands taken from the inbox for the next entry
	queues         queues          // commands that exceeded an entry's size or step budget
	lastSweep      time.Duration   // when an entry was last proposed only to process expiries
	floor          api.Token       // for each entry
	floorAt        time.Duration   // when Floor returned it
	sessionOrigins map[api.SessionID]origin
}

// Options configure a Proposer.
type Options struct {
	// Machine provides session TTLs, and is notified when this node starts and stops proposing.
	Machine interface {
		TTL(api.SessionID) time.Duration
		SetProposing(on bool)
	}
	// Propose submits an entry to Raft, preserving order. The returned function waits until the
	// entry is committed and applied locally. After ErrRefused the entry may be retried.
	Propose func(entry []byte) (wait func() (machine.Applied, error))
	// Writing reports whether a disk write is in progress. Raft might accept no entry until it
	// completes.
	Writing func() bool
	// Now is the host's clock from which machine time is counted.
	Now              func() time.Duration
	HeartbeatTimeout time.Duration
	Fail             func(error) // stops the node permanently
	// OnAwaited is called with the index and term of an entry that a client is waiting for another
	// node to apply.
	OnAwaited func(api.Index, api.Term)
	// LastReading returns the latest Reading that this node has from any leader.
	LastReading func() clock.Reading
	// Forming reports whether the cluster is still forming, so that a committed entry may be on too
	// few disks to acknowledge.
	Forming func() bool
	// Suspended reports whether machine time must stop, so that no lock expires and passes to
	// a waiter. Forming must then be true too. Nil means never.
	Suspended func() bool
	// Floor returns the token floor, or 0 if there is none. Only the proposing goroutine calls it:
	// for the takeover, and then once per floorInterval, or for each batch while it returns 0. Nil
	// means always 0.
	Floor func() api.Token
	// InboxBytes limits the bytes of commands in the inbox. The default is 64 MiB.
	InboxBytes int
	// OnFull is called for each command or frame that is refused for lack of room.
	OnFull func()
	Logger *slog.Logger
}

// ErrRefused means that Raft did not accept the entry into its log. This node may still be the
// leader.
var ErrRefused = errors.New("cluster: the entry was refused")

func NewProposer(o Options) *Proposer {
	if o.Floor == nil {
		o.Floor = func() api.Token { return 0 }
	}
	p := &Proposer{Options: o, Inbox: newInbox(o), sessionOrigins: make(map[api.SessionID]origin)}
	p.queues = newQueues(o.OnFull)
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// run proposes entries until leadership is lost. It returns errDeposed, or Raft's error for the
// last entry.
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
	ticker.Go(func() { // a process pause appears as one long interval, which is excluded (T5)
		for wait.For(ctx, nil, wait.Tick(clock.Interval)) {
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
			idleFor, idle = p.gather()
			if !idle {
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

// takeover commits the proposer's first command, whose outcome gives its entry's term and machine
// time. The host's clock is read, and entries are stamped, only after that (T1). The takeover entry
// carries no term, so it does not advance machine time, whichever leader commits it (T3).
func (p *Proposer) takeover() error {
	p.floor, p.floorAt = p.Floor(), p.Now()
	command := api.Command{Op: api.OpTakeover, Nonce: backend.NewNonce(), Floor: p.floor}
	//fault:slow-failover p.progress.begin() -> time.Sleep(2 * time.Second); p.progress.begin()
	p.progress.begin()
	done, err := p.commitTakeover(&command)
	if err != nil {
		return err
	}
	defer p.progress.end()
	for i := range done.Outcomes {
		if o := &done.Outcomes[i]; o.Key == command.Key() {
			t := clock.Takeover{Index: o.Result.Index, Term: o.Result.Term, Time: o.Result.At, LastStamped: done.LastStamped}
			heard := p.LastReading()
			p.last = done
			p.clockMu.Lock()
			//fault:clock-starts-early p.Now() -> p.floorAt
			p.clock = clock.Start(t, heard, p.Now(), p.HeartbeatTimeout)
			p.clockMu.Unlock()
			p.Logger.Info("leading", "term", t.Term, "index", t.Index)
			return nil
		}
	}
	return errors.New("cluster: takeover was applied without a response")
}

func (p *Proposer) commitTakeover(command *api.Command) (machine.Applied, error) {
	body := api.AppendCommand(fsm.AppendEntryHeader(nil), command)
	seal := func() []byte { return fsm.SealEntry(body, 0, 0, 0, fsm.Check{}, 1) }
	done, err := p.Propose(seal())()
	if err != nil {
		return p.retryRefused(err, seal)
	}
	return done, nil
}

// Term returns the takeover's term, or 0 before the takeover.
func (p *Proposer) Term() api.Term {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return p.clock.Term()
}

// Reading returns the machine time as of the clock's last advance, or zero before the takeover.
func (p *Proposer) Reading() clock.Reading {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return p.clock.Reading()
}

// Stalled reports whether the entry in flight is older than the heartbeat timeout. The cluster
// might be unable to commit, for example because the followers' disks are full.
func (p *Proposer) Stalled() bool {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return p.clock.Stalled(p.Now())
}

func (p *Proposer) machineTime() api.Instant {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	p.clock.Suspended = p.Suspended != nil && p.Suspended()
	return p.clock.Advance(p.Now())
}

// entryDone records that the oldest entry in flight was applied, or has failed.
func (p *Proposer) entryDone(done *machine.Applied) {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	p.clock.Done(done.Applied, done.Term, p.Now())
	if len(p.inFlight) > 0 {
		p.clock.InFlight(p.inFlight[0].at)
	}
}

// uncounted returns the time excluded from machine time since the takeover.
func (p *Proposer) uncounted() time.Duration {
	p.clockMu.Lock()
	defer p.clockMu.Unlock()
	return p.clock.Uncounted()
}
