package cluster

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/lockd-io/lockd/test/kit/leaktest"
)

// TestMain ignores one memberlist goroutine: a probe waits about a second for its response, even
// after shutdown.
func TestMain(m *testing.M) {
	leaktest.Main(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}
