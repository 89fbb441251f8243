package autopilot

import "github.com/lockd-io/lockd/fsm/api"

// Clocks returns what the other replicas' wall clocks show now, by their IDs. It covers the
// replicas that report to this leader, and those that have promised. Their reports count for longer
// than they are fresh, because a founder that stalls must not be left with only its own clock. But
// they expire, even a member's, because the clock might have been set since.
func (s *State) Clocks() map[string]api.WallTime {
	all, reporting := make(map[string]api.WallTime), s.reporting()
	for _, c := range s.contacts {
		counts := reporting[c.Ref] == c
		//fault:promised-clocks-forgotten skip
		counts = counts || c.promised == s.Self
		//fault:reported-clock-never-expires skip
		counts = counts && s.within(c.at, listingLag)
		//fault:other-clocks-ignored true
		if !counts || c.ID == s.Self.ID {
			continue
		}
		clock := c.Clock + api.WallTime(s.now-c.at)
		if other, twice := all[c.ID]; !twice || clock < other {
			all[c.ID] = clock
		}
	}
	return all
}

// Clocks is State.Clocks.
func (p *Pilot) Clocks() (all map[string]api.WallTime) {
	p.with(func(s *State) { all = s.Clocks() })
	return all
}
