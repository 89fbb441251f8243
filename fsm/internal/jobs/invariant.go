package jobs

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// Check returns an error if a job breaks fsm's invariant about runs, or the indexes are wrong.
// isHeld reports whether a grant exists.
func (t *Table) Check(isHeld func(api.GrantRef) bool) error {
	bytes, running := 0, 0
	for j := range t.All.Ascend {
		if err := j.check(); err != nil {
			return err
		}
		history, alarm := j.spare()
		bytes += history + alarm
		running += j.running()
		for _, r := range j.Runs {
			if r.Running() && (!isHeld(r.Grant) || t.running[r.Grant.Grant] != j.Name) {
				return fmt.Errorf("run %d of %q is running without a grant", r.Token, j.Name)
			}
		}
	}
	owned := t.history.owned() + t.alarms.owned()
	if bytes != t.Bytes() || bytes != owned || bytes > t.BytesMax || running != len(t.running) {
		return fmt.Errorf("jobs take %d bytes, counted as %d; %d of %d runs are indexed", bytes, t.Bytes(),
			len(t.running), running)
	}
	return nil
}

// check checks a job's slots and its scheduled runs.
func (j *Job) check() error {
	for i, r := range j.Results {
		if i > 0 && r.At <= j.Results[i-1].At || r.Result == api.RunOK && r.At > j.Done.At {
			return fmt.Errorf("slot %d of %q is out of order, or is due despite its success", r.At, j.Name)
		}
	}
	scheduled := 0
	for _, r := range j.Runs {
		if r.runsOnSchedule() {
			scheduled++
		}
	}
	if scheduled > 1 {
		return fmt.Errorf("%q has %d scheduled runs at a time", j.Name, scheduled)
	}
	return nil
}

// Count calls count for all that the table has charged to quotas.
func (t *Table) Count(count func(*quota.Identity, quota.Resource, int)) {
	for j := range t.All.Ascend {
		if j.isMonitored() {
			count(t.quotas.Identify(j.owner), quota.Jobs, 1)
		}
		if n := j.running(); n > 0 {
			count(t.quotas.Identify(j.owner), quota.Runs, n)
		}
	}
}
