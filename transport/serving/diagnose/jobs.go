package diagnose

import (
	"fmt"

	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

func refusedTicks(s *Survey) (all []Finding) {
	for _, p := range s.jobs.Refused {
		all = append(all, Finding{
			Locks: []string{p.Job}, Problem: p.String(),
			Remedy: fmt.Sprintf("correct what ticks it; %s has the details", display.JobCommand(p.Job)),
		})
	}
	return all
}

func staleZones(s *Survey) (all []Finding) {
	for _, p := range s.jobs.StaleZones {
		all = append(all, Finding{
			Node: s.status.Node, Locks: []string{p.Job}, Problem: p.String(),
			Remedy: "the job runs by its hosts' rules: update tzdata where it is older, and restart such a node",
		})
	}
	return all
}
