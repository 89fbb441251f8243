package cluster

import (
	"flag"
	"testing"

	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) {
	// The clauses of the backend's contract run in real time, and mostly wait.
	_ = flag.Set("test.parallel", "8") // never fails; the command line overrides it
	leaktest.Main(m)
}
