package autopilot

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A spare that has been ready stays so, even once the cluster's level is beyond its build. A
// rollback would count on it, stop the last voter, and end the cluster. So an upgrade is complete
// only if the spares support the new level too. Spares report only to the leader.

// SpareLevels returns the highest feature level that each replica outside the configuration
// supports, sorted by ID. A listed address from which no replica reports has level 0, and stands
// for its own ID. Replicas that are leaving do not count.
//
// complete is false until this replica has led for long enough that every spare can have reported.
func (s *State) SpareLevels() (all []admin.NodeLevel, complete bool) {
	if s.term == nil {
		return nil, false
	}
	counts := func(c *contact) bool { return c.Leaving == staying && !s.inConfiguration(c.Ref) }
	seen := make(map[member.Ref]bool) // a replica can have several addresses
	for _, c := range s.contacts {
		// An old spare might only be stalled, and discovery does not always list it.
		//fault:stalled-spare-is-forgotten c.Level < s.Level -> false
		mightRun := s.within(c.at, freshFor) || c.Level < s.Level && s.within(c.at, listingLag)
		if counts(c) && mightRun && !seen[c.Ref] {
			seen[c.Ref] = true
			all = append(all, admin.NodeLevel{ID: c.ID, Latest: c.Level})
		}
	}
	for _, address := range s.others() {
		c := s.contacts[address]
		isMember := slices.ContainsFunc(s.facts.Members, func(m Replica) bool { return m.Address == address })
		//fault:silent-spare-is-upgraded false
		if !isMember && (c == nil || counts(c) && !seen[c.Ref]) {
			all = append(all, admin.NodeLevel{ID: address})
		}
	}
	slices.SortFunc(all, func(a, b admin.NodeLevel) int { return cmp.Compare(a.ID, b.ID) })
	//fault:new-leader-knows-all-spares s.Alone -> true
	return all, s.Alone || !s.within(max(s.term.began, s.awake), settleFor)
}

// SpareLevels is State.SpareLevels.
func (p *Pilot) SpareLevels() (all []admin.NodeLevel, complete bool) {
	p.with(func(s *State) { all, complete = s.SpareLevels() })
	return all, complete
}

// SparesBehind names a few of the SpareLevels that are below this build's, or returns "".
func (p *Pilot) SparesBehind() string {
	all, _ := p.SpareLevels()
	var behind []string
	for _, spare := range all {
		if spare.Latest < p.options.Level {
			behind = append(behind, spare.ID)
		}
	}
	return some(behind)
}
