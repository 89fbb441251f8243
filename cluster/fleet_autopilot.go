package cluster

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// A pilotedNode is what the autopilot acts on. It implements autopilot.Node.
type pilotedNode struct{ *Node }

func (n pilotedNode) Facts() autopilot.Facts {
	current := n.leadership.Current()
	f := autopilot.Facts{
		Cluster: n.identity.ClusterID(), Leader: current.Address, Leads: current.Proposer != nil,
		CaughtUp: n.caughtUp.Load() != nil || n.hasRestoredPrevious(),
		Founding: len(n.identity.Record().InitialMembers) > 0, Full: n.diskFull.Load(), InGrace: n.machine.InGracePeriod(),
		Level: n.machine.Level(), LastToken: api.Token(n.machine.KeyspaceRevision()), WindsDown: n.machine.WindsDown(),
	}
	if why := n.lacksBackup(); why != nil {
		f.Restoring = why.Error()
	}
	f.LastTerm, f.LastIndex = n.lastTerm(), api.Index(n.lastIndex())
	var ranks map[string]int
	if f.Leads {
		ranks, f.Predecessors = n.members.View().Tiers(), n.machine.Predecessors()
	}
	for _, m := range n.members.Nodes() {
		f.Members = append(f.Members, autopilot.Replica{
			Ref: m.Ref, Address: m.Address, Voter: m.Voter, Leader: m.Leader, Alive: m.Alive,
			CaughtUp: f.Leads && n.members.CaughtUp(m.ID), Rank: ranks[m.ID], Starved: n.starvedFor(m.Ref),
		})
	}
	return f
}

// lastTerm returns the term of the last entry, which Raft exports only among its statistics.
func (n pilotedNode) lastTerm() uint64 {
	stats := n.raft.Stats()
	logged, _ := strconv.ParseUint(stats["last_log_term"], 10, 64)
	compacted, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return max(logged, compacted)
}

func (n pilotedNode) Record() datadir.Record { return n.identity.Record() }

func (n pilotedNode) Amend(change func(*datadir.Record)) error {
	err := n.driver.Amend(change)
	if err != nil && n.ctx.Err() == nil {
		n.fail(err)
	}
	return err
}

func (n pilotedNode) Restart() { n.fail(ErrRetired) }

func (n pilotedNode) CheckRemoved(ctx context.Context) { n.members.CheckRemoved(ctx) }

func (n pilotedNode) Barrier(ctx context.Context) error { return n.members.Barrier(ctx) }

func (n pilotedNode) Execute(ctx context.Context, step planner.Step) error {
	request := peers.Request{Kind: peers.RequestChange, Step: &step, Change: backend.NewNonce()}
	refusal := n.members.ExecuteStep(ctx, request)
	if refusal != (peers.Refusal{}) {
		return errors.New(refusal.Reason)
	}
	return nil
}

func (n pilotedNode) RaiseTokens(ctx context.Context, floor api.Token) error {
	return n.commit(ctx, api.Command{Op: api.OpSupersede, Floor: floor})
}

// Supersede commits another cluster as a predecessor of this one, even while the leader is
// suspended. On the leader, the state machine lists it once Supersede has succeeded.
func (n pilotedNode) Supersede(ctx context.Context, other member.ClusterID) error {
	return n.commit(ctx, api.Command{Op: api.OpSupersede, Past: &api.Past{Clusters: []string{other.String()}}})
}

func (n pilotedNode) LongestLease() time.Duration { return n.machine.LongestLease() }

func (n pilotedNode) Stores() bool { return n.machine.View().Stores() }

// WindDown tells every holder to stop. It succeeds even while the leader is suspended.
func (n pilotedNode) WindDown(ctx context.Context) (holding int, err error) {
	for more := true; more; {
		r, err := n.do(ctx, api.Command{Op: api.OpWindDown, Nonce: backend.NewNonce()})
		if err := cmp.Or(err, backend.ErrorOf(r)); err != nil {
			return 0, err
		}
		more = r.Unfinished()
	}
	var kept api.Duration
	if n.durability.forgets() != "" { // an end without holders spares the next cluster its wait
		kept = n.cfg.fleetSettings().Place(lasting.MinHold).Keeps
	}
	return n.machine.View().Holding(kept), nil
}

func (n pilotedNode) Sessions() int {
	sessions, _, _ := n.machine.View().Sizes()
	return sessions
}

func (n pilotedNode) TakeOver() { n.leadership.TakeOver(n.proposers()) }

func (n pilotedNode) BeforeEnd() {
	if notify := n.cfg.Wiring.BeforeEnd; notify != nil {
		notify()
	}
}

// Ending commits entries until one adds no token and no longer lease, because the inbox can still
// hold commands that it accepted before the suspension.
func (n pilotedNode) Ending(ctx context.Context) (e member.Ending, err error) {
	for before := (member.Ending{Quiet: -1}); e.Token > before.Token || e.Quiet > before.Quiet; {
		before = e
		if err := n.Barrier(ctx); err != nil {
			return member.Ending{}, err
		}
		e.Cluster = n.identity.ClusterID()
		e.Token = api.Token(n.machine.KeyspaceRevision())
		e.Quiet = n.LongestLease()
	}
	if !n.members.OnlyVoter() {
		return member.Ending{}, errors.New("another node has become a voter")
	}
	// A successor derives its IDs from this token too.
	//fault:successor-repeats-ids skip
	e.Token = max(e.Token, n.machine.View().SuccessorFloor())
	return e, nil
}
