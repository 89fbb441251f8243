package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

func (v *View) showJob(j *jobs.Job) api.JobView {
	return api.JobView{Job: j.View(), LockNow: v.show(j.Lock, 1, 1)}
}

// job returns a job, or nil.
func (c *content) job(name string) *jobs.Job {
	j, _ := c.jobs.Get(&jobs.Job{Name: name})
	return j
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
	for j := range from(v.jobs, &jobs.Job{Name: max(prefix, after)}) {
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
