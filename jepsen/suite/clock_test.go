//go:build linux && root

package suite

import (
	"context"
	"flag"
	"math/rand/v2"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/test/kit/servers"
)

var (
	steps = flag.Bool("clock", false, "let TestWallClock set the host's clock")
	far   = flag.Duration("step", 10*time.Minute, "the longest step, forward or back")
)

// TestWallClock steps the host's wall clock forward and back while clients run. No TTL, timeout or
// token must depend on that clock. The test requires -clock because it affects every process on the
// host, and no nightly group runs it:
//
//	go test -tags root -timeout 0 ./jepsen/suite -run TestWallClock -clock
func TestWallClock(t *testing.T) {
	if !*steps {
		t.Fatal("this test steps the host's clock and restores it afterwards: run it with -clock")
	}
	correct, err := readWallClock()
	require.NoError(t, err)
	defer func() { assert.NoError(t, correct.set(0), "THE HOST'S CLOCK IS NOW WRONG") }()
	require.NoError(t, correct.set(0), "cannot set the host's clock")
	ctx, done := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer done()
	for _, name := range []string{"mixed", "engine"} {
		w := workloadNamed(name)
		c := w.bed.(cluster)
		c.disturb = func(ctx context.Context, run *trial) {
			run.ClockStepped = true
			made := 0
			// end uses the monotonic clock.
			for end := time.Now().Add(run.Time); time.Until(end) > 0 && ctx.Err() == nil; made++ {
				by := rand.N(2**far) - *far
				if rand.N(2) == 0 {
					by /= 1000 // half of the steps are small
				}
				assert.NoError(t, correct.set(by))
				time.Sleep(rand.N(time.Second))
			}
			assert.NoError(t, correct.set(0))
			run.Fact("the wall clock was stepped %d times", made)
		}
		w.bed = c
		requirePass(ctx, t, w, Options{Time: FullTime, Nodes: 3, Lockd: servers.Program(t)})
	}
}

// A wallClock records the correct offset between wall-clock time and the time since boot.
type wallClock struct{ ahead time.Duration }

func readWallClock() (w wallClock, err error) {
	wall, err := clock(unix.CLOCK_REALTIME)
	if err != nil {
		return w, err
	}
	boot, err := clock(unix.CLOCK_BOOTTIME)
	return wallClock{wall - boot}, err
}

func clock(id int32) (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(id, &t)
	return time.Duration(t.Nano()), err
}

// set sets the wall clock to the correct time plus by.
func (w wallClock) set(by time.Duration) error {
	boot, err := clock(unix.CLOCK_BOOTTIME)
	if err != nil {
		return err
	}
	t := unix.NsecToTimespec(int64(boot + w.ahead + by))
	return unix.ClockSettime(unix.CLOCK_REALTIME, &t)
}
