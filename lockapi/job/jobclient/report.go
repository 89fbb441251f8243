package jobclient

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// StartOf returns the report that starts a run. The error matches backend.ErrInvalid.
func StartOf(name string, s job.Spec, who, why string) (*api.JobReport, error) {
	if s.Attempts < 0 || s.Attempts > math.MaxUint8 {
		return nil, fmt.Errorf("%w: Attempts must be 0 to %d, not %d", backend.ErrInvalid, math.MaxUint8, s.Attempts)
	}
	p := *cmp.Or(s.Process, new(job.Process))
	if p.Host == "" {
		p.Host, _ = os.Hostname()
	}
	return &api.JobReport{
		Name: name, Tick: TickOf(s),
		RunTerms: api.RunTerms{MaxRun: api.Duration(s.MaxRun), Grace: api.Duration(p.Grace), HistoryOnly: p.HistoryOnly},
		Origin: api.Origin{
			Host: fit(p.Host, api.LabelSizeMax), Who: fit(who, api.LabelSizeMax), Why: fit(why, api.RunWhySizeMax),
			Manual: p.Manual,
		},
	}, nil
}

// CheckEnd validates the end of a run. The error matches backend.ErrInvalid.
func CheckEnd(e job.End) error {
	if !api.RunResultNamed(string(e.Result)).Reportable() {
		return fmt.Errorf("%w: a client cannot report the result %q", backend.ErrInvalid, e.Result)
	}
	return nil
}

// EndOf returns the end of a run, which must pass CheckEnd.
func EndOf(e job.End) api.RunEnd {
	result := api.RunResultNamed(string(e.Result))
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
		return fmt.Errorf("%w: the job has no Schedule, which TZ, Days, Window and Attempts need", backend.ErrInvalid)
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
