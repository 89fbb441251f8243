package web

import (
	"cmp"
	"encoding/hex"
	"math"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A streamJob makes an acquire a run of a job.
type streamJob struct {
	Name          string `json:"name"`
	Host          string `json:"host"`
	MaxRunMillis  int64  `json:"max_run_ms"`
	Schedule      string `json:"schedule"`
	TZ            string `json:"tz"`
	WindowMillis  int64  `json:"window_ms"`
	Days          string `json:"days"`
	Attempts      int    `json:"attempts"`
	OffsetSeconds *int32 `json:"offset_s"`
	Caller        string `json:"caller"`
	Work          string `json:"work"`
	Force         bool   `json:"force"`
	CatchUp       bool   `json:"catch_up"`
	ClockMillis   int64  `json:"clock_ms"`
}

// A streamEnd says how a run ended.
type streamEnd struct {
	Result     string `json:"result"`
	Code       uint8  `json:"code"`
	Output     string `json:"output"`
	TookMillis int64  `json:"took_ms"`
}

// A streamTick is the part of a result that concerns a scheduled job.
type streamTick struct {
	Verdict  string `json:"verdict"`
	Slot     int64  `json:"slot_ms"`
	Deadline int64  `json:"deadline_ms"`
	Next     int64  `json:"next_ms"`
	Cause    string `json:"cause,omitempty"`
}

// newStreamTick returns nil unless the result is a tick's.
func newStreamTick(r *api.Result) *streamTick {
	t, is := r.Tick()
	if !is {
		return nil
	}
	const unit = api.WallTime(time.Millisecond)
	return &streamTick{
		Verdict: t.Verdict.String(), Slot: int64(t.Slot.At / unit), Deadline: int64(t.Slot.Deadline / unit),
		Next: int64(t.Slot.Next / unit), Cause: t.Cause,
	}
}

// addJob adds an acquire's job, if any.
func (q *streamRequest) addJob(c *api.Command) error {
	j := q.Job
	if j == nil {
		return nil
	}
	if !api.ValidName(j.Name) {
		return invalid("the job's " + api.LimitName.String())
	}
	maxRun, err := milliseconds(j.MaxRunMillis, time.Duration(api.JobIntervalMax), api.LimitJobInterval.String())
	tick, tickErr := j.tick()
	fit := func(text string, size int) string { return strings.ToValidUTF8(text[:min(len(text), size)], "") }
	c.Job = &api.JobReport{Name: j.Name, Tick: tick, RunTerms: api.RunTerms{MaxRun: api.Duration(maxRun)}}
	c.Job.Origin = api.Origin{
		Host: fit(j.Host, api.LabelSizeMax), Who: fit(q.Who, api.LabelSizeMax), Why: fit(q.Why, api.RunWhySizeMax),
	}
	return cmp.Or(err, tickErr)
}

// tick returns nil if the job has no schedule.
func (j *streamJob) tick() (*api.Tick, error) {
	isSpecial := j.Force || j.CatchUp
	switch {
	case j.Schedule == "" && (j.TZ != "" || j.WindowMillis != 0 || j.Days != "" || j.Attempts != 0 || isSpecial):
		return nil, invalid("tz, window_ms, days, attempts, force and catch_up need a schedule")
	case j.Schedule == "":
		return nil, nil
	case j.Force && j.CatchUp:
		return nil, invalid("set either force or catch_up, not both")
	case j.ClockMillis == 0:
		return nil, invalid("a schedule needs clock_ms")
	case j.Attempts < 0 || j.Attempts > math.MaxUint8:
		return nil, invalid("attempts must be 1 to 255")
	}
	days, known := map[string]api.Days{"": 0, "either": api.DaysEither, "both": api.DaysBoth}[j.Days]
	if !known {
		return nil, invalid("days must be either or both")
	}
	var offset api.Offset
	if j.OffsetSeconds != nil {
		offset = api.Offset{Seconds: *j.OffsetSeconds, Known: true}
	}
	within, err := milliseconds(j.WindowMillis, time.Duration(api.JobIntervalMax), api.LimitSchedule.String())
	clock, clockErr := milliseconds(j.ClockMillis, math.MaxInt64, "clock_ms must be milliseconds since 1970")
	return &api.Tick{
		Schedule: api.Schedule{Expression: j.Schedule, TZ: j.TZ, Days: days, Window: api.Duration(within)},
		At:       api.WallTime(clock), Offset: offset, Force: j.Force, CatchUp: j.CatchUp, Attempts: uint8(j.Attempts),
		Caller: api.HashText(j.Caller), Work: api.HashText(j.Work),
	}, cmp.Or(err, clockErr)
}

// addDeclaration adds the job that a client declares.
func (q *streamRequest) addDeclaration(c *api.Command) error {
	if q.Job == nil || q.Job.Schedule == "" {
		return invalid("declare needs a job with a schedule")
	}
	if err := q.addJob(c); err != nil {
		return err
	}
	c.Job.Action = api.JobDeclare
	return nil
}

// addEnd adds the end of a run, if any.
func (q *streamRequest) addEnd(c *api.Command) error {
	e := q.End
	if e == nil {
		return nil
	}
	took, err := milliseconds(e.TookMillis, math.MaxInt64, "took_ms must not be negative")
	for result := api.RunOK; result <= api.RunStopped; result++ {
		if result.Reportable() && result.String() == e.Result {
			output := e.Output[max(0, len(e.Output)-api.RunOutputSizeMax):]
			c.Job = &api.JobReport{End: api.RunEnd{Result: result, Code: e.Code, Took: api.Duration(took), Output: output}}
			return err
		}
	}
	return invalid("result must be ok, failed, signaled, timed_out, not_started, interrupted or stopped")
}

// addReport adds the end of a run whose grant was lost.
func (q *streamRequest) addReport(c *api.Command) error {
	secret, err := hex.DecodeString(q.Secret)
	if err != nil || len(secret) != len(api.Secret{}) || q.End == nil || !api.ValidName(q.Name) {
		return invalid("report needs name, token, end, and the secret of the session that held the grant")
	}
	if err := q.addEnd(c); err != nil {
		return err
	}
	c.Job.Name, c.Job.Action = q.Name, api.JobEnded
	c.Job.Run, c.Job.Proof = q.Token, backend.Ref(0, api.Secret(secret), 0).Proof
	return nil
}
