package jobs

import (
	"fmt"
	"io"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

// These decide what is evicted, so two builds in one cluster must agree on them.
func TestGoldenLimits(t *testing.T) {
	golden.Check(t, "jobs", func(w io.Writer) {
		fmt.Fprintln(w, "kept:", BytesMax, RunsKept, OutputsKept, CallersKept, RunningMax)
		fmt.Fprintln(w, "bytes:", jobOverhead, runOverhead, slotOverhead, streakOverhead, callerOverhead, evictedMin)
		fmt.Fprintln(w, "steps:", changeSteps)
	})
}
