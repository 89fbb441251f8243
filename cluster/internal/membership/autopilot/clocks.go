package autopilot

import "github.com/lockd-io/lockd/fsm/api"

// Clocks returns what the other replicas' wall clocks show now, by their latest reports. It covers
// the replicas that report to this leader, which at first are those that have promised. The keys
// are their IDs.
func (s *State) Clocks() map[string]api.WallTime {
	all := make(map[string]api.WallTime)
	for _, c := range s.reporting() {
		clock := c.Clock + api.WallTime(s.now-c.at)
		if other, twice := all[c.ID]; c.ID != s.Self.ID && (!twice || clock < other) {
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
