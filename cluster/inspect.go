package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/query"
)

// The leader serves a linearizable read from its own state, which needs no fsync. A follower asks
// the leader for a read index and waits until it has applied that entry. If either fails, the node
// sends a no-op command through the log. A node's concurrent reads share one such request.
//
// # Safety
//
// Invariant: a linearizable read reflects everything acknowledged before it began.
//
// Assumptions:
//
//   - A batch starts after all of its reads have begun. Enforced by [reads.join].
//   - A quorum confirms the leader after the batch has started. Enforced by [Node.confirmTerm].
//   - The leader has applied its takeover, and all that a follower might have acknowledged.
//     Enforced by [Node.confirmLeader].
//   - A read index is the response to this batch's request. Enforced by [forward.Link.ReadIndex].
//   - The state has no mismatch, and no expiry is due, which only an entry can apply. Enforced by
//     [machine.Machine.ViewAt].

// reads groups concurrent reads into batches.
type reads struct {
	mu   sync.Mutex    // guards the fields below
	next *readBatch    // not yet sent, so reads may still join; or nil
	last chan struct{} // the latest batch's done channel, or nil
}

// A readBatch is one read command or confirmation, shared by the reads that wait for it.
type readBatch struct {
	done chan struct{} // closed when view and err are set
	view *fsm.View     // the state right after the command or confirmation
	err  error
}

// Inspect implements backend.Backend.
func (n internalNode) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := q.Validate(); err != nil {
		return backend.View{}, fmt.Errorf("cluster: %w", err)
	}
	if q.Stale && q.Brief && !q.Chain && q.Name != "" {
		if !q.Optimistic {
			n.awaitOwnReplies(ctx)
		}
		return n.inspectBrief(q)
	}
	view, err := n.readState(ctx, q.Stale)
	if err != nil {
		return backend.View{}, err
	}
	found, err := query.Run(q, view, n.wallTime)
	if err != nil {
		return backend.View{}, fmt.Errorf("cluster: %w", err)
	}
	return found, nil
}

// inspectBrief returns a brief view of one lock from the local state.
func (n *Node) inspectBrief(q backend.Query) (found backend.View, err error) {
	err = n.look(0, func(v fsm.BriefView) { found = query.RunBrief(q, v) })
	return found, err
}

// look calls f with the local state if that can be trusted. It checks once it has the state,
// because the entry that it waits for might panic.
func (n *Node) look(now api.Instant, f func(fsm.BriefView)) (err error) {
	n.machine.Look(now, func(v fsm.BriefView) {
		if err = n.checkTrusted(); err == nil {
			f(v)
		}
	})
	return err
}

// Look calls f with the local state, with times as of now, without contacting other nodes. It is
// for small, frequent reads. The node applies nothing meanwhile, so f must return within a fraction
// of a millisecond and must not retain the view. If the state cannot be trusted, Look returns an
// error without calling f.
func (n internalNode) Look(f func(fsm.BriefView)) error {
	return n.look(n.lastReading().Time, f)
}

// LookAtCopy is Look for a longer read, which does not delay the node. It costs more, because later
// entries must copy what they change.
func (n internalNode) LookAtCopy(f func(fsm.BriefView)) error {
	view := n.machine.Copy(n.lastReading().Time)
	if err := n.checkTrusted(); err != nil { // afterwards, as in look
		return err
	}
	f(view)
	return nil
}

// readState returns a state that reflects everything acknowledged before the call. If stale is set,
// it returns the local state without contacting other nodes.
func (n *Node) readState(ctx context.Context, stale bool) (*fsm.View, error) {
	//fault:stale-read true
	if stale {
		n.awaitOwnReplies(ctx)
		view := n.machine.View()
		if err := n.checkTrusted(); err != nil { // afterwards, as in look
			return nil, err
		}
		return view, nil
	}
	return n.stateReads.join(n.recordedRead).wait(ctx)
}

// awaitOwnReplies waits until this node has applied every command it has responded to. The leader
// returns outcomes before a follower learns that their entry is committed, so a client could
// otherwise miss its own write on the same node. The wait is bounded, because stale reads must also
// work without a leader.
func (n *Node) awaitOwnReplies(ctx context.Context) {
	at := n.pending.RespondedAt()
	if n.machine.AppliedIndex() >= at {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout)
	defer cancel()
	n.machine.AwaitApplied(ctx, at)
}

// checkTrusted returns an error if this node's state cannot be trusted.
func (n *Node) checkTrusted() error {
	if err := n.Err(); err != nil {
		return err
	}
	if d := n.machine.Mismatch(); d != nil {
		return errMismatch(d)
	}
	return nil
}

// confirmRead returns the local state if it is confirmed to be current, and otherwise reads through
// the log.
func (n *Node) confirmRead() (*fsm.View, error) {
	for n.ctx.Err() == nil {
		current := n.leadership.Current()
		if view := n.confirmedView(current); view != nil {
			return view, nil
		}
		if current == n.leadership.Current() {
			break
		}
	}
	return n.readThroughLog(context.Background()) // returns when the node stops
}

// confirmedView returns the local state once it reflects everything acknowledged before the call.
// It returns nil if only a log entry can establish that, or if the leader changes.
func (n *Node) confirmedView(current *leader.Leader) *fsm.View {
	ctx := current.Context()
	if p := current.Proposer; p != nil {
		if !n.confirmLeader(ctx, p) {
			return nil
		}
		return n.machine.ViewAt(p.Reading().Time)
	}
	if current.ID == "" {
		<-ctx.Done()
		return nil
	}
	at, known := n.link.ReadIndex(ctx)
	if !known || !n.machine.AwaitApplied(ctx, at.Index) {
		return nil
	}
	return n.machine.ViewAt(at.Now)
}

// confirmLeader reports whether this node is the leader and has applied everything acknowledged
// before the call.
//
// While disks are slow it waits for the entries in flight. Otherwise each read would queue another
// entry, delaying all commands by an fsync, and clients that time out would retry on other nodes,
// adding more.
func (n *Node) confirmLeader(ctx context.Context, p *leader.Proposer) bool {
	if n.forming() {
		return false
	}
	proposed := p.Proposed()
	if (p.Reading().Time == 0 || p.Stalled()) && !p.AwaitApplied(ctx, proposed) {
		return false // a read must not suggest that an entry in flight had no effect
	}
	committed := n.commitIndex() // followers may already have applied it and responded
	return n.confirmTerm(ctx, p, proposed) && uint64(n.machine.AppliedIndex()) >= committed
}

// confirmTerm reports whether a quorum has confirmed this node's leadership, or has stored an entry
// beyond the first proposed ones: a follower that is writing continuously sends no other
// confirmation. It gives up after a heartbeat timeout with no entry in flight.
func (n *Node) confirmTerm(ctx context.Context, p *leader.Proposer, proposed int) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	applied := make(chan bool, 1)
	go func() { applied <- p.AwaitApplied(ctx, proposed+1); cancel() }()
	for ctx.Err() == nil {
		asking, done := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout)
		confirmed := n.raftTransport.Confirm(asking, uint64(p.Term()))
		done()
		//fault:read-without-quorum true
		if confirmed {
			return true
		}
		if ctx.Err() == nil && !p.InFlight() {
			return false
		}
	}
	return <-applied
}

// readIndex serves a follower's read index request. It returns zero if this node is not the leader.
func (n *Node) readIndex() (_ forward.Committed) {
	defer n.port.Panics().Contain("node", nil) // runs on its own goroutine
	current := n.leadership.Current()
	if current.Proposer == nil {
		return forward.Committed{}
	}
	view, err := n.readState(current.Context(), false)
	if err != nil {
		return forward.Committed{}
	}
	return forward.Committed{Index: view.Applied(), Term: view.Term(), Now: view.Now()}
}

// learnCommitted records an entry that the leader reports as committed.
func (n *Node) learnCommitted(c forward.Committed) {
	n.raftTransport.Learn(uint64(c.Index), uint64(c.Term))
}

// readThroughLog reads by committing a command. Unlike a read that the leader serves locally, it
// proves that all earlier entries are committed, including membership changes.
func (n *Node) readThroughLog(ctx context.Context) (*fsm.View, error) {
	return n.logReads.join(n.sendRead).wait(ctx)
}

func (r *readBatch) wait(ctx context.Context) (*fsm.View, error) {
	select {
	case <-r.done:
		return r.view, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("cluster: %w: %w", backend.ErrUnavailable, context.Cause(ctx))
	}
}

// join returns the next batch, which starts as soon as the previous one ends.
func (r *reads) join(read func() (*fsm.View, error)) *readBatch {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		next, before := &readBatch{done: make(chan struct{})}, r.last
		r.next, r.last = next, next.done
		go func() {
			defer close(next.done)
			if before != nil {
				<-before
			}
			r.mu.Lock()
			r.next = nil
			r.mu.Unlock()
			next.view, next.err = read()
		}()
	}
	return r.next
}

func (n *Node) sendRead() (view *fsm.View, err error) {
	c := api.Command{Op: api.OpRead, Nonce: backend.NewNonce()}
	responded := make(chan error, 1)
	respond := func(_ api.Key, _ api.Result, err error) { responded <- err }
	if _, err := n.submit(nil, &c, &view, respond); err != nil {
		return nil, err
	}
	err = <-responded
	return view, err
}

// ReadKeyspace returns the etcd keyspace, reflecting everything acknowledged before the call. If
// stale is set, it returns the local state without contacting other nodes. If ctx ends first, the
// error wraps ErrUnavailable.
func (n internalNode) ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error) {
	view, err := n.readState(ctx, stale)
	if err != nil {
		return nil, err
	}
	return view.Keyspace(), nil
}

// KeyspaceRevision returns the latest revision in the local state.
func (n internalNode) KeyspaceRevision() keyspace.Revision { return n.machine.KeyspaceRevision() }

// KeyspaceGaps returns the ranges of revisions that the local state has skipped, and a channel that
// is closed when they change. The caller must not modify the slice.
func (n internalNode) KeyspaceGaps() ([]fsm.Gap, <-chan struct{}) { return n.machine.Gaps() }

// NoneCreatedUntil reports whether no key in i was created at or before revision last. If so, it
// also returns the number of keys in i and the current revision. It reads only the local state, yet
// true is reliable, because new keys have higher revisions. False may just mean that this node is
// behind or that there are too many keys.
func (n internalNode) NoneCreatedUntil(
	last keyspace.Revision, i keyspace.Interval,
) (now keyspace.Revision, count int64, none bool) {
	return n.machine.NoneCreatedUntil(last, i)
}

// KeyspaceEvents waits for key changes at or after revision from and appends them to dst, in order
// and in whole revisions. It returns keyspace.ErrCompacted if some are no longer retained,
// ErrClosed if the node has stopped, or the cause of ctx. If ctx has already ended, it returns the
// available changes. The changes are local; other nodes may be ahead or behind.
func (n internalNode) KeyspaceEvents(
	ctx context.Context, from keyspace.Revision, dst []*keyspace.Event,
) ([]*keyspace.Event, error) {
	return n.machine.KeyspaceEvents(ctx, from, dst)
}

// The dashboard, lockd top and the metrics show a node's own state, because they must also work
// without a quorum. That state is empty after a restart, and old on a node that is partitioned,
// paused or catching up, even if the node knows a leader. Only a linearizable read proves that it
// is current, so the node records when the last successful one began. It reads only on demand: an
// idle cluster that no client watches does no work for this.

const (
	// confirmInterval is the age at which a caller renews the confirmation.
	confirmInterval = 500 * time.Millisecond
	// confirmTimeout is how long callers wait for a quorum. It is also the age up to which a state
	// is current, unless confirmHeartbeats heartbeat timeouts are longer.
	confirmTimeout    = 3 * time.Second
	confirmHeartbeats = 4
)

// confirmations records the outcome of a node's linearizable reads.
type confirmations struct {
	mu    sync.Mutex // guards the fields below
	at    time.Time  // when the last successful read began
	asked time.Time  // since when callers have waited for a newer one; zero if none has
}

// recordedRead is confirmRead, and records its success. The read's start counts: the process might
// be paused between the quorum's response and the return.
func (n *Node) recordedRead() (*fsm.View, error) {
	began := time.Now()
	view, err := n.confirmRead()
	if err == nil {
		c := &n.confirmations
		c.mu.Lock()
		defer c.mu.Unlock()
		c.at, c.asked = began, time.Time{}
	}
	return view, err
}

// Confirmation reports whether the local state is current. Read the state afterwards.
//
// If the last confirmation is too old, it waits for a new one, so that an idle or slow cluster does
// not look stale. It waits for 3 s at most, and not at all without a leader, or once a quorum has
// failed to respond for that long.
func (n internalNode) Confirmation(ctx context.Context) admin.Confirmation {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	ageMax := max(confirmTimeout, confirmHeartbeats*n.cfg.HeartbeatTimeout)
	for {
		current := n.leadership.Current()
		at := n.confirmations.last()
		//fault:unrestored-state-looks-current false
		if n.machine.InGracePeriod() && n.machine.View().Unrestored() {
			return admin.Confirmation{} // the backup can hold any name that looks free
		}
		if current.ID == "" || n.checkTrusted() != nil {
			return admin.Confirmation{At: at}
		}
		if time.Since(at) < confirmInterval {
			return admin.Confirmation{Current: true, At: at}
		}
		timeout := confirmTimeout - time.Since(n.confirmations.ask())
		read := n.stateReads.join(n.recordedRead)
		//fault:old-state-looks-current true
		if time.Since(at) <= ageMax {
			return admin.Confirmation{Current: true, At: at}
		}
		select {
		case <-read.done:
			if read.err == nil {
				continue
			}
		case <-current.Changed:
			continue
		case <-time.After(timeout):
		case <-ctx.Done():
		}
		return admin.Confirmation{At: at}
	}
}

func (c *confirmations) last() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

// ask returns since when callers have waited for a newer confirmation.
func (c *confirmations) ask() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asked.IsZero() {
		c.asked = time.Now()
	}
	return c.asked
}
