package autopilot

import "github.com/lockd-io/lockd/fsm/api"

// Clocks returns what the other replicas' wall clocks show now, by their latest reports. It covers
// the replicas that report to this leader, which at first are those that have promised.
func (s *State) Clocks() (all []api.WallTime) {
	for _, c := range s.reporting() {
		all = append(all, c.Clock+api.WallTime(s.now-c.at))
	}
	return all
}

// Clocks is State.Clocks.
func (p *Pilot) Clocks() (all []api.WallTime) {
	p.with(func(s *State) { all = s.Clocks() })
	return all
}
