package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A cluster's wall-clock time is the median of its nodes' clocks. The token floor follows it
// ([FloorOf]), and a node with a wrong clock judges jobs by it ([MajorityClock]).

// ClockTolerance is how far apart two wall clocks can be and still agree. It covers a reading that
// was slow to arrive.
const ClockTolerance = 10 * api.Second

// ClocksAgree reports whether two wall clocks are within ClockTolerance of each other.
func ClocksAgree(a, b api.WallTime) bool { return max(a-b, b-a) <= api.WallTime(ClockTolerance) }

// MajorityClock returns the median of the voters' clocks, or 0 unless a majority of that many
// voters agree with it. Of two clocks that disagree, either can be the wrong one.
func MajorityClock(clocks []api.WallTime, voters int) api.WallTime {
	median, agreeing := medianClock(clocks), 0
	for _, clock := range clocks {
		if ClocksAgree(clock, median) {
			agreeing++
		}
	}
	if agreeing <= voters/2 {
		return 0
	}
	return median
}

// medianClock returns the lower median of the plausible clocks, or 0 if there is none.
func medianClock(clocks []api.WallTime) api.WallTime {
	plausible := slices.DeleteFunc(slices.Clone(clocks), func(c api.WallTime) bool { return FloorAt(c) == 0 })
	if len(plausible) == 0 {
		return 0
	}
	//fault:median-of-unsorted-clocks skip
	slices.Sort(plausible)
	return plausible[(len(plausible)-1)/2]
}
