package cluster

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// The autopilot of Config.ReplaceDeadAfter. It is off by default, since only an operator knows whether a node comes back. A spare, which is a living
// member without a vote, gets a vote, and then the dead one is removed. If that is cut off in between, the next leader goes on there: an even
// number of voters survives no more failures than one less, so that a dead one can go.

// replaceTimeout bounds one change: a spare may need all data.
const replaceTimeout = 10 * time.Minute

// A deathWatch is what a leader has seen of the others since it leads.
type deathWatch struct {
	alive  map[string]time.Duration // when each member was last alive
	since  time.Duration            // when this node began to lead, or to look again
	looked time.Duration            // when it looked last
}

// next returns a voter that has been dead for the given time, and the next change by which it is replaced.
func (w *deathWatch) next(now planner.Nodes, at, after time.Duration) (dead string, change admin.MemberChange) {
	voters, spare := 0, ""
	if at-w.looked > after/2 {
		w.since = at // this process was paused, or busy: that it has heard from nobody says nothing about them
	}
	w.looked = at
	for _, n := range now {
		if n.Alive {
			w.alive[n.ID] = at
		}
		switch {
		case n.Voter:
			voters++
		case n.Alive:
			spare = n.ID
		}
	}
	for _, n := range now {
		switch {
		case !n.Voter || at-max(w.alive[n.ID], w.since) < after:
		case voters%2 == 0:
			return n.ID, admin.MemberChange{Action: admin.RemoveMember, ID: n.ID}
		case spare != "":
			return n.ID, admin.MemberChange{Action: admin.PromoteMember, ID: spare}
		}
	}
	return "", admin.MemberChange{}
}

// replaceDead is the leader.Dependent that replaces dead voters while this node leads.
func (n *Node) replaceDead(ctx context.Context, current *leader.Leader) {
	if current.Proposer == nil || n.cfg.ReplaceDeadAfter <= 0 {
		return
	}
	watch := &deathWatch{alive: make(map[string]time.Duration), since: n.now(), looked: n.now()}
	for wait.For(ctx, nil, n.cfg.HeartbeatTimeout) {
		if dead, change := watch.next(n.memberNodes(), n.now(), n.cfg.ReplaceDeadAfter); dead != "" {
			n.changeForDead(ctx, dead, change)
		}
	}
}

// changeForDead makes a change of the members because a node is dead, unless that comes back meanwhile.
func (n *Node) changeForDead(ctx context.Context, dead string, change admin.MemberChange) {
	ctx, cancel := context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	log := n.cfg.Logger.With("dead", dead, "after", n.cfg.ReplaceDeadAfter)
	log.Warn("replacing a dead node", "action", change.Action, "node", change.ID)
	err := n.ChangeMembers(ctx, change, func(text string) {
		log.Info("replacing a dead node", "step", text)
		if old, _ := n.memberNodes().Find(dead); old.Alive {
			cancel() // it has come back
		}
	})
	if err != nil {
		log.Error("dead node not replaced", "error", err)
	}
}
