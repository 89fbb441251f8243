package fsm

// A WallTime is a wall-clock time, in nanoseconds since 1970 UTC.
type WallTime int64

// A JobReport is what a command says about a job.
type JobReport struct {
	Name string
}

func (j *JobReport) code(x *coder[string]) { x.text(&j.Name, NameSizeMax) }

func (j *JobReport) hash(h uint64) uint64 { return mixString(h, j.Name) }
