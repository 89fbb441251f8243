// Package leaktest fails a package's tests if they leak goroutines.
package leaktest

import (
	"testing"
	"time"

	"go.uber.org/goleak"
)

// exitTimeout is how long goroutines may take to exit after the last test. goleak allows less than
// half a second, in which they might not even be scheduled on a busy host.
const exitTimeout = time.Minute

// Main runs a package's tests from its TestMain, and fails if they leave goroutines running.
func Main(m *testing.M, options ...goleak.Option) {
	goleak.VerifyTestMain(patient{m, options}, options...)
}

// patient runs the tests and then waits for their goroutines to exit.
type patient struct {
	*testing.M
	options []goleak.Option
}

func (p patient) Run() int {
	code := p.M.Run()
	for end := time.Now().Add(exitTimeout); code == 0 && goleak.Find(p.options...) != nil && time.Now().Before(end); {
	}
	return code
}
