package bench

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The methods ignore errors, so a benchmark would report a wrong path or unit as a small figure.
func TestProcessesMeasureThisOne(t *testing.T) {
	self := Processes{os.Getpid()}
	assert.Positive(t, self.CPUTime())
	assert.Positive(t, self.Wakeups())
	assert.Greater(t, self.ResidentMemory(), 1e6)
	assert.Greater(t, self.PeakMemory(), 1e6)
	assert.Contains(t, Processes{os.Getppid()}.Children(), os.Getpid())
}
