package autopilot

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
)

// A disk is a data directory.
type disk struct {
	datadir.Record
	cluster *simCluster // that the record names
	aside   simLog
}

func (w *world) newDisk() disk { return disk{Record: datadir.Record{Ref: w.newRef()}} }

// A simNode is a replica's Node. Any of its calls can fail, before or after taking effect.
type simNode struct {
	w *world
	r *replica
}

var errInjected = errors.New("injected")

func (n simNode) fails() bool { return n.w.errorsIn > 0 && n.w.rng.IntN(n.w.errorsIn) == 0 }

// try is a call whose outcome is unknown after an error.
func (n simNode) try(effect func()) error {
	if n.fails() {
		return errInjected
	}
	effect()
	if n.fails() {
		return errInjected
	}
	return nil
}

// commit is try for a leader, which needs a quorum.
func (n simNode) commit(effect func(*simCluster)) error {
	c := n.r.disk.cluster
	if c.leader != n.r || n.w.quorum(c, n.r.side) == nil {
		return errTimeout
	}
	return n.try(func() { effect(c) })
}

func (n simNode) Facts() Facts { return n.w.facts(n.r) }

func (n simNode) Record() datadir.Record { return n.r.disk.Record }

// Amend also does what a node and Raft do about a change of the record.
func (n simNode) Amend(change func(*datadir.Record)) error {
	w, r := n.w, n.r
	err := n.try(func() {
		before := r.disk.Record
		change(&r.disk.Record)
		switch why := r.disk.Retired; {
		case r.disk.Cluster != before.Cluster:
			w.form(r)
		case r.disk.Address != before.Address:
			w.move(r)
		case why != before.Retired && why.Ended && !why.Lost && !r.disk.cluster.hasEnded():
			w.end(r.disk.cluster, r)
		}
	})
	if err != nil {
		w.trace("%s fails to write its record", r.disk.ID)
		r.failed = true
	}
	if c := r.disk.cluster; r.failed && c != nil && c.endedAt == w.now {
		c.unheard, c.unannounced = true, true
	}
	return err
}

func (n simNode) Resume() error { return nil }

func (n simNode) Restart() {}

func (n simNode) CheckRemoved(context.Context) {
	if c := n.r.disk.cluster; !c.has(n.r.disk.Ref) && !n.r.isUnconfirmed() {
		n.r.pilot.Removed()
	}
}

func (n simNode) Barrier(context.Context) error { return n.commit(func(*simCluster) {}) }

func (n simNode) Execute(_ context.Context, step planner.Step) error {
	if r := n.w.at(step.Address); step.Action == planner.Join {
		who := member.Ref{ID: step.ID, Instance: step.Instance}
		if !n.w.accepts(n.r, r) || r.disk.Ref != who || r.disk.cluster != nil && r.disk.cluster != n.r.disk.cluster {
			return errTimeout
		}
	}
	return n.commit(func(c *simCluster) { n.w.execute(c, step) })
}

func (n simNode) RaiseTokens(_ context.Context, floor api.Token) error {
	return n.commit(func(c *simCluster) { c.token = max(c.token, floor) })
}

func (n simNode) Supersede(_ context.Context, loser member.ClusterID) error {
	return n.commit(func(c *simCluster) { c.predecessors = append(slices.Clip(c.predecessors), loser.String()) })
}

func (n simNode) LongestLease() time.Duration { return leaseTTL }

func (n simNode) Stores() bool { return true }

// WindDown waits for no holder.
func (n simNode) WindDown(context.Context) (int, error) {
	return 0, n.commit(func(c *simCluster) { c.windsDown, c.heldSince = true, forever })
}

func (n simNode) Sessions() int {
	if n.r.disk.cluster.sessionLeft > 0 {
		return 1
	}
	return 0
}

func (n simNode) TakeOver() { n.w.elect(n.r.disk.cluster, n.r) }

func (n simNode) BeforeEnd() {}

func (n simNode) Ending(context.Context) (e member.Ending, err error) {
	err = n.commit(func(c *simCluster) { e = member.Ending{Cluster: c.id, Token: c.token, Quiet: leaseTTL} })
	return e, err
}
