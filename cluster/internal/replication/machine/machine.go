// Package machine connects the lock machine (package fsm) to raft: it applies committed entries,
// takes and restores snapshots, and delivers answers and events.
//
// Invariant: a state that cannot be trusted answers nobody. If an entry cannot be decoded, or if
// applying it panics, the node stops before any answer is sent.
//
// # When nodes differ
//
// Every entry has the leader's hash of all outcomes up to the last one that the leader had applied:
// one or two before it. If a node has another hash there, one of the two is wrong, and neither can
// know which. So the node is in doubt (doubt.go): it applies entries, but answers nobody, proposes
// nothing, takes no snapshots, and asks the other voters for their hashes (verdict.go). A node that
// is asked and has another hash is in doubt, too. That is how a wrong leader learns of it.
//
//   - If a majority has the same hash, the node answers again, as if it had installed a snapshot. If
//     a majority has another one, it stops. Otherwise it asks again, for as long as it takes.
//   - The hash is a rolling one: whoever has the same hash after a later entry had it after the
//     disputed one. So nobody needs to remember the verdict, although the wrong hash stays in the log.
//     Whoever meets it again, after a restart or because it joined later, applies the log until it is
//     as far as the others, and asks them then. For that reason a node in doubt goes on applying, and
//     raft never waits for a verdict.
//   - If all nodes are started with a version that applies the log otherwise, they agree, but clients
//     were told something else. So the majority needs a witness: a node that has applied the disputed
//     entry when it was committed, or has found later hashes in its log that are its own.
//
// What a wrong leader answers before the first follower has applied the next two entries cannot be
// taken back. A node that installs the snapshot of a wrong leader is as wrong as that one, and
// counts for it; of three nodes, the two would be the majority. But a leader is in doubt two
// entries after its first wrong outcome, and then takes no snapshots.
//
// A state may also be wrong without any effect on outcomes so far. See digest.go.
package machine

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend/feed"
)

// A Machine implements raft.FSM with a fsm.State. raft calls Apply, Snapshot and Restore from one
// goroutine.
type Machine struct {
	// turn is held while an entry or a snapshot is applied, and while a doubt is settled. It is taken before mu.
	turn sync.Mutex

	mu     sync.Mutex // guards the fields up to digests; held during Apply
	state  *fsm.State
	facts  Facts
	counts Counts

	applied     signal // of an entry
	keysChanged signal // of a change of the keyspace
	closed      bool
	checks      [checksKept]fsm.Check // the hash after each of the last entries, at index%checksKept
	digests     []fsm.Check           // of the whole state, the latest last

	frozen chan *fsm.View // capacity 1; a state of which the digest is to be computed

	// Changes has what the latest entries have changed. After a restart that is what came after the
	// snapshot from which the node has begun, because it applies the log from there again.
	Changes feed.Feed

	doubt   atomic.Pointer[Doubt] // written with mu held
	doubted chan struct{}         // capacity 1; signals a doubt
	logged  atomic.Uint64         // see SetLogged

	// Guarded by turn: raft's goroutine only:
	entry              fsm.Entry // reused by Apply
	term               fsm.Term  // of the last entry; 0 after a snapshot
	installs           int       // snapshots installed since the last entry was applied
	lastRestore        time.Duration
	bytesSinceSnapshot int64 // bytes of log applied since the last snapshot

	level          atomic.Uint32 // copy of facts.Level, readable without the lock
	index          atomic.Uint64 // copy of facts.Applied, likewise
	quiet          atomic.Bool   // see Quiet
	proposing      atomic.Bool   // this node leads: Apply returns the outcomes to the proposer
	outcomeBuffers sync.Pool     // of *[]fsm.Outcome; see Applied.Recycle
	SnapshotDue    chan struct{} // capacity 1; signals that a snapshot should be taken

	Options
}

// Options configure a Machine.
type Options struct {
	Callers Callers
	Subs    *Subscriptions
	// SnapshotBytes is how many bytes of log are applied between snapshots.
	SnapshotBytes int64
	// DigestEvery is the machine time between two digests of the state. 0 is one minute.
	DigestEvery time.Duration
	Fail        func(error)     // stops the node for good; does not block
	Failed      func() bool     // whether the node has failed
	Journal     func(fsm.Check) // called after each entry and snapshot, see cluster.Config
	Logger      *slog.Logger
}

// Callers are the callers that wait for answers to commands of this node. Their methods are called
// one at a time.
type Callers interface {
	// Applied collects the answers from an entry. sum is fsm.Entry.Sum; view returns the state,
	// for callers that need it. An error means that the leader answered something else.
	Applied(at fsm.Index, outcomes []fsm.Outcome, sum func(command int) uint32, view func() *fsm.View) error
	// Restored collects answers from a state that was installed in place of entries.
	Restored(at fsm.Index, lookup func(fsm.Key) (fsm.Outcome, fsm.Found))
	// Answer delivers the collected answers. If failed is not nil, the node has failed, and the
	// outcomes are unknown.
	Answer(failed error)
}

// Facts describe the state after the last entry or snapshot, for readers outside Apply.
type Facts struct {
	Applied fsm.Index
	Term    fsm.Term // of that entry
	Now     fsm.Instant
	Level   fsm.Level
	Chain   fsm.Check
	Due     fsm.Instant // machine time at which the next deadline expires; valid if HasDue
	HasDue  bool
	Awaited bool // clients of any node wait for the last entry, see fsm.State.Awaited

	AwaitsBackup bool // see fsm.State
}

// ErrFailed is returned to raft for everything that comes after the node has failed.
var ErrFailed = errors.New("cluster: the node has failed")

func New(o Options) *Machine {
	m := &Machine{state: fsm.NewAt(fsm.LevelFirst), Options: o, SnapshotDue: make(chan struct{}, 1), doubted: make(chan struct{}, 1), frozen: make(chan *fsm.View, 1)}
	m.DigestEvery = cmp.Or(m.DigestEvery, digestEvery)
	m.state.Watch(true)
	m.publishLocked()
	return m
}

func (m *Machine) publishLocked() {
	m.facts.Applied, m.facts.Term, m.facts.Now, m.facts.Level = m.state.Applied(), m.state.Term(), m.state.Now(), m.state.Level()
	m.applied.wake()
	m.facts.Chain = m.state.Chain()
	m.checks[m.facts.Chain.Index%checksKept] = m.facts.Chain
	m.facts.Due, m.facts.HasDue = m.state.NextDeadline()
	m.facts.Awaited = m.state.Awaited()
	m.facts.AwaitsBackup = m.state.AwaitsBackup()
	m.level.Store(uint32(m.facts.Level))
	m.index.Store(uint64(m.facts.Applied))
	m.quiet.Store(m.state.GracePeriodEnd() > m.facts.Now)
}

// Level is the feature level. It does not wait for an entry that is being applied.
func (m *Machine) Level() fsm.Level { return fsm.Level(m.level.Load()) }

// AppliedIndex is the index of the last applied entry. It does not wait either.
func (m *Machine) AppliedIndex() fsm.Index { return fsm.Index(m.index.Load()) }

// Quiet tells whether nothing may be granted yet, because a backup was restored (fsm.State.Quiet).
func (m *Machine) Quiet() bool { return m.quiet.Load() }

// AwaitApplied returns true when an entry is applied, and false if ctx ends before.
func (m *Machine) AwaitApplied(ctx context.Context, i fsm.Index) bool {
	for {
		m.mu.Lock()
		if m.facts.Applied >= i {
			m.mu.Unlock()
			return true
		}
		applied := m.applied.wait()
		m.mu.Unlock()
		select {
		case <-applied:
		case <-ctx.Done():
			return false
		}
	}
}

// Facts returns the facts as of the last entry.
func (m *Machine) Facts() Facts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.facts
}

// Predecessors lists the clusters whose place this one has taken. Do not change it.
func (m *Machine) Predecessors() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Predecessors()
}

// View returns an immutable view of the state as of the last entry.
func (m *Machine) View() *fsm.View {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.View()
}

// Look calls f with the state as of the last entry, with the times as of now, or of that entry if
// it is later. Meanwhile no entry is applied. f must not keep the view.
func (m *Machine) Look(now fsm.Instant, f func(fsm.BriefView)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(m.state.PeekAt(now))
}

// ViewAt returns a view of the state as of the last entry, at a later machine time. It is nil if
// something is due until then, which only an entry ends, and if this node has failed or is in
// doubt.
func (m *Machine) ViewAt(now fsm.Instant) *fsm.View {
	m.turn.Lock() // an entry that shows that the state is wrong has said so
	defer m.turn.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.facts.HasDue && m.facts.Due <= now || m.Failed() || m.Doubt() != nil {
		return nil
	}
	return m.state.ViewAt(now)
}

// TTL is the TTL of a session; 0 if there is no such session.
func (m *Machine) TTL(id fsm.SessionID) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(m.state.TTL(id))
}

// SetProposing sets whether this node proposes entries. If so, Apply returns their outcomes.
func (m *Machine) SetProposing(on bool) { m.proposing.Store(on) }

// Counts returns the counters as of the last entry.
func (m *Machine) Counts() Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.counts
	c.Sessions, c.Grants, c.Waiters = m.state.Sizes()
	c.Keys, c.Leases = m.state.Keyspace().Sizes()
	return c
}

// Fullest is how much is used, in percent, of the limit for all clients together that is nearest,
// and which one that is.
func (m *Machine) Fullest() (percent int, limit string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Fullest()
}

// Close ends the reading of changes. Nothing may be applied after it.
func (m *Machine) Close() {
	m.Changes.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	m.keysChanged.wake()
}

// lookup finds the outcome of a command other than an acquire, as of the last entry.
func (m *Machine) lookup(k fsm.Key) (fsm.Outcome, fsm.Found) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Lookup(k)
}

// undelivered returns events that the session has not acknowledged, as many as a renewal repeats.
// ended reports whether the session is over.
func (m *Machine) undelivered(id fsm.SessionID) (events []fsm.Outcome, ended bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	events, _ = m.state.Undelivered(id, fsm.EventsResentMax)
	return events, m.state.Ended(id)
}
