package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

const setClock = "set the host's clock, for example with NTP; if most clocks are wrong, tokens can fall or repeat"

// wrongClocks checks the clocks that the token floor follows. It names a node only if its clock is
// implausible or outvoted. A counter that is ahead of the other clocks is not any node's fault.
func wrongClocks(s *Survey) (all []Finding) {
	var plausible []*Member
	for _, m := range s.responders() {
		if fsm.FloorAt(m.Health.WallClock) > 0 {
			plausible = append(plausible, m)
		} else if problem := m.Health.Condition.Floor; problem != "" {
			all = append(all, Finding{Node: m.ID, Problem: problem, Remedy: setClock})
		}
	}
	if len(plausible) == 0 {
		return all
	}
	slices.SortStableFunc(plausible, func(a, b *Member) int {
		return cmp.Compare(a.Health.WallClock, b.Health.WallClock)
	})
	median := plausible[(len(plausible)-1)/2]
	all = append(all, outvotedClocks(plausible, median.Health.WallClock)...)
	if problem := median.Health.Condition.Floor; problem != "" {
		all = append(all, Finding{Problem: problem, Remedy: "if the nodes' clocks are right, save a backup now, " +
			"and restore it after a loss (lockd snapshot --help)"})
	}
	return all
}

// outvotedClocks reports the members, sorted by clock, that are far from the median. If they are
// not a minority, it cannot tell which clocks are wrong.
func outvotedClocks(members []*Member, median api.WallTime) (all []Finding) {
	for _, m := range members {
		if clock := m.Health.WallClock; !fsm.ClocksAgree(clock, median) {
			all = append(all, Finding{Node: m.ID, Remedy: setClock, Problem: fmt.Sprintf(
				"wrong clock: it shows %s, and most nodes' show %s", formatClock(clock), formatClock(median))})
		}
	}
	if 2*len(all) < len(members) {
		return all
	}
	first, last := members[0], members[len(members)-1]
	return []Finding{{
		Problem: fmt.Sprintf("the clocks disagree: it is %s on %s, and %s on %s",
			formatClock(first.Health.WallClock), first.ID, formatClock(last.Health.WallClock), last.ID),
		Remedy: "set the wrong one, for example with NTP; until then, tokens can fall or repeat",
	}}
}

func formatClock(t api.WallTime) string {
	return time.Unix(0, int64(t)).UTC().Format("2006-01-02 15:04:05 MST")
}
