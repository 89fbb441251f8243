package diagnose

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/views/jobview"
)

// jobsListed is how many jobs get a finding of their own from each check.
const jobsListed = 20

// refusedTicks reports the jobs that need attention although their ticks arrive.
func refusedTicks(s *Survey) (all []Finding) {
	for i := range s.jobs {
		if j := &s.jobs[i]; jobview.IsRefused(j) {
			all = append(all, Finding{
				Locks: []string{j.Name}, Problem: fmt.Sprintf("job %q: %s", j.Name, jobview.Summary(j, time.UTC)),
				Remedy: fmt.Sprintf("correct what ticks it; lockd jobs %q has the details", j.Name),
			})
		}
	}
	return firstJobs(all)
}

func staleZones(s *Survey) (all []Finding) {
	for i := range s.jobs {
		if j := &s.jobs[i]; j.ZoneProblem != "" {
			all = append(all, Finding{
				Node: s.status.Node, Locks: []string{j.Name}, Problem: fmt.Sprintf("job %q: %s", j.Name, j.ZoneProblem),
				Remedy: "the job runs by its hosts' rules: update tzdata where it is older, and restart such a node",
			})
		}
	}
	return firstJobs(all)
}

func firstJobs(all []Finding) []Finding {
	if len(all) <= jobsListed {
		return all
	}
	more := Finding{Problem: fmt.Sprintf("%d more jobs are affected", len(all)-jobsListed), Remedy: "run lockd jobs"}
	return append(all[:jobsListed], more)
}
