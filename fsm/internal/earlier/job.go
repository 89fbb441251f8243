package earlier

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/credential"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

// A usedJob is a job, and in format 12 the entry that last changed it. That format kept four times
// as much history as fits now.
type usedJob struct {
	*jobs.Job
	used api.Index
}

func (d *Decoder) job(r *record) {
	if d.format == format12 {
		d.jobs = append(d.jobs, decodeJobOfFormat12(r))
		return
	}
	j := new(jobs.Job)
	jobs.Code(&r.Coder, j)
	d.jobs = append(d.jobs, usedJob{Job: j})
}

func (d *Decoder) orderJobs() {
	slices.SortStableFunc(d.jobs, func(a, b usedJob) int { return cmp.Compare(a.used, b.used) })
	for _, j := range d.jobs {
		d.contents.Jobs = append(d.contents.Jobs, j.Job)
	}
}

func decodeJobOfFormat12(r *record) usedJob {
	name, lock := r.text(api.NameSizeMax), r.text(api.NameSizeMax)
	r.skip(1) // a constant
	expect, since, failures := number[api.Duration](r), r.stamp(), number[uint32](r)
	j := jobs.New(name, r.text(api.IdentitySizeMax))
	j.Lock, j.Expect, j.Since, j.Failures = lock, expect, since, failures
	used, runs := number[api.Index](r), r.length()
	r.Check(api.ValidName(name) && runs <= math.MaxUint8)
	for ; runs > 0 && !r.Bad; runs-- {
		j.Runs = append(j.Runs, decodeRun(r))
	}
	decodeCalendar(r, j)
	return usedJob{j, used}
}

func (r *record) stamp() api.Stamp {
	return api.Stamp{Wall: signed[api.WallTime](r), At: number[api.Instant](r)}
}

func decodeRun(r *record) *jobs.Run {
	run := new(jobs.Run)
	run.Token = number[api.Token](r)
	api.CodeOrigin(&r.Coder, &run.Origin)
	api.CodeRunEnd(&r.Coder, &run.RunEnd)
	r.skip(1) // a constant
	run.MaxRun, run.Started, run.Ended = number[api.Duration](r), r.stamp(), r.stamp()
	r.skip(1) // unused
	run.Grant = api.GrantRef{Session: number[api.SessionID](r), Grant: number[api.GrantID](r)}
	r.skip(1) // unused
	run.Proof = credential.Of(fixed[uint64](r))
	run.Slot = api.Slot{At: fixed[api.WallTime](r), Deadline: fixed[api.WallTime](r), Next: fixed[api.WallTime](r)}
	run.Grace = number[api.Duration](r)
	r.Flag(&run.HistoryOnly)
	r.Check(run.Result > 0 && run.Result <= api.RunRepeated && run.Running() == (run.Grant.Grant != 0))
	return run
}

// decodeCalendar decodes a calendar of format 12, which has only the times of its slots. The job's
// runs supply the rest.
func decodeCalendar(r *record, j *jobs.Job) {
	j.Schedule = api.Schedule{Expression: r.text(api.ExpressionSizeMax), TZ: r.text(api.ZoneSizeMax)}
	j.Schedule.Days, j.Schedule.Window = daysOf(j.Schedule.Expression), number[api.Duration](r)
	for _, run := range j.Runs {
		if run.Slot.At != 0 {
			run.Slot.Series = j.Schedule.Series()
		}
	}
	j.FirstSlot = signed[api.WallTime](r)
	done, results := signed[api.WallTime](r), r.length()
	r.Check(results <= api.SlotsKept)
	for ; results > 0 && !r.Bad; results-- {
		at := signed[api.WallTime](r)
		slot, attempts := slotOf(j, at)
		j.Results = append(j.Results, api.SlotResult{Slot: slot, Result: number[api.RunResult](r), Attempts: attempts})
	}
	if done != 0 {
		j.Done, _ = slotOf(j, done)
		j.DoneStarted = done
	}
}

// slotOf returns a slot as its runs have it, and how many of those have started its work and ended.
func slotOf(j *jobs.Job, at api.WallTime) (slot api.Slot, attempts uint8) {
	slot = api.Slot{At: at, Deadline: at, Next: at, Series: j.Schedule.Series()}
	for _, run := range j.Runs {
		if run.Slot.At != at {
			continue
		}
		slot = run.Slot
		if !run.Running() && run.Result != api.RunNotStarted {
			attempts++
		}
	}
	return slot, attempts
}

// daysOf returns how format 12 combined an expression's day of the month and weekday: as Debian's
// cron does. Without that, a node could not tell that the job is late.
func daysOf(expression string) api.Days {
	fields := strings.Fields(strings.ReplaceAll(expression, "?", "*"))
	if len(fields) < 5 {
		return 0
	}
	day, weekday := fields[len(fields)-3], fields[len(fields)-1]
	switch {
	case day == "*" || weekday == "*":
		return 0
	case day[0] == '*' || weekday[0] == '*':
		return api.DaysBoth
	}
	return api.DaysEither
}
