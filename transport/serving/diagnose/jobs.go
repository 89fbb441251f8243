package diagnose

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/job/jobview"
)

// refusedTicks reports the jobs that need attention although their ticks arrive.
func refusedTicks(s *Survey) (all []Finding) {
	for _, j := range s.jobs {
		if jobview.IsRefused(&j) {
			j.Pause = nil // the caller might lack the right to read the job's lock
			all = append(all, Finding{
				Locks: []string{j.Name}, Problem: fmt.Sprintf("job %q: %s", j.Name, jobview.Summary(&j, time.UTC)),
				Remedy: fmt.Sprintf("correct what ticks it; lockd jobs %q has the details", j.Name),
			})
		}
	}
	return all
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
	return all
}
