package cluster

import (
	"flag"
	"testing"

	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) {
	// The tests mostly wait. With one for each of two CPUs, they come close to go test's timeout.
	_ = flag.Set("test.parallel", "8") // never fails; the command line overrides it
	leaktest.Main(m)
}
