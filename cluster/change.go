package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A change of the membership is carried out by the node that was asked for it. It has the leader, whoever that is by then, take one
// step after the other (leader's half: change_step.go). So a change survives the loss of its leader; if the asked node is lost, the same
// change can be asked for again, and goes on where it was; but a replacement whose old node is gone is completed by adding the new one.

// stepInterval is how often a step is tried again that must wait.
const stepInterval = 250 * time.Millisecond

// ChangeMembers implements admin.Operator. Any node can do it, also one that does not lead.
func (n *Node) ChangeMembers(ctx context.Context, c admin.MemberChange, progress func(string)) error {
	steps, err := n.planChange(ctx, c)
	// A new leader has not heard from all others yet, and a busy one hears late. A leader is waited for until ctx ends.
	for start := n.now(); planner.IsPassing(err) && ctx.Err() == nil &&
		(errors.Is(err, errNoLeader) || n.now()-start < contactsTimeouts*n.cfg.HeartbeatTimeout); {
		wait.For(ctx, nil, n.cfg.HeartbeatTimeout/10)
		steps, err = n.planChange(ctx, c)
	}
	if err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if !c.DryRun && slices.ContainsFunc(steps, func(s planner.Step) bool { return s.Do == planner.Remove && s.ID == n.cfg.ID }) {
		defer n.answerThenLeave()()
	}
	id, replacing := backend.NewNonce(), false
	for i, s := range steps {
		progress(s.String())
		if c.DryRun {
			continue
		}
		if ctx.Err() != nil {
			return fmt.Errorf("cluster: %s: %w: %w", s, backend.ErrUnknown, context.Cause(ctx))
		}
		last := i == len(steps)-1
		if s.Do == planner.Remove && !last { // from here on there is a voter less, until the new one has its vote
			late, cancel := context.WithCancel(context.WithoutCancel(ctx))
			defer cancel()
			defer context.AfterFunc(ctx, func() { time.AfterFunc(finishTimeout, cancel) })()
			ctx, replacing = late, true
		}
		q := peers.Request{Kind: peers.RequestChange, Step: &s, Change: id, Keep: replacing && !last}
		if err := n.haveTaken(ctx, q, i == 0, progress); err != nil {
			return fmt.Errorf("cluster: %s: %w", s, err)
		}
	}
	return nil
}

// finishTimeout is for how long a replacement that is half done goes on when its time is up.
const finishTimeout = 10 * time.Second

func (n *Node) planChange(ctx context.Context, c admin.MemberChange) ([]planner.Step, error) {
	adds := c.Action == admin.AddMember || c.Action == admin.ReplaceMember
	if err := member.ValidID(c.ID); err != nil && (adds || c.ID != "") {
		return nil, fmt.Errorf("%w: node id: %w", backend.ErrInvalid, err)
	}
	if adds {
		if err := member.ValidAddress(c.Address, member.Dialable); err != nil {
			return nil, fmt.Errorf("%w: address %q: %w", backend.ErrInvalid, c.Address, err)
		}
	}
	if leader, _ := n.Leader(); leader == "" {
		return nil, planner.Passing(fmt.Errorf("%w: %w, so the members cannot be changed", backend.ErrRefused, errNoLeader))
	}
	// This node may lag, and the leader may have a change that is not committed. Afterwards this one has all earlier changes, committed: it
	// must not say that a node is no member, whose disk is then wiped, if that may still turn out otherwise.
	if _, err := n.readThroughLog(ctx); err != nil {
		return nil, planner.Passing(fmt.Errorf("%w: %w that answers, so nothing was changed: %v", backend.ErrRefused, errNoLeader, err))
	}
	return planner.Plan(n.memberNodes(), c)
}

// memberNodes returns the members as this node knows them.
func (n *Node) memberNodes() (all planner.Nodes) {
	current := n.leadership.Current()
	alive := n.link.Alive()
	if current.Proposer != nil {
		alive = n.server.Alive()
	}
	for _, m := range n.members() {
		all = append(all, planner.Node{
			Ref: m.Ref, Address: m.Address, Voter: m.Voter,
			Leader: m.ID == current.ID, Alive: m.ID == n.cfg.ID || m.ID == current.ID || slices.Contains(alive, m.ID),
		})
	}
	return all
}

// haveTaken has the leader take a step, and tries again while that must wait, until ctx ends. The first step does not wait long for nodes
// that are not alive: nothing was changed yet. The later ones do, since a change that is half done should be completed. The error is
// ErrRefused if nothing was changed, and ErrUnknown if that is not certain.
func (n *Node) haveTaken(ctx context.Context, q peers.Request, first bool, progress func(string)) error {
	said, outcome := "", fmt.Errorf("%w: nothing was changed", backend.ErrRefused)
	if !first {
		outcome = backend.ErrUnknown
	}
	leaves := q.Step.Do == planner.Remove && q.Step.ID == n.cfg.ID // then nobody may answer a second time
	for start := n.now(); ; {
		verdict := n.askLeader(ctx, q)
		if verdict.Code == peers.RefusedDoubt {
			outcome = backend.ErrUnknown
		}
		switch {
		case verdict == (peers.Refusal{}), leaves && n.callRoll(ctx, n.otherAddresses(ctx)):
			return nil
		case verdict.Code == peers.RefusedStep,
			verdict.Code == peers.RefusedContacts && first && n.now()-start > contactsTimeouts*n.cfg.HeartbeatTimeout:
			return fmt.Errorf("%w: %s", backend.ErrRefused, verdict.Reason)
		case verdict.Reason != said && ctx.Err() == nil:
			said = verdict.Reason
			progress("  " + said)
		}
		wait.For(ctx, n.done, stepInterval)
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w: %s", outcome, context.Cause(ctx), said)
		}
		if n.ctx.Err() != nil {
			return fmt.Errorf("%w: this node stops; repeat it at another", outcome)
		}
	}
}

// askLeader has the leader take a step. If that cannot be asked, the refusal is one that can be tried again.
func (n *Node) askLeader(ctx context.Context, q peers.Request) peers.Refusal {
	leader, address := n.Leader()
	switch leader {
	case "":
		return peers.Refusal{Code: peers.RefusedNow, Reason: "waits for a leader"}
	case n.cfg.ID:
		return n.takeStep(ctx, q)
	}
	r, err := n.peers.Ask(ctx, address, q)
	if err != nil { // also if ctx has ended: the step is not known to be done
		return peers.Refusal{Code: peers.RefusedDoubt, Reason: fmt.Sprintf("waits for the leader %s, which does not answer", leader)}
	}
	return r.Refusal
}
