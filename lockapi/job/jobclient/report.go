package jobclient

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// StartOf returns the report that starts a run. A job without a name is named after its lock.
func StartOf(s job.Spec, lock string) *api.JobReport {
	if s.Host == "" {
		s.Host, _ = os.Hostname()
	}
	return &api.JobReport{
		Name: cmp.Or(s.Name, lock), Tick: TickOf(s),
		RunTerms: api.RunTerms{MaxRun: api.Duration(s.MaxRun), Grace: api.Duration(s.Grace), HistoryOnly: s.HistoryOnly},
		Origin: api.Origin{
			Host: fit(s.Host, api.LabelSizeMax), User: fit(s.User, api.LabelSizeMax), Why: fit(s.Why, api.RunWhySizeMax),
			Manual: s.Manual,
		},
	}
}

// EndOf returns the end of a run. It is always valid, or the release would be rejected.
func EndOf(e job.End) api.RunEnd {
	result := api.RunResultNamed(string(e.Result))
	if !result.Reportable() {
		result = api.RunFailed
	}
	if !result.IsFailure() {
		e.Output = ""
	}
	return api.RunEnd{Result: result, Code: uint8(e.Code), Output: e.Output[max(0, len(e.Output)-api.RunOutputSizeMax):]}
}

// Check validates a report, apart from its name. The error matches backend.ErrInvalid.
func Check(j *api.JobReport) error {
	switch {
	case min(j.Grace, j.MaxRun, j.Expect) < 0, max(j.Grace, j.MaxRun, j.Expect) > api.JobIntervalMax:
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitJobInterval)
	case j.Tick == nil:
	case j.Tick.Expression == "":
		return fmt.Errorf("%w: the job has no Schedule, which Zone, Days, Within, Attempts, Force and CatchUp need",
			backend.ErrInvalid)
	case j.HistoryOnly:
		return fmt.Errorf("%w: a job with a Schedule cannot be HistoryOnly", backend.ErrInvalid)
	case j.Tick.Force && j.Tick.CatchUp:
		return fmt.Errorf("%w: set either Force or CatchUp, not both", backend.ErrInvalid)
	case !j.Tick.Valid():
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitSchedule)
	}
	return nil
}

// fit makes a text valid, and at most size bytes long.
func fit(text string, size int) string {
	text = strings.ReplaceAll(text, "\x00", "")
	return strings.ToValidUTF8(text[:min(len(text), size)], "")
}

// fitOrSpoil is fit for a part of a schedule. If that changes it, the node must reject it, and
// record that, rather than follow what is left.
func fitOrSpoil(text string, size int) string {
	const mark = "..."
	if api.ValidText(text, size) {
		return text
	}
	return fit(text, size-len(mark)) + mark
}
