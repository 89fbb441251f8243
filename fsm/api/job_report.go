package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// A JobReport is what a command says about a job.
type JobReport struct {
	Name   string    // except in OpRelease, whose grant identifies the run
	Action JobAction // OpJob

	// For OpAcquire and JobNotStarted.
	Origin
	RunTerms
	// Tick, if not nil, starts the run only if its slot is due. JobSchedule and JobDeclare need
	// one.
	Tick *Tick

	End    RunEnd   // OpRelease, OpClose, JobEnded and JobNotStarted
	Run    Token    // OpClose and JobEnded
	Expect Duration // JobExpect
	// Proof is, for JobEnded, the Secret.Proof of the session that started the run.
	Proof uint64
}

// A JobAction says what an OpJob does. Its values are part of the wire and log formats.
type JobAction uint8

const (
	_ JobAction = iota
	// JobExpect sets Job.Expect, and creates the job if necessary.
	JobExpect
	// JobForget deletes a job. The status is StatusNotHeld if there is none.
	JobForget
	// JobEnded reports the end of a run whose grant was lost. The status is StatusNotHeld if the
	// run is unknown, is another session's, or has been reported before. Only a success replaces
	// RunStopped.
	JobEnded
	// JobNotStarted records a run that failed before it requested its lock. The status is
	// StatusNotDue if another host has taken care of it.
	JobNotStarted
	// JobSchedule sets or replaces the schedule, and creates the job if necessary. It is an
	// operator's word, so it also clears the alarms about ticks, and successes in the future.
	JobSchedule
	// JobDeclare is a program's announcement, at its start, of the schedule with which it will
	// tick. It sets the schedule, and creates the job if necessary, even if the schedule is
	// rejected.
	JobDeclare
	jobActionEnd
)

// validateJob checks the fields that concern a job.
func (c *Command) validateJob() flaw {
	j := c.Job
	if j == nil {
		return flaw{Status: StatusInvalid}
	}
	ends := c.Op == OpRelease || c.Op == OpClose || j.Action == JobEnded || j.Action == JobNotStarted
	schedules := j.Action == JobSchedule || j.Action == JobDeclare
	switch {
	case c.Op != OpAcquire && c.Op != OpRelease && c.Op != OpClose && c.Op != OpJob,
		c.Behalf != BehalfSelf, c.Converts != 0, c.MinHold < 0,
		(c.Op == OpJob) != (j.Action != 0), j.Action >= jobActionEnd,
		ends != (j.End.Result != 0), ends && !j.End.Result.Reportable(), j.End.Took < 0,
		j.Tick == nil && schedules, j.Tick != nil && j.HistoryOnly,
		j.Tick != nil && c.Op != OpAcquire && j.Action != JobNotStarted && !schedules,
		j.Action == JobNotStarted && j.End.Result != RunNotStarted:
		return flaw{Status: StatusInvalid}
	case !ValidText(j.Name, NameSizeMax), j.Name == "" && c.Op != OpRelease:
		return invalid(LimitName)
	case min(j.Grace, j.MaxRun, j.Expect) < 0, max(j.Grace, j.MaxRun, j.Expect) > JobIntervalMax:
		return invalid(LimitJobInterval)
	case j.Tick != nil && !j.Tick.Valid():
		return invalid(LimitSchedule)
	case !ValidText(j.Host, LabelSizeMax), !ValidText(j.Who, LabelSizeMax), !ValidText(j.Why, RunWhySizeMax),
		len(j.End.Output) > RunOutputSizeMax:
		return invalid(LimitRun)
	}
	return flaw{}
}

// codeRequest codes all but the tick.
func (j *JobReport) codeRequest(x *codec.Coder[string]) {
	x.Text(&j.Name, NameSizeMax)
	codec.Number(x, &j.Action)
	CodeOrigin(x, &j.Origin)
	codec.Number(x, &j.MaxRun)
	codec.Number(x, &j.Grace)
	x.Flag(&j.HistoryOnly)
	CodeRunEnd(x, &j.End)
	codec.Number(x, &j.Run)
	codec.Number(x, &j.Expect)
	codec.Number(x, &j.Proof)
}

func (j *JobReport) code(x *codec.Coder[string]) {
	j.codeRequest(x)
	if codec.Optional(x, &j.Tick) {
		j.Tick.code(x)
	}
}

func (j *JobReport) hash(h uint64) uint64 {
	var x codec.Coder[string]
	j.codeRequest(&x)
	if j.Tick != nil {
		j.Tick.codeRequest(&x)
	}
	return codec.MixString(h, string(x.Out))
}
