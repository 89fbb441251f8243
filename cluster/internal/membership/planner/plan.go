// Package planner plans changes of who belongs to the cluster: which steps lead there, and which must be refused, since they would
// lose the majority or make no sense. It is pure: the node carries the steps out.
//
// Invariant: after each step, a majority of the voters is alive.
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

// An Action is what a step does. Each one is a single entry of raft's, or none.
type Action string

// The actions.
const (
	// Join makes the node that runs at an address a member without a vote.
	Join Action = "join"
	// CatchUp waits until a member has nearly all data.
	CatchUp  Action = "catch up"
	Promote  Action = "promote"
	Demote   Action = "demote"
	Remove   Action = "remove"
	Transfer Action = "transfer" // ID "" is any voter
	// Found makes a node that the cluster is founded with a voter at once, since there is no data yet.
	Found Action = "found"
	// Move gives a member the address to which it has moved.
	Move Action = "move"
)

type Step struct {
	Do Action `json:"do"`
	ID string `json:"id"`
	// Instance is the data directory of the member that is meant, so that a late copy of the step does not hit the node that has taken its
	// place. It is zero for a node that joins by the same plan.
	Instance member.Instance `json:"instance,omitzero"`
	Address  string          `json:"address,omitempty"` // Join, Found, Move
}

// A Node is one member, as a node knows it.
type Node struct {
	member.Ref
	Address              string
	Voter, Alive, Leader bool
}

type Nodes []Node

// Plan returns the steps of a change. The error is ErrInvalid or ErrRefused: it says why, and what to do.
func Plan(now Nodes, c admin.MemberChange) ([]Step, error) {
	steps, err := planOf(now, c)
	if err != nil {
		return nil, err
	}
	for i := range steps { // as they will find the cluster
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

func planOf(now Nodes, c admin.MemberChange) ([]Step, error) {
	n, known := now.Find(c.ID)
	away := func(id string, then ...Step) []Step { // a leader hands over first
		if n, _ := now.Find(id); n.Leader {
			return append([]Step{{Do: Transfer}}, then...)
		}
		return then
	}
	switch c.Action {
	case admin.AddMember:
		if known && (n.Voter || c.NonVoter || n.Address != c.Address) {
			return nil, refuse("node %s is a member already, at %s", c.ID, n.Address)
		}
		return joining(c, known), nil
	case admin.RemoveMember:
		return away(c.ID, Step{Do: Remove, ID: c.ID}), nil
	case admin.DemoteMember:
		if known && !n.Voter {
			return nil, refuse("node %s has no vote", c.ID)
		}
		return away(c.ID, Step{Do: Demote, ID: c.ID}), nil
	case admin.PromoteMember:
		if known && n.Voter {
			return nil, refuse("node %s has a vote already", c.ID)
		}
		return []Step{{Do: CatchUp, ID: c.ID}, {Do: Promote, ID: c.ID}}, nil
	case admin.TransferLeadership:
		if known && n.Leader {
			return nil, refuse("node %s is the leader already", c.ID)
		}
		return []Step{{Do: Transfer, ID: c.ID}}, nil
	case admin.ReplaceMember:
		return planReplace(now, c, known, away)
	}
	return nil, fmt.Errorf("%w: no change of members is called %q", backend.ErrInvalid, c.Action)
}

// joining are the steps by which a node becomes a member.
func joining(c admin.MemberChange, known bool) []Step {
	var steps []Step
	if !known {
		steps = append(steps, Step{Do: Join, ID: c.ID, Address: c.Address})
	}
	if !c.NonVoter {
		steps = append(steps, Step{Do: CatchUp, ID: c.ID}, Step{Do: Promote, ID: c.ID})
	}
	return steps
}

// planReplace removes a dead node before the new one gets its vote: with four voters, of which one is dead, nothing may happen to
// another. A living one goes last.
func planReplace(now Nodes, c admin.MemberChange, known bool, away func(string, ...Step) []Step) ([]Step, error) {
	old, exists := now.Find(c.Old)
	remove := Step{Do: Remove, ID: c.Old}
	c.NonVoter = !old.Voter
	switch {
	case !exists:
		return nil, fmt.Errorf("%w. If it was removed by a change that was interrupted, add %s to complete that", now.unknown(c.Old), c.ID)
	case c.ID == c.Old && old.Alive:
		return nil, refuseNow("node %s is alive: stop it, and start it again with an empty data directory at %s", c.ID, c.Address)
	case c.ID == c.Old:
		return append([]Step{remove}, joining(c, false)...), nil
	case old.Alive:
		return append(joining(c, known), away(c.Old, remove)...), nil
	}
	steps := joining(c, known)
	if n := len(steps); n > 0 && steps[n-1].Do == Promote {
		return slices.Insert(steps, n-1, remove), nil
	}
	return append(steps, remove), nil
}

// Check tells whether a step can be taken now. The error is ErrInvalid or ErrRefused.
func (s Step) Check(now Nodes) error {
	if s.Do == Join || s.Do == Found {
		if n, known := now.Find(s.ID); known {
			// Its vote would go to another disk, which knows nothing of how it has voted.
			return refuse("node %s is a member already, at %s", s.ID, n.Address)
		}
		if len(now) >= member.Max {
			return refuse("a cluster has at most %d members", member.Max)
		}
		for _, other := range now {
			if other.Address == s.Address {
				return refuse("node %s is a member at %s: two cannot have one address", other.ID, s.Address)
			}
		}
		return nil
	}
	n, known := s.of(now)
	if !known && (s.Do != Transfer || s.ID != "") {
		return now.unknown(s.ID)
	}
	switch {
	case s.Do == Transfer && s.ID != "" && !n.Voter:
		return refuse("node %s has no vote, so it cannot lead: promote it first", s.ID)
	case s.Do == Transfer && s.ID != "" && !n.Alive, s.Do == Promote && !n.Alive:
		return refuseNow("node %s is not alive", s.ID)
	case s.Do == Transfer && !slices.ContainsFunc(now, func(n Node) bool { return n.Voter && n.Alive && !n.Leader }):
		return refuseNow("no other voter is alive, so nobody could lead")
	case (s.Do == Remove || s.Do == Demote) && n.Leader:
		return refuse("node %s leads: hand over the leadership first", s.ID)
	}
	if s.Do == CatchUp || s.Do == Transfer || s.Do == Move {
		return nil // the voters stay the same
	}
	voters, alive := s.After(now).count()
	if voters == 0 {
		return refuse("node %s is the only voter", s.ID)
	}
	if alive <= voters/2 {
		return refuseNow("afterwards only %d of %d voters would be alive and store what they get, which is no majority: bring others back first, or add some", alive, voters)
	}
	return nil
}

// of returns the member that the step is about.
func (s Step) of(now Nodes) (n Node, known bool) {
	n, known = now.Find(s.ID)
	if known && s.Instance != (member.Instance{}) && s.Instance != n.Instance {
		return Node{}, false
	}
	return n, known
}

// After returns the members after a step.
func (s Step) After(now Nodes) Nodes {
	next := slices.Clone(now)
	i := slices.IndexFunc(next, func(n Node) bool { return n.ID == s.ID })
	switch {
	case s.Do == Join:
		return append(next, Node{Ref: member.Ref{ID: s.ID}, Address: s.Address, Alive: true})
	case s.Do == Transfer:
		for k := range next {
			next[k].Leader = next[k].ID == s.ID
		}
	case i < 0:
	case s.Do == Remove:
		return slices.Delete(next, i, i+1)
	case s.Do == Promote, s.Do == Demote:
		next[i].Voter = s.Do == Promote
	}
	return next
}

// Done tells whether the members are already as the step makes them, so that a step whose answer was lost is not an error when it
// is taken again.
func (s Step) Done(now Nodes) bool {
	n, known := s.of(now)
	switch s.Do {
	case Join, Move:
		return known && n.Address == s.Address
	case Found:
		return known // it may have moved since
	case Promote:
		return n.Voter
	case Demote:
		return known && !n.Voter
	case Remove:
		return !known
	case Transfer:
		return n.Leader
	}
	return false
}

func (s Step) String() string {
	text := map[Action]string{
		Join: "ID joins at ADDRESS, without a vote", CatchUp: "ID gets the data", Promote: "ID gets a vote", Demote: "ID loses its vote",
		Remove: "ID is removed", Transfer: "ID leads", Found: "ID is a founder at ADDRESS", Move: "ID has moved to ADDRESS",
	}[s.Do]
	return strings.NewReplacer("ID", cmp.Or(s.ID, "another node"), "ADDRESS", s.Address).Replace(cmp.Or(text, string(s.Do)))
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
	return refuse("no member is called %q: there are %s", id, strings.Join(ids, ", "))
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", backend.ErrRefused, fmt.Sprintf(format, args...))
}

func refuseNow(format string, args ...any) error { return Passing(refuse(format, args...)) }

// A passingError may be gone a moment later.
type passingError struct{ error }

func (p passingError) Unwrap() error { return p.error }

// Passing marks an error that is due to who is alive or leads. A busy node hears of that late, so it is worth to check again.
func Passing(err error) error { return passingError{err} }

// IsPassing tells whether an error was marked by Passing.
func IsPassing(err error) bool { return errors.As(err, new(passingError)) }
