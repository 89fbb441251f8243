package verdict

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// lockd executes a request without a session within delayMax, or within outageDelayMax while it has
// no leader: see "Delayed duplicates" in docs/guarantees.md.
const (
	delayMax       = int64(2500 * time.Millisecond)
	outageDelayMax = int64(10 * time.Second)
)

// outageDuplicates returns the delayed duplicates that lockd was allowed to execute, as forced
// releases of their clients' holds. Clients cannot see whether there is a leader, so an outage is
// taken to be a period of delayMax in which the service granted no lock with a token. Unless all
// locks are busy for that long, a duplicate that only waited in a paused node excuses nothing.
func outageDuplicates(s *history.Trace) (all []history.Event) {
	var grants []int64
	for _, t := range s.Attempts {
		if t.From > 0 && t.Token != 0 && !t.Local {
			grants = append(grants, t.From)
		}
	}
	slices.Sort(grants)
	for _, e := range s.Events {
		if e.Kind == history.Duplicate && e.To-e.From <= outageDelayMax && longestGap(grants, e.From, e.To) >= delayMax {
			e.What, e.Kind = "a duplicate outlasts an outage", history.Forced
			all = append(all, e)
		}
	}
	return all
}

// longestGap returns the longest period between from and to that contains none of the sorted times.
func longestGap(times []int64, from, to int64) (longest int64) {
	i, _ := slices.BinarySearch(times, from)
	for ; i < len(times) && times[i] < to; i++ {
		longest, from = max(longest, times[i]-from), times[i]
	}
	return max(longest, to-from)
}
