package script

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestStallIsBlamedOnlyForWhatItUsed(t *testing.T) {
	shared, solo, brief := &worker{}, &worker{alone: true}, &worker{alone: true, brief: true}
	cost := func(elapsed, cpu time.Duration) stallCost {
		return stallCost{elapsed: elapsed, cpu: cpu, cpuKnown: true}
	}
	const wallLimit = timeMax * wallFactor
	for _, test := range []struct {
		name   string
		worker *worker
		cost   stallCost
		want   cause
	}{
		{"at the memory limit", solo, stallCost{memory: memoryMax}, none},
		{"above the memory limit", solo, stallCost{memory: memoryMax + 1}, tooLarge},
		{"at the CPU limit", solo, cost(timeMax, timeMax), none},
		{"above the CPU limit", solo, cost(timeMax+1, timeMax+1), tooLong},
		{"above the brief lane's CPU limit", brief, cost(briefMax+1, briefMax+1), tooLong},
		{"above a shared worker's CPU limit", shared, cost(shareMax+1, shareMax+1), tooLong},
		{"at the wall-clock limit", solo, cost(wallLimit, timeMax), none},
		{"above the wall-clock limit", solo, cost(wallLimit+1, timeMax/starvedDivisor+1), tooLong},
		{"above the wall-clock limit, but starved", solo, cost(wallLimit+1, timeMax/starvedDivisor), none},
		{"above the wall-clock limit, with unknown CPU time", solo, stallCost{elapsed: wallLimit + 1}, tooLong},
		{"suspended", solo, cost(hangMax+1, 0), hangs},
		{"holding up a shared worker", shared, cost(shareWait+1, holdUpMin+1), hangs},
		{"starved in a shared worker", shared, cost(shareWait+1, holdUpMin), none},
		{"slow, but solo", solo, cost(shareWait+1, holdUpMin+1), none},
	} {
		assert.Equal(t, test.want, test.worker.judge(test.cost), test.name)
	}
}
