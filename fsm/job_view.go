package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

func (v *View) showJob(j *jobRecord) api.JobView {
	return api.JobView{Job: j.view(), LockNow: v.show(j.Lock, 1, 1)}
}

// view returns the part of a job that readers may see.
func (j *jobRecord) view() *api.Job {
	shown := &api.Job{
		Name: j.Name, Lock: j.Lock, Calendar: j.Calendar, Expect: j.Expect, Since: j.Since, Failures: j.Failures,
	}
	shown.Runs = slices.Grow(shown.Runs, len(j.Runs))
	for _, r := range j.Runs {
		shown.Runs = append(shown.Runs, &r.Run)
	}
	return shown
}

// Job returns one job, or false if there is none.
func (v *View) Job(name string) (api.JobView, bool) {
	if j := v.job(name); j != nil {
		return v.showJob(j), true
	}
	return api.JobView{}, false
}

// Jobs returns a sorted page of up to limit jobs whose names begin with prefix and sort above
// after. more reports whether others follow.
func (v *View) Jobs(prefix, after string, limit int) (page []api.JobView, more bool) {
	for j := range from(v.jobs, &jobRecord{Name: max(prefix, after)}) {
		switch {
		case j.Name == after:
			continue
		case !strings.HasPrefix(j.Name, prefix):
			return page, false
		case len(page) >= limit:
			return page, true
		}
		page = append(page, v.showJob(j))
	}
	return page, false
}
