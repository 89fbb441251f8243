// Package slew builds programs whose clocks run at a wrong rate, so that no test has to adjust the
// host's clock. The rate is off by a twelfth, chrony's default limit, for the life of the process.
// The programs are built with an overlay, so no release contains any of this. They need Linux on
// amd64.
//
// A time daemon slews CLOCK_MONOTONIC and CLOCK_BOOTTIME. In these programs, those are the Go
// runtime's monotonic time (time.Since, timers and contexts), bootclock.System, and the clock of
// the killer of `lockd run`. It does not slew CLOCK_MONOTONIC_RAW, which is bootclock.Unslewed.
//
// The wall clock and history.HostClock stay right, so a program can still record the true time.
package slew

import "github.com/lockd-io/lockd/test/kit/overlay"

// A Clock is the error of a program's clocks.
type Clock string

// Clocks.
const (
	Slow Clock = "slow" // a time daemon slows them down
	Fast Clock = "fast" // a time daemon speeds them up
	// FastOscillator affects the raw clock too, as a time daemon does where there is no raw clock.
	FastOscillator Clock = "fast-oscillator"
)

const inject = "github.com/lockd-io/lockd/test/kit/slew/inject"

// clockFiles read a clock through a system call. They use package unix for nothing else.
var clockFiles = []string{
	"internal/bootclock/system_linux.go", "internal/bootclock/unslewed_linux.go",
	"cmd/lockd/internal/child/killer_linux.go",
}

// Flags returns the flags of go build that give a program this clock, and the edits of a planted
// fault. The program must be in the module at root, and import bootclock. The flags refer to files
// that Flags writes to dir.
func (c Clock) Flags(root, dir string, fault ...overlay.Edit) ([]string, error) {
	var changes []overlay.Change
	for _, file := range clockFiles {
		changes = append(changes, overlay.Change{File: file, Old: `"golang.org/x/sys/unix"`, New: `unix "` + inject + `"`})
	}
	description, err := overlay.Mutant(fault).Write(root, dir, changes...)
	// Unlike an environment variable, this also applies to the helpers that a program starts.
	return []string{"-overlay", description, "-ldflags=-s -w -X " + inject + ".clock=" + string(c)}, err
}
