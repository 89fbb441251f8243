//go:build linux

package scheduledjobs

import (
	"os"
	"testing"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// driverVariable makes the test binary a driver of the command line that it contains.
const driverVariable = "TICKS_DRIVER"

func TestMain(m *testing.M) {
	if command := os.Getenv(driverVariable); command != "" {
		clientdriver.Serve((&runDriver{command: command}).serve)
		return
	}
	m.Run()
}
