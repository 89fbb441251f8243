package diagnose

import (
	"fmt"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A Fleet summarizes a cluster whose nodes manage their own membership.
type Fleet struct {
	Voters    int    `json:"voters"`
	Standbys  int    `json:"standbys"`
	Spares    int    `json:"spares"`    // replicas without a log
	Tolerates int    `json:"tolerates"` // as in admin.FleetStatus
	Summary   string `json:"summary"`   // the same in one line
}

// FleetOf returns nil if membership is manual, or if the node knows of no members.
func FleetOf(s *admin.Status) *Fleet {
	if s.Fleet == nil || len(s.Nodes) == 0 {
		return nil
	}
	f := &Fleet{Spares: s.Fleet.Spares, Tolerates: s.Fleet.Tolerates}
	for _, n := range s.Nodes {
		if n.Voter {
			f.Voters++
		}
	}
	f.Standbys = len(s.Nodes) - f.Voters
	state := "It tolerates no failure of a voter right now."
	switch {
	case s.Leader == "":
		state = "It has no leader."
	case f.Tolerates > 0:
		state = fmt.Sprintf("It tolerates the failure of %s right now.", counted(f.Tolerates, "voter"))
	}
	f.Summary = fmt.Sprintf("The fleet has %s, %s and %s with no log. %s",
		counted(f.Voters, "voter"), counted(f.Standbys, "standby"), counted(f.Spares, "replica"), state)
	return f
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Role returns "leader", "voter", "non-voter" or, for a fleet's non-voter, "standby".
func Role(s *admin.Status, n admin.NodeStatus) string {
	switch {
	case n.ID == s.Leader:
		return "leader"
	case n.Voter:
		return "voter"
	case s.Fleet != nil:
		return "standby"
	}
	return "non-voter"
}

func fleetProblems(s *Survey) (all []Finding) {
	if !s.isFleet() {
		return nil
	}
	for _, problem := range s.status.Fleet.Problems {
		all = append(all, Finding{
			Problem: problem, Remedy: "see what a fleet needs in " + docs.At + "docs/guide/embedding.md",
		})
	}
	return all
}

func (s *Survey) isFleet() bool { return s.status.Fleet != nil }
