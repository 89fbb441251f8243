// Package planner breaks a membership change into steps, and refuses steps that are invalid or
// would lose quorum. It has no side effects: the node executes the steps.
//
// After each step, a majority of the voters is alive. Package membership has the assumptions.
package planner

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An Action is the operation of a step. Each takes at most one Raft entry.
type Action string

// The actions.
const (
	// Join adds the node at an address as a non-voter.
	Join Action = "join"
	// CatchUp waits until a member has nearly caught up with the leader.
	CatchUp  Action = "catch_up"
	Promote  Action = "promote"
	Demote   Action = "demote"
	Remove   Action = "remove"
	Transfer Action = "transfer" // an empty ID means any voter
	// Bootstrap adds an initial member directly as a voter, since there is no data yet.
	Bootstrap Action = "bootstrap"
	// Move commits a member's new address.
	Move Action = "move"
)

type Step struct {
	Action Action `json:"action"`
	ID     string `json:"id"`
	// Instance is the target member's data directory, so that a delayed duplicate of the step does
	// not affect the member's replacement. It is zero for a node that joins in the same plan.
	Instance member.Instance `json:"instance,omitzero"`
	Address  string          `json:"address,omitempty"` // for Join, Bootstrap and Move
}

// A Node is one member, as seen by the planning node.
type Node struct {
	member.Ref
	Address              string
	Voter, Alive, Leader bool
}

type Nodes []Node

// Plan returns the steps for a change. An error wraps ErrInvalid or ErrRefused, and states the
// cause and the remedy.
func Plan(now Nodes, c admin.MemberChange) ([]Step, error) {
	steps, err := planSteps(now, c)
	if err != nil {
		return nil, err
	}
	for i := range steps { // check each step against the result of the previous ones
		s := &steps[i]
		if err := s.Check(now); err != nil {
			return nil, err
		}
		if n, known := now.Find(s.ID); known {
			s.Instance = n.Instance
		}
		now = s.After(now)
	}
	return steps, nil
}

func planSteps(now Nodes, c admin.MemberChange) ([]Step, error) {
	n, known := now.Find(c.ID)
	away := func(id string, then ...Step) []Step { // a leader first transfers leadership
		if n, _ := now.Find(id); n.Leader {
			return append([]Step{{Action: Transfer}}, then...)
		}
		return then
	}
	switch c.Action {
	case admin.AddMember:
		if known && (n.Voter || c.NonVoter || n.Address != c.Address) {
			return nil, refuse("node %s is already a member, at %s", c.ID, n.Address)
		}
		return joinSteps(c, known), nil
	case admin.RemoveMember:
		return away(c.ID, Step{Action: Remove, ID: c.ID}), nil
	case admin.DemoteMember:
		if known && !n.Voter {
			return nil, refuse("node %s is not a voter", c.ID)
		}
		return away(c.ID, Step{Action: Demote, ID: c.ID}), nil
	case admin.PromoteMember:
		if n.Voter { // another caller was faster; the step confirms that its change is committed
			return []Step{{Action: Promote, ID: c.ID}}, nil
		}
		return []Step{{Action: CatchUp, ID: c.ID}, {Action: Promote, ID: c.ID}}, nil
	case admin.TransferLeadership:
		return []Step{{Action: Transfer, ID: c.ID}}, nil
	case admin.ReplaceMember:
		return planReplace(now, c, known, away)
	}
	return nil, fmt.Errorf("%w: unknown membership change %q", backend.ErrInvalid, c.Action)
}

// joinSteps returns the steps that add a node.
func joinSteps(c admin.MemberChange, known bool) []Step {
	var steps []Step
	if !known {
		steps = append(steps, Step{Action: Join, ID: c.ID, Address: c.Address})
	}
	if !c.NonVoter {
		steps = append(steps, Step{Action: CatchUp, ID: c.ID}, Step{Action: Promote, ID: c.ID})
	}
	return steps
}

// planReplace removes a dead node before promoting its replacement, because four voters with one
// dead tolerate no further failure. A live node is removed last.
func planReplace(now Nodes, c admin.MemberChange, known bool, away func(string, ...Step) []Step) ([]Step, error) {
	old, exists := now.Find(c.Old)
	remove := Step{Action: Remove, ID: c.Old}
	c.NonVoter = !old.Voter
	switch {
	case !exists:
		return nil, fmt.Errorf("%w. If an interrupted change removed it, add %s to complete the change",
			now.unknown(c.Old), c.ID)
	case c.ID == c.Old && old.Alive:
		return nil, refuseTransient("node %s is alive, so it needs no replacement; "+
			"to discard its data anyway, restart it with an empty data directory at %s", c.ID, c.Address)
	case c.ID == c.Old:
		return append([]Step{remove}, joinSteps(c, false)...), nil
	case old.Alive:
		return append(joinSteps(c, known), away(c.Old, remove)...), nil
	}
	steps := joinSteps(c, known)
	if n := len(steps); n > 0 && steps[n-1].Action == Promote {
		return slices.Insert(steps, n-1, remove), nil
	}
	return append(steps, remove), nil
}

// Check returns an error that wraps ErrInvalid or ErrRefused if the step cannot be applied now.
func (s Step) Check(now Nodes) error {
	if s.Action == Join || s.Action == Bootstrap {
		if n, known := now.Find(s.ID); known {
			// The member's vote would pass to another disk, which has no record of its earlier
			// votes.
			return refuse("node %s is already a member, at %s", s.ID, n.Address)
		}
		if len(now) >= member.Max {
			return refuse("a cluster has at most %d members", member.Max)
		}
		for _, other := range now {
			// A dead member's address can be reused, since streams, votes and liveness belong to a
			// Ref. Initial members are not alive yet.
			if other.Address == s.Address && (other.Alive || s.Action == Bootstrap) {
				return refuseTransient("node %s is a member at %s: two live members cannot share an address",
					other.ID, s.Address)
			}
		}
		return nil
	}
	n, known := s.target(now)
	if !known && (s.Action != Transfer || s.ID != "") {
		return now.unknown(s.ID)
	}
	switch {
	case s.Action == Transfer && n.Leader: // the step only confirms that it still leads
	case s.Action == Transfer && s.ID != "" && !n.Voter:
		return refuse("node %s is not a voter, so it cannot lead: promote it first", s.ID)
	case s.Action == Transfer && s.ID != "" && !n.Alive, s.Action == Promote && !n.Alive:
		return refuseTransient("node %s is not alive", s.ID)
	case s.Action == Transfer && !slices.ContainsFunc(now, func(n Node) bool { return n.Voter && n.Alive && !n.Leader }):
		return refuseTransient("no other voter is alive to take over leadership")
	case (s.Action == Remove || s.Action == Demote) && n.Leader:
		return refuse("node %s is the leader: transfer leadership first", s.ID)
	}
	if s.Action == CatchUp || s.Action == Transfer || s.Action == Move {
		return nil // the set of voters does not change
	}
	voters, alive := s.After(now).count()
	if voters == 0 {
		return refuse("node %s is the only voter", s.ID)
	}
	if alive <= voters/2 {
		return refuseTransient("only %d of %d voters would be alive and able to store entries, which is not a quorum: "+
			"recover or add nodes first", alive, voters)
	}
	return nil
}

// target returns the member that the step applies to.
func (s Step) target(now Nodes) (n Node, known bool) {
	n, known = now.Find(s.ID)
	if known && s.Instance != (member.Instance{}) && s.Instance != n.Instance {
		return Node{}, false
	}
	return n, known
}

// After returns the membership that results from the step.
func (s Step) After(now Nodes) Nodes {
	next := slices.Clone(now)
	i := slices.IndexFunc(next, func(n Node) bool { return n.ID == s.ID })
	switch {
	case s.Action == Join:
		return append(next, Node{Ref: member.Ref{ID: s.ID}, Address: s.Address, Alive: true})
	case s.Action == Transfer:
		for k := range next {
			next[k].Leader = next[k].ID == s.ID
		}
	case i < 0:
	case s.Action == Remove:
		return slices.Delete(next, i, i+1)
	case s.Action == Promote, s.Action == Demote:
		next[i].Voter = s.Action == Promote
	}
	return next
}

// Done reports whether the membership already reflects the step, so that retrying a step whose
// response was lost is not an error.
func (s Step) Done(now Nodes) bool {
	n, known := s.target(now)
	switch s.Action {
	case Join, Move:
		return known && n.Address == s.Address
	case Bootstrap, Promote: // an initial member might have moved since
		return n.Voter
	case Demote:
		return known && !n.Voter
	case Remove:
		return !known
	case Transfer:
		return n.Leader
	default:
		return false
	}
}

func (s Step) String() string {
	text := map[Action]string{
		Join: "ID joins at ADDRESS as a non-voter", CatchUp: "ID catches up", Promote: "ID is promoted to voter",
		Demote: "ID is demoted to non-voter",
		Remove: "ID is removed", Transfer: "ID leads", Bootstrap: "ID is an initial member at ADDRESS",
		Move: "ID has moved to ADDRESS",
	}[s.Action]
	return strings.NewReplacer("ID", cmp.Or(s.ID, "another node"), "ADDRESS",
		s.Address).Replace(cmp.Or(text, string(s.Action)))
}

func (all Nodes) Find(id string) (n Node, known bool) {
	for _, n := range all {
		if n.ID == id && id != "" {
			return n, true
		}
	}
	return Node{}, false
}

func (all Nodes) count() (voters, alive int) {
	for _, n := range all {
		if n.Voter {
			voters++
			if n.Alive {
				alive++
			}
		}
	}
	return voters, alive
}

func (all Nodes) unknown(id string) error {
	var ids []string
	for _, n := range all {
		ids = append(ids, n.ID)
	}
	slices.Sort(ids) // Raft lists them in the order in which they joined
	return refuse("no member is named %q: the members are %s", id, strings.Join(ids, ", "))
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", backend.ErrRefused, fmt.Sprintf(format, args...))
}

func refuseTransient(format string, args ...any) error { return Transient(refuse(format, args...)) }

// A transientError might not recur on a retry.
type transientError struct{ error }

func (p transientError) Unwrap() error { return p.error }

// Transient marks an error that depends on which nodes are alive or which one leads. A busy node
// learns of such changes late, so the check is worth retrying.
func Transient(err error) error { return transientError{err} }

// IsTransient reports whether err was marked by Transient.
func IsTransient(err error) bool { return errors.As(err, new(transientError)) }
