package cluster

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"github.com/lockd-io/lockd/test/kit/leaktest"
)

// TestMain ignores one memberlist goroutine: a probe waits about a second for its response, even
// after shutdown.
func TestMain(m *testing.M) {
	// The tests mostly wait. With one for each of two CPUs, they come close to go test's timeout.
	_ = flag.Set("test.parallel", "8") // never fails; the command line overrides it
	leaktest.Main(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}
