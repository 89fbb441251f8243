package jobs

import (
	"context"
	"iter"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/job/jobview"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// A Page is a part of a list of jobs.
type Page struct {
	Jobs iter.Seq[job.Info] // without the output of their runs
	// Total and NeedAttention count the whole list.
	Total, NeedAttention int
}

// List lists the jobs with a prefix that a client can read: those that need attention first, and
// otherwise by name. The page skips offset jobs, and has at most limit. It comes from this node's
// own state, and can be a few seconds old if there are thousands of runs. The errors are those of
// Inspect.
func (r *Reader) List(ctx context.Context, who *access.Caller, prefix string, offset, limit int) (Page, error) {
	scan, err := r.scan(ctx)
	if err != nil {
		return Page{}, err
	}
	var page Page
	var chosen []*scannedJob
	choose := func(from []scannedJob) {
		for i := range from {
			if j := &from[i]; strings.HasPrefix(j.Name, prefix) && who.May(access.Read, j.Name) {
				page.Total++
				if page.Total > offset && len(chosen) < limit {
					chosen = append(chosen, j)
				}
			}
		}
	}
	choose(scan.trouble)
	page.NeedAttention = page.Total
	choose(scan.others)
	page.Jobs = func(yield func(job.Info) bool) {
		for _, j := range chosen {
			own := []api.JobView{j.JobView} // a copy, because other clients share the scan
			Redact(who, own)
			if !yield(jobview.FromView(own[0], j.at, false)) {
				return
			}
		}
	}
	return page, nil
}

// Redact removes the locks that the client cannot read from jobs that it can.
func Redact(who *access.Caller, all []api.JobView) {
	for i := range all {
		if j := *all[i].Job; j.Lock != "" && !who.May(access.Read, j.Lock) {
			j.Lock = ""
			all[i] = api.JobView{Job: &j, Slots: all[i].Slots}
		}
	}
}
