package membership

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// The autopilot implements Config.ReplaceDeadAfter. It is off by default, because only an operator
// knows whether a node will come back. It promotes a spare (a live non-voter) and then removes the
// dead voter. If leadership changes in between, the next leader finds an even number of voters,
// which tolerates no more failures than one fewer, and removes the dead one.

// replaceTimeout bounds one change. A spare might need the whole state.
const replaceTimeout = 10 * time.Minute

// A failureDetector tracks the members' liveness during one term of leadership.
type failureDetector struct {
	alive   map[string]time.Duration // when each member was last alive
	since   time.Duration            // when observation began, or resumed after a pause
	checked time.Duration            // when next was last called
}

// next returns a voter that has been dead for at least after, and the next change that replaces it.
func (d *failureDetector) next(now planner.Nodes, at, after time.Duration) (dead string, change admin.MemberChange) {
	voters, spare := 0, ""
	if at-d.checked > after/2 {
		d.since = at // this process was paused, so the members' silence proves nothing
	}
	d.checked = at
	for _, node := range now {
		if node.Alive {
			d.alive[node.ID] = at
		}
		switch {
		case node.Voter:
			voters++ //mutant:equivalent -- only the parity matters
		case node.Alive:
			spare = node.ID
		}
	}
	for _, node := range now {
		switch {
		case !node.Voter || at-max(d.alive[node.ID], d.since) < after:
		case voters%2 == 0:
			return node.ID, admin.MemberChange{Action: admin.RemoveMember, ID: node.ID}
		case spare != "":
			return node.ID, admin.MemberChange{Action: admin.PromoteMember, ID: spare}
		}
	}
	return "", admin.MemberChange{}
}

// ReplaceDead is the leader.Dependent that replaces dead voters while this node leads.
func (m *Manager) ReplaceDead(ctx context.Context, current *leader.Leader) {
	if current.Proposer == nil || m.ReplaceDeadAfter <= 0 {
		return
	}
	watch := &failureDetector{alive: make(map[string]time.Duration), since: m.Now(), checked: m.Now()}
	for wait.For(ctx, nil, m.HeartbeatTimeout) {
		if dead, change := watch.next(m.Nodes(), m.Now(), m.ReplaceDeadAfter); dead != "" {
			m.Replace(ctx, dead, change)
		}
	}
}

// Replace applies a change that replaces a dead voter, and abandons it if the voter comes back.
func (m *Manager) Replace(ctx context.Context, dead string, change admin.MemberChange) {
	ctx, cancel := context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	log := m.Logger.With("dead", dead, "after", m.ReplaceDeadAfter)
	log.Warn("replacing a dead node", "action", change.Action, "node", change.ID)
	err := m.Change(ctx, change, func(text string) {
		log.Info("replacing a dead node", "step", text)
		if old, _ := m.Nodes().Find(dead); old.Alive {
			cancel()
		}
	})
	if err != nil {
		log.Error("dead node not replaced", "error", err)
	}
}
