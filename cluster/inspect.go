package cluster

import (
	"context"
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A linearizable read shows everything that was acknowledged before it began. The leader answers
// from its own state, once a majority has confirmed that it still leads: that needs no flush. Any
// other node asks the leader for the entry up to which it must have applied the log. If that is not
// known, or if something is due, which only an entry can end, a node sends a command through the
// log that does nothing.
//
// Concurrent reads of a node share one command, or one confirmation, which must be sent after all
// of them have begun. A read that begins while one is in flight joins the next one.

// reads groups concurrent reads into rounds.
type reads struct {
	mu   sync.Mutex    // guards the fields below
	next *round        // not sent yet: reads may still join; or nil
	last chan struct{} // done of the latest round, or nil
}

// A round is one read command, or one confirmation, and the reads that wait for it.
type round struct {
	done chan struct{} // closed when view and err are set
	view *fsm.View     // the state right after the command, or after the confirmation
	err  error
}

// Inspect implements backend.Backend.
func (n *Node) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := q.Validate(); err != nil {
		return backend.View{}, fmt.Errorf("cluster: %w", err)
	}
	if q.Stale && q.Brief && q.Name != "" {
		if !q.Optimistic {
			n.awaitOwnReplies(ctx)
		}
		return n.lookAt(q)
	}
	view, err := n.readState(ctx, q.Stale)
	if err != nil {
		return backend.View{}, err
	}
	found, err := q.Of(view)
	if err != nil {
		return backend.View{}, fmt.Errorf("cluster: %w", err)
	}
	return found, nil
}

// lookAt reads one lock briefly, as this node knows it.
func (n *Node) lookAt(q backend.Query) (found backend.View, err error) {
	if err := n.mayTell(); err != nil {
		return found, err
	}
	n.machine.Look(0, func(v fsm.BriefView) { found = q.OfBrief(v) })
	return found, nil
}

// Look calls f with the state as this node knows it, without asking other nodes, with the times as
// of now. Meanwhile the node applies nothing: f must return within a fraction of a millisecond, and
// not keep the view. It is for small parts that are read often. It returns an error, and does not
// call f, if the state cannot be trusted.
func (n *Node) Look(f func(fsm.BriefView)) error {
	if err := n.mayTell(); err != nil {
		return err
	}
	n.machine.Look(n.heardTime().Time, f)
	return nil
}

// readState returns the state after everything that was acknowledged before the call. If stale, it
// returns what this node has applied, without asking anybody.
func (n *Node) readState(ctx context.Context, stale bool) (*fsm.View, error) {
	//fault:stale-read true
	if stale {
		n.awaitOwnReplies(ctx)
		if err := n.mayTell(); err != nil {
			return nil, err
		}
		return n.machine.View(), nil
	}
	return n.stateReads.join(n.confirmRead).wait(ctx)
}

// awaitOwnReplies waits until this node has applied what it has replied to clients. The leader
// returns outcomes before a follower learns that their entry is committed, and a client that reads
// at the same node would not find what it has just written. A node that has lost its leader since
// then does not wait for long: a stale read is for such times, too.
func (n *Node) awaitOwnReplies(ctx context.Context) {
	at := n.pending.AnsweredAt()
	if n.machine.AppliedIndex() >= at {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout)
	defer cancel()
	n.machine.AwaitApplied(ctx, at)
}

// mayTell returns an error if this node's state cannot be trusted.
func (n *Node) mayTell() error {
	if err := n.Err(); err != nil {
		return err
	}
	if d := n.machine.Doubt(); d != nil {
		return errInDoubt(d)
	}
	return nil
}

// confirmRead returns this node's state, or reads through the log.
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
	return n.readThroughLog(context.Background()) // it ends with the node
}

// confirmedView returns the state of this node when it has everything that was acknowledged before the call. It returns
// nil if only an entry of the log can show that, or if the leader changes.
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
	at, known := n.link.Ask(ctx)
	if !known || !n.machine.AwaitApplied(ctx, at.Index) {
		return nil
	}
	return n.machine.ViewAt(at.Now)
}

// confirmLeader reports whether this node leads, and has applied everything that was acknowledged before the call.
//
// While disks are slow it waits for the entries in flight. Each read would otherwise add an entry behind them, which
// delays all commands by an fsync; and clients that get no response ask other nodes, which would add more.
func (n *Node) confirmLeader(ctx context.Context, p *leader.Proposer) bool {
	if n.forming() {
		return false
	}
	proposed := p.Proposed()
	if (p.Reading().Time == 0 || p.Stalled()) && !p.AwaitApplied(ctx, proposed) {
		return false // a client that asks what became of an entry in flight must not learn that it had no effect
	}
	committed := n.commitIndex() // others may have applied it already, and answered their clients
	return n.confirmTerm(ctx, p, proposed) && uint64(n.machine.AppliedIndex()) >= committed
}

// confirmTerm returns true when a majority has confirmed that this node leads, or has stored an entry that was proposed
// after the first ones: a follower that writes one entry after another confirms nothing else. It returns false if
// neither happens within a heartbeat timeout in which no entry is in flight.
func (n *Node) confirmTerm(ctx context.Context, p *leader.Proposer, proposed int) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	applied := make(chan bool, 1)
	go func() { applied <- p.AwaitApplied(ctx, proposed+1); cancel() }()
	for ctx.Err() == nil {
		asking, done := context.WithTimeout(ctx, n.cfg.HeartbeatTimeout)
		confirmed := n.raftTransport.Confirm(asking, uint64(p.Reading().Term))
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

// readForOther is a read of another node, which asks this one as the leader. The result is zero if
// this node does not lead.
func (n *Node) readForOther() (_ forward.Committed) {
	defer n.port.Panics().Contain("node", nil) // it has a goroutine of its own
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

// learnCommitted is called with an entry that the leader has called committed.
func (n *Node) learnCommitted(c forward.Committed) {
	n.raftTransport.Learn(uint64(c.Index), uint64(c.Term))
}

// readThroughLog reads by a command in the log. Afterwards all earlier entries are committed,
// changes of the members too; a read that the leader answers by itself does not show that.
func (n *Node) readThroughLog(ctx context.Context) (*fsm.View, error) {
	return n.logReads.join(n.sendRead).wait(ctx)
}

func (r *round) wait(ctx context.Context) (*fsm.View, error) {
	select {
	case <-r.done:
		return r.view, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("cluster: %w: %w", backend.ErrUnavailable, context.Cause(ctx))
	}
}

// join joins the next round, which reads as soon as the one before has ended.
func (r *reads) join(read func() (*fsm.View, error)) *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		next, before := &round{done: make(chan struct{})}, r.last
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
	c := fsm.Command{Op: fsm.OpRead, Nonce: backend.NewNonce()}
	answered := make(chan error, 1)
	if _, err := n.submit(&c, &view, func(_ fsm.Key, _ fsm.Result, err error) { answered <- err }); err != nil {
		return nil, err
	}
	err = <-answered
	return view, err
}

// Guarded lists the prefixes of names that are also locked in another lock service, as this node
// knows them: such a name is only granted while a mirror works on the leader. Do not change the
// list.
func (n *Node) Guarded() []string { return n.machine.View().Guarded() }

// ReadKeyspace returns the keys of etcd's clients after everything that was acknowledged before the call; if stale, as
// this node knows them, without asking anybody. If ctx ends first, the error wraps ErrUnavailable.
func (n *Node) ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error) {
	view, err := n.readState(ctx, stale)
	if err != nil {
		return nil, err
	}
	return view.Keyspace(), nil
}

// KeyspaceRevision returns the latest revision that this node knows, without asking anybody.
func (n *Node) KeyspaceRevision() keyspace.Revision { return n.machine.KeyspaceRevision() }

// NoneCreatedUntil reports whether no key of an interval was made at or before a revision, and if so,
// how many others there are, and the present revision. It asks nobody, and is right all the same:
// new keys have greater revisions. But false may only mean that this node is behind, or that there
// are many keys.
func (n *Node) NoneCreatedUntil(last keyspace.Revision, i keyspace.Interval) (now keyspace.Revision, count int64, none bool) {
	return n.machine.NoneCreatedUntil(last, i)
}

// KeyspaceEvents waits until keys have changed at or after a revision, and appends these changes to
// dst, in order, all or none of each revision. It returns keyspace.ErrCompacted if some of them are
// no longer kept, ErrClosed when the node has stopped, or the cause of ctx; if ctx has ended
// already, it returns the changes that there are. The changes are those of this node; another may
// be ahead or behind.
func (n *Node) KeyspaceEvents(ctx context.Context, from keyspace.Revision, dst []*keyspace.Event) ([]*keyspace.Event, error) {
	return n.machine.KeyspaceEvents(ctx, from, dst)
}
