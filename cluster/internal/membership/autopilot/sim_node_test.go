package autopilot

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
)

// A disk is a data directory.
type disk struct {
	member.Ref
	cluster  *simCluster
	seen     member.ClusterID
	retired  member.Retirement  // its previous contents
	retiring *member.Retirement // its present contents
	awaited  member.Ending
	address  string
	endings  []member.Ending
}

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

func (n simNode) Remember(cluster member.ClusterID) error {
	return n.try(func() { n.r.disk.seen = cluster })
}

func (n simNode) Await(e member.Ending) error {
	n.r.disk.awaited = e
	return nil
}

func (n simNode) Form(_ api.Level, inherit bool) error {
	return n.try(func() {
		n.w.form(n.r)
		if inherit {
			n.r.disk.cluster.inherited = n.r.disk.retired.Cluster
		}
	})
}

func (n simNode) Retire(why member.Retirement) error {
	c := n.r.disk.cluster
	if n.r.disk.retiring == nil && why.Ended && !why.Lost && !c.hasEnded() {
		n.w.end(c, n.r)
	}
	n.r.disk.retiring = cmp.Or(n.r.disk.retiring, &why)
	return nil
}

func (n simNode) Restart() {}

func (n simNode) CheckRemoved(context.Context) {
	if c := n.r.disk.cluster; !c.has(n.r.disk.Ref) && !n.r.isUnconfirmed() {
		_ = n.Retire(member.Retirement{Ending: member.Ending{Cluster: c.id}})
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

func (n simNode) Ending(context.Context) (e member.Ending, err error) {
	err = n.commit(func(c *simCluster) { e = member.Ending{Cluster: c.id, Token: c.token, Quiet: leaseTTL} })
	return e, err
}
