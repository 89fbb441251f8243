// Package query runs a backend.Query against the state machine. It is separate from package
// backend so that clients do not link the state machine.
package query

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
)

// Run runs the query against a view of the state machine. Jobs are judged by the wall-clock time
// from now. The error is backend.ErrInvalid.
func Run(q backend.Query, v *fsm.View, now func() api.WallTime) (backend.View, error) {
	if err := q.Validate(); err != nil {
		return backend.View{}, err
	}
	limit := q.PageSize()
	if q.Jobs {
		return jobs(q, v, limit, now())
	}
	found := backend.View{Index: v.Applied(), At: v.Now()}
	if q.Name != "" && q.Brief {
		found = RunBrief(q, v.Brief())
		if q.Chain {
			found.Locks[0].WaitChain = v.WaitChain(q.Name)
		}
		return found, nil
	}
	if q.Name != "" {
		found.Locks = []api.LockView{v.Lock(q.Name)}
		return found, nil
	}
	found.Locks, found.More = v.Locks(q.Prefix, q.After, limit)
	return found, nil
}

// RunBrief runs a Brief query for one name, without Chain.
func RunBrief(q backend.Query, v fsm.BriefView) backend.View {
	return backend.View{Index: v.Applied(), At: v.Now(), Locks: []api.LockView{v.Glance(q.Name)}}
}

// jobs runs a query for jobs.
func jobs(q backend.Query, v *fsm.View, limit int, now api.WallTime) (backend.View, error) {
	found := backend.View{Index: v.Applied(), At: v.Now(), Clock: now}
	if q.Name == "" {
		found.Jobs, found.More = v.Jobs(q.Prefix, q.After, limit)
	} else if j, exists := v.Job(q.Name); exists {
		found.Jobs = []api.JobView{j}
	}
	schedule.AddSlots(&found)
	return found, nil
}
