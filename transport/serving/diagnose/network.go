package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
)

const (
	// lossMin is the share of retransmitted round trips that costs a client most of its speed.
	lossMin = 0.02
	// A leader is distant if a quorum is further from it than from another voter, by distantMin and
	// by distantFactor. A distant follower is no finding, since no commit waits for it.
	distantMin    = 25 * time.Millisecond
	distantFactor = 2
)

// LossPercent returns a link's loss, or 0 if it is too small to report.
func LossPercent(l admin.Link) int {
	if l.Loss < lossMin {
		return 0
	}
	return int(100 * l.Loss)
}

func slowNetwork(s *Survey) []Finding {
	return append(ofCluster(lossyLinks)(s), ofNodes(distantLeader)(s)...)
}

func lossyLinks(s *Survey) (problem, remedy string) {
	var lossy []string
	for _, m := range s.responders() {
		for _, to := range slices.Sorted(maps.Keys(m.Health.Links)) {
			reportedByOther := to < m.ID && s.Health(to).Responded
			if percent := LossPercent(m.Health.Links[to]); percent > 0 && !reportedByOther {
				lossy = append(lossy, fmt.Sprintf("%d%% between %s and %s", percent, m.ID, to))
			}
		}
	}
	if len(lossy) == 0 {
		return "", ""
	}
	return "packet loss: round trips wait for a retransmission, " + strings.Join(lossy, ", "),
		"check the network between these nodes, starting with a node that the links have in common"
}

func distantLeader(s *Survey, m *Member) (problem, remedy string) {
	own, known := s.quorumRoundTrip(m)
	if m.ID != s.status.Leader || !known {
		return "", ""
	}
	for _, other := range s.responders() {
		if near, known := s.quorumRoundTrip(other); known && own-near >= distantMin && own >= distantFactor*near {
			return fmt.Sprintf("distant leader: a round trip to a quorum takes %v, compared with %v from %s",
					own.Round(time.Millisecond), near.Round(time.Millisecond/10), other.ID),
				"if leadership does not move within a minute, check --leader-priority, or run lockd members transfer"
		}
	}
	return "", ""
}

// quorumRoundTrip returns the round trip to the furthest of the voters that m would need to commit.
func (s *Survey) quorumRoundTrip(m *Member) (_ time.Duration, known bool) {
	trips := []time.Duration{0} // to itself
	for _, l := range m.Health.Links {
		trips = append(trips, l.RoundTrip)
	}
	slices.Sort(trips)
	voters, _ := s.voters()
	if len(trips) <= voters/2 {
		return 0, false
	}
	return trips[voters/2], true
}
