// Package machine connects the state machine (package fsm) to Raft. It applies committed entries,
// takes and restores snapshots, and delivers responses and events.
//
// If an entry cannot be decoded or applying it panics, the node stops before it sends any response.
// A snapshot is kept only if it can be restored (verify.go).
//
// # Divergence
//
// Every entry but a takeover carries the leader's hash of all outcomes up to its last applied
// entry, one or two entries earlier. If a node's hash differs, one of the two is wrong, and neither
// knows which. The node records a mismatch (mismatch.go), stops responding, proposing and taking
// snapshots, and polls the voters (resolve.go). A polled node whose hash differs from a voter's
// records a mismatch too, which is how a diverged leader finds out.
//
// If a quorum has the same hash, the node resumes as if it had installed a snapshot. If a quorum
// has a different one, it stops. It keeps applying entries meanwhile: the hash is chained, so
// agreement at a later entry settles the disputed one, and no node has to remember the result.
//
// # Safety
//
// Invariant: a node with a mismatch resumes only with a state that a quorum shares, and never
// against a hash that an earlier quorum has accepted.
//
// Assumptions:
//
//   - Nodes that agree did not all restart with a version that applies the log differently. A node
//     might have accepted any hash that was in its log at startup, so it is no witness against it.
//     Resuming takes a quorum of witnesses, which overlaps any quorum that has accepted the hash.
//     Enforced by [Machine.verifyLocked] and [tally.result].
//   - A node that agrees has seen the disputed hash. Enforced by [Machine.add].
//   - Only the voters, who settle a mismatch, can cause one on another node. Enforced by
//     [Machine.Compare].
//   - A diverged leader does not spread its state: it takes no snapshot once it has a mismatch.
//     Enforced by [Machine.Snapshot].
//   - A difference that affects no outcome yet is found too. Enforced by digest.go.
//   - A quorum has not diverged alike, and responses are right until another voter has checked
//     them. Left to the user: "lockd does not tolerate Byzantine faults" in
//     docs/reference/conditions.md.
package machine

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// A Machine implements raft.FSM on an fsm.State. Raft calls Apply, Snapshot and Restore from one
// goroutine.
type Machine struct {
	// applyMu is held while applying an entry or snapshot and while resolving a mismatch. Lock it
	// before mu.
	applyMu sync.Mutex

	mu     sync.Mutex // guards the fields up to digests; held during Apply
	state  *fsm.State
	facts  Facts
	counts Counts

	applied     signal // fires after each entry
	keysChanged signal // fires when the keyspace changes
	closed      bool
	checks      [checksKept]fsm.Check // recent outcome hashes, at index%checksKept
	digests     []fsm.Check           // digests of the whole state, oldest first

	frozen chan *fsm.View // capacity 1; the next state to digest

	// Changes holds the changes made by recent entries. After a restart it starts at the snapshot
	// from which the log is replayed.
	Changes feed.Feed
	// History holds the recent load and rejected deadlocks, likewise.
	History history.Recorder

	mismatch   atomic.Pointer[Mismatch] // written with mu held
	mismatched chan struct{}            // capacity 1; signals a mismatch
	logged     atomic.Uint64            // see SetLogged

	rejected atomic.Pointer[rejection] // of the latest snapshot; nil if that was restorable

	// Guarded by applyMu:
	entry         fsm.Entry // reused by Apply
	installs      int       // snapshots installed since the last entry was applied
	lastRestore   time.Duration
	sinceSnapshot logSize // what has been applied since the last snapshot

	level          atomic.Uint32 // copy of facts.Level, readable without the lock
	index          atomic.Uint64 // copy of facts.Applied, likewise
	gracePeriod    atomic.Bool   // see Quiet
	windsDown      atomic.Bool
	gaps           atomic.Pointer[publishedGaps]
	proposing      atomic.Bool   // this node is the leader, so Apply returns outcomes
	outcomeBuffers sync.Pool     // of *[]api.Outcome; see Applied.Recycle
	snapshotSize   atomic.Int64  // bytes in the last snapshot, taken or restored
	dueByCount     atomic.Bool   // see TrailingEntries
	SnapshotDue    chan struct{} // capacity 1; signals that a snapshot should be taken

	Options
}

// Options configure a Machine.
type Options struct {
	Callers Callers
	Subs    *Subscriptions
	// SnapshotBytes is the most bytes of log that are applied between snapshots.
	SnapshotBytes int64
	// DigestEvery is the machine time between state digests. The default is one minute.
	DigestEvery time.Duration
	// Verify restores a new snapshot. The default is fsmbug.Verify.
	Verify  func(io.Reader) error
	Fail    func(error)     // stops the node permanently; does not block
	Failed  func() bool     // reports whether the node has failed
	Journal func(fsm.Check) // called after each entry and snapshot; see wiring.Extras
	Logger  *slog.Logger
	// Alarm logs an error, even in a program that has given the node no logger.
	Alarm func(message string, args ...any)
}

// Callers tracks the local commands that await responses. Its methods are never called
// concurrently.
type Callers interface {
	// Applied collects the responses from an entry. sum is fsm.Entry.Sum; view returns the state,
	// for callers that need it. An error means that the leader's response was different.
	Applied(at api.Index, outcomes []api.Outcome, sum func(command int) uint32, view func() *fsm.View) error
	// Restored collects responses from a state that replaced entries.
	Restored(at api.Index, lookup func(api.Key) (api.Outcome, fsm.Found))
	// Respond delivers the collected responses. If failed is not nil, the node has failed and the
	// outcomes are unknown.
	Respond(failed error)
}

// Facts describe the state after the last entry or snapshot, for readers outside Apply.
type Facts struct {
	Applied api.Index
	Term    api.Term // of that entry
	Now     api.Instant
	Level   api.Level
	Chain   fsm.Check
	Due     api.Instant // machine time at which the next deadline expires; valid if HasDue
	HasDue  bool
	Awaited bool // a client on some node awaits the last entry; see fsm.State.Awaited and hasMessage

	AwaitsBackup   bool        // see fsm.State
	GracePeriodEnd api.Instant // likewise
}

// ErrFailed is returned to Raft for every call after the node has failed.
var ErrFailed = errors.New("cluster: the node has failed")

func New(o Options) *Machine {
	m := &Machine{
		state: fsm.NewAt(api.LevelFirst), Options: o, SnapshotDue: make(chan struct{}, 1), mismatched: make(chan struct{}, 1),
		frozen: make(chan *fsm.View, 1),
	}
	m.DigestEvery = cmp.Or(m.DigestEvery, digestEvery)
	if m.Verify == nil {
		m.Verify = fsmbug.Verify
	}
	m.state.Watch(true)
	m.publishLocked()
	return m
}

func (m *Machine) publishLocked() {
	m.publishGapsLocked()
	m.facts.Applied = m.state.Applied()
	m.facts.Term = m.state.Term()
	m.facts.Now = m.state.Now()
	m.facts.Level = m.state.Level()
	m.applied.wake()
	m.facts.Chain = m.state.Chain()
	m.checks[m.facts.Chain.Index%checksKept] = m.facts.Chain
	m.facts.Due, m.facts.HasDue = m.state.NextDeadline()
	m.facts.Awaited = m.state.Awaited() || hasMessage(m.state.Changes())
	m.facts.AwaitsBackup = m.state.AwaitsBackup()
	m.facts.GracePeriodEnd = m.state.GracePeriodEnd()
	m.level.Store(uint32(m.facts.Level))
	m.index.Store(uint64(m.facts.Applied))
	m.gracePeriod.Store(m.facts.GracePeriodEnd > m.facts.Now)
	m.windsDown.Store(m.state.WindsDown())
}

// hasMessage reports whether an entry has published a message, for which Redis clients at any node
// might be waiting.
func hasMessage(changes []api.Change) bool {
	for i := range changes {
		if changes[i].Kind == api.ChangeMessage {
			return true
		}
	}
	return false
}

// Level returns the feature level. It does not block.
func (m *Machine) Level() api.Level { return api.Level(m.level.Load()) }

// AppliedIndex returns the index of the last applied entry. It does not block.
func (m *Machine) AppliedIndex() api.Index { return api.Index(m.index.Load()) }

// InGracePeriod reports whether grants are suspended because a backup was recently restored.
func (m *Machine) InGracePeriod() bool { return m.gracePeriod.Load() }

// WindsDown is fsm.State.WindsDown. It does not block.
func (m *Machine) WindsDown() bool { return m.windsDown.Load() }

// AwaitApplied waits until entry i is applied. It returns false if ctx ends first.
func (m *Machine) AwaitApplied(ctx context.Context, i api.Index) bool {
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

// LongestLease is fsm.State.LongestLease. It blocks Apply while it visits every session.
func (m *Machine) LongestLease() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(m.state.LongestLease())
}

// Predecessors returns the clusters that this one has replaced. The caller must not modify the
// slice.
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

// Look calls f with the state as of the last entry, with times as of now or of that entry,
// whichever is later. It blocks Apply. f must not retain the view.
func (m *Machine) Look(now api.Instant, f func(fsm.BriefView)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(m.state.PeekAt(now))
}

// Copy returns what Look would show, as a view that stays valid.
func (m *Machine) Copy(now api.Instant) fsm.BriefView {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.ViewAt(now).Brief()
}

// ViewAt returns a view of the state as of the last entry, at a later machine time. It returns nil
// if an expiry is due by then, which only an entry can apply, or if this node has failed or has a
// mismatch.
func (m *Machine) ViewAt(now api.Instant) *fsm.View {
	m.applyMu.Lock() // let an Apply in progress report any divergence
	defer m.applyMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.facts.HasDue && m.facts.Due <= now || m.Failed() || m.Mismatch() != nil {
		return nil
	}
	return m.state.ViewAt(now)
}

// TTL returns a session's TTL, or 0 if the session does not exist.
func (m *Machine) TTL(id api.SessionID) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(m.state.TTL(id))
}

// Continues is fsm.State.Continues.
func (m *Machine) Continues(c *api.Command, d api.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Continues(c, d)
}

// KeyOutlasts is fsm.State.KeyOutlasts.
func (m *Machine) KeyOutlasts(name string, d api.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.KeyOutlasts(name, d)
}

// SetProposing sets whether this node proposes entries. If so, Apply returns their outcomes.
func (m *Machine) SetProposing(on bool) { m.proposing.Store(on) }

// Counts returns the counters as of the last entry.
func (m *Machine) Counts() Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.counts
	c.Sessions, c.Grants, c.Waiters = m.state.Sizes()
	c.LastToken = m.state.LastToken()
	c.Keys, c.Leases = m.state.Keyspace().Sizes()
	return c
}

// Fullest returns the global limit that is closest to being reached, and its usage in percent.
func (m *Machine) Fullest() (percent int, limit string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Fullest()
}

// Close ends all change readers. Nothing must be applied afterwards.
func (m *Machine) Close() {
	m.Changes.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	m.keysChanged.wake()
}

// lookup finds the outcome of a command other than an acquire, as of the last entry.
func (m *Machine) lookup(k api.Key) (api.Outcome, fsm.Found) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Lookup(k)
}

// undelivered returns the session's unacknowledged events, up to the number that a renewal
// redelivers, and whether the session has ended.
func (m *Machine) undelivered(id api.SessionID) (events []api.Outcome, ended bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	events, _ = m.state.Undelivered(id, fsm.EventsResentMax)
	return events, m.state.Ended(id)
}
