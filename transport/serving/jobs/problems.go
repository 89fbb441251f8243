package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
)

// Problems are what a node's diagnostics report about jobs.
type Problems struct {
	Refused    []Problem // the job needs attention although its ticks arrive
	StaleZones []Problem // its ticks disagree with this node's zone database
}

// A Problem says what is wrong with one job.
type Problem struct{ Job, Text string }

func (p Problem) String() string { return fmt.Sprintf("job %q: %s", p.Job, p.Text) }

func (p *Problems) add(j job.Info) {
	if jobview.IsRefused(&j) {
		j.Pause = nil // the client might lack the right to read the job's lock
		p.Refused = append(p.Refused, Problem{j.Name, jobview.Summary(&j, time.UTC)})
	}
	if j.TZProblem != "" {
		p.StaleZones = append(p.StaleZones, Problem{j.Name, j.TZProblem})
	}
}

// Problems is as recent as List, and returns none if List would fail. The caller must not modify
// them, or show them to a client that cannot read their jobs.
func (r *Reader) Problems(ctx context.Context) Problems {
	scan, err := r.scan(ctx)
	if err != nil {
		return Problems{}
	}
	return scan.problems
}
