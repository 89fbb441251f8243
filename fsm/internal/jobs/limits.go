package jobs

const (
	// BytesMax bounds the evictable history of all jobs, which every node keeps in memory and in
	// snapshots. Names that are used once fill it eventually, so it is no larger than the latest
	// runs of a thousand jobs require.
	BytesMax = 8 << 20
	// RunsKept is how many of a job's latest runs are kept, and how many of its latest failures.
	RunsKept = 20
	// OutputsKept is how many of a job's latest failures keep their output.
	OutputsKept = 3
	// CallersKept is how many callers' work a job compares in one slot.
	CallersKept = 16
	// RunningMax bounds the recorded runs of one job at a time, since every change copies their
	// list. More can run, but only a scheduled one is recorded.
	RunningMax = 64

	// changeSteps is the cost of adding or deleting a job in all of its indexes.
	changeSteps = 10
)
