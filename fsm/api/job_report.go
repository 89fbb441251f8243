package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// A JobReport is what a command says about a job.
type JobReport struct {
	Name   string    // except in OpRelease, whose grant identifies the run
	Action JobAction // OpJob

	// For OpAcquire and JobNotStarted.
	Origin
	// Every, if not 0, makes this a scheduled run, which starts only if the job is due.
	Every  Duration
	MaxRun Duration // see Run.MaxRun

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
	// JobExpect sets Job.Expect, and creates the job if necessary. 0 also clears Job.Every, so that
	// the job is never late.
	JobExpect
	// JobForget deletes a job. The status is StatusNotHeld if there is none.
	JobForget
	// JobEnded reports the end of a run whose grant was lost. The status is StatusNotHeld if the
	// run is unknown, is another session's, or has been reported before.
	JobEnded
	// JobNotStarted records a run that failed before it requested its lock, unless another host has
	// taken care of this tick.
	JobNotStarted
	jobActionEnd
)

// validateJob checks the fields that concern a job.
func (c *Command) validateJob() Result {
	j := c.Job
	if j == nil {
		return Result{Status: StatusInvalid}
	}
	ends := c.Op == OpRelease || c.Op == OpClose || j.Action == JobEnded || j.Action == JobNotStarted
	switch {
	case c.Op != OpAcquire && c.Op != OpRelease && c.Op != OpClose && c.Op != OpJob,
		c.Behalf != BehalfSelf, c.Converts != 0, c.MinHold < 0,
		(c.Op == OpJob) != (j.Action != 0), j.Action >= jobActionEnd,
		ends != (j.End.Result != 0), j.End.Result > RunInterrupted, j.End.Took < 0,
		j.Action == JobNotStarted && j.End.Result != RunNotStarted:
		return Result{Status: StatusInvalid}
	case !ValidText(j.Name, NameSizeMax), j.Name == "" && c.Op != OpRelease:
		return invalid(LimitName)
	case min(j.Every, j.MaxRun, j.Expect) < 0, max(j.Every, j.MaxRun, j.Expect) > JobIntervalMax:
		return invalid(LimitJobInterval)
	case !ValidText(j.Host, LabelSizeMax), !ValidText(j.User, LabelSizeMax), !ValidText(j.Why, RunWhySizeMax),
		len(j.End.Output) > RunOutputSizeMax:
		return invalid(LimitRun)
	}
	return Result{}
}

func (j *JobReport) code(x *codec.Coder[string]) {
	x.Text(&j.Name, NameSizeMax)
	codec.Number(x, &j.Action)
	CodeOrigin(x, &j.Origin)
	codec.Number(x, &j.Every)
	codec.Number(x, &j.MaxRun)
	CodeRunEnd(x, &j.End)
	codec.Number(x, &j.Run)
	codec.Number(x, &j.Expect)
}

func (j *JobReport) hash(h uint64) uint64 {
	var x codec.Coder[string]
	j.code(&x)
	if j.Proof != 0 {
		h = codec.Mix(h, j.Proof)
	}
	return codec.MixString(h, string(x.Out))
}
